import { setTimeout } from "node:timers/promises";
import type { Decide } from "./decide.js";
import type { Result } from "./pool.js";
import { Backoff, formatDuration, parseDuration } from "./time.js";
import { mayLeaveWork } from "./timeouts.js";
import type { Decision, Hold, Report, Request, Usage } from "./types.js";

const renewalsPerLifetime = 3; // so that there is time for retries
const settlePatienceMs = 10_000; // a pool replaces a crashed enforcer sooner
const usageFields = ["input", "cachedInput", "cacheWrite", "output", "model"];

// Only its name tells whether a limit is meant to count tokens or calls.
const limitOfTokens = /\/.*(tokens|tpm)/;

/** Throws if a report is invalid, or too late. */
export function checkReport(report: Report, isSettled: boolean): void {
  if (isSettled) throw new Error("the hold is settled: call report before the work ends");
  if (typeof report !== "object") throw new TypeError("pass an object to report, such as { cost: 1234 }");
  const cost = report.cost ?? 0;
  if (!Number.isSafeInteger(cost) || cost < 0) {
    throw new RangeError(`cost is ${cost}: pass a whole number from 0`);
  }
  checkUsage(report.usage);
}

/** Throws if a usage has a field that enforcers do not know. */
export function checkUsage(usage: Usage = {}): void {
  const unknown = Object.keys(usage).find((name) => !usageFields.includes(name));
  if (unknown) throw new TypeError(`usage has the field ${unknown}: use ${usageFields.join(", ")}`);
}

/** A hold, with its renewals and its settlement. The work has begun, so failures are logged, not thrown. */
export class Reservation implements Hold {
  readonly decision: Decision;
  readonly #call: Decide;
  /** Empty if the request has passed without a decision. */
  readonly #id: string;
  readonly #timeout: string;
  readonly #lifetimeMs: number;
  readonly #usage?: Usage;
  readonly #ended = new AbortController();
  #expiresAt: number;
  #intervalMs: number;
  #lapsed = false;
  #hasRealCost = false;
  #settlement: Report & { request?: Request };

  constructor(call: Decide, decision: Decision, leaseMs: number, expiresAfterMs: number, usage?: Usage) {
    this.decision = decision;
    this.#usage = usage;
    this.#call = call;
    this.#id = call.answer.hold ?? "";
    this.#timeout = formatDuration(expiresAfterMs);
    const firstMs = call.answer.slotTimeout ? parseDuration(call.answer.slotTimeout) : leaseMs;
    this.#lifetimeMs = firstMs < leaseMs ? firstMs : expiresAfterMs;
    this.#intervalMs = firstMs / renewalsPerLifetime;
    this.#expiresAt = performance.now() + firstMs;
    this.#settlement = { cost: call.cost };
  }

  get lost(): boolean {
    if (this.#id && !this.#ended.signal.aborted && performance.now() > this.#expiresAt) this.#lapsed = true;
    return this.#lapsed;
  }

  report(report: Report): void {
    checkReport(report, this.#ended.signal.aborted);
    this.#hasRealCost ||= report.cost !== undefined;
    const cost = report.cost ?? this.#settlement.cost;
    this.#settlement = { ...this.#settlement, ...report, cost };
    // A cost expression may read the request too.
    if (report.usage || report.response) this.#settlement.request = this.#call.request;
  }

  /** The first renewal, which returns whether the work may begin. Later ones make up for a lost answer. */
  async confirm(signal?: AbortSignal): Promise<boolean> {
    if (!this.#id) return true;
    const patience = new Backoff(this.#call.pool.timeoutMs, signal);
    const renewal = this.#update("renew", { timeout: this.#timeout }, patience, signal);
    const { status, sentAt } = await renewal.catch(() => ({ status: 0, sentAt: 0 })); // the caller checks its signal
    if (status === 200) this.#extend(sentAt);
    return status !== 410 && !this.lost;
  }

  /** Returns the slots and tokens of a turn that no work has used. If that fails, its lease ends soon. */
  async cancel(): Promise<void> {
    if (this.#id)
      await this.#update("settle", { cost: 0, cancel: true }, new Backoff(this.#call.pool.timeoutMs));
  }

  #extend(since: number): void {
    this.#expiresAt = since + this.#lifetimeMs;
    this.#intervalMs = this.#lifetimeMs / renewalsPerLifetime;
  }

  async around<T>(work: (hold: Hold) => T | Promise<T>): Promise<T> {
    if (!this.#id) return work(this);
    this.#renew().catch((error) => {
      if (!this.#ended.signal.aborted) this.#warn(`cannot be renewed: ${error}`);
    });
    try {
      return await work(this);
    } catch (error) {
      this.#noteError(error);
      throw error;
    } finally {
      if (this.lost) this.#warn("was not renewed in time, so its work lost its slots");
      this.#ended.abort();
      await this.#settle();
    }
  }

  /** Tells the pool of abandoned work, so that a limit keeps its slot, or a queue detects an overload. */
  #noteError(error: unknown): void {
    const call = this.#call;
    const gaveUp = error instanceof Error && ["AbortError", "TimeoutError"].includes(error.name);
    const isAbandoned = call.answer.keepsAbandoned ? mayLeaveWork(error) : call.waits && gaveUp;
    const hasReport = Object.keys(this.#settlement).length > 1 || this.#settlement.cost !== call.cost;
    if (!isAbandoned || !call.answer.slotTimeout || hasReport) return;
    const response = { status: 0, aborted: true };
    this.report({ response });
  }

  /** Runs until the end of the work aborts it. */
  async #renew(): Promise<never> {
    const { signal } = this.#ended;
    for (;;) {
      await setTimeout(this.#intervalMs, undefined, { signal, ref: false });
      const patience = new Backoff(this.#expiresAt - performance.now(), signal);
      const result = await this.#update("renew", { timeout: this.#timeout }, patience);
      signal.throwIfAborted();
      if (result.status !== 200) {
        this.#call.pool.warnRarely("cannot renew a hold", result.description);
        this.#lapsed = true;
      } else if (!this.lost) {
        this.#extend(result.sentAt);
      }
    }
  }

  async #settle(): Promise<void> {
    const patience = new Backoff(settlePatienceMs);
    const { cost, usage, response } = this.#settlement;
    if (this.#usage && !this.#hasRealCost && !usage && !response) {
      // The cost alone would replace the price of the expected usage.
      this.#settlement = { ...this.#settlement, usage: this.#usage, request: this.#call.request };
    }
    // At an enforcer of 0.10, 0 alone returns only the slots.
    const cancels = cost === 0 && this.#call.answer.slotTimeout;
    const onlyCost = cancels ? { cost, cancel: true } : { cost };
    let result = await this.#update("settle", { ...this.#settlement, ...onlyCost }, patience).catch(
      (error) => ({ status: 400, description: String(error) }),
    );
    if (result.status === 400) {
      this.#warn(`has an invalid report, so only the cost counts: ${result.description}`);
      result = await this.#update("settle", onlyCost, patience); // the slots must return
    }
    if ("answer" in result && result.answer.warning) this.#warnOfUnreadUsage(result.answer.warning);
    if (result.status !== 200) this.#warn(`cannot be settled, so its estimate counts: ${result.description}`);
  }

  #warnOfUnreadUsage(warning: string): void {
    const { pool, domain, answer, cost } = this.#call;
    const ofTokens = answer.limits?.find(({ limit }) => limitOfTokens.test(limit));
    if (!this.#hasRealCost) {
      pool.warnRarely(`a report for ${JSON.stringify(domain)}`, warning);
    } else if (ofTokens && cost === 1 && this.#settlement.cost === 1) {
      pool.warnOnce(`limit ${ofTokens.limit} counts each call as 1 token: give the fetch an estimate`);
    }
  }

  /** Renews or settles. Both are safe to repeat. */
  async #update(
    action: string,
    body: object,
    patience: Backoff,
    signal?: AbortSignal,
  ): Promise<Result & { sentAt: number }> {
    for (;;) {
      const sentAt = performance.now();
      const result = await this.#call.pool.send(action, this.#id, body, 0, signal);
      const repeats = result.failure && (await patience.pause());
      if (!repeats) return { ...result, sentAt };
    }
  }

  #warn(problem: string): void {
    this.#call.pool.warn(`a hold of ${JSON.stringify(this.#call.domain)} ${problem}`);
  }
}

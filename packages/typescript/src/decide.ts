import { setMaxListeners } from "node:events";
import { inspect } from "node:util";
import { DeniedError, RejectedError, UnavailableError, UnknownDomainError } from "./errors.js";
import type { Answer, Pool, Result } from "./pool.js";
import { withPlainHeaders } from "./request.js";
import { Backoff, formatDuration, longestTimerMs, parseDuration } from "./time.js";
import type { AnyHeaders, CheckOptions, Decision, Request } from "./types.js";

const longestWaitMs = 60_000; // of one attempt; no limit allows more
const maxFailures = 3; // of a call that does not wait

/** A check or a reservation. It is repeated only if it has certainly charged nothing. */
export class Decide {
  readonly pool: Pool;
  readonly domain: string;
  readonly request: Request;
  readonly cost: number;
  /** Empty if the request has passed without a decision. */
  answer: Answer = {};
  readonly waits: boolean;
  readonly #failsOpen: boolean;
  readonly #signal?: AbortSignal;
  readonly #backoff: Backoff;
  #failures = 0;

  constructor(pool: Pool, domain: string, options: AnyHeaders<CheckOptions>) {
    const { cost = 1, waitMs = 0, failOpen, signal, ...request } = options;
    if (typeof waitMs !== "number" || !(waitMs >= 0 && waitMs <= longestTimerMs)) {
      throw new RangeError(`waitMs is ${inspect(waitMs)}: pass a number of milliseconds, up to 24 days`);
    }
    if (!Number.isSafeInteger(cost)) throw new RangeError(`cost is ${inspect(cost)}: pass a whole number`);
    if ("wait" in request || "timeout" in request) {
      throw new TypeError("the options have wait or timeout: pass waitMs or expiresAfterMs instead");
    }
    this.pool = pool;
    this.domain = domain;
    this.request = withPlainHeaders(request);
    this.cost = cost;
    this.waits = waitMs > 0;
    this.#failsOpen = failOpen ?? (!this.waits && cost >= 0);
    this.#signal = signal;
    if (signal) setMaxListeners(0, signal); // many calls may share it
    this.#backoff = new Backoff(waitMs || pool.timeoutMs, signal);
  }

  async run(action: "check" | "reserve", fields: object = {}): Promise<Decision> {
    if (this.waits) {
      const identity = [action, this.domain, this.request];
      const decision = await this.pool.inLine(identity, this.#backoff.leftMs, this.#signal, () =>
        this.#ask(action, fields),
      );
      if (decision) return decision;
      // The wait is over, but only the pool knows which limit is to blame.
    }
    return this.pool.inTurn(async () => {
      // Otherwise the queue would only grow in an outage.
      if (this.pool.isDown && this.#backoff.leftMs === 0) {
        return this.#giveUp("the calls before this one have failed");
      }
      return this.#ask(action, fields);
    });
  }

  /** Forgets a turn that has expired before it was confirmed. */
  beginAgain(): void {
    this.answer = {};
    if (this.#backoff.leftMs === 0) {
      throw new UnavailableError("this process was stalled during its turn", 503, { "retry-after": "1" });
    }
  }

  async #ask(action: string, fields: object): Promise<Decision> {
    for (;;) {
      const waitMs = this.waits ? Math.min(this.#backoff.leftMs, longestWaitMs) : 0;
      const wait = waitMs > 0 ? formatDuration(waitMs) : undefined;
      const body = { ...this.request, ...fields, cost: this.cost, wait };
      const isLastAttempt = this.#failures > 0 && this.#failsOpen;
      const result = await this.pool.send(action, this.domain, body, waitMs, this.#signal, isLastAttempt);
      const { status, answer, description } = result;
      if (answer.outcome === "admitted" || answer.outcome === "not_limited") {
        return this.#admit(answer.outcome, result);
      }
      this.#signal?.throwIfAborted();
      if (result.failure && result.failure !== "refused") {
        const repeats = await this.#pauseAfterFailure(result);
        if (!repeats) return this.#giveUp(description);
      } else if (answer.outcome === "denied" && (status === 429 || status === 503)) {
        await this.#pauseOrDeny(result);
      } else {
        throw new RejectedError(
          `domain ${JSON.stringify(this.domain)}: ${description}`,
          status === 400 ? 400 : 500,
        );
      }
    }
  }

  #admit(outcome: Decision["outcome"], { answer, headers }: Result): Decision {
    if (headers["x-sluice-domain"] !== "unknown") {
      this.answer = answer;
      return { outcome, limit: answer.limit, remaining: answer.remaining, headers: quotaHeaders(headers) };
    }
    const reason = `no policy has the domain ${JSON.stringify(this.domain)}: correct it, or apply its policy`;
    if (!this.#failsOpen) throw new UnknownDomainError(reason);
    this.pool.warnRarely("requests pass without a limit", reason);
    return { outcome: "unknown_domain", headers: {} };
  }

  async #pauseOrDeny({ status, answer, headers, description }: Result): Promise<void> {
    const unavailable = answer.unavailable || status === 503;
    const retryAfterMs = answer.retryAfter === undefined ? undefined : parseDuration(answer.retryAfter);
    if (this.waits && (unavailable || retryAfterMs !== undefined)) {
      const repeats = await this.#backoff.pause(retryAfterMs);
      if (repeats) return;
    }
    const message = answer.detail ?? description;
    if (unavailable) throw new UnavailableError(message, status, quotaHeaders(headers));
    const error = new DeniedError(message, status, quotaHeaders(headers));
    error.limit = answer.limit;
    error.retryAfterMs = retryAfterMs;
    error.onDeny = answer.onDeny;
    throw error;
  }

  /** Returns whether to ask again. */
  async #pauseAfterFailure({ failure, isOwnFault, description }: Result): Promise<boolean> {
    if (isOwnFault) {
      const problem = "this process is stalled, has too many open files, or cannot use its connection";
      const repeats = this.waits && failure === "not charged" && (await this.#backoff.pause());
      if (!repeats) throw new UnavailableError(`${problem}: ${description}`, 503, { "retry-after": "1" });
      this.pool.warnRarely(problem, description);
      return true;
    }
    this.#failures++;
    if (failure === "maybe charged") return false;
    if (this.#failures >= maxFailures) {
      if (!this.waits) return false;
      this.pool.warnRarely("no enforcer answers, so waiting calls keep trying", description);
    }
    return this.#backoff.pause();
  }

  #giveUp(reason: string): Decision {
    this.#signal?.throwIfAborted();
    if (!this.#failsOpen) {
      throw new UnavailableError(`no enforcer answers: ${reason}`, 503, { "retry-after": "1" });
    }
    this.pool.warnRarely("no enforcer answers, so requests pass without a limit", reason);
    return { outcome: "failed_open", headers: {} };
  }
}

function quotaHeaders(all: Result["headers"]): Record<string, string> {
  const headers: Record<string, string> = {};
  for (const [name, value] of Object.entries(all)) {
    if (/ratelimit|^retry-after|^x-should-retry$/.test(name)) headers[name] = String(value);
  }
  return headers;
}

import { readFileSync } from "node:fs";
import { Agent, request } from "undici";
import { Connector } from "./connect.js";
import { type DeniedError, RejectedError } from "./errors.js";
import { ConnectError, isOutage } from "./failures.js";
import { Line } from "./line.js";
import { afterLastLook, longestTimerMs, unlessStuck } from "./time.js";
import type { Balance, ClientOptions } from "./types.js";

const maxBody = 64 * 1024; // bytes that an enforcer accepts
const warningIntervalMs = 10_000;

/**
 * The calls without a wait that run at once. Otherwise a flood would overload this process, and its calls
 * would time out and fail open.
 */
const maxParallel = 64;

/** The equal calls that wait at the pool, each on a connection. Further ones wait in this process. */
const maxWaiting = 32;

/** A stopping enforcer closes its idle connections after a second. A call on one of them would be lost. */
const keepAliveMs = 500;

/** The JSON of an answer. It is empty for the error page of a proxy. */
export interface Answer {
  outcome?: "admitted" | "not_limited" | "denied";
  status?: number;
  detail?: string;
  limit?: string;
  remaining?: number;
  retryAfter?: string;
  unavailable?: boolean;
  onDeny?: DeniedError["onDeny"];
  hold?: string;
  slotTimeout?: string;
  keepsAbandoned?: boolean;
  warning?: string;
  limits?: (Omit<Balance, "resetAt"> & { resetAt?: string })[];
}

/** The result of one attempt. */
export interface Result {
  /** 0 if there was no answer. */
  status: number;
  headers: Record<string, string | string[] | undefined>;
  answer: Answer;
  description: string;
  /** Set if no enforcer has decided the attempt. It is "refused" if TLS has failed. */
  failure?: "not charged" | "maybe charged" | "refused";
  /**
   * Whether the attempt has failed for a reason in this process. That is no outage, and the clients of
   * this process can cause it. So it never fails open.
   */
  isOwnFault?: boolean;
}

/** The connections to the enforcers. */
export class Pool {
  readonly timeoutMs: number;
  readonly warn: (message: string) => void;
  readonly #url: string;
  readonly #tokenFile?: string;
  readonly #connector: Connector;
  readonly #reused: Agent;
  readonly #unshared: Agent;
  readonly #warnedAt = new Map<string, number>();
  readonly #places = new Line(maxParallel);
  readonly #lines = new Map<string, Line>();
  #failuresInARow = 0;
  #token = "";

  constructor(options: ClientOptions) {
    const url = options.url ?? process.env.SLUICE_URL ?? "";
    if (!/^https?:\/\//.test(url) || !URL.canParse(url)) {
      throw new TypeError("set url or SLUICE_URL to an address such as http://sluice.sluice-system:8080");
    }
    this.timeoutMs = options.timeoutMs ?? 1500;
    if (!Number.isInteger(this.timeoutMs) || this.timeoutMs <= 0) {
      throw new RangeError(`timeoutMs is ${this.timeoutMs}: pass a positive whole number`);
    }
    this.#url = url.replace(/\/$/, "");
    this.#tokenFile = options.tokenFile ?? process.env.SLUICE_TOKEN_FILE;
    if (this.#tokenFile) this.#token = readFileSync(this.#tokenFile, "utf8").trim();
    this.warn = options.warn ?? ((message) => console.warn(`sluice: ${message}`));
    this.#connector = new Connector(options.tls ?? {}, this.timeoutMs, this.warnRarely.bind(this));
    const { connect } = this.#connector;
    this.#reused = new Agent({ connect, keepAliveTimeout: keepAliveMs, keepAliveMaxTimeout: keepAliveMs });
    // A waiting call gets a new connection. A stopping enforcer may close an old one just as the call is
    // sent, and the client could not tell whether it was charged.
    this.#unshared = new Agent({ connect, pipelining: 0 });
  }

  /** Whether more attempts have failed in a row than one stall of this process explains. */
  get isDown(): boolean {
    return this.#failuresInARow > maxParallel;
  }

  /** Runs a call once fewer than maxParallel others run. */
  async inTurn<T>(call: () => Promise<T>): Promise<T> {
    await this.#places.enter(longestTimerMs);
    try {
      return await call();
    } finally {
      this.#places.leave();
    }
  }

  /** Runs a call once fewer than maxWaiting with the same identity run. It returns nothing if that takes too long. */
  async inLine<T>(
    identity: object,
    patienceMs: number,
    signal: AbortSignal | undefined,
    call: () => Promise<T>,
  ): Promise<T | undefined> {
    signal?.throwIfAborted();
    const key = encode(identity);
    const line = this.#lines.get(key) ?? new Line(maxWaiting);
    this.#lines.set(key, line);
    const hasPlace = await line.enter(patienceMs, signal);
    if (!hasPlace) return undefined;
    try {
      return await call();
    } finally {
      line.leave();
      if (line.isEmpty) this.#lines.delete(key);
    }
  }

  /** Makes one attempt. It throws only if the call is invalid or cancelled. */
  async send(
    action: string,
    subject: string,
    fields: object,
    waitMs = 0,
    signal?: AbortSignal,
    isLastAttempt = false,
  ): Promise<Result> {
    const url = `${this.#url}/v1/${action}/${encodeURIComponent(subject)}`;
    const body = encode(fields);
    const headers: Record<string, string> = { "content-type": "application/json" };
    // An overloaded enforcer then decides instead of refusing.
    if (isLastAttempt) headers["sluice-last-attempt"] = "1";
    if (this.#tokenFile) headers["sluice-token"] = this.#currentToken(this.#tokenFile);
    signal?.throwIfAborted();
    const sentAt = performance.now();
    const late = afterLastLook(signal);
    let result: Result;
    try {
      const sending = request(url, {
        method: "POST",
        headers,
        body,
        signal: action === "reserve" ? late.signal : signal,
        dispatcher: waitMs > 0 ? this.#unshared : this.#reused,
        headersTimeout: Math.ceil(this.timeoutMs + waitMs),
        bodyTimeout: this.timeoutMs,
      });
      const response = await unlessStuck(sending, 2 * this.timeoutMs + waitMs);
      result = resultOf(response.statusCode, response.headers, await response.body.text());
    } catch (error) {
      signal?.throwIfAborted();
      result = await this.#failureOf(error, performance.now() - sentAt - waitMs);
    } finally {
      late.release();
    }
    this.#failuresInARow = result.failure && !result.isOwnFault ? this.#failuresInARow + 1 : 0;
    return result;
  }

  /** Describes an attempt without an answer, which has taken some time beyond its wait. */
  async #failureOf(error: unknown, tookMs: number): Promise<Result> {
    const result = { status: 0, headers: {}, answer: {}, description: String(error) };
    const refusal = await this.#connector.findRefusal(error);
    if (refusal) {
      const description = `TLS with the pool has failed: check the CA and the certificate in tls: ${refusal}`;
      return { ...result, description, failure: "refused", isOwnFault: true };
    }
    if (error instanceof ConnectError)
      return { ...result, failure: "not charged", isOwnFault: !isOutage(error) };
    // Only a stalled process overlooks both timeouts. The enforcer has then hung up on it.
    const wasStalled = !/Timeout/.test(String(error)) && tookMs > 2 * this.timeoutMs;
    return { ...result, failure: "maybe charged", isOwnFault: wasStalled || !isOutage(error) };
  }

  /** Reads the file again, because the kubelet replaces it. */
  #currentToken(file: string): string {
    try {
      this.#token = readFileSync(file, "utf8").trim();
    } catch (error) {
      this.warnRarely("cannot read the token file, so the last token is used", String(error));
    }
    return this.#token;
  }

  warnOnce(message: string): void {
    if (this.#warnedAt.has(message)) return;
    this.#warnedAt.set(message, performance.now());
    this.warn(message);
  }

  warnRarely(message: string, detail: string): void {
    const now = performance.now();
    if (now < (this.#warnedAt.get(message) ?? -Infinity) + warningIntervalMs) return;
    this.#warnedAt.set(message, now);
    this.warn(`${message}: ${detail}`);
  }
}

function encode(fields: object): string {
  // JSON.stringify would turn these into {}, so that all clients had the same key.
  const isMap = (value: unknown) =>
    value instanceof Headers || value instanceof URLSearchParams || value instanceof Map;
  const body = JSON.stringify(fields, (_, value) => (isMap(value) ? Object.fromEntries(value) : value));
  if (Buffer.byteLength(body) > maxBody) {
    // An enforcer may close the connection, which looks like an outage.
    throw new RejectedError(`the call has over ${maxBody} bytes: send only what the limits read`, 400);
  }
  return body;
}

function resultOf(status: number, headers: Result["headers"], text: string): Result {
  let answer: Answer;
  try {
    answer = JSON.parse(text) ?? {};
  } catch {
    answer = {};
  }
  const description = `status ${status}: ${answer.detail ?? JSON.stringify(text.slice(0, 200))}`;
  const result: Result = { status, headers, answer, description };
  if (status >= 500 && answer.outcome === undefined) {
    // A proxy on the way may have lost an enforcer's answer.
    result.failure = answer.status === 503 ? "not charged" : "maybe charged";
  }
  return result;
}

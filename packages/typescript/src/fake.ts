import { Client } from "./client.js";
import { DeniedError, type SluiceError } from "./errors.js";
import { checkReport, checkUsage } from "./hold.js";
import { withPlainHeaders } from "./request.js";
import type {
  AnyHeaders,
  Balance,
  CheckOptions,
  Decision,
  Hold,
  HoldOptions,
  Report,
  Request,
  Usage,
} from "./types.js";

/** A call that a fake has got. */
export interface FakeCall {
  method: "check" | "hold" | "balance";
  domain: string;
  request: Request;
  cost: number;
  /** What a hold has expected a language model to use. */
  usage?: Usage;
  /** What a hold has cost. It is missing until the hold has ended. */
  report?: Report;
}

/** A Client for tests, which records its calls and admits them until you call deny. It counts no limits. */
export class FakeClient extends Client {
  readonly calls: FakeCall[] = [];
  /** What balance returns. */
  balances: Balance[] = [];
  readonly #errors = new Map<string | undefined, SluiceError>();

  constructor() {
    super({ url: "http://fake.invalid", tokenFile: "" });
  }

  /** Denies further checks and holds at once, in one domain or in all. */
  deny(domain?: string, { limit = "fake/limit", retryAfterMs = 1000 } = {}): void {
    const headers = { "retry-after": String(Math.ceil(retryAfterMs / 1000)) };
    const error = new DeniedError(`the limit ${limit} denies the request`, 429, headers);
    error.limit = limit;
    error.retryAfterMs = retryAfterMs;
    this.fail(error, domain);
  }

  /** Is like deny with another error, such as an UnavailableError. */
  fail(error: SluiceError, domain?: string): void {
    this.#errors.set(domain, error);
  }

  /** Admits all further calls, as a new fake does. */
  allow(): void {
    this.#errors.clear();
  }

  override async check(domain: string, options: AnyHeaders<CheckOptions> = {}): Promise<Decision> {
    this.#admit("check", domain, options);
    return { outcome: "admitted", headers: {} };
  }

  override async hold<T>(
    domain: string,
    options: AnyHeaders<HoldOptions>,
    work: (hold: Hold) => T | Promise<T>,
  ): Promise<T> {
    const call = this.#admit("hold", domain, options);
    const settlement: Report = { cost: call.cost };
    const report = (fields: Report) => {
      checkReport(fields, call.report !== undefined);
      Object.assign(settlement, fields);
    };
    try {
      return await work({ decision: { outcome: "admitted", headers: {} }, lost: false, report });
    } finally {
      call.report = settlement;
    }
  }

  override async balance(domain: string, request: AnyHeaders<Request> = {}): Promise<Balance[]> {
    this.calls.push({ method: "balance", domain, request: withPlainHeaders(request), cost: 0 });
    return [...this.balances];
  }

  #admit(method: FakeCall["method"], domain: string, options: AnyHeaders<HoldOptions>): FakeCall {
    const { cost = 1, waitMs, failOpen, signal, expiresAfterMs, usage, ...request } = options;
    checkUsage(usage);
    signal?.throwIfAborted();
    if (!Number.isSafeInteger(cost)) throw new RangeError(`cost is ${cost}: pass a whole number`);
    const call = { method, domain, request: withPlainHeaders(request), cost, ...(usage && { usage }) };
    this.calls.push(call);
    const error = this.#errors.get(domain) ?? this.#errors.get(undefined);
    if (error) throw error;
    return call;
  }
}

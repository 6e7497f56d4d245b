import { readBalance } from "./balance.js";
import { Decide } from "./decide.js";
import { limitedFetch } from "./fetch.js";
import { checkUsage, Reservation } from "./hold.js";
import { Pool } from "./pool.js";
import { formatDuration } from "./time.js";
import type {
  AnyHeaders,
  Balance,
  CheckOptions,
  ClientOptions,
  Decision,
  FetchOptions,
  Hold,
  HoldOptions,
  Request,
} from "./types.js";

/** A turn after a wait lasts only this long until it is confirmed, because its caller may have gone. */
const firstLeaseMs = 5000;

/** Asks a pool of enforcers. Make one for your process. Its idle connections close by themselves. */
export class Client {
  readonly #pool: Pool;

  constructor(options: ClientOptions = {}) {
    this.#pool = new Pool(options);
  }

  /** Charges a request, or throws a SluiceError. It takes no slot: use hold for that. */
  async check(domain: string, options: AnyHeaders<CheckOptions> = {}): Promise<Decision> {
    return new Decide(this.#pool, domain, options).run("check");
  }

  /** Keeps slots and an estimated cost while some work runs, or throws a SluiceError before it. */
  async hold<T>(
    domain: string,
    options: AnyHeaders<HoldOptions>,
    work: (hold: Hold) => T | Promise<T>,
  ): Promise<T> {
    const { expiresAfterMs = 30_000, usage, ...checkOptions } = options;
    checkUsage(usage);
    const call = new Decide(this.#pool, domain, checkOptions);
    const leaseMs = call.waits ? Math.min(expiresAfterMs, firstLeaseMs) : expiresAfterMs;
    for (;;) {
      // The estimate stays because the work may have been done, although its worker has crashed.
      const fields = { timeout: formatDuration(leaseMs), keepEstimate: true, usage };
      const decision = await call.run("reserve", fields);
      const reservation = new Reservation(call, decision, leaseMs, expiresAfterMs, usage);
      const isValid = leaseMs === expiresAfterMs || (await reservation.confirm(options.signal));
      if (isValid && !options.signal?.aborted) return reservation.around(work);
      await reservation.cancel();
      options.signal?.throwIfAborted();
      call.beginAgain();
    }
  }

  /** Returns what the client of a request has left of each limit. It charges nothing. */
  async balance(domain: string, request: AnyHeaders<Request> = {}): Promise<Balance[]> {
    return readBalance(this.#pool, domain, request);
  }

  /** Returns a fetch for an SDK. It holds a turn around each attempt, until its body has ended. */
  fetch(domain: string, options: AnyHeaders<FetchOptions>): typeof fetch {
    return limitedFetch(this, domain, options, this.#pool);
  }
}

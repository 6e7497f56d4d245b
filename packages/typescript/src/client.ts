import { Decide } from "./decide.js";
import { Reservation } from "./hold.js";
import { Pool } from "./pool.js";
import { formatDuration } from "./time.js";
import type { CheckOptions, ClientOptions, Decision, Hold, HoldOptions } from "./types.js";

/** Asks a pool of enforcers. Make one for your process. Its idle connections close by themselves. */
export class Client {
  readonly #pool: Pool;

  constructor(options: ClientOptions = {}) {
    this.#pool = new Pool(options);
  }

  /** Charges a request, or throws a SluiceError. It takes no slot: use hold for that. */
  async check(domain: string, options: CheckOptions = {}): Promise<Decision> {
    return new Decide(this.#pool, domain, options).run("check");
  }

  /** Keeps slots and an estimated cost while some work runs, or throws a SluiceError before it. */
  async hold<T>(domain: string, options: HoldOptions, work: (hold: Hold) => T | Promise<T>): Promise<T> {
    const { expiresAfterMs = 30_000, ...checkOptions } = options;
    const timeout = formatDuration(expiresAfterMs);
    const call = new Decide(this.#pool, domain, checkOptions);
    // The estimate stays because the work may have been done, although its worker has crashed.
    const decision = await call.run("reserve", { timeout, keepEstimate: true });
    return new Reservation(call, decision, timeout).around(work);
  }
}

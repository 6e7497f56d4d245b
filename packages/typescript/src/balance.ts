import { RejectedError, UnavailableError, UnknownDomainError } from "./errors.js";
import type { Pool } from "./pool.js";
import { withPlainHeaders } from "./request.js";
import { Backoff } from "./time.js";
import type { AnyHeaders, Balance, Request } from "./types.js";

/** It charges nothing, so it is safe to repeat. */
export async function readBalance(
  pool: Pool,
  domain: string,
  request: AnyHeaders<Request>,
): Promise<Balance[]> {
  const patience = new Backoff(pool.timeoutMs);
  for (;;) {
    const { status, answer, failure, description } = await pool.send(
      "balance",
      domain,
      withPlainHeaders(request),
    );
    if (answer.limits) {
      return answer.limits.map(({ resetAt, ...rest }) =>
        resetAt ? { ...rest, resetAt: new Date(resetAt) } : rest,
      );
    }
    const problem = `the balance in the domain ${JSON.stringify(domain)}: ${description}`;
    if (status === 404) throw new UnknownDomainError(problem);
    if (!failure || failure === "refused") throw new RejectedError(problem, status === 400 ? 400 : 500);
    const repeats = await patience.pause();
    if (!repeats) throw new UnavailableError(problem, 503, { "retry-after": "1" });
  }
}

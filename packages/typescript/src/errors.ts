/** The request must not go on. To refuse your own caller, send it `status` and `headers`. */
export class SluiceError extends Error {
  readonly status: number;
  readonly headers: Record<string, string>;

  constructor(message: string, status = 500, headers: Record<string, string> = {}) {
    super(message);
    this.name = new.target.name;
    this.status = status;
    this.headers = headers;
  }
}

/** A limit denies the request. Nothing was charged. */
export class DeniedError extends SluiceError {
  /** The name of the limit, as POLICY/LIMIT. */
  limit?: string;
  /** The time until the request may pass. It is missing if waiting does not help. */
  retryAfterMs?: number;
  /** The answer for your caller, if the limit has onDeny. */
  onDeny?: { status: number; contentType: string; body: unknown };
}

/** The limits cannot be checked now, and the call does not fail open. */
export class UnavailableError extends SluiceError {}

/** No policy has the domain, and the call does not fail open. */
export class UnknownDomainError extends SluiceError {}

/** The call is invalid, or the credentials do not cover it. */
export class RejectedError extends SluiceError {}

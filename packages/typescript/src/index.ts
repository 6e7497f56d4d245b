export { Client } from "./client.js";
export { DeniedError, RejectedError, SluiceError, UnavailableError, UnknownDomainError } from "./errors.js";
export type { CheckOptions, ClientOptions, Decision, Hold, HoldOptions, Report, Request } from "./types.js";

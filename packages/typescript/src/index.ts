export { Client } from "./client.js";
export { DeniedError, RejectedError, SluiceError, UnavailableError, UnknownDomainError } from "./errors.js";
export { type FakeCall, FakeClient } from "./fake.js";
export type {
  AnyHeaders,
  Balance,
  CheckOptions,
  ClientOptions,
  Decision,
  FetchOptions,
  Hold,
  HoldOptions,
  Report,
  Request,
  TlsOptions,
  Usage,
} from "./types.js";

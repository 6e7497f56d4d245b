// Why an attempt has got no answer. Only an outage may fail open.

import { closeSync, openSync } from "node:fs";
import { devNull } from "node:os";

/** The attempt was never sent. */
export class ConnectError extends Error {}

const shortages = ["EMFILE", "ENFILE", "ENOBUFS", "ENOMEM"];

const outages = [
  ["ENOTFOUND", "EAI_AGAIN", "EAI_FAIL"],
  // Some networks answer with EPERM for a Service without pods.
  ["ECONNREFUSED", "EHOSTDOWN", "EHOSTUNREACH", "ENETDOWN", "ENETUNREACH", "EPERM"],
  ["ETIMEDOUT", "UND_ERR_CONNECT_TIMEOUT", "UND_ERR_HEADERS_TIMEOUT", "UND_ERR_BODY_TIMEOUT"],
  ["ECONNABORTED", "ECONNRESET", "EPIPE", "UND_ERR_SOCKET", "UND_ERR_RES_CONTENT_LENGTH_MISMATCH"],
].flat();

/** Returns the codes of an error and its causes. Under Jest, those of Node.js are no instances of Error. */
function codesOf(error: unknown): string[] {
  if (typeof error !== "object" || error === null) return [];
  const { code, cause, errors = [] } = error as { code?: string; cause?: unknown; errors?: unknown[] };
  return [String(code), ...[cause, ...errors].flatMap(codesOf)];
}

/** Whether no enforcer was found, was reachable, answered in time, or kept its connection. */
export function isOutage(error: unknown): boolean {
  if (error instanceof ConnectError && lacksSockets(error)) return false;
  return codesOf(error).some((code) => outages.includes(code));
}

/** Whether this process and the pool do not accept each other's certificates or versions. */
export function isTlsRefusal(error: unknown): boolean {
  return codesOf(error).some((code) =>
    /^ERR_(SSL|OSSL|TLS)_|CERT|^UNABLE_TO_|^INVALID_(CA|PURPOSE)$/.test(code),
  );
}

/** Whether this process can open no more connections. */
function lacksSockets(error: unknown): boolean {
  const codes = codesOf(error);
  try {
    closeSync(openSync(devNull, "r")); // a failed lookup of a name does not tell its cause
  } catch (own) {
    codes.push(...codesOf(own));
  }
  return codes.some((code) => shortages.includes(code));
}

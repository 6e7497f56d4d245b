import type { AnyHeaders, Request } from "./types.js";

/** Returns a request whose headers are a plain object of strings, whichever framework they come from. */
export function withPlainHeaders(request: AnyHeaders<Request>): Request {
  const { headers, ...fields } = request;
  if (!headers) return fields;
  const entries = Symbol.iterator in headers ? [...headers] : Object.entries(headers);
  const plain = entries
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => [name, Array.isArray(value) ? value.join(", ") : value]);
  return { ...fields, headers: Object.fromEntries(plain) };
}

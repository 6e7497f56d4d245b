import type { Client } from "./client.js";
import { DeniedError } from "./errors.js";
import type { Pool } from "./pool.js";
import { Tokens } from "./tokens.js";
import type { AnyHeaders, FetchOptions, Hold } from "./types.js";

/** How much of a body is read ahead of the caller. So a response that nobody reads returns its slot too. */
const readAheadBytes = 16 * 1024 * 1024;

/** Returns a fetch that holds a turn around each attempt, until its body has ended. */
export function limitedFetch(
  client: Client,
  domain: string,
  options: AnyHeaders<FetchOptions>,
  pool: Pool,
): typeof fetch {
  const { estimate, base = globalThis.fetch, ...holdOptions } = options;
  return async (input, init) => {
    // SDKs fetch such a URL to find out what their fetch supports.
    if (String(input).startsWith("data:")) return base(input, init);
    const request = input instanceof Request ? input : undefined;
    const signal = init?.signal ?? request?.signal;
    // Other methods only read the usage of an earlier call.
    const isPost = (init?.method ?? request?.method)?.toUpperCase() === "POST";
    const body = isPost && (estimate || typeof init?.body === "string") ? await textOf(request, init) : "";
    const cost = estimate && isPost ? Math.ceil(estimate(body)) : undefined;
    const url = request?.url ?? String(input);
    const call = { url, body, isUpload: isUpload(request, init), estimate: cost };
    return new Promise((resolve, reject) => {
      const attempt = async (hold: Hold) => {
        const response = await base(input, init);
        const tokens = isPost ? new Tokens(call, response) : undefined;
        const isComplete = await pass(response, resolve, tokens);
        if (tokens) hold.report(tokens.report(isComplete));
      };
      client.hold(domain, { ...holdOptions, cost, signal }, attempt).catch((error) => {
        // An SDK hides the reason behind its own "Connection error".
        const isFinal = error instanceof DeniedError && error.retryAfterMs === undefined;
        if (isFinal) pool.warnRarely("a call cannot be sent", error.message);
        reject(error);
      });
    });
  };
}

function isUpload(request?: Request, init?: RequestInit): boolean {
  const type = new Headers(init?.headers ?? request?.headers).get("content-type") ?? "";
  // The FormData of another library, such as undici, is no instance of the global class.
  return /^multipart\//i.test(type) || Object.prototype.toString.call(init?.body) === "[object FormData]";
}

async function textOf(request?: Request, init?: RequestInit): Promise<string> {
  if (typeof init?.body === "string") return init.body;
  if (init?.body instanceof Uint8Array) return Buffer.from(init.body).toString();
  return request ? request.clone().text() : "";
}

/** Gives the caller a response, and returns at the end of its body. It returns whether all of that has arrived. */
async function pass(
  response: Response,
  give: (response: Response) => void,
  tokens?: Tokens,
): Promise<boolean> {
  if (!response.body) {
    give(response);
    return true;
  }
  const pipe = new TransformStream<Uint8Array, Uint8Array>(
    {
      transform(chunk, out) {
        tokens?.read(chunk);
        out.enqueue(chunk);
      },
    },
    undefined,
    new ByteLengthQueuingStrategy({ highWaterMark: readAheadBytes }),
  );
  const origin = { url: { value: response.url }, redirected: { value: response.redirected } };
  give(Object.defineProperties(new Response(pipe.readable, response), origin));
  try {
    await response.body.pipeTo(pipe.writable);
    return true;
  } catch {
    return false; // the caller has cancelled the body, or gets the error from it
  }
}

import { readFileSync } from "node:fs";
import { createSecureContext, type SecureContextOptions } from "node:tls";
import { buildConnector } from "undici";
import { ConnectError, isTlsRefusal } from "./failures.js";
import type { TlsOptions } from "./types.js";

/** Opens connections with the current certificates. */
export class Connector {
  readonly #tls: TlsOptions;
  readonly #timeoutMs: number;
  readonly #warn: (message: string, detail: string) => void;
  #loaded: { text: string; usual: buildConnector.connector; probe: buildConnector.connector };
  #target?: buildConnector.Options;

  constructor(tls: TlsOptions, timeoutMs: number, warn: (message: string, detail: string) => void) {
    this.#tls = tls;
    this.#timeoutMs = timeoutMs;
    this.#warn = warn;
    this.#loaded = this.#load(this.#readFiles());
  }

  readonly connect: buildConnector.connector = (target, done) => {
    this.#target = target;
    this.#reload();
    this.#loaded.usual(target, (error, socket) => {
      if (error) done(new ConnectError(error.message || String(error), { cause: error }), null);
      else done(null, socket);
    });
  };

  /**
   * Returns the error of TLS that has broken a connection, if there is one. TLS 1.3 refuses a client after
   * the handshake, and Node.js may then report only a closed socket. So this tries a handshake of TLS 1.2.
   */
  async findRefusal(error: unknown): Promise<unknown> {
    const target = this.#target;
    if (target?.protocol !== "https:") return undefined;
    if (isTlsRefusal(error)) return error;
    if (/Timeout/.test(String(error))) return undefined;
    return new Promise((resolve) =>
      this.#loaded.probe(target, (failure, socket) => {
        socket?.destroy();
        const refuses = isTlsRefusal(failure) && !/protocol version/.test(String(failure));
        resolve(refuses ? failure : undefined);
      }),
    );
  }

  #reload(): void {
    try {
      const files = this.#readFiles();
      if (JSON.stringify(files) !== this.#loaded.text) this.#loaded = this.#load(files);
    } catch (error) {
      this.#warn("cannot read the TLS files, so the last ones are used", String(error));
    }
  }

  #readFiles(): Record<string, string> {
    const files: Record<string, string> = {};
    for (const name of ["ca", "cert", "key"] as const) {
      const path = this.#tls[`${name}File`];
      if (path) files[name] = readFileSync(path, "utf8");
      if (files[name] === "") throw new Error(`tls.${name}File is empty: ${path}`);
    }
    return files;
  }

  #load(files: Record<string, string>) {
    // With HTTP/2, waiting calls would share a connection, and all be lost with it.
    const options = {
      ...(this.#tls as SecureContextOptions),
      ...files,
      timeout: this.#timeoutMs,
      allowH2: false,
    };
    if (Object.keys(files).length > 0) createSecureContext(options); // throws if they do not fit together
    return {
      text: JSON.stringify(files),
      usual: buildConnector(options),
      probe: buildConnector({ ...options, maxVersion: "TLSv1.2", maxCachedSessions: 0 }),
    };
  }
}

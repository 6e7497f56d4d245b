import type { Report } from "./types.js";

// A model's text cannot imitate a field, because its quotes are escaped.
const field =
  /"(prompt|input|cached|cache_(?:read|creation)_input|completion|output|total)_tokens"\s*:\s*(\d{1,12})\D/g;
const modelField = /"model"\s*:\s*"([^"\\]{1,100})"/;
const overlap = 128; // bytes; more than a field that two chunks share

/** Finds the real tokens in the response of a language model, whether it is JSON or a stream of events. */
export class Tokens {
  readonly #estimate?: number;
  readonly #fields: Record<string, number> = {};
  #model?: string;
  #tail = "";

  /** Without an estimate, the cost stays 1. */
  constructor(estimate?: number) {
    this.#estimate = estimate;
  }

  read(chunk: Uint8Array): void {
    const text = this.#tail + Buffer.from(chunk).toString("latin1");
    for (const [, name = "", value] of text.matchAll(field)) this.#fields[name] = Number(value);
    this.#model ??= modelField.exec(text)?.[1];
    this.#tail = text.slice(-overlap);
  }

  /** Only a final usage can lower the estimate. */
  report(status: number, isComplete: boolean): Report {
    const count = (name: string) => this.#fields[name] ?? 0;
    const sent = Math.max(count("prompt"), count("input"));
    const output = Math.max(count("completion"), count("output"));
    const cacheWrite = count("cache_creation_input");
    const used = Math.max(sent + cacheWrite + output, count("total"));
    const isFinal = used > 0 && (isComplete || count("total") > 0);
    if (!isFinal) return { cost: this.#estimate === undefined ? 1 : Math.max(used, this.#estimate) };
    const input = Math.max(0, used - output - cacheWrite - count("cached"));
    const cachedInput = count("cached") + count("cache_read_input");
    const usage = { input, cachedInput, cacheWrite, output, model: this.#model };
    return { cost: this.#estimate === undefined ? 1 : used, usage, response: { status } };
  }
}

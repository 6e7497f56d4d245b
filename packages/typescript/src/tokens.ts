// A model's text cannot imitate a field, because its quotes are escaped.
const field = /"(prompt|input|cache_creation_input|completion|output|total)_tokens"\s*:\s*(\d{1,12})\D/g;
const overlap = 128; // bytes; more than a field that two chunks share

/** Finds the real tokens in the response of a language model, whether it is JSON or a stream of events. */
export class Tokens {
  readonly #estimate: number;
  readonly #fields: Record<string, number> = {};
  #tail = "";

  constructor(estimate: number) {
    this.#estimate = estimate;
  }

  read(chunk: Uint8Array): void {
    const text = this.#tail + Buffer.from(chunk).toString("latin1");
    for (const [, name = "", value] of text.matchAll(field)) this.#fields[name] = Number(value);
    this.#tail = text.slice(-overlap);
  }

  /** Returns at least the estimate, unless the response has stated its final usage. */
  cost(isComplete: boolean): number {
    const {
      prompt = 0,
      input = 0,
      cache_creation_input = 0,
      completion = 0,
      output = 0,
      total,
    } = this.#fields;
    const sent = Math.max(prompt, input) + cache_creation_input;
    const used = Math.max(sent + Math.max(completion, output), total ?? 0);
    const isFinal = used > 0 && (isComplete || total !== undefined);
    return isFinal ? used : Math.max(used, this.#estimate);
  }
}

import type { Report } from "./types.js";
import { UsageReader } from "./usage.js";

const countingUrl =
  /^[^?#]*(\/messages\/count_tokens|\/responses\/input_tokens|:countTokens|:computeTokens)($|[?#])/;
const structured = /json|event-stream/i;

/** Decides what the call of a language model costs. */
export class Tokens {
  readonly #estimate?: number;
  readonly #body: string;
  readonly #status: number;
  readonly #isSuccess: boolean;
  readonly #reader: UsageReader;
  readonly #onlyCounts: boolean;
  readonly #isTranscript: boolean;

  /** Without an estimate, the cost stays 1. */
  constructor(call: { url: string; body: string; isUpload: boolean; estimate?: number }, response: Response) {
    this.#estimate = call.estimate;
    this.#body = call.body;
    this.#status = response.status;
    this.#isSuccess = response.ok;
    this.#reader = new UsageReader(response.headers);
    this.#onlyCounts = response.ok && countingUrl.test(call.url);
    this.#isTranscript = call.isUpload && !structured.test(response.headers.get("content-type") ?? "");
  }

  read(chunk: Uint8Array): void {
    if (!this.#isTranscript) this.#reader.read(chunk); // a speaker can dictate a usage
  }

  /** Only a final usage can lower the estimate. */
  report(isComplete: boolean): Report {
    const { cost, ...parts } = this.#reader.usage;
    const isRefused = this.#isSuccess && isComplete && this.#reader.isOnlyAnError;
    const isFree = isRefused || (this.#onlyCounts && !this.#reader.hasUsage);
    if (!isFree && (!this.#reader.isFinal(isComplete) || this.#omitsWork())) {
      return { cost: this.#estimate === undefined ? 1 : Math.max(cost, this.#estimate) };
    }
    return {
      cost: this.#estimate === undefined ? 1 : Math.max(cost, 1), // 0 would cancel the call
      usage: { ...parts, model: this.#reader.model },
      response: { status: this.#status },
    };
  }

  /** Returns whether the server has returned only the best documents or answers, with their counts. */
  #omitsWork(): boolean {
    const { listed, isTgi } = this.#reader.answers;
    if (listed === 0 && !isTgi) return false;
    try {
      const asked = JSON.parse(this.#body);
      return isTgi ? asked.parameters?.best_of > 1 : asked.documents?.length > listed;
    } catch {
      return false; // it is streamed, or has another form
    }
  }
}

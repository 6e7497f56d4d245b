// Reads the usage in the response of a language model, by the rules of the enforcer's package modelusage.

import { Answers, isAnswerCounter } from "./answers.js";
import { type Counter, isCounter } from "./places.js";
import { type Bracket, Scanner, type Value } from "./scanner.js";

const maxCount = 1e15; // the most that an enforcer accepts
const tokensPerSecond = 10; // of audio, where a server reports its duration
const number = /^\d+(\.\d+)?([eE][+-]?\d+)?$/;
const lastEvent =
  /^"(message_stop|response\.(completed|incomplete|failed|done)|interaction\.(completed|cancelled))"$/;

// With these, llama.cpp fails after the model has done its work.
const lateError =
  /^"(Failed to parse input at pos|Invalid diff|The model produced output|\[json.exception.type_error.316)/;

type Counts = Partial<Record<Counter, number>>;

/** Parts that do not overlap, and their cost. */
type Usage = Readonly<Record<"input" | "cachedInput" | "cacheWrite" | "output" | "cost", number>>;

const nothing: Usage = { input: 0, cachedInput: 0, cacheWrite: 0, output: 0, cost: 0 };

function add(a: Usage, b: Usage): Usage {
  const sum = (part: keyof Usage) => Math.min(a[part] + b[part], maxCount);
  return {
    input: sum("input"),
    cachedInput: sum("cachedInput"),
    cacheWrite: sum("cacheWrite"),
    output: sum("output"),
    cost: sum("cost"),
  };
}

function totalOf(usage: Usage): number {
  return usage.input + usage.cachedInput + usage.cacheWrite + usage.output;
}

/** Only the vendor's total includes the extra usage. */
function usageOf(counts: Counts, extra: Usage): Usage {
  const count = (name: Counter) => counts[name] ?? 0;
  let input = Math.max(count("input"), count("wholeInput"), count("seconds") * tokensPerSecond);
  const cachedPrompt = Math.min(count("cachedPrompt"), count("wholeInput"));
  const cachedInput = Math.max(count("cachedPart"), count("cacheRead"), cachedPrompt);
  const cacheWrite = Math.max(count("writtenPart"), count("cacheWrite"));
  const output = count("output") + count("thoughts");
  // Gateways mix the names of OpenAI and Anthropic. An input below the cache's tokens cannot include them.
  const hasParts = count("cachedPart") + count("writtenPart") > 0;
  const includesCache = (hasParts && input >= cachedInput) || count("wholeInput") >= cachedInput + cacheWrite;
  if (includesCache) input = Math.max(0, input - cachedInput - cacheWrite);
  input += count("toolInput");
  const cost = input + cacheWrite + output + (includesCache ? cachedInput : 0);
  const usage = add({ input, cachedInput, cacheWrite, output, cost }, extra);
  const unlisted = Math.max(0, count("total") - totalOf(usage)); // usually reasoning
  return { ...usage, output: usage.output + unlisted, cost: Math.max(usage.cost, count("total")) };
}

export class UsageReader {
  model?: string;
  readonly #scanner = new Scanner();
  readonly answers: Answers;
  #report = nothing; // the usage for the whole response
  readonly #counts: Counts = {}; // the last value wins, because streams count cumulatively

  // Anthropic's main counters omit some iterations. Each event repeats the whole list.
  #extra = nothing;
  #list = nothing;
  #iteration: Counts = {};
  #isExtra = false;

  #events = 0;
  #hasError = false;
  #inEvent = false;
  #eventCounts = false;
  #hasCounts = false;
  #hasText = false;
  #hasTotals = false; // more than the usage at the beginning
  #isStale = false; // text has followed the usage
  #isPending = false;
  #hasEnded = false;

  constructor(headers: Headers) {
    this.answers = new Answers(headers);
  }

  /** The usage after the last whole event. */
  get usage(): Usage {
    if (this.#hasReport) return this.#report;
    const { answerInput, answerCached, answerOutput } = this.answers.total;
    return usageOf({ wholeInput: answerInput, cachedPrompt: answerCached, output: answerOutput }, nothing);
  }

  get #hasReport(): boolean {
    return totalOf(this.#report) > 0;
  }

  read(chunk: Uint8Array): void {
    for (const found of this.#scanner.read(chunk)) {
      if (found.kind === "value") this.#readValue(found);
      else if (found.kind === "done") this.#hasEnded = true;
      else if (found.place === "root") this.#followEvent(found.kind);
      else if (found.place === "iterations") this.#followIterations(found.kind);
      else if (found.place === "failure") this.#hasError = true;
    }
  }

  get hasUsage(): boolean {
    return totalOf(this.usage) > 0;
  }

  /** Whether the server has refused the call, although its status may say otherwise. */
  get isOnlyAnError(): boolean {
    const isOneEvent = this.#events === 1 && !this.#inEvent && !this.#scanner.isList;
    return isOneEvent && this.#hasError && !this.#hasText && !this.hasUsage;
  }

  /** Returns whether the usage covers all the work. isComplete means that the whole body was read. */
  isFinal(isComplete: boolean): boolean {
    const lacksOutput = this.#hasText && this.#counts.wholeInput && this.usage.output === 0;
    if (this.#inEvent || this.#isStale || (lacksOutput && !this.#scanner.isObject)) return false;
    const isOver = this.#hasEnded || (isComplete && !this.#isPending);
    const isWhole = this.#hasReport ? this.#hasTotals : this.answers.isWhole;
    return isOver && isWhole && this.hasUsage;
  }

  #followEvent(bracket: Bracket): void {
    if (bracket === "}" && this.#eventCounts) {
      this.#report = usageOf(this.#counts, this.#extra);
      this.#isStale = false;
    }
    if (bracket === "}" && this.answers.endEvent(this.#scanner.isList) && !this.#hasReport) {
      this.#isStale = false;
    }
    if (bracket === "}" && this.#scanner.isList && !this.#hasCounts) this.#forgetRow();
    this.#eventCounts = false;
    if (bracket === "{") this.#events++;
    if ("{}".includes(bracket)) this.#inEvent = bracket === "{";
  }

  /** The elements of a list before its first count only count as text, as in the package for Python. */
  #forgetRow(): void {
    this.model = undefined;
    this.#hasText = true;
    this.#isPending = false;
    this.#hasEnded = false;
  }

  #followIterations(bracket: Bracket): void {
    if (bracket === "[") {
      this.#list = nothing;
    } else if (bracket === "{") {
      this.#iteration = {};
      this.#isExtra = false;
    } else if (bracket === "]") {
      this.#extra = this.#list;
    } else if (this.#isExtra) {
      this.#list = add(this.#list, usageOf(this.#iteration, nothing));
    }
  }

  #readValue({ place, text, parents }: Value): void {
    this.#hasCounts ||= isCounter(place) || isAnswerCounter(place) || place === "tgiText";
    const isText = ["content", "delta", "response"].includes(place) && text.startsWith('"') && text !== '""';
    if (isText || (place === "failureText" && lateError.test(text))) {
      this.#hasText = true;
      this.#isStale = true;
    } else if (place === "model") {
      this.model = stringOf(text) || this.model;
    } else if (place === "iterationType") {
      this.#isExtra = text === '"compaction"' || text === '"advisor_message"';
    } else if (place === "status") {
      this.#isPending = text === '"queued"' || text === '"in_progress"';
    } else if ((place === "eventType" && lastEvent.test(text)) || (place === "done" && text === "true")) {
      this.#hasEnded = true;
    } else if (place === "eventType" && text === '"error"') {
      this.#hasError = true;
    } else if (place === "failure") {
      this.#hasError = text.startsWith('"') && text !== '""';
    } else if (isCounter(place) && number.test(text)) {
      this.#count(place, numberOf(text), parents);
    } else if (place === "answerIndex") {
      this.answers.index = numberOf(text);
    } else if (isAnswerCounter(place) && number.test(text)) {
      this.answers.count(place, numberOf(text));
      // SGLang omits the output only for embeddings and scores.
      if (parents.includes("metaInfo")) this.answers.count("answerOutput", 0);
    } else if (place === "tgiText") {
      for (const [counter, header] of this.answers.noteTgi()) {
        if (numberOf(header) > 0) this.answers.count(counter, numberOf(header));
      }
    }
  }

  #count(counter: Counter, count: number, parents: readonly string[]): void {
    // Gateways send 0 for what they do not know, but Anthropic may move cached tokens to an iteration.
    if (count === 0 && counter !== "cacheRead" && counter !== "cacheWrite") return;
    this.#eventCounts = true;
    if (parents.includes("iterations")) {
      this.#iteration[counter] = count;
      return;
    }
    this.#counts[counter] = count + (parents.includes("predictions") ? (this.#counts[counter] ?? 0) : 0);
    this.#hasTotals ||= !parents.includes("message");
  }
}

function numberOf(text: string): number {
  return number.test(text) ? Math.floor(Math.min(Number(text), maxCount)) : 0;
}

function stringOf(text: string): string {
  try {
    return text.startsWith('"') ? JSON.parse(Buffer.from(text, "latin1").toString()) : "";
  } catch {
    return ""; // it is damaged, or too long
  }
}

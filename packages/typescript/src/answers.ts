// Adds up the native formats of SGLang, TGI and llama.cpp, which count each answer on its own.
// The rules are those of answers.go in the enforcer's package modelusage.

const maxAnswers = 1024; // in a stream, whose running counts are kept
const counters = ["answerInput", "answerCached", "answerOutput"] as const;

type Summed = (typeof counters)[number];

export type AnswerCounter = Summed | "answerNewInput";

type Counts = Partial<Record<Summed, number>>;

export function isAnswerCounter(place: string): place is AnswerCounter {
  return place === "answerNewInput" || counters.some((counter) => counter === place);
}

/** A list has one element for each answer. A stream mixes them, with an index and running counts. */
export class Answers {
  /** The index of the current event. */
  index = 0;
  readonly total: Counts = {};
  /** The elements of a list that have counts. */
  listed = 0;
  isTgi = false;
  readonly #inHeaders: [AnswerCounter, string][];
  #current?: Counts;
  readonly #running = new Map<number, Counts>();
  readonly #reported = new Set<AnswerCounter>(); // a client of llama.cpp can remove either count
  #hasUntracked = false;

  constructor(headers: Headers) {
    this.#inHeaders = [
      ["answerInput", headers.get("x-prompt-tokens") ?? ""],
      ["answerOutput", headers.get("x-generated-tokens") ?? ""],
    ];
  }

  /** Returns the counts in the headers, once. */
  noteTgi(): [AnswerCounter, string][] {
    this.isTgi = true;
    return this.#inHeaders.splice(0);
  }

  count(counter: AnswerCounter, count: number): void {
    this.#current ??= {};
    const summed = counter === "answerNewInput" ? "answerInput" : counter; // a lower bound, without the cache
    this.#current[summed] = Math.max(this.#current[summed] ?? 0, count);
    this.#reported.add(counter);
  }

  /** Returns whether the event had counts. */
  endEvent(inList: boolean): boolean {
    const index = this.isTgi ? 0 : this.index; // TGI's index counts the tokens of a single answer
    this.index = 0;
    const current = this.#current;
    if (!current) return false;
    this.#current = undefined;
    if (inList) {
      this.#raise({}, current);
      this.listed++;
    } else if (index >= maxAnswers) {
      this.#hasUntracked = true;
    } else {
      const answer = this.#running.get(index) ?? {};
      this.#raise(answer, current);
      this.#running.set(index, answer);
    }
    return true;
  }

  get isWhole(): boolean {
    return this.#reported.has("answerInput") && this.#reported.has("answerOutput") && !this.#hasUntracked;
  }

  #raise(answer: Counts, to: Counts): void {
    for (const counter of counters) {
      const before = answer[counter] ?? 0;
      const growth = Math.max(0, (to[counter] ?? 0) - before);
      answer[counter] = before + growth;
      this.total[counter] = (this.total[counter] ?? 0) + growth;
    }
  }
}

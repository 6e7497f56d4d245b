// Finds the listed places in JSON or in a stream of events. Its memory does not grow with the body.

import { lists, objects } from "./places.js";

const maxDepth = 12; // no place is deeper
const maxText = 256; // bytes that are kept of a key or a value
const data = "data:";

const inString = /["\\]/g;
const inSkipped = /["{}[\]]/g;
const inEntered = /["{}[\],:]/g;

export type Bracket = "{" | "}" | "[" | "]";

/** A value has its text as JSON, and the places around it. */
export type Value = { kind: "value"; place: string; text: string; parents: readonly string[] };

type Found = Value | { kind: Bracket; place: string } | { kind: "done" };

/** Reads one value after another. */
class Json {
  readonly #parents: string[] = [];
  readonly #inList: boolean[] = []; // for each parent
  #skipped = 0; // open brackets of a value without a place
  #place = "root"; // of the next value
  #text = "";
  #inString = false;
  #escaped = false;

  *read(text: string): Generator<Found> {
    for (let at = 0; at < text.length;) {
      const outside = this.#skipped ? inSkipped : inEntered;
      const marks = this.#inString ? inString : outside;
      marks.lastIndex = this.#escaped ? at + 1 : at;
      this.#escaped = false;
      const mark = marks.exec(text);
      const before = text.slice(at, mark?.index);
      this.#keep(this.#inString ? before : before.trim());
      if (!mark) return;
      at = mark.index + 1;
      if (mark[0] === "\\") {
        this.#keep(mark[0]);
        this.#escaped = true;
      } else if (mark[0] === '"') {
        this.#keep(mark[0]);
        this.#inString = !this.#inString;
      } else if (this.#skipped) {
        this.#skipped += "{[".includes(mark[0]) ? 1 : -1;
      } else {
        yield* this.#follow(mark[0]);
        this.#text = "";
      }
    }
  }

  #keep(part: string): void {
    if (!this.#skipped) this.#text += part.slice(0, maxText - this.#text.length);
  }

  *#follow(mark: string): Generator<Found> {
    const parent = this.#parents.at(-1);
    if (mark === "{" || mark === "[") {
      yield* this.#enter(mark);
    } else if (parent && mark === ":") {
      this.#place = objects[parent]?.get(this.#text.slice(1, -1)) ?? "";
    } else if (parent) {
      if (this.#place === "root" && this.#text === "DONE") {
        yield { kind: "done" };
      } else if (this.#place && this.#text) {
        yield { kind: "value", place: this.#place, text: this.#text, parents: this.#parents };
      }
      if (mark !== ",") {
        this.#parents.pop();
        yield { kind: this.#inList.pop() ? "]" : "}", place: parent };
      }
      this.#awaitValue();
    }
  }

  *#enter(kind: "{" | "["): Generator<Found> {
    const isKnown = kind === "[" ? lists.has(this.#place) && !this.#inList.at(-1) : this.#place in objects;
    if (!isKnown || this.#parents.length === maxDepth) {
      this.#skipped = 1;
      return;
    }
    yield { kind, place: this.#place };
    this.#parents.push(this.#place);
    this.#inList.push(kind === "[");
    this.#awaitValue();
  }

  #awaitValue(): void {
    const parent = this.#parents.at(-1);
    if (!parent) this.#place = "root";
    else this.#place = this.#inList.at(-1) ? parent : "";
  }
}

/** Servers often state the wrong content type, so the first byte of a body decides how it is read. */
export class Scanner {
  #first = "";
  #json = new Json();
  #field = ""; // the start of the current line
  #afterCr = false;

  *read(chunk: Uint8Array): Generator<Found> {
    let text = Buffer.from(chunk).toString("latin1");
    if (!this.#first) {
      text = text.replace(/^[ \t\r\n\xef\xbb\xbf]+/, ""); // with a byte-order mark
      this.#first = text.charAt(0);
    }
    if (!text) return;
    if ("{[".includes(this.#first)) yield* this.#json.read(text);
    else if ("deir:".includes(this.#first)) yield* this.#readEvents(text); // data, event, id, retry, or a comment
  }

  get isObject(): boolean {
    return this.#first === "{";
  }

  get isList(): boolean {
    return this.#first === "[";
  }

  *#readEvents(text: string): Generator<Found> {
    const lines = (this.#afterCr ? text.replace(/^\n/, "") : text).split(/\r\n?|\n/);
    this.#afterCr = text.endsWith("\r");
    for (const [number, part] of lines.entries()) {
      if (number > 0) {
        if (!this.#field) this.#json = new Json(); // a damaged event does not affect the next one
        this.#field = "";
      }
      const missing = data.length - this.#field.length;
      this.#field += part.slice(0, missing);
      if (this.#field === data) yield* this.#json.read(part.slice(missing));
    }
  }
}

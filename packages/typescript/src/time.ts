import { setTimeout } from "node:timers/promises";

export const longestTimerMs = 2 ** 31 - 1;

const firstPauseMs = 50;
const longestPauseMs = 1000;

/** The pauses between the attempts of one call. */
export class Backoff {
  readonly #deadline: number;
  readonly #signal?: AbortSignal;
  #pauseMs = firstPauseMs;

  constructor(patienceMs: number, signal?: AbortSignal) {
    this.#deadline = performance.now() + patienceMs;
    this.#signal = signal;
  }

  get leftMs(): number {
    return Math.max(0, this.#deadline - performance.now());
  }

  /** Makes a growing pause with jitter. It returns false at once if there is no time for another attempt. */
  async pause(atLeastMs = 0): Promise<boolean> {
    if (atLeastMs >= this.leftMs) return false;
    const ms = atLeastMs + (this.#pauseMs * (1 + Math.random())) / 2;
    this.#pauseMs = Math.min(2 * this.#pauseMs, longestPauseMs);
    try {
      await setTimeout(Math.min(ms, this.leftMs), undefined, { signal: this.#signal });
    } catch {
      throw this.#signal?.reason;
    }
    return true;
  }
}

/** Covers the coarse timers of undici, and lets it read an answer after a stall. */
const graceMs = 3000;

/**
 * Rejects if a request outlasts all its timeouts. undici never ends one whose connection closes while it loads
 * its parser, which happens if the process stalls during its first call.
 */
export function unlessStuck<T>(request: Promise<T>, timeoutsMs: number): Promise<T> {
  return new Promise((resolve, reject) => {
    let timer = globalThis.setTimeout(() => {
      timer = globalThis.setTimeout(() => reject(new Error("the connection is stuck")), graceMs);
    }, timeoutsMs);
    request.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

/** How long a cancelled reservation goes on. Its answer may have arrived, with a hold to return. */
const lastLookMs = 50;

/** Returns a signal that follows another one after that time, until it is released. */
export function afterLastLook(first?: AbortSignal): { signal?: AbortSignal; release: () => void } {
  const later = first && new AbortController();
  const follow = () => globalThis.setTimeout(() => later?.abort(), lastLookMs);
  first?.addEventListener("abort", follow);
  return { signal: later?.signal, release: () => first?.removeEventListener("abort", follow) };
}

const unitsMs: Record<string, number> = { h: 3_600_000, m: 60_000, s: 1000, ms: 1, µs: 1e-3, ns: 1e-6 };

/** Returns the milliseconds of a duration such as 1m2.5s. */
export function parseDuration(text: string): number {
  let ms = 0;
  for (const [, amount, unit = ""] of text.matchAll(/([\d.]+)([^\d.]+)/g)) {
    ms += Number(amount) * (unitsMs[unit] ?? 0);
  }
  return ms;
}

export function formatDuration(ms: number): string {
  return `${Math.round(ms)}ms`;
}

/** Lets some calls run at once, and the others wait in their order. */
export class Line {
  readonly #places: number;
  readonly #waiting = new Set<() => void>();
  #running = 0;

  constructor(places: number) {
    this.#places = places;
  }

  get isEmpty(): boolean {
    return this.#running === 0;
  }

  /** Returns whether the caller has got a place in time. If so, it must call leave. */
  enter(patienceMs: number, signal?: AbortSignal): Promise<boolean> {
    if (this.#running < this.#places) {
      this.#running++;
      return Promise.resolve(true);
    }
    return new Promise((resolve) => {
      const end = (hasPlace: boolean) => {
        this.#waiting.delete(admit);
        clearTimeout(timer);
        signal?.removeEventListener("abort", giveUp);
        resolve(hasPlace);
      };
      const admit = () => end(true);
      const giveUp = () => end(false);
      const timer = setTimeout(giveUp, patienceMs);
      signal?.addEventListener("abort", giveUp);
      this.#waiting.add(admit);
    });
  }

  leave(): void {
    const [admitNext] = this.#waiting;
    if (admitNext) admitNext();
    else this.#running--;
  }
}

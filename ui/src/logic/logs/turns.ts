// Whose turn it is to follow something without an end. A browser has six connections to an agent, for all of its tabs and windows: those that
// follow logs take turns, so that there is always one for what a page asks.

/** One more is the event stream's, two are left for requests. */
export const FOLLOWERS_MAX = 3;
/** How long one follows while another waits. */
export const TURN_MS = 3000;
/** Who has not ended by then, after being told to, is gone. */
export const ANSWER_MS = 1000;

export class Turns<Who> {
  /** Since when, the longest first. */
  #followers = new Map<Who, number>();
  #told = new Map<Who, number>();
  #waiting: Who[] = [];
  #begin: (who: Who) => void;
  #over: (who: Who) => void;

  constructor(begin: (who: Who) => void, over: (who: Who) => void) {
    this.#begin = begin;
    this.#over = over;
  }

  ask(who: Who, now: number): void {
    this.#waiting.push(who);
    this.look(now);
  }

  end(who: Who, now: number): void {
    this.#followers.delete(who);
    this.#told.delete(who);
    this.#waiting = this.#waiting.filter((one) => one !== who);
    this.look(now);
  }

  /** Has to be called again while this is true. */
  look(now: number): boolean {
    for (const [who, at] of [...this.#told]) {
      if (now - at >= ANSWER_MS) {
        this.#followers.delete(who);
        this.#told.delete(who);
      }
    }
    while (this.#followers.size < FOLLOWERS_MAX) {
      const next = this.#waiting.shift();
      if (next === undefined) break;
      this.#followers.set(next, now);
      this.#begin(next);
    }
    for (const [who, since] of this.#followers) {
      if (this.#told.size >= this.#waiting.length) break;
      if (now - since >= TURN_MS && !this.#told.has(who)) {
        this.#told.set(who, now);
        this.#over(who);
      }
    }
    return this.#waiting.length > 0;
  }
}

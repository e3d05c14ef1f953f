/** Keeps the appends of a partition key in the order of their calls while they are retried. */
import { uuidOf, type Target } from './call-order.js';

/** An append that has not ended. It has `wake` while it waits for the one before it. */
export type Place = {
  readonly call: number;
  readonly target: Target;
  line?: string | undefined;
  wake?: (() => void) | undefined;
};

/**
 * An append whose try has failed joins the line of its key, as does each later one while that line exists. Only the first of a
 * line is retried, and once it has ended, those behind it are sent together.
 */
export class RetryOrder {
  readonly #lines = new Map<string, Place[]>();
  #calls = 0;

  enter(target: Target): Place {
    const place = { call: this.#calls++, target };
    if (this.#lines.size > 0 && this.#lines.has(uuidOf(target))) this.join(place);
    return place;
  }

  join(place: Place): void {
    if (place.line !== undefined) return;
    place.line = uuidOf(place.target);
    const line = this.#lines.get(place.line) ?? [];
    this.#lines.set(place.line, line);
    let at = line.length;
    while (at > 0 && line[at - 1]!.call > place.call) at--;
    line.splice(at, 0, place);
  }

  isHeld(place: Place): boolean {
    return place.line !== undefined && this.#lines.get(place.line)![0] !== place;
  }

  /** Waits until the appends before a held one have ended, or are sent again. */
  turn(place: Place): Promise<void> {
    return new Promise((resolve) => (place.wake = resolve));
  }

  leave(place: Place): void {
    const key = place.line;
    if (key === undefined) return;
    const line = this.#lines.get(key)!;
    line.splice(line.indexOf(place), 1);
    const busy = line.findIndex((other) => !other.wake); // it pauses or is being sent, and becomes the first
    for (const gone of [place, ...line.splice(0, busy < 0 ? line.length : busy)]) {
      gone.wake?.();
      gone.wake = undefined;
      gone.line = undefined;
    }
    if (line.length === 0) this.#lines.delete(key);
  }
}

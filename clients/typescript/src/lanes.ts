/**
 * Gives concurrent reads and changes separate links. Replies come in order, so on one link a read would wait for the
 * sync of each earlier append, and an append for each earlier read.
 */
import type { Kind } from './call-order.js';
import type { Lane } from './lane.js';
import { clearInterval, setInterval } from './timers.js';

const otherThan = (kind: Kind): Kind => (kind === 'read' ? 'change' : 'read');

/** Both kinds share a lane until their calls overlap. The open calls of one kind are always in one lane. */
export class Lanes {
  readonly #makeLane: () => Lane;
  readonly #lookEvery: number;
  readonly #lanes: Record<Kind, Lane>;
  readonly #open: Record<Kind, number> = { read: 0, change: 0 };
  readonly #wasUsed: Record<Kind, boolean> = { read: false, change: false };
  #timer: NodeJS.Timeout | undefined;
  #nextSplit = 0; // the time before which no second lane is tried, because a node has refused one

  /** A second lane ends if it was unused between two looks, which are `lookEvery` milliseconds apart. */
  constructor(makeLane: () => Lane, lookEvery = 10_000) {
    const lane = makeLane();
    this.#makeLane = makeLane;
    this.#lookEvery = lookEvery;
    this.#lanes = { read: lane, change: lane };
  }

  /** A number that grows for as long as bytes move on any lane. */
  get progress(): number {
    return this.#lanes.read.progress + this.#lanes.change.progress;
  }

  /** The lane for the next try of a call that has entered. */
  of(kind: Kind): Lane {
    return this.#lanes[kind];
  }

  enter(kind: Kind): void {
    const overlaps = this.#open[kind] === 0 && this.#open[otherThan(kind)] > 0;
    if (overlaps && !this.#isSplit && performance.now() >= this.#nextSplit) {
      this.#lanes[kind] = this.#makeLane();
      this.#timer = setInterval(() => this.#endIdleLane(), this.#lookEvery).unref();
    }
    this.#open[kind]++;
    this.#wasUsed[kind] = true;
  }

  leave(kind: Kind): void {
    this.#open[kind]--;
  }

  /**
   * Is told of a lane whose link could not be opened, as at a limit of connections. It says whether the calls of that
   * lane go on in the other one.
   */
  giveUp(kind: Kind, lane: Lane): boolean {
    if (lane !== this.#lanes[kind]) return true;
    if (!this.#isSplit || !this.#lanes[otherThan(kind)].isUsable || lane.hasEarlierAppends) return false;
    this.#end(kind);
    this.#nextSplit = performance.now() + this.#lookEvery;
    return true;
  }

  close(): void {
    clearInterval(this.#timer);
    this.#lanes.read.close();
    this.#lanes.change.close();
  }

  get #isSplit(): boolean {
    return this.#lanes.read !== this.#lanes.change;
  }

  #endIdleLane(): void {
    const idle = (['read', 'change'] as const).find((kind) => !this.#wasUsed[kind] && this.#open[kind] === 0);
    if (idle) this.#end(idle);
    this.#wasUsed.read = this.#open.read > 0;
    this.#wasUsed.change = this.#open.change > 0;
  }

  #end(kind: Kind): void {
    clearInterval(this.#timer);
    this.#lanes[kind].close();
    this.#lanes[kind] = this.#lanes[otherThan(kind)];
  }
}

/** What the endless loops of one client log about an outage: one line during it, and one at its end. */
import { textOf } from './failure-log.js';

const quietMax = 5000; // milliseconds for which a loop waits without a word, unless the patience is shorter
const overAfter = 20_000; // milliseconds without a failure

export class OutageLog {
  readonly #quiet: number;
  #isLogged = false;
  #failedAt = 0;

  constructor(patience: number) {
    this.#quiet = Math.min(patience, quietMax);
  }

  /** `since` is when the first try of the command has begun. */
  noteFailure(since: number, error: unknown): void {
    this.#failedAt = performance.now();
    if (this.#isLogged || this.#failedAt - since < this.#quiet) return;
    this.#isLogged = true;
    process.emitWarning(`still waiting for a server that answers: ${textOf(error)}`, 'SierraDBWarning');
  }

  /** A loop that has not waited may only need other buckets than those that do. */
  noteReply(hasWaited: boolean): void {
    if (!this.#isLogged || (!hasWaited && performance.now() - this.#failedAt < overAfter)) return;
    this.#isLogged = false;
    process.emitWarning('a server answers again', 'SierraDBWarning');
  }
}

/** How many jobs a worker takes: those that it will finish soon, so that other workers get the rest. */

const horizon = 100; // milliseconds for which a worker takes jobs in advance
const perSlotMax = 100;
const jobsMax = 1000;
const weight = 0.1; // of the latest job in the mean

export class Pace {
  #mean: number | undefined; // milliseconds for a job

  constructor(readonly concurrency: number) {}

  note(milliseconds: number): void {
    this.#mean = weight * milliseconds + (1 - weight) * (this.#mean ?? milliseconds);
  }

  /** Takes no jobs in advance until another one has ended. The mean lags behind handlers that have become slow. */
  reset(): void {
    this.#mean = undefined;
  }

  /**
   * The COUNT of the next read, or 0 if it is too early for one. If there are `free` slots, then all `waiting` jobs
   * wait for their own streams, and so must not keep the worker from reading for those slots.
   */
  count(free: number, waiting: number): number {
    const soon = this.#mean === undefined ? 0 : Math.floor((this.concurrency * horizon) / this.#mean);
    const wanted = Math.min(free + soon, this.concurrency * perSlotMax, jobsMax);
    if (free === 0) return waiting <= wanted / 2 ? wanted - waiting : 0;
    return Math.max(wanted - waiting, Math.min(free, jobsMax - waiting), 1);
  }
}

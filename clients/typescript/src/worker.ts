import { hostname } from 'node:os';
import { SierraError } from './errors.js';
import type { Events } from './event.js';
import { jobOf, type Ask, type Dealt, type Job } from './groups.js';

/**
 * A worker takes `count` events at once, 10, and keeps them while the handler takes up to `maxLease` milliseconds for one, 600,000.
 * What fails comes again after 1, 10, 100 and then 600 seconds; or after `delay` milliseconds, which double with each try up to 64
 * times as many. `onError` is told; without it, that is `console.error`. After `signal` it ends, once it is through with what it
 * has taken. That stop costs no event a try, while `close` counts as a failure of the events that the worker has.
 */
export type Working<E extends Events = Events> = {
  name?: string;
  count?: number;
  delay?: number;
  maxLease?: number;
  onError?: (error: unknown, job: Job<E>) => void;
  signal?: AbortSignal;
};

/** Thrown by a handler, it parks the event without further tries. */
export class Park extends Error {
  override name = 'Park';
}

const wait = 1000; // milliseconds that a read waits for events, before `signal` is looked at again
const ackEvery = 100; // for which acknowledgements are gathered while a worker has further events
const renewEvery = 1000; // between extensions of the leases, unless that is more than a third of the time-out
const delays = [1000, 10_000, 100_000, 600_000]; // after the first tries; the last is that after all further ones

/** Handles events until the signal comes, or a request fails for good. */
export async function work<E extends Events>(ask: Ask, group: string, handle: (job: Job<E>) => unknown, how: Working<E>): Promise<void> {
  if (typeof handle !== 'function') throw new TypeError(`handle must be a function, got ${typeof handle}`);
  const { name = `${hostname().slice(0, 100)}-${process.pid}`, count = 10, delay, maxLease = 600_000, signal } = how;
  const onError = how.onError ?? ((error, job) => console.error(`event ${job.id} of group ${group} has failed in try ${job.tries}:`, error));
  const leases = new Leases(ask, group, maxLease);
  while (!signal?.aborted) {
    leases.begin((await ask<{ events: Dealt[] }>('EGREAD', group, name, 'COUNT', count, 'BLOCK', wait)).events);
    for (let e = await leases.next(); e; e = await leases.next()) {
      const job = jobOf<E>(e);
      try {
        await leases.keepDuring(e, () => handle(job));
      } catch (error) {
        onError(error, job);
        await leases.fail(e, error instanceof Park ? ['PARK'] : ['DELAY', pauseAfter(job.tries, delay)]);
        continue;
      }
      await leases.finish(e);
    }
    await leases.ack();
  }
}

function pauseAfter(tries: number, delay: number | undefined): number {
  if (delay === undefined) return delays[Math.min(tries, delays.length) - 1]!;
  return Math.min(Math.round(delay) * 2 ** Math.min(tries - 1, 6), 2 ** 31 - 1);
}

/** The events that a worker has. It keeps them from other workers, and hands out none that the group has taken back. */
class Leases {
  readonly #ask: Ask;
  readonly #group: string;
  readonly #maxLease: number;
  readonly #done: Buffer[] = []; // receipts
  #waiting: Dealt[] = [];
  #acked = 0;
  #renewed = 0;
  #every = 0; // see renewEvery; 0 until a node has told the time-out

  constructor(ask: Ask, group: string, maxLease: number) {
    this.#ask = ask;
    this.#group = group;
    this.#maxLease = maxLease;
  }

  begin(events: Dealt[]): void {
    this.#waiting = events;
    this.#acked = this.#renewed = performance.now();
  }

  /** The next event whose lease lasts. */
  async next(): Promise<Dealt | undefined> {
    if (this.#waiting.length > 0 && this.#isDue()) await this.#renew([]);
    return this.#waiting.shift();
  }

  /** Runs the handler. What fails beside it does not count: `next` renews again. */
  async keepDuring(e: Dealt, handle: () => unknown): Promise<void> {
    const began = performance.now();
    let beside: Promise<void> | undefined;
    const timer = setInterval(() => {
      if (beside || !this.#isDue()) return;
      const overdue = performance.now() - began >= this.#maxLease;
      if (overdue) clearInterval(timer);
      beside = (overdue ? this.#release() : this.#renew([e])).catch(() => {}).finally(() => (beside = undefined));
    }, this.#every / 2).unref();
    try {
      await handle();
    } finally {
      clearInterval(timer);
      await beside;
    }
  }

  async finish(e: Dealt): Promise<void> {
    this.#done.push(e.receipt);
    if (performance.now() - this.#acked >= ackEvery) await this.ack();
  }

  /** The later events of its stream go back with it. */
  async fail(e: Dealt, how: (string | number)[]): Promise<void> {
    this.#waiting = this.#waiting.filter((other) => other.partition_key !== e.partition_key || !other.stream_id.equals(e.stream_id));
    await this.#ask('EGFAIL', this.#group, e.receipt, ...how);
  }

  async ack(): Promise<void> {
    if (this.#done.length > 0) await this.#ask('EGACK', this.#group, ...this.#done.splice(0));
    this.#acked = performance.now();
  }

  #isDue(): boolean {
    return performance.now() - this.#renewed >= this.#every;
  }

  async #release(): Promise<void> {
    if (this.#waiting.length > 0) await this.#ask('EGRELEASE', this.#group, ...this.#waiting.splice(0).map((e) => e.receipt));
  }

  /** Extends the leases, and forgets the waiting events whose leases have ended. */
  async #renew(running: Dealt[]): Promise<void> {
    await this.ack();
    const sent = performance.now();
    try {
      const receipts = [...running, ...this.#waiting].map((e) => e.receipt);
      const reply = await this.#ask<{ timeout_ms: number; receipts: Buffer[] }>('EGEXTEND', this.#group, ...receipts);
      const held = new Set(reply.receipts.map(String));
      this.#waiting = this.#waiting.filter((e) => held.has(String(e.receipt)));
      this.#every = Math.min(renewEvery, reply.timeout_ms / 3);
    } catch (error) {
      if (!(error instanceof SierraError && error.code === 'ERR')) throw error;
      this.#every = renewEvery; // an older release can't tell
    }
    this.#renewed = sent;
  }
}

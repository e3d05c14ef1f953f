import { hostname } from 'node:os';
import { inspect } from 'node:util';
import { SierraError } from './errors.js';
import type { Events } from './event.js';
import { jobOf, type Ask, type Dealt, type Job, type Leased } from './groups.js';

/**
 * A worker takes `count` events at once, 10, and keeps them while the handler takes up to `maxLease` milliseconds for one, 600,000.
 * What fails comes again after 1, 10, 100 and then 600 seconds; or after `delay` milliseconds, which double with each try up to 64
 * times as many. `onError` is told; without it, that is `console.error`. After `signal` it ends, once it is through with what it
 * has taken, and also if no node answers. That stop costs no event a try, while `close` counts as a failure of the events that the
 * worker has.
 */
export type Working<E extends Events = Events> = {
  name?: string;
  count?: number;
  delay?: number;
  maxLease?: number;
  onError?: (error: unknown, job: Job<E>) => void;
  signal?: AbortSignal;
};

/** Thrown or returned by a handler, it parks the event without further tries. Its message is the reason. */
export class Park extends Error {
  override name = 'Park';
}

const wait = 1000; // milliseconds that a read waits for events, before `signal` is looked at again
const ackEvery = 100; // for which acknowledgements are gathered while a worker has further events
const renewEvery = 1000; // between extensions of the leases, unless that is more than a third of the time-out
const delays = [1000, 10_000, 100_000, 600_000]; // after the first tries; the last is that after all further ones
const reasonMax = 1024; // bytes of a reason that a server keeps; more might exceed its limit for an argument
const reasonsPause = 600_000; // without reasons after a server has refused one; it may be upgraded by then

/** What the batches of a worker share. */
type Shared = {
  ask: Ask;
  aside: Ask; // for extensions, which must not wait behind an acknowledgement
  group: string;
  maxLease: number;
  timeout: number; // 0 until a node has told it
  older: boolean; // the last extension was refused by an older release, so the time-out is a guess
  reasonsFrom: number; // before this time, EGFAIL has no REASON
};

/** Handles events until the signal comes, or a request fails for good. */
export async function work<E extends Events>(
  ask: Ask, aside: Ask, group: string, handle: (job: Leased<E>) => unknown, how: Working<E>,
): Promise<void> {
  if (typeof handle !== 'function') throw new TypeError(`handle must be a function, got ${typeof handle}`);
  const { name = `${hostname().slice(0, 100)}-${process.pid}`, count = 10, delay, maxLease = 600_000, signal } = how;
  const onError = how.onError ?? ((error, job) => console.error(`event ${job.id} of group ${group} has failed in try ${job.tries}:`, error));
  const shared = { ask, aside, group, maxLease, timeout: 0, older: false, reasonsFrom: 0 };
  while (!signal?.aborted) {
    const batch = new Batch(shared, (await ask<{ events: Dealt[] }>('EGREAD', group, name, 'COUNT', count, 'BLOCK', wait)).events);
    try {
      for (let e = await batch.next(); e; e = await batch.next()) {
        // The signal is not enumerable, so that the job can be copied and stored.
        const job = Object.defineProperty(jobOf<E>(e), 'signal', { value: batch.begin(e) }) as Leased<E>;
        try {
          const result = await handle(job);
          if (result instanceof Park) throw result;
        } catch (error) {
          onError(error, job);
          const then = error instanceof Park ? ['PARK'] : ['DELAY', pauseAfter(job.tries, delay)];
          await batch.fail(e, then, reasonOf(error));
          continue;
        }
        await batch.finish(e);
      }
      await batch.ack(ask);
    } finally {
      batch.end();
    }
  }
}

function pauseAfter(tries: number, delay: number | undefined): number {
  if (delay === undefined) return delays[Math.min(tries, delays.length) - 1]!;
  return Math.min(Math.round(delay) * 2 ** Math.min(tries - 1, 6), 2 ** 31 - 1);
}

function reasonOf(error: unknown): string {
  const text = error instanceof Error || typeof error === 'string' ? String(error) : inspect(error);
  const room = Buffer.alloc(reasonMax);
  return room.toString('utf8', 0, room.write(text)); // it writes no part of a character
}

/** The events of one reply. A timer extends their leases until the worker is through with all of them. */
class Batch {
  readonly #worker: Shared;
  readonly #receipts: Buffer[];
  #waiting: Dealt[]; // whose leases last
  #done: Buffer[] = []; // receipts that are not acknowledged yet
  #acked = performance.now();
  #renewed = performance.now();
  #running?: { receipt: string; began: number; lease: AbortController }; // until the handler has returned
  #timer?: NodeJS.Timeout;
  #expiry?: NodeJS.Timeout;
  #ended = false;

  constructor(worker: Shared, events: Dealt[]) {
    this.#worker = worker;
    this.#waiting = events;
    this.#receipts = events.map((e) => e.receipt);
  }

  /** The next event whose lease lasts. The program may have been busy, and an answer that has taken long may be out of date itself. */
  async next(): Promise<Dealt | undefined> {
    for (let n = 0; n < 3 && this.#waiting.length > 0 && performance.now() - this.#renewed >= (this.#worker.timeout * 2) / 3; n++) {
      await this.#renew(this.#worker.ask);
    }
    const e = this.#waiting.shift();
    if (e && !this.#timer) this.#keepAlive();
    return e;
  }

  /** Notes that the handler gets an event, and returns the signal of its lease. */
  begin(e: Dealt): AbortSignal {
    this.#running = { receipt: String(e.receipt), began: performance.now(), lease: new AbortController() };
    this.#watch();
    return this.#running.lease.signal;
  }

  async finish(e: Dealt): Promise<void> {
    this.#running = undefined;
    this.#done.push(e.receipt);
    if (performance.now() - this.#acked >= ackEvery) await this.ack(this.#worker.ask);
  }

  /** The later events of its stream go back with it. */
  async fail(e: Dealt, how: (string | number)[], reason: string): Promise<void> {
    this.#running = undefined;
    this.#waiting = this.#waiting.filter((other) => other.partition_key !== e.partition_key || !other.stream_id.equals(e.stream_id));
    const words = ['EGFAIL', this.#worker.group, e.receipt, ...how];
    if (performance.now() >= this.#worker.reasonsFrom) {
      try {
        return await this.#worker.ask(...words, 'REASON', reason);
      } catch (error) {
        if (!(error instanceof SierraError && error.code === 'SYNTAX')) throw error;
        this.#worker.reasonsFrom = performance.now() + reasonsPause; // an older release, which has done nothing
      }
    }
    await this.#worker.ask(...words);
  }

  async ack(ask: Ask): Promise<void> {
    const told = new Set(this.#done);
    if (told.size > 0) await ask('EGACK', this.#worker.group, ...told);
    this.#done = this.#done.filter((receipt) => !told.has(receipt));
    this.#acked = performance.now();
  }

  end(): void {
    this.#ended = true;
    clearTimeout(this.#timer);
    clearTimeout(this.#expiry);
  }

  /** Tells the handler if its lease has ended, and else looks again when it will have: an extension may wait longer. */
  #watch(lost = false): void {
    clearTimeout(this.#expiry);
    if (!this.#running || this.#worker.older) return;
    const left = this.#renewed + this.#worker.timeout - performance.now();
    if (lost || left <= 0) this.#running.lease.abort(new Error('the lease has ended'));
    else this.#expiry = setTimeout(() => this.#watch(), Math.min(left, 2 ** 31 - 1)).unref();
  }

  /** Its errors don't count: `next` renews leases that may be about to end. */
  #keepAlive(): void {
    const { aside, group, maxLease, timeout } = this.#worker;
    const tick = async (): Promise<void> => {
      const overdue = performance.now() - (this.#running?.began ?? Infinity) >= maxLease;
      const waiting = overdue ? this.#waiting.splice(0).map((e) => e.receipt) : [];
      try {
        if (!overdue) await this.#renew(aside);
        await this.ack(aside);
        if (waiting.length > 0) await aside('EGRELEASE', group, ...waiting);
      } catch {
        // The next tick tries again.
      }
      if (!overdue && !this.#ended) this.#keepAlive();
    };
    this.#timer = setTimeout(() => void tick(), Math.min(renewEvery, timeout / 3)).unref();
  }

  /** Extends the leases, and forgets the waiting events whose leases have ended. */
  async #renew(ask: Ask): Promise<void> {
    const sent = performance.now();
    let lost = false; // the lease of the running event
    try {
      const reply = await ask<{ timeout_ms: number; receipts: Buffer[] }>('EGEXTEND', this.#worker.group, ...this.#receipts);
      const held = new Set(reply.receipts.map(String));
      this.#waiting = this.#waiting.filter((e) => held.has(String(e.receipt)));
      lost = this.#running !== undefined && !held.has(this.#running.receipt);
      [this.#worker.timeout, this.#worker.older] = [reply.timeout_ms, false];
    } catch (error) {
      if (!(error instanceof SierraError && error.code === 'ERR')) throw error;
      this.#worker.timeout ||= 3 * renewEvery; // an older release can't tell
      this.#worker.older = true;
    }
    this.#renewed = Math.max(this.#renewed, sent);
    this.#watch(lost);
  }
}

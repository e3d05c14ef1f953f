import { hostname } from 'node:os';
import { asCause } from './cause.js';
import type { Duration } from './duration.js';
import { placeOf, reportOf } from './error-text.js';
import { described, type Events } from './event.js';
import { delayOf, groupsOf, leasedOf, leaseOf, stateOf, type Ask, type Dealt, type Job, type Leased } from './groups.js';
import type { Tracing } from './lineage.js';
import type { Mistakes, Strictness } from './mistakes.js';
import { checkResult, Later, Park, WrongResult } from './outcome.js';
import type { Named } from './readers.js';
import { clearTimeout, setTimeout } from './timers.js';
import { cut } from './values.js';

/**
 * A worker takes `count` events at once, 10. If the handler takes more than a second for one, the worker returns those that it has
 * not started. It keeps the running one for up to `maxLease`, 10 minutes.
 * What fails comes again after 1, 10, 100 and then 600 seconds; or after `delay`, which doubles with each try up to 64
 * times its length. `onError` gets the error; without it, `console.error` gets the error's type and place.
 * After `signal`, the worker lets the running handler finish,
 * returns the events that it has not started, and ends, also if no node answers. That stop costs no event a try, while `close` counts
 * as a failure of the events that the worker has.
 */
export type Working<E extends Events = Events> = Strictness & {
  name?: string;
  count?: number;
  delay?: Duration | number;
  maxLease?: Duration | number;
  onError?: (error: unknown, job: Job<E>) => void;
  signal?: AbortSignal;
  /**
   * Ends the loop when all events of the group are done or parked, also those that are delayed or not yet due. `signal`, `close`
   * and an outage that outlasts the client's patience then make the loop throw.
   */
  untilEnd?: boolean;
  /** The group that this one replaces. `once` derives its ids from that name, and so knows what the workers of that group have done. */
  idsOf?: string;
};

/** What a worker gets from its client. */
export type Client = {
  ask: Ask;
  aside: Ask; // for extensions, which must not wait behind an acknowledgement
  briefly: Ask; // gives up after some seconds
  mistakes: Mistakes;
  tracing?: Tracing | undefined;
  slowAfter?: () => number; // replaces the constant, so that a test does not depend on the clock
};

const wait = 1000; // milliseconds that a read waits for events, before `signal` is looked at again
const waitUntilEnd = 100; // the same with `untilEnd`, before the state of the group is looked at
const slowAfter = 1000; // on one event, after which the next extension releases the waiting events
const laterMin = 100; // so that a handler which always names a past time does not spin
const laterMax = 24 * 86_400_000; // the limit of EGRELEASE
const ackEvery = 100; // for which acknowledgements are gathered while a worker has further events
const renewEvery = 1000; // between extensions of the leases, unless that is more than a third of the time-out
const delays = [1000, 10_000, 100_000, 600_000]; // after the first tries; the last is that after all further ones
const reasonMax = 1024; // bytes of a reason that a server keeps; more might exceed its limit for an argument

/** What the batches of a worker share. */
type Shared = Client & Strictness & {
  group: string;
  maxLease: number;
  timeout: number; // 0 until a node has told it
};

/** Handles events until the signal or the end comes, or a request fails for good. */
export async function work<E extends Events>(client: Client, group: string, handle: (job: Leased<E>) => unknown, how: Working<E>): Promise<void> {
  if (typeof handle !== 'function') throw new TypeError(`handle must be a function, got ${typeof handle}`);
  const { name = `${hostname().slice(0, 100)}-${process.pid}`, count = 10, signal, untilEnd, idsOf = group } = how;
  const delay = how.delay === undefined ? undefined : delayOf(client.mistakes, how.delay, how);
  const maxLease = leaseOf('maxLease', how.maxLease ?? 600_000, how);
  if (typeof idsOf !== 'string' || idsOf === '') throw new TypeError('idsOf must be the name of a group');
  const onError = how.onError ?? ((error, job) => {
    const report = reportOf(error, client.mistakes.logErrorTexts);
    const reason = reasonOf(error);
    const text = report.startsWith(reason) ? report : `${reason}: ${report}`;
    console.error(`${described(job)} of the group ${group} has failed in try ${job.tries}: ${text}`);
  });
  const shared = { ...client, group, maxLease, timeout: 0, strict: how.strict };
  await checkCases(client, group, (handle as Partial<Named>).names);
  while (!signal?.aborted) {
    const { events } = await client.ask<{ events: Dealt[] }>('EGREAD', group, name, 'COUNT', count, 'BLOCK', untilEnd ? waitUntilEnd : wait);
    if (untilEnd && events.length === 0 && (await hasEnded(client.ask, group))) return;
    const batch = new Batch(shared, events);
    try {
      for (let e = await batch.next(signal); e; e = await batch.next(signal)) {
        const job = leasedOf<E>(e, batch.begin(e));
        try {
          await runHandler(shared, idsOf, job, () => handle(job));
        } catch (error) {
          if (error instanceof Later) {
            await batch.postpone(e, error);
            continue;
          }
          onError(error, job);
          const then = error instanceof Park ? ['PARK'] : ['DELAY', pauseAfter(job.tries, delay)];
          await batch.fail(e, then, reasonOf(error));
          continue;
        }
        await batch.finish(e);
      }
      await batch.settle(client.ask);
    } finally {
      batch.end();
    }
  }
  if (untilEnd) signal.throwIfAborted(); // the end of such a loop says that all is done
}

/** It only warns, because the workers with a new case are deployed before the filter is changed. */
async function checkCases({ ask, mistakes }: Client, group: string, names: string[] | undefined): Promise<void> {
  if (!Array.isArray(names)) return;
  const groups = await groupsOf(ask).catch(() => []); // the first read reports what is wrong
  const listed = groups.find(({ name }) => name === group);
  const items = listed?.query?.items ?? [{ names: listed?.events }];
  const isSelected = (name: string) => items.length === 0 || items.some((item) => !item.names?.length || item.names.includes(name));
  const skipped = names.filter((name) => !isSelected(name));
  if (skipped.length === 0) return;
  mistakes.warn(`the group "${group}" skips events for which its worker has a case; add ${skipped.join(', ')} to its filter with updateGroup. ` +
    "Skipped events don't come again, so if some are stored, move those cases to a new group instead");
}

async function hasEnded(ask: Ask, group: string): Promise<boolean> {
  const { lag, delayed, due } = await stateOf(ask, group);
  return lag === 0 && delayed === 0 && due === undefined;
}

/** Calls the handler in its span, and throws unless the event is done. */
function runHandler(worker: Shared, idsOf: string, job: Leased, handle: () => unknown): Promise<void> {
  const { group, mistakes: { logErrorTexts }, tracing } = worker;
  return asCause(job, idsOf, (cause) => {
    const run = async () => {
      checkResult(await handle(), worker);
      await Promise.all(cause.calls); // the calls of once that the handler has not awaited
    };
    if (!tracing) return run();
    return runThrough((traced) => tracing.wrap(group, job, cause.lineage.trace, traced, logErrorTexts), run);
  });
}

/** Ends as `run` does, even if the hook `wrap` does not wait for it or hides its error. */
async function runThrough(wrap: (run: () => Promise<void>) => Promise<void>, run: () => Promise<void>): Promise<void> {
  const runs: Promise<void>[] = [];
  try {
    await wrap(() => {
      const running = run();
      running.catch(() => {}); // it may fail before it is awaited below
      runs.push(running);
      return running;
    });
  } finally {
    await Promise.all(runs);
  }
  if (runs.length === 0) throw new TypeError('tracing.wrap has returned without calling the handler: call handle, and return its promise');
}

function pauseAfter(tries: number, delay: number | undefined): number {
  if (delay === undefined) return delays[Math.min(tries, delays.length) - 1]!;
  return Math.min(Math.round(delay) * 2 ** Math.min(tries - 1, 6), 2 ** 31 - 1);
}

const waitOf = (later: Later): number => Math.min(Math.max(later.time.getTime() - Date.now(), laterMin), laterMax);

/** Returns whether the group is paused. It sends a duration, because the clock of the server may differ. */
async function pauseGroup({ briefly, group, mistakes }: Shared, later: Later): Promise<boolean> {
  try {
    await briefly('EGROUP', 'PAUSE', group, 'FOR', waitOf(later));
    return true;
  } catch (e) {
    mistakes.warn(`a handler could not pause the group "${group}", so only its own event waits; ${String(e)}`);
    return false;
  }
}

/** A stored reason outlasts `forget`, so it has no text that may quote data, unless the handler gives one to `Park`. */
const reasonOf = (error: unknown): string =>
  cut(error instanceof Park || error instanceof WrongResult ? String(error) : placeOf(error), reasonMax);

/** The events of one reply. A timer extends their leases until the worker is through with all of them. */
class Batch {
  readonly #worker: Shared;
  readonly #receipts: Buffer[];
  #waiting: Dealt[]; // whose leases last
  #done: Buffer[] = []; // receipts that are not acknowledged yet
  #unwanted: Buffer[] = []; // receipts that are not released yet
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

  /**
   * The next event whose lease lasts, or none after `stop`. The program may have been busy, and an answer that has taken long may be
   * out of date itself.
   */
  async next(stop: AbortSignal | undefined): Promise<Dealt | undefined> {
    for (let n = 0; n < 3 && this.#waiting.length > 0 && performance.now() - this.#renewed >= (this.#worker.timeout * 2) / 3; n++) {
      await this.#renew(this.#worker.ask);
    }
    if (stop?.aborted) this.#giveUp();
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

  /** Has an event delivered again later. A pause precedes the release, or another worker would take the event. */
  async postpone(e: Dealt, later: Later): Promise<void> {
    this.#running = undefined;
    if (later.group && (await pauseGroup(this.#worker, later))) {
      this.#unwanted.push(e.receipt);
      this.#giveUp();
      return;
    }
    this.#dropStream(e);
    await this.#worker.ask('EGRELEASE', this.#worker.group, 'DELAY', waitOf(later), e.receipt);
  }

  async fail(e: Dealt, how: (string | number)[], reason: string): Promise<void> {
    this.#dropStream(e);
    await this.#worker.ask('EGFAIL', this.#worker.group, e.receipt, ...how, 'REASON', reason);
  }

  async ack(ask: Ask): Promise<void> {
    const told = new Set(this.#done);
    if (told.size > 0) await ask('EGACK', this.#worker.group, ...told);
    this.#done = this.#done.filter((receipt) => !told.has(receipt));
    this.#acked = performance.now();
  }

  /** Acknowledges what is done, and releases what the worker will not start. */
  async settle(ask: Ask): Promise<void> {
    await this.ack(ask);
    const told = new Set(this.#unwanted);
    if (told.size > 0) await ask('EGRELEASE', this.#worker.group, ...told);
    this.#unwanted = this.#unwanted.filter((receipt) => !told.has(receipt));
  }

  end(): void {
    this.#ended = true;
    clearTimeout(this.#timer);
    clearTimeout(this.#expiry);
  }

  /** Leaves the events that the handler has not got to `settle`, which releases them. */
  #giveUp(): void {
    this.#unwanted.push(...this.#waiting.splice(0).map((e) => e.receipt));
  }

  /** The later events of a stream go back with the one that is not done. */
  #dropStream(e: Dealt): void {
    this.#running = undefined;
    this.#waiting = this.#waiting.filter((other) => other.partition_key !== e.partition_key || !other.stream_id.equals(e.stream_id));
  }

  /** Tells the handler if its lease has ended, and else looks again when it will have: an extension may wait longer. */
  #watch(lost = false): void {
    clearTimeout(this.#expiry);
    if (!this.#running) return;
    const left = this.#renewed + this.#worker.timeout - performance.now();
    if (lost || left <= 0) this.#running.lease.abort(new Error('the lease has ended'));
    else this.#expiry = setTimeout(() => this.#watch(), Math.min(left, 2 ** 31 - 1)).unref();
  }

  /** Its errors don't count: `next` renews leases that may be about to end. */
  #keepAlive(): void {
    const { aside, maxLease, timeout } = this.#worker;
    const hasTaken = (milliseconds: number) => performance.now() - (this.#running?.began ?? Infinity) >= milliseconds;
    const tick = async (): Promise<void> => {
      const overdue = hasTaken(maxLease);
      try {
        if (!overdue) await this.#renew(aside);
        if (overdue || hasTaken(this.#worker.slowAfter?.() ?? slowAfter)) this.#giveUp();
        await this.settle(aside);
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
    const reply = await ask<{ timeout_ms: number; receipts: Buffer[] }>('EGEXTEND', this.#worker.group, ...this.#receipts);
    const held = new Set(reply.receipts.map(String));
    this.#waiting = this.#waiting.filter((e) => held.has(String(e.receipt)));
    this.#worker.timeout = reply.timeout_ms;
    this.#renewed = Math.max(this.#renewed, sent);
    this.#watch(this.#running !== undefined && !held.has(this.#running.receipt));
  }
}

/** The options of a worker, and one try of a job. */
import { hostname } from 'node:os';
import { asCause } from './cause.js';
import { Dispatcher, type Outcome, type Requests } from './dispatcher.js';
import type { Duration } from './duration.js';
import { callerOf, placeOf, reportOf } from './error-text.js';
import { described, type Events } from './event.js';
import { delayOf, groupsOf, leasedOf, leaseOf, type Dealt, type Job, type Leased } from './groups.js';
import type { Tracing } from './lineage.js';
import type { Strictness } from './mistakes.js';
import { kindOf } from './options.js';
import { checkResult, Later, Park, WrongResult } from './outcome.js';
import { placeOfHandler, type Named } from './readers.js';
import { cut } from './values.js';

/**
 * A worker takes a job for each free slot, and as many more as its handlers do in a tenth of a second. It returns the
 * jobs that have waited for a second, and keeps a running one for up to `maxLease`, 10 minutes.
 * What fails comes again after 1, 10, 100 and then 600 seconds; or after `delay`, which doubles with each try up to 64
 * times its length. `onError` gets the error; without it, `console.error` gets the error's type and place.
 * After `signal`, the worker lets the running handlers finish, returns the events that it has not started, and ends,
 * also if no node answers. That stop costs no event a try, while `close` counts as a failure of the events that the
 * worker has.
 */
export type Working<E extends Events = Events> = Strictness & {
  name?: string;
  /** How many handlers may run at once, from 1 to 1,000: by default 1. Each stream has at most one of them. */
  concurrency?: number;
  /** The most jobs that one read takes. */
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
export type Client = Requests & { tracing?: Tracing | undefined };

const concurrencyMax = 1000;
const delays = [1000, 10_000, 100_000, 600_000]; // after the first tries; the last is that after all further ones
const reasonMax = 1024; // bytes of a reason that a server keeps; more might exceed its limit for an argument

/** What the tries of a worker share. */
type Shared = Client & Strictness & { group: string };

/** Handles events until the signal or the end comes, or a request fails for good. */
export async function work<E extends Events>(client: Client, group: string, handle: (job: Leased<E>) => unknown, how: Working<E>): Promise<void> {
  if (typeof handle !== 'function') throw new TypeError(`handle must be a function, got ${typeof handle}`);
  const { name = `${hostname().slice(0, 100)}-${process.pid}`, signal, untilEnd, idsOf = group } = how;
  const { concurrency = 1, count = Infinity } = how;
  if (!Number.isInteger(concurrency) || concurrency < 1 || concurrency > concurrencyMax) {
    const given = typeof concurrency === 'number' ? concurrency : kindOf(concurrency);
    throw new TypeError(`concurrency must be a whole number from 1 to ${concurrencyMax}, got ${given}`);
  }
  if (!(count >= 1)) throw new TypeError(`count must be at least 1, got ${count}: leave it out for the default`);
  const delay = how.delay === undefined ? undefined : delayOf(client.mistakes, how.delay, how);
  const maxLease = leaseOf('maxLease', how.maxLease ?? 600_000, how);
  if (typeof idsOf !== 'string' || idsOf === '') throw new TypeError('idsOf must be the name of a group');
  const caller = callerOf(work);
  const registration = (job: Job<E>) => placeOfHandler(handle, job.name) ?? caller();
  const onError = how.onError ?? ((error, job) => {
    const report = reportOf(error, client.mistakes.logErrorTexts, registration(job));
    const reason = reasonOf(error, registration(job));
    const text = report.startsWith(reason) ? report : `${reason}: ${report}`;
    console.error(`${described(job)} of the group ${group} has failed in try ${job.tries}: ${text}`);
  });
  const shared = { ...client, group, strict: how.strict };
  const attempt = async (e: Dealt, lease: () => AbortSignal): Promise<Outcome> => {
    const job = leasedOf<E>(e, lease);
    try {
      await runHandler(shared, idsOf, job, () => handle(job));
      return undefined;
    } catch (error) {
      if (error instanceof Later) return error;
      onError(error, job);
      const then = error instanceof Park ? ['PARK'] : ['DELAY', pauseAfter(job.tries, delay)];
      return [...then, 'REASON', reasonOf(error, registration(job))];
    }
  };
  await checkCases(client, group, (handle as Partial<Named>).names);
  const plan = { group, name, concurrency, count, maxLease, signal, untilEnd, attempt };
  const isAtEnd = await new Dispatcher(client, plan).run();
  if (untilEnd && !isAtEnd) signal?.throwIfAborted(); // the end of such a loop says that all is done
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

/** A stored reason outlasts `forget`, so it has no text that may quote data, unless the handler gives one to `Park`. */
const reasonOf = (error: unknown, registration: string | undefined): string =>
  cut(error instanceof Park || error instanceof WrongResult ? String(error) : placeOf(error, registration), reasonMax);

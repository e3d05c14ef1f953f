import { hostname } from 'node:os';
import { event, type Event, type Events, type Stored } from './event.js';
import { narrowing, type Filter } from './follow.js';
import type { Word } from './link.js';

/**
 * Which events a group wants, from which position on. A worker has `timeout` milliseconds, 30,000, for the events that it takes at
 * once. After `tries`, 5, an event is parked.
 */
export type Group = Filter & { from?: string; timeout?: number; tries?: number };

/**
 * `lag` counts the events that are neither done nor parked, and the oldest was stored `behind` milliseconds ago. Workers have
 * `pending` of them, and `delayed` wait for their next try.
 */
export type GroupState = { lag: number; behind: number; pending: number; delayed: number; parked: number };

/** An event that a group has handed out. `tries` says how often, with this time. */
export type Job<E extends Events = Events> = Event<E> & { tries: number };

/**
 * A worker takes `count` events at once, 10. What fails comes again after `delay` milliseconds, 1,000, which double with each try up
 * to 64 times as many. `onError` is told; without it, that is `console.error`. After `signal` it ends, once it is through with
 * what it has taken.
 */
export type Working<E extends Events = Events> = {
  name?: string;
  count?: number;
  delay?: number;
  onError?: (error: unknown, job: Job<E>) => void;
  signal?: AbortSignal;
};

/** Thrown by a handler, it parks the event without further tries. */
export class Park extends Error {
  override name = 'Park';
}

type Ask = <Reply>(...words: Word[]) => Promise<Reply>;
type Dealt = Stored & { partition_key: string; receipt: Buffer; tries: number };

const ackEvery = 100; // milliseconds for which acknowledgements are gathered while a worker has further events
const wait = 1000; // for events, before `signal` is looked at again

export function settings({ from, timeout = 30_000, tries = 5, ...filter }: Group): Word[] {
  return [...narrowing(filter), 'FROM', ...(from || '0').split(' '), 'TIMEOUT', timeout, 'TRIES', tries];
}

export async function stateOf(ask: Ask, group: string): Promise<GroupState> {
  const { lag, lag_ms, pending, delayed, parked } = await ask<Omit<GroupState, 'behind'> & { lag_ms: number }>('EGROUP', 'STATE', group);
  return { lag, behind: lag_ms, pending, delayed, parked };
}

export async function* parkedOf<E extends Events>(ask: Ask, group: string): AsyncGenerator<Job<E>> {
  for (let page = { has_more: true, next: 0, events: [] as Dealt[] }; page.has_more; ) {
    page = await ask<typeof page>('EGROUP', 'PARKED', group, 'FROM', page.next);
    yield* page.events.map((e) => jobOf<E>(e));
  }
}

/** Handles events until the signal comes, or a request fails for good. */
export async function work<E extends Events>(ask: Ask, group: string, handle: (job: Job<E>) => unknown, how: Working<E>): Promise<void> {
  const { name = `${hostname().slice(0, 100)}-${process.pid}`, count = 10, delay = 1000, signal } = how;
  const onError = how.onError ?? ((error, job) => console.error(`event ${job.id} of group ${group} has failed in try ${job.tries}:`, error));
  while (!signal?.aborted) {
    const { events } = await ask<{ events: Dealt[] }>('EGREAD', group, name, 'COUNT', count, 'BLOCK', wait);
    const done: Buffer[] = [];
    const failed = new Set<string>();
    let since = performance.now();
    for (const e of events) {
      const job = jobOf<E>(e);
      const stream = e.partition_key + job.stream;
      if (failed.has(stream)) continue; // it has gone back with the one that failed
      try {
        await handle(job);
        done.push(e.receipt);
      } catch (error) {
        failed.add(stream);
        onError(error, job);
        const pause = Math.min(Math.round(delay) * 2 ** Math.min(job.tries - 1, 6), 2 ** 31 - 1);
        await ask('EGFAIL', group, e.receipt, ...(error instanceof Park ? ['PARK'] : ['DELAY', pause]));
      }
      if (done.length > 0 && performance.now() - since >= ackEvery) {
        await ask('EGACK', group, ...done.splice(0));
        since = performance.now();
      }
    }
    if (done.length > 0) await ask('EGACK', group, ...done);
  }
}

const jobOf = <E extends Events>(e: Dealt): Job<E> => Object.assign(event<E>(e), { tries: e.tries });

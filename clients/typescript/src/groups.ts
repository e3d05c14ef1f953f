import { SierraError } from './errors.js';
import { event, type Event, type Events, type Stored } from './event.js';
import { narrowing, type Filter } from './follow.js';
import type { Word } from './link.js';

/**
 * Which events a group wants, from which position on. A worker may be silent about its events for `timeout` milliseconds,
 * 30,000. After `tries`, 5, an event is parked.
 */
export type Group = Filter & { from?: string; timeout?: number; tries?: number };

/**
 * `lag` counts the events that are neither done nor parked, and the oldest was stored `behind` milliseconds ago. Workers have
 * `pending` of them, and `delayed` wait for their next try.
 */
export type GroupState = { lag: number; behind: number; pending: number; delayed: number; parked: number };

/** An event that a group has handed out. `tries` says how often, with this time. */
export type Job<E extends Events = Events> = Event<E> & { tries: number };

export type Ask = <Reply>(...words: Word[]) => Promise<Reply>;
export type Dealt = Stored & { partition_key: string; receipt: Buffer; tries: number };

export function settings({ from, timeout = 30_000, tries = 5, ...filter }: Group): Word[] {
  return [...narrowing(filter), 'FROM', ...(from || '0').split(' '), 'TIMEOUT', timeout, 'TRIES', tries];
}

export function changes({ timeout, tries }: Pick<Group, 'timeout' | 'tries'>): Word[] {
  return [...(timeout === undefined ? [] : ['TIMEOUT', timeout]), ...(tries === undefined ? [] : ['TRIES', tries])];
}

export async function positionOf(ask: Ask, group: string): Promise<string> {
  const { position } = await ask<{ position?: Buffer | null }>('EGROUP', 'STATE', group);
  if (!position) throw new SierraError('ERR a group has no position while a node of an older release leads');
  return position.toString();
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

export const jobOf = <E extends Events>(e: Dealt): Job<E> => Object.assign(event<E>(e), { tries: e.tries });

import { SierraError } from './errors.js';
import { event, type Event, type Events, type Stored } from './event.js';
import { narrowing, type Narrowed } from './selection.js';
import type { Word } from './link.js';
import type { Mistakes } from './mistakes.js';
import type { Query } from './query.js';

/**
 * Which events a group wants, from which position on. A worker may be silent about its events for `timeout` milliseconds,
 * 30,000. After `tries`, 5, an event is parked.
 */
export type Group = Narrowed & { from?: string; timeout?: number; tries?: number };

/**
 * `events`, or the items of `query`, replace all names and tags of a group's filter; the query `{}` selects every event of
 * the group's streams. The query must have the group's prefixes or none. If the group selects by tag, names alone fail with
 * INVALIDARG: pass a query that repeats the tags.
 */
export type GroupChanges = Omit<Group, 'prefix' | 'from'>;

/** A worker that holds `pending` events, and has sent its last request `idle` milliseconds ago. */
export type GroupConsumer = { name: string; pending: number; idle: number };

/**
 * `lag` counts the events that are neither done nor parked, and the oldest was stored `behind` milliseconds ago. Workers have
 * `pending` of them, and `delayed` wait for their next try. `missed` events were trimmed or expired before they
 * were handled; an older release does not say.
 */
export type GroupState = {
  lag: number;
  behind: number;
  pending: number;
  delayed: number;
  parked: number;
  missed?: number;
};

/** An event that a group has handed out. `tries` says how often, with this time. */
export type Job<E extends Events = Events> = Event<E> & { tries: number };

/** The job of a handler. `signal` is aborted when the lease has ended, and the event may be with another worker. */
export type Leased<E extends Events = Events> = Job<E> & { readonly signal: AbortSignal };

/**
 * An event that a group has given up. `receipt` names it for `replayEvents` and `discardEvents`. `cause` is why it was
 * parked, and `reason` the error of its handler. Each is empty if the server has none.
 */
export type Parked<E extends Events = Events> = Job<E> & {
  receipt: string;
  cause: 'failed' | 'timeout' | 'disconnected' | '';
  reason: string;
};

/**
 * The first event of a stream that is leased to the worker `consumer`, or delayed, for `due` more milliseconds. `cause` and
 * `reason` are those of its last failure, and `receipt` names it for `retryEvents`.
 */
export type PendingEvent<E extends Events = Events> = Parked<E> & { state: 'leased' | 'delayed'; consumer: string; due: number };

export type Ask = <Reply>(...words: Word[]) => Promise<Reply>;
export type Dealt = Stored & { receipt: Buffer; tries: number };

/** Only warns, even in a strict client, because a test may want such a short lease. */
export function checkLease(mistakes: Mistakes, option: string, milliseconds: number | undefined): void {
  if (milliseconds !== undefined && milliseconds > 0 && milliseconds < 1000) {
    mistakes.warn(`${option} is less than a second, so events may be handled twice; it counts milliseconds, and is ${milliseconds}`);
  }
}

/** Only warns, like `checkLease`. */
export function checkDelay(mistakes: Mistakes, milliseconds: number | undefined): void {
  if (milliseconds !== undefined && milliseconds > 0 && milliseconds < 50) {
    mistakes.warn(`delay is so short that a failing event is parked almost at once; it counts milliseconds, and is ${milliseconds}`);
  }
}

export function settings({ from, timeout = 30_000, tries = 5, ...filter }: Group): Word[] {
  return [...narrowing(filter), 'FROM', ...(from || '0').split(' '), 'TIMEOUT', timeout, 'TRIES', tries];
}

export function changes({ events, query, timeout, tries }: GroupChanges): Word[] {
  const words = narrowing({ ...(events !== undefined && { events }), query });
  if (query !== undefined && [query.items ?? []].flat().length === 0) words.push('ALLEVENTS');
  if (timeout !== undefined) words.push('TIMEOUT', timeout);
  if (tries !== undefined) words.push('TRIES', tries);
  return words;
}

/** A group and its settings, as `createGroup` takes them. It has a `query` only if `prefix` and `events` can't express its filter. */
export type ListedGroup = { name: string; prefix: string; events?: string[]; query?: Query; timeout: number; tries: number };

export async function groupsOf(ask: Ask): Promise<ListedGroup[]> {
  type Reply = { group: Buffer; prefix: Buffer; events: Buffer[] | null; filter?: Buffer[]; timeout_ms: number; tries: number };
  return (await ask<Reply[]>('EGROUP', 'LIST')).map((g) => ({
    name: g.group.toString(),
    prefix: g.filter ? '' : g.prefix.toString(),
    ...(g.filter ? { query: queryOf(g.filter.map(String)) } : g.events && { events: g.events.map(String) }),
    timeout: g.timeout_ms,
    tries: g.tries,
  }));
}

/** The reverse of `filterOf`. */
function queryOf(words: string[]): Query {
  const prefixes: string[] = [];
  const items: { names: string[]; tags: string[] }[] = [{ names: [], tags: [] }];
  while (words.length > 0) {
    const keyword = words.shift();
    const { names, tags } = items.at(-1)!;
    if (keyword === 'OR') items.push({ names: [], tags: [] });
    else if (keyword === 'EVENTS') names.push(...words.shift()!.match(/(?:,,|[^,])+/g)!.map((name) => name.replaceAll(',,', ',')));
    else (keyword === 'PREFIX' ? prefixes : tags).push(words.shift()!);
  }
  return { prefixes, items: items.filter(({ names, tags }) => names.length + tags.length > 0) };
}

export async function consumersOf(ask: Ask, group: string): Promise<GroupConsumer[]> {
  const listed = await ask<{ consumer: Buffer; pending: number; idle_ms: number }[]>('EGROUP', 'CONSUMERS', group);
  return listed.map((c) => ({ name: c.consumer.toString(), pending: c.pending, idle: c.idle_ms }));
}

export async function positionOf(ask: Ask, group: string): Promise<string> {
  const { position } = await ask<{ position?: Buffer | null }>('EGROUP', 'STATE', group);
  if (!position) throw new SierraError('ERR a group has no position while a node of an older release leads');
  return position.toString();
}

export async function stateOf(ask: Ask, group: string): Promise<GroupState> {
  type Reply = Omit<GroupState, 'behind'> & { lag_ms: number };
  const { lag, lag_ms, pending, delayed, parked, missed } = await ask<Reply>('EGROUP', 'STATE', group);
  return { lag, behind: lag_ms, pending, delayed, parked, ...(missed !== undefined && { missed }) };
}

type Listed = Dealt & { cause?: Buffer | string | null; reason?: Buffer | null };

async function* listOf<Row>(ask: Ask, subcommand: string, group: string): AsyncGenerator<Row> {
  for (let page = { has_more: true, next: 0, events: [] as Row[] }; page.has_more; ) {
    page = await ask<typeof page>('EGROUP', subcommand, group, 'FROM', page.next);
    yield* page.events;
  }
}

function withFailure<E extends Events>(e: Listed): Parked<E> {
  const [receipt, cause, reason] = [e.receipt, e.cause, e.reason].map((text) => text?.toString() ?? '');
  return Object.assign(jobOf<E>(e), { receipt, cause, reason }) as Parked<E>;
}

export async function* parkedOf<E extends Events>(ask: Ask, group: string): AsyncGenerator<Parked<E>> {
  for await (const e of listOf<Listed>(ask, 'PARKED', group)) yield withFailure<E>(e);
}

export async function* pendingOf<E extends Events>(ask: Ask, group: string): AsyncGenerator<PendingEvent<E>> {
  for await (const e of listOf<Listed & { state: Buffer; consumer: Buffer | null; due_ms: number }>(ask, 'PENDING', group)) {
    const state = e.state.toString() as PendingEvent['state'];
    yield Object.assign(withFailure<E>(e), { state, consumer: e.consumer?.toString() ?? '', due: e.due_ms });
  }
}

/** Sends nothing that a server would take for all events. */
export async function unpark(ask: Ask, subcommand: string, group: string, receipts: string[]): Promise<number> {
  for (const receipt of receipts) {
    if (typeof receipt !== 'string') throw new TypeError(`a receipt must be a string, got ${typeof receipt}`);
    if (receipt.toUpperCase() === 'ALL') throw new SierraError('INVALIDARG ALL is not a receipt');
  }
  return receipts.length === 0 ? 0 : ask<number>('EGROUP', subcommand, group, ...receipts);
}

export const jobOf = <E extends Events>(e: Dealt): Job<E> => Object.assign(event<E>(e), { tries: e.tries });

import { millisecondsOf, positiveMillisecondsOf, signedMillisecondsOf, type Duration } from './duration.js';
import { SierraError } from './errors.js';
import { event, milliseconds, type Event, type Events, type Stored } from './event.js';
import { START } from './follow.js';
import { idFrom } from './id-from.js';
import { narrowing, type Filter } from './selection.js';
import type { Word } from './link.js';
import { isStrict, refuse, type Mistakes, type Strictness } from './mistakes.js';
import { itemsOf, type Query } from './query.js';

/** As the `after` of a group: it delivers each event at its `due` time, and one without such a time at once. */
export const DUE = 'due';

type OnPark = 'hold' | 'overtake';

/**
 * Which events a group wants, from which position on. A worker may be silent about its events for `timeout`,
 * 30 seconds. After `tries`, 5, an event is parked. With `after`, the group delivers each event only that long after
 * it was stored, which makes timeouts. Those would all fire at once with `after: undefined`, so that throws:
 * leave the option out for a group without a delay. With `after: DUE`, it goes by the due time of each event.
 * `force` creates the group even if a retention policy deletes its events before `after` has passed.
 * A parked event holds back the later events of its stream, unless `onPark` is 'overtake'.
 */
export type Group = Filter & {
  from?: string;
  after?: Duration | typeof DUE;
  force?: boolean;
  timeout?: Duration | number;
  tries?: number;
  onPark?: OnPark;
};

/**
 * `events`, or the items of `query`, replace all names and tags of a group's filter; the query `{}` selects every event of
 * the group's streams. If the group selects by tag, names alone fail with INVALIDARG: pass a query that repeats the
 * tags. `prefix`, or the prefixes of a query that has some, replace all prefixes; an empty one selects all streams.
 * A change that drops names or prefixes is refused, unless it has `strict: false`.
 * If it drops unfinished jobs, it also needs `force`.
 * `after` applies to the events that the group has not read yet, and `{ seconds: 0 }` removes the delay.
 */
export type GroupChanges = Omit<Group, 'from' | 'after'> & { after?: Duration };

/** What both the list of groups and the state of a group have. Only a pause that ends by itself has `pausedUntil`. */
type Control = { onPark: OnPark; paused: boolean; pausedUntil?: Date };

/** A pause ends `until` a Date or milliseconds since 1970, or after a duration such as `{ minutes: 10 }`. */
export type Pause = { until?: Date | number | Duration | undefined };

/** A worker that holds `pending` events, and has sent its last request `idle` milliseconds ago. */
export type GroupConsumer = { name: string; pending: number; idle: number };

/**
 * `lag` counts the events that are neither done nor parked, and the oldest was stored `behind` milliseconds ago. Workers have
 * `pending` of them, and `delayed` wait for their next try. `missed` events were trimmed or expired before they
 * were handled.
 */
export type GroupState = Control & {
  lag: number;
  behind: number;
  pending: number;
  delayed: number;
  parked: number;
  missed: number;
  /** The number of streams that a parked event holds back. Their events are no `lag`. */
  held: number;
  /** As `behind`, for the oldest delayed event. */
  delayedBehind: number;
  /** The milliseconds until the next event is due, while a group with `after` waits for one. */
  due?: number;
  /** In so many buckets, if any, leased and delayed events take all the room of the group, which delivers no others there. */
  fullBuckets?: number;
};

/** An event that a group has handed out. `tries` says how often, with this time. */
export type Job<E extends Events = Events> = Event<E> & { tries: number };

/** The job of a handler. `signal` is aborted when the lease has ended, and the event may be with another worker. */
export type Leased<E extends Events = Events> = Job<E> & {
  readonly signal: AbortSignal;
  /** The name of the run in which `moveGroup` repeats the job. Other jobs lack the field. */
  run?: string;
  /** A UUID for calls to other systems, which is the same in each try. It is the `id`, or in a run another one. */
  idempotencyKey: string;
};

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
 * The first event of a stream that is leased to the worker `consumer`, or delayed, for `dueIn` more milliseconds.
 * `cause` and `reason` are those of its last failure, and `receipt` names it for `retryEvents`.
 */
export type PendingEvent<E extends Events = Events> =
  Parked<E> & { state: 'leased' | 'delayed'; consumer: string; dueIn: number };

export type Ask = <Reply>(...words: Word[]) => Promise<Reply>;
export type Dealt = Stored & { receipt: Buffer; tries: number; run?: Buffer; suspect?: boolean };

/** The milliseconds of a lease. A small number probably counts seconds. */
export function leaseOf(option: string, lease: Duration | number, call: Strictness): number {
  if (typeof lease === 'number' && lease > 0 && lease < 1000) {
    refuse(`${option} is less than a second, so events may be handled twice; a number counts milliseconds, so give ` +
      `it a unit, as in { seconds: ${lease} }`, call);
  }
  return millisecondsOf(option, lease);
}

// From here on, a timeout is probably meant as a delay.
const longTimeout = 300_000; // milliseconds

export async function create(ask: Ask, mistakes: Mistakes, group: string, what: Group): Promise<void> {
  const words = settings(what);
  if (what.after === undefined && millisecondsOf('timeout', what.timeout ?? 0) >= longTimeout) {
    mistakes.hint('the timeout of a group delays no event, and only says how long those of a silent worker wait; for a delay, pass after. ' +
      'Workers extend their leases, so a slow handler needs no long timeout', what);
  }
  await ask('EGROUP', 'CREATE', group, ...words);
}

/** The milliseconds of a worker's delay. */
export function delayOf(mistakes: Mistakes, delay: Duration | number, call: Strictness): number {
  if (typeof delay === 'number' && delay > 0 && delay < 50) {
    refuse('delay is so short that a failing event is parked almost at once; a number counts milliseconds, so give ' +
      `it a unit, as in { seconds: ${delay} }`, call);
  }
  if (typeof delay === 'number' && delay > 3_600_000) {
    mistakes.hint(`delay is more than an hour, and doubles with each try; it counts milliseconds, and is ${delay}`,
      call);
  }
  return millisecondsOf('delay', delay);
}

function settings(what: Group): Word[] {
  const { from, after, force, timeout = 30_000, tries = 5, onPark, ...filter } = what;
  // If `after` is there but undefined, as a misspelt setting is, all timeouts would fire at once.
  const delay = 'after' in what ? ['AFTER', after === DUE ? 'DUE' : positiveMillisecondsOf('after', after)] : [];
  if (force === true) delay.push('FORCE');
  const start = from === undefined || from === null ? [] : ['FROM', ...(from || START).split(' ')];
  const parking = onPark === undefined ? [] : ['ONPARK', onPark];
  const lease = leaseOf('timeout', timeout, what);
  return [...narrowing(filter), ...start, ...delay, 'TIMEOUT', lease, 'TRIES', tries, ...parking];
}

/** Refuses a filter that drops names or prefixes, because a group does not go back for the events that it skips. */
export async function update(ask: Ask, group: string, what: GroupChanges): Promise<void> {
  const words = changes(what);
  const [names, prefixes] = [namesOf(what), prefixesOf(what)];
  const before = isStrict(what) && (names || prefixes) && (await groupsOf(ask)).find(({ name }) => name === group);
  const refuseDropped = (kind: string, dropped: string[]) => {
    if (dropped.length === 0) return;
    refuse(`updateGroup would drop ${kind} from a filter; the group "${group}" would skip ${dropped.join(', ')}. ` +
      `Repeat the ${kind} that should stay, or pass { strict: false }`);
  };
  if (before && names) {
    const dropped = namesOf(before)?.filter((name) => !names.includes(name));
    refuseDropped('names', dropped ?? [`all names but ${names.join(', ')}`]);
  }
  if (before && prefixes) {
    const dropped = (prefixesOf(before) ?? ['']).filter((old) => !prefixes.some((prefix) => old.startsWith(prefix)));
    refuseDropped('prefixes', dropped.map((old) => `streams with the prefix "${old}"`));
  }
  await ask('EGROUP', 'UPDATE', group, ...words);
}

/** The prefixes of a filter, or undefined if it names none. */
function prefixesOf({ prefix, query }: Filter): string[] | undefined {
  const prefixes = [(query ? query.prefixes : prefix) ?? []].flat();
  return prefixes.length > 0 ? prefixes : undefined;
}

/** The names that a filter selects, or undefined if it may select any. */
function namesOf({ events, query }: Filter): string[] | undefined {
  const items = itemsOf(query ?? { items: [{ names: events }] });
  return items.length > 0 && items.every(({ names }) => names.length > 0) ? items.flatMap(({ names }) => names) : undefined;
}

function changes({ prefix, events, query, after, force, timeout, tries, onPark, strict }: GroupChanges): Word[] {
  const words = narrowing({ ...(prefix && { prefix }), ...(events !== undefined && { events }), query });
  if (prefix === '' && query === undefined) words.unshift('PREFIX', '');
  if (query !== undefined && [query.items ?? []].flat().length === 0) words.push('ALLEVENTS');
  if (after !== undefined) words.push('AFTER', signedMillisecondsOf('after', after));
  if (force === true) words.push('FORCE');
  if (timeout !== undefined) words.push('TIMEOUT', leaseOf('timeout', timeout, { strict }));
  if (tries !== undefined) words.push('TRIES', tries);
  if (onPark !== undefined) words.push('ONPARK', onPark);
  return words;
}

/** A group and its settings, as `createGroup` takes them. It has a `query` only if `prefix` and `events` can't express its filter. */
export type ListedGroup = Control & {
  name: string;
  prefix: string;
  events?: string[];
  query?: Query;
  after?: { milliseconds: number } | typeof DUE;
  timeout: number;
  tries: number;
};

type ControlReply = { on_park?: Buffer; paused?: boolean; paused_until?: number };

/** A server of 0.11 lacks these fields, and its parked events hold back nothing. */
const controlOf = ({ on_park, paused = false, paused_until }: ControlReply): Control => ({
  onPark: String(on_park ?? 'overtake') as OnPark,
  paused,
  ...(paused_until !== undefined && { pausedUntil: new Date(paused_until) }),
});

export async function pause(ask: Ask, group: string, { until }: Pause): Promise<void> {
  const end: Word[] = [];
  if (until instanceof Date || typeof until === 'number') end.push('UNTIL', milliseconds(until, 'until'));
  else if (until !== undefined) end.push('FOR', positiveMillisecondsOf('until', until));
  await ask('EGROUP', 'PAUSE', group, ...end);
}

export async function groupsOf(ask: Ask): Promise<ListedGroup[]> {
  type Reply = ControlReply & {
    group: Buffer;
    prefix: Buffer;
    events: Buffer[] | null;
    filter?: Buffer[];
    after_ms?: number;
    after_due?: boolean;
    timeout_ms: number;
    tries: number;
  };
  return (await ask<Reply[]>('EGROUP', 'LIST')).map((g) => ({
    name: g.group.toString(),
    prefix: g.filter ? '' : g.prefix.toString(),
    ...(g.filter ? { query: queryOf(g.filter.map(String)) } : g.events && { events: g.events.map(String) }),
    ...(g.after_ms !== undefined && { after: { milliseconds: g.after_ms } }),
    ...(g.after_due && { after: DUE }),
    timeout: g.timeout_ms,
    tries: g.tries,
    ...controlOf(g),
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
  const { position } = await ask<{ position: Buffer }>('EGROUP', 'STATE', group);
  return position.toString();
}

export async function stateOf(ask: Ask, group: string): Promise<GroupState> {
  type Reply = ControlReply & Record<'lag' | 'lag_ms' | 'pending' | 'delayed' | 'parked' | 'missed', number> &
    { held?: number; delayed_ms?: number; due_ms?: number; full_buckets?: number };
  const reply = await ask<Reply>('EGROUP', 'STATE', group);
  const { lag, lag_ms: behind, pending, delayed, parked, missed, due_ms, full_buckets } = reply;
  const { held = 0, delayed_ms: delayedBehind = 0 } = reply;
  const state: GroupState = { lag, behind, pending, delayed, parked, missed, held, delayedBehind, ...controlOf(reply) };
  if (due_ms !== undefined) state.due = due_ms;
  if (full_buckets !== undefined) state.fullBuckets = full_buckets;
  return state;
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
    yield Object.assign(withFailure<E>(e), { state, consumer: e.consumer?.toString() ?? '', dueIn: e.due_ms });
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

const jobOf = <E extends Events>(e: Dealt): Job<E> => Object.assign(event<E>(e), { tries: e.tries });

const signalOfJob = Symbol('signal');

// The signal is not enumerable, so that the job can be copied and stored. Jobs share the getter, and so their shape.
const signalField = {
  get(this: { [signalOfJob]: () => AbortSignal }): AbortSignal {
    return this[signalOfJob]();
  },
};

export function leasedOf<E extends Events>(e: Dealt, signal: () => AbortSignal): Leased<E> {
  const run = e.run?.toString();
  const idempotencyKey = run === undefined ? e.event_id : idFrom(e.event_id, `run ${run}`);
  const job = Object.assign(jobOf<E>(e), { idempotencyKey }, run !== undefined && { run });
  Object.defineProperty(job, signalOfJob, { value: signal });
  return Object.defineProperty(job, 'signal', signalField) as Leased<E>;
}

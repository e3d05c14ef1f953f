/** Turns cases, which say what a reader does with each event type, into the callbacks and filters that the client's calls take. */
import { isDeepStrictEqual } from 'node:util';
import { fingerprint, ignoredNames } from './aggregate.js';
import { isThenable } from './database.js';
import { Unreadable } from './errors.js';
import type { EventType, Typed } from './event-type.js';
import type { Event } from './event.js';
import { ERASED, FORGOTTEN } from './forget.js';
import type { Leased } from './groups.js';
import { checkCallback, kindOf, texts } from './options.js';
import type { Query } from './query.js';

/** What a reader does with the events of some types. `Context` is the state, the job or the transaction. Get it from `on` or `ignore`. */
export type Case<Context, Result> = {
  readonly types: readonly { readonly name: string; readonly read: (e: Event) => unknown }[];
  readonly handle?: (context: Context, e: Typed<never>) => Result;
};

/** The names of the types that have a handler, for the filter of a group. */
export type Named = { readonly names: string[] };

/** A case that passes each event of a type to a handler, with its data decoded. */
export function on<T, Context, Result>(type: EventType<T>, handle: (context: Context, e: Typed<T>) => Result): Case<Context, Result> {
  checkType('on', type);
  checkCallback(`the handler of ${type.name}`, handle ?? false);
  return { types: [type], handle };
}

/** A case that skips the events of some types, without decoding them. */
export function ignore(...types: Case<unknown, unknown>['types']): Pick<Case<unknown, unknown>, 'types'> {
  for (const type of types) checkType('ignore', type);
  return { types };
}

function checkType(call: string, type: { read: unknown }): void {
  if (typeof type?.read !== 'function') throw new TypeError(`${call} takes a result of eventType, got ${kindOf(type)}`);
}

/**
 * An `evolve` for an `Aggregate` or a `Cache`, or for `reduce` over the events of `decide`. It throws `Unreadable` for a name without a
 * case. Let its query select by tags alone, because a list of names would hide a new type from an old instance.
 */
export function evolver<State>(...cases: Case<State, State>[]): (state: State, e: Event) => State {
  const table = new Table(cases);
  const evolve = (state: State, e: Event) => table.run(state, e, state);
  return Object.assign(evolve, { [ignoredNames]: table.ignored, [fingerprint]: () => table.fingerprint() });
}

/** A handler for `work`. Its cases get the job, for `once`, and the decoded event. It acknowledges an erased event. */
export function worker(...cases: Case<Leased, unknown>[]): ((job: Leased) => unknown) & Named {
  const table = new Table(cases);
  if (table.names.length === 0) throw new TypeError('a worker needs a case from on, because a group without names selects all events');
  return Object.assign((job: Leased) => table.run(job, job, undefined), { names: table.names });
}

/**
 * A projection for `readModel`, of the streams with some prefixes. It needs a case for `Forgotten`. A loop over `follow` uses its
 * `query` and its `apply`.
 */
export function projection<Sql>(
  prefixes: readonly string[], ...cases: Case<Sql, unknown>[]
): { query: Query; apply: (sql: Sql, e: Event) => unknown; onForgotten: (sql: Sql, e: Event) => unknown } {
  const streams = texts('the prefixes of a projection', prefixes);
  const table = new Table(cases);
  if (!table.has(FORGOTTEN)) {
    throw new TypeError('a projection must say what becomes of the rows of a forgotten stream: add on(Forgotten, ...) or ignore(Forgotten)');
  }
  const apply = (sql: Sql, e: Event) => table.run(sql, e, undefined);
  // With the notice as an item of its own, this is the filter of a model that lists the same names, whose checkpoint stays valid.
  const lists = [table.names.filter((name) => name !== FORGOTTEN), [FORGOTTEN]];
  const items = lists.filter((names) => names.length > 0).map((names) => ({ names }));
  Object.assign(apply, { [origin]: { items, ignored: table.ignored } });
  return { query: { prefixes: streams, items }, apply, onForgotten: apply };
}

/**
 * Lets a result of `projection` change rows in memory, so that a batch takes a few statements. `load` gives the rows, which each case
 * gets in place of the transaction, and `save` stores them. Only these two may be asynchronous.
 */
export function batched<Sql, Rows>(
  cases: { query: Query; apply: (rows: Rows, e: Event) => unknown; onForgotten?: (rows: Rows, e: Event) => unknown },
  load: (sql: Sql, events: Event[]) => Rows | PromiseLike<Rows>,
  save: (sql: Sql, rows: Rows, events: Event[]) => unknown,
): { query: Query; applyBatch: (sql: Sql, events: Event[]) => unknown } {
  for (const [name, given] of Object.entries({ 'the apply of a projection': cases.apply, load, save })) checkCallback(name, given ?? false);
  const applyBatch = (sql: Sql, events: Event[]) => {
    const finish = (rows: Rows) => {
      for (const e of events) {
        const handler = (e.name === FORGOTTEN ? cases.onForgotten : undefined) ?? cases.apply;
        if (isThenable(handler(rows, e))) throw new TypeError(`the case for ${e.name} is asynchronous, but a batched projection does not await its cases`);
      }
      return save(sql, rows, events);
    };
    const rows = load(sql, events);
    return isThenable(rows) ? Promise.resolve(rows).then(finish) : finish(rows);
  };
  return { query: cases.query, applyBatch: Object.assign(applyBatch, cases.apply) };
}

const origin = Symbol.for('sierradb.projection');

/** Each call of `batched` makes a new handler for the same cases. */
export const identityOf = (handler: unknown): unknown => (handler as { [origin]?: unknown })[origin] ?? handler;

/** The types that the handler of an exhaustive read model ignores. */
export function ignoredBy(handler: unknown, query: Query): string[] {
  const found = (handler as { [origin]?: { items: unknown; ignored: string[] } })[origin];
  if (found && isDeepStrictEqual(found.items, query.items)) return found.ignored;
  throw new TypeError('exhaustive needs the query and the handler of projection(...), which knows the event types');
}

/** The cases of one reader, by name. */
class Table<Context, Result> {
  readonly names: string[];
  readonly ignored: string[];
  readonly #cases = new Map<string, { read: (e: Event) => unknown; handle: Case<Context, Result>['handle'] }>();

  constructor(cases: Case<Context, Result>[]) {
    for (const one of cases) {
      if (!one?.types) throw new TypeError(`a case must be a result of on or ignore, got ${kindOf(one)}`);
      for (const { name, read } of one.types) {
        if (this.has(name)) throw new TypeError(`${name} has two cases`);
        this.#cases.set(name, { read, handle: one.handle });
      }
    }
    this.names = [...this.#cases].flatMap(([name, { handle }]) => (handle ? [name] : [])).sort();
    this.ignored = [...this.#cases].flatMap(([name, { handle }]) => (handle ? [] : [name])).sort();
  }

  has(name: string): boolean {
    return this.#cases.has(name);
  }

  /** Returns the result of the event's handler, or `skipped`. Only an event without content may lack a case. */
  run(context: Context, e: Event, skipped: Result): Result {
    const found = this.#cases.get(e.name);
    if (found?.handle) return found.handle(context, { ...e, data: found.read(e) as never });
    if (found || e.name === ERASED || e.name === FORGOTTEN) return skipped;
    throw new Unreadable(e, 'has no case: add a handler for its type, or ignore that');
  }

  fingerprint(): string {
    return this.names.map((name) => `${name} ${String(this.#cases.get(name)!.handle)}`).join('\n');
  }
}

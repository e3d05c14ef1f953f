/** Turns cases, which say what a reader does with each event type, into the callbacks and filters that the client's calls take. */
import { fingerprint, ignoredNames, sourceOf } from './aggregate.js';
import { isThenable } from './database.js';
import { callerOf } from './error-text.js';
import { refusal, Unreadable } from './errors.js';
import type { EventType, Typed } from './event-type.js';
import type { Event } from './event.js';
import { ERASED, FORGOTTEN } from './forget.js';
import type { Leased } from './groups.js';
import { checkCallback, kindOf, texts } from './options.js';
import type { Query, QueryItem } from './query.js';
import { takesQueue, type Queue } from './queue.js';

/** What a reader does with the events of some types. `Context` is the state, the job or the transaction. Get it from `on` or `ignore`. */
export type Case<Context, Result> = {
  readonly ignoresOthers?: boolean;
  readonly types: readonly { readonly name: string; readonly read: (e: Event) => unknown }[];
  readonly handle?: (context: Context, e: Typed<never>) => Result;
  /** Says where the program has called `on`. */
  readonly place?: () => string | undefined;
};

/** The names of the types that have a handler, for the filter of a group. */
export type Named = { readonly names: string[] };

/** A case that passes each event of a type to a handler, with its data decoded. */
export function on<T, Context, Result>(type: EventType<T>, handle: (context: Context, e: Typed<T>) => Result): Case<Context, Result> {
  checkType('on', type);
  checkCallback(`the handler of ${type.name}`, handle ?? false);
  return { types: [type], handle, place: callerOf(on) };
}

/** A case that skips the events of some types, without decoding them. */
export function ignore(...types: Case<unknown, unknown>['types']): Pick<Case<unknown, unknown>, 'types'> {
  for (const type of types) checkType('ignore', type);
  return { types };
}

/**
 * A case that makes a projection pass over all types without a case. It then selects its events by name, so it misses
 * a new type that matters, and a new case may need a rebuild.
 */
export const ignoreOthers = (): Pick<Case<unknown, unknown>, 'types' | 'ignoresOthers'> =>
  ({ types: [], ignoresOthers: true });

const ignoresNotices = Symbol.for('sierradb.IGNORE');

/** As `onForgotten` of a read model, it says that the model keeps its rows of a forgotten stream. */
export const IGNORE: () => void = Object.assign(() => {}, { [ignoresNotices]: true });

export const isIgnore = (handler: object): boolean => ignoresNotices in handler;

type OnForgotten<Sql> = (sql: Sql, notice: Event) => unknown;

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
  const handle = (job: Leased) => table.run(job, job, undefined);
  return Object.assign(handle, { names: table.names, [placeOfCase]: (name: string) => table.placeOf(name) });
}

const placeOfCase = Symbol.for('sierradb.placeOfCase');

/** Where the program has registered the case for an event's name, if the handler is a result of `worker`. */
export const placeOfHandler = (handle: object, name: string): string | undefined =>
  (handle as { [placeOfCase]?: (name: string) => string | undefined })[placeOfCase]?.(name);

/**
 * A projection for `readModel`, of the streams with some prefixes. It needs a case for `Forgotten`. It
 * reads all their events, and is stuck at a type without a case, unless it has `ignoreOthers()`. A loop over `follow`
 * uses its `query` and its `apply`.
 */
export function projection<Sql>(
  prefixes: readonly string[], ...cases: Case<Sql, unknown>[]
): { query: Query; apply: (sql: Sql, e: Event) => unknown; onForgotten: OnForgotten<Sql> } {
  const streams = texts('the prefixes of a projection', prefixes);
  const table = new Table(cases, true);
  if (!table.has(FORGOTTEN)) {
    throw new TypeError('a projection must say what becomes of the rows of a forgotten stream: add on(Forgotten, ...) or ignore(Forgotten)');
  }
  const apply = (sql: Sql, e: Event) => table.run(sql, e, undefined);
  // With the notice as an item of its own, this is the filter of a model that lists the same names, whose checkpoint stays valid.
  const lists = [table.names.filter((name) => name !== FORGOTTEN), [FORGOTTEN]];
  const items = lists.filter((names) => names.length > 0).map((names) => ({ names }));
  const selection = table.ignoresOthers ? { items } : { [origin]: { items, ignored: table.ignored } };
  Object.assign(apply, { [fingerprint]: () => table.fingerprint() });
  const onForgotten = table.ignored.includes(FORGOTTEN) ? IGNORE : apply;
  return { query: { prefixes: streams, ...selection }, apply, onForgotten };
}

/**
 * Lets the cases of a `projection` queue their statements, so that a batch takes few round trips. Each case gets a
 * `Queue` in place of the connection.
 *
 * With node-postgres 8.23 or newer, a queue is one pipeline. Other drivers get one statement at a time. If a statement
 * fails, the model is stuck at the transaction of its event, even if a handler catches the error. Run a statement that
 * changes the schema on `connection()`, because a driver may prepare all statements of a queue before it runs the
 * first.
 */
export function queued<Sql>(
  cases: { query: Query; apply: (queue: Queue<Sql>, e: Event) => unknown; onForgotten: OnForgotten<Queue<Sql>> },
): { query: Query; apply: (sql: Sql, e: Event) => unknown; onForgotten: OnForgotten<Sql> } {
  const { query, apply, onForgotten } = { ...cases };
  if (typeof apply !== 'function' || typeof onForgotten !== 'function') {
    throw new TypeError('queued takes a result of projection');
  }
  // The runner passes the queue to a handler with the mark.
  const marked = (handler: typeof apply) => Object.assign((sql: Sql, e: Event) => handler(sql as Queue<Sql>, e), {
    [takesQueue]: true,
    [fingerprint]: () => sourceOf(handler),
  });
  return { query, apply: marked(apply), onForgotten: isIgnore(onForgotten) ? IGNORE : marked(onForgotten) };
}

/**
 * Lets a result of `projection` change rows in memory, so that a batch takes a few statements. `load` gives the rows, which each case
 * gets in place of the transaction, and `save` stores them. Only these two may be asynchronous.
 *
 * That pays for a model with one row for each stream if the handlers must read their rows, if a batch changes the same
 * rows many times, or if the driver sends one statement at a time. examples/orders.ts has such a model. When you adapt
 * it:
 *
 * - In `save`, name the columns and update the rows, and delete those that a handler has removed. If `save` replaced
 *   whole rows, an old instance would silently reset a column that the next release adds.
 * - Name each new column in `load`, in the INSERT and in its SET.
 * - Pass `JSON.stringify(value)` for a JSONB column, because node-postgres would store an empty list as `{}`.
 * - Declare a unique column as UNIQUE DEFERRABLE INITIALLY DEFERRED. `save` writes its rows in no particular order, so
 *   a plain UNIQUE can stop the model when a value moves from one row to another.
 */
export function batched<Sql, Rows>(
  cases: { query: Query; apply: (rows: Rows, e: Event) => unknown; onForgotten?: OnForgotten<Rows> },
  load: (sql: Sql, events: Event[]) => Rows | PromiseLike<Rows>,
  save: (sql: Sql, rows: Rows, events: Event[]) => unknown,
): { query: Query; applyBatch: (sql: Sql, events: Event[]) => unknown; onForgotten: OnForgotten<Sql> } {
  for (const [name, given] of Object.entries({ 'the apply of a projection': cases.apply, load, save })) checkCallback(name, given ?? false);
  const { apply, onForgotten = apply } = cases;
  const applyBatch = (sql: Sql, events: Event[]) => {
    const finish = (rows: Rows) => {
      for (const e of events) {
        const handler = e.name === FORGOTTEN ? onForgotten : apply;
        if (isThenable(handler(rows, e))) throw refusal(`the case for ${e.name} is asynchronous, but a batched projection does not await its cases`);
      }
      return save(sql, rows, events);
    };
    const rows = load(sql, events);
    return isThenable(rows) ? Promise.resolve(rows).then(finish) : finish(rows);
  };
  Object.assign(applyBatch, { [fingerprint]: () => [apply, load, save].map(sourceOf).join('\n') });
  const forNotice: OnForgotten<Sql> = isIgnore(onForgotten) ? IGNORE : (sql, notice) => applyBatch(sql, [notice]);
  return { query: cases.query, applyBatch, onForgotten: forNotice };
}

const origin = Symbol.for('sierradb.projection');

/** The names with a handler and the ignored ones, if a query is that of an exhaustive projection. */
export function casesOf(query: Query): { items: QueryItem[]; ignored: string[] } | undefined {
  const cases = (query as { [origin]?: { items: QueryItem[]; ignored: string[] } })[origin];
  return query.items === undefined ? cases : undefined;
}

/** The cases of one reader, by name. */
class Table<Context, Result> {
  readonly names: string[];
  readonly ignored: string[];
  readonly ignoresOthers: boolean;
  readonly #cases = new Map<string, Case<Context, Result> & { read: (e: Event) => unknown }>();

  constructor(cases: Case<Context, Result>[], isProjection = false) {
    for (const one of cases) {
      if (!one?.types) throw new TypeError(`a case must be a result of on or ignore, got ${kindOf(one)}`);
      for (const { name, read } of one.types) {
        if (this.has(name)) throw new TypeError(`${name} has two cases`);
        this.#cases.set(name, { ...one, read });
      }
    }
    this.ignoresOthers = cases.some((one) => one.ignoresOthers);
    if (this.ignoresOthers && !isProjection) {
      throw new TypeError('ignoreOthers() is only for a projection: list the other types in ignore(...)');
    }
    this.names = [...this.#cases].flatMap(([name, { handle }]) => (handle ? [name] : [])).sort();
    this.ignored = [...this.#cases].flatMap(([name, { handle }]) => (handle ? [] : [name])).sort();
  }

  has(name: string): boolean {
    return this.#cases.has(name);
  }

  placeOf(name: string): string | undefined {
    return this.#cases.get(name)?.place?.();
  }

  /** Returns the result of the event's handler, or `skipped`. Only an event without content may lack a case. */
  run(context: Context, e: Event, skipped: Result): Result {
    const found = this.#cases.get(e.name);
    if (found?.handle) return found.handle(context, { ...e, data: found.read(e) as never });
    if (found || this.ignoresOthers || e.name === ERASED || e.name === FORGOTTEN) return skipped;
    throw new Unreadable(e, 'has no case: add a handler for its type, or ignore that');
  }

  fingerprint(): string {
    return this.names.map((name) => `${name} ${String(this.#cases.get(name)!.handle)}`).join('\n');
  }
}

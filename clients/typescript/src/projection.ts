/** Which events a read model gets, and which of its handlers gets each. */
import { types } from 'node:util';
import { fingerprint, sourceOf } from './aggregate.js';
import { isThenable, mustBlock, type Session, type Steps } from './database.js';
import type { Duration } from './duration.js';
import { decoded, type Event, type Events, type Undecoded } from './event.js';
import { ERASED, FORGOTTEN } from './forget.js';
import type { Word } from './link.js';
import { refuse, type Mistakes } from './mistakes.js';
import { checkCallback, checkFixed, checkFlag, checkOptions } from './options.js';
import { lazy } from './page.js';
import { filterOf, itemsOf, matches, type Query } from './query.js';
import { queueOf, takesQueue } from './queue.js';
import { casesOf, isIgnore } from './readers.js';
import { checkFilter, checkUndefined, narrowing, type Filter } from './selection.js';

/**
 * The filter and the handlers of a read model. Snapshots are left out, unless a prefix begins with 'snapshot-'. The handlers
 * run in a transaction, which they must neither commit nor roll back.
 *
 * The filter must leave room for one more item within the server's limits, because the runner adds one for the notice
 * of `forget`.
 */
export type Projection<Sql, E extends Events = Events> = Filter & {
  /** Gets each event. Give this or `applyBatch`. */
  apply?(this: void, sql: Sql, e: Event<E>): unknown;
  applyBatch?(this: void, sql: Sql, events: Event<E>[]): unknown;
  /**
   * Gets the notice of `forget` for each stream with the model's prefixes, and deletes its rows. With `IGNORE`, no
   * handler gets the notice. A result of `projection`, `queued` or `batched` has it.
   */
  onForgotten(this: void, sql: Sql, notice: Event): unknown;
  /** Also passes on the erased events of those streams. */
  erased?: boolean | undefined;
  /** Passes over trimmed events. Without it, the model stops with `IncompleteHistory` at one that it lacks. */
  allowDeleted?: boolean | undefined;
  /** `true` has no effect: a projection is exhaustive unless it has `ignoreOthers()`. */
  exhaustive?: boolean | undefined;
  /** How long PostgreSQL lets the transaction be idle, as that of a frozen instance is: 10 seconds by default. */
  idleTimeout?: Duration | number | undefined;
  /** `false` has no effect: no model creates the table of checkpoints. A migration runs `CHECKPOINT_TABLE_SQL`. */
  createTable?: boolean | undefined;
};

const handlers = ['apply', 'applyBatch', 'onForgotten'] as const;
const options = ['prefix', 'events', 'query', 'erased', 'allowDeleted', 'exhaustive', 'idleTimeout', 'createTable'];
const sendEvery = 100; // milliseconds for which handlers add to a queue before it is sent
const isOfSnapshots = (id: string): boolean => id.startsWith('snapshot-');

export class Projector {
  readonly filter: Word[];
  /** The names that the program has selected, sorted. */
  readonly names: string[];
  readonly isExhaustive: boolean;
  readonly allowDeleted: boolean;
  readonly #onForgotten: ((sql: unknown, notice: Event) => unknown) | undefined;
  readonly #ignored: Set<string>;
  readonly #mistakes: Mistakes;
  readonly #given: Projection<unknown>;
  readonly #query: Query;
  readonly #snapshots: boolean;

  constructor(mistakes: Mistakes, given: Projection<unknown>, blocks: boolean) {
    checkOptions('readModel', given, [...handlers, ...options, 'strict']);
    if (!given.apply === !given.applyBatch) throw new TypeError('a read model takes either apply or applyBatch');
    if (!given.onForgotten) {
      throw new TypeError('a read model must say what becomes of the rows of a forgotten stream: give it ' +
        'onForgotten, as a function or as IGNORE');
    }
    for (const name of handlers) {
      checkCallback(name, given[name]);
      if (blocks && types.isAsyncFunction(given[name])) throw new TypeError(mustBlock);
    }
    if (given.apply && takesQueue in given.apply && !(takesQueue in given.onForgotten || isIgnore(given.onForgotten))) {
      throw new TypeError('a queued projection has its own onForgotten: give the projection a case for Forgotten');
    }
    checkFlag('erased', given.erased);
    checkFlag('allowDeleted', given.allowDeleted);
    checkFixed('exhaustive', given.exhaustive, true, 'give the projection the case ignoreOthers()');
    checkFixed('createTable', given.createTable, false, 'let a migration run CHECKPOINT_TABLE_SQL');
    narrowing(given);
    checkFilter(mistakes, given, given);
    checkUndefined(given);
    const { prefix, events, query = { prefixes: prefix ? [prefix] : [], items: events ? [{ names: events }] : [] } } = given;
    this.#mistakes = mistakes;
    this.#given = given;
    const cases = casesOf(query);
    this.#query = cases ? { prefixes: query.prefixes, items: cases.items } : query;
    this.#onForgotten = isIgnore(given.onForgotten) ? undefined : given.onForgotten;
    this.allowDeleted = given.allowDeleted ?? false;
    this.#snapshots = [query.prefixes ?? []].flat().some(isOfSnapshots);
    this.isExhaustive = cases !== undefined;
    this.#ignored = new Set(cases?.ignored);
    this.filter = cases ? filterOf({ prefixes: query.prefixes }) : this.filterWithout([]);
    const names = new Set(itemsOf(this.#query).flatMap((item) => item.names));
    this.names = [...names].filter((name) => name !== FORGOTTEN).sort();
  }

  /** The filter for all events with some names in the model's streams. */
  filterOfOnly(names: string[]): Word[] {
    return filterOf({ ...this.#query, items: [{ names }] });
  }

  /** The filter that the query would have without some names. */
  filterWithout(left: string[]): Word[] {
    const given = itemsOf(this.#query);
    const items = given
      .filter(({ names }) => names.length === 0 || names.some((name) => !left.includes(name)))
      .map(({ names, tags }) => ({ names: names.filter((name) => !left.includes(name)), tags }));
    // A checkpoint is valid with one filter only, so the filter has the notice even before a handler wants it.
    const notices = { names: this.#given.erased ? [FORGOTTEN, ERASED] : [FORGOTTEN] };
    const hasNotices = items.some(({ names, tags }) => tags.length === 0 && names.join() === notices.names.join());
    return filterOf(given.length > 0 ? { ...this.#query, items: hasNotices ? items : [...items, notices] } : this.#query);
  }

  /** Refuses a second handler under a name. It goes by their code, because a program may build one model twice. */
  checkName(name: string): void {
    const source = sourceOf(this.#given.apply ?? this.#given.applyBatch);
    if ((this.#mistakes.modelHandlers.get(name) ?? source) !== source) {
      refuse(`two handlers run as the read model ${name}; in one database, each gets only a part of the events, so ` +
        'give each its own name. If that is meant, pass { strict: false }', this.#given);
    }
    this.#mistakes.modelHandlers.set(name, source);
  }

  /** Whether a handler gets an event that has passed the filter. */
  readonly selects = (e: Undecoded): boolean => {
    // An event with data is no notice, so IGNORE must not hide it.
    if (e.name === FORGOTTEN) return Boolean(this.#onForgotten) || (e.payload.length > 0 && matches(this.#query, e));
    if (this.#ignored.has(e.name) || (e.name === ERASED && !this.#given.erased)) return false;
    return this.#snapshots || !isOfSnapshots(e.stream) || ![ERASED, 'Snapshot', 'Reset'].includes(e.name);
  };

  /** Calls the handlers. `progress` gets the event that a handler got last, or the first of those that it got together. */
  *apply(session: Session<unknown>, batch: Undecoded[], progress: { last?: Undecoded }): Steps<void> {
    const { apply } = this.#given;
    if (!(apply && takesQueue in apply)) return yield* this.#callHandlers(session.sql, batch, progress);
    const sender = session.makeSender();
    const { queue, end } = queueOf(sender, () => session.sql);
    let sent = performance.now();
    // Without statements, PostgreSQL would take the transaction of slow handlers for idle, and end it.
    const sendIfDue = () => {
      if (performance.now() - sent < sendEvery) return undefined;
      sent = performance.now();
      return sender.send();
    };
    try {
      yield* this.#callHandlers(queue, batch, progress, sendIfDue);
    } finally {
      end();
    }
    yield sender.send();
  }

  *#callHandlers(
    sql: unknown, batch: Undecoded[], progress: { last?: Undecoded }, afterEach?: () => unknown,
  ): Steps<void> {
    const { apply, applyBatch } = this.#given;
    const onForgotten = this.#onForgotten;
    const handlerOf = (e: Undecoded) => (e.name === FORGOTTEN && onForgotten) || apply;
    const hasCases = this.isExhaustive || fingerprint in (apply ?? applyBatch!);
    const takesForNotice = onForgotten !== undefined || hasCases; // also a case that ignores it
    const events = batch.filter(this.selects);
    // A case reads the data and the schema of each event, and getters would only slow that.
    const forHandler = (e: Undecoded) => (hasCases ? decoded(copyOf(e)) : lazy(copyOf(e), e.position));
    for (let i = 0, next = 1; i < events.length; i = next++) {
      const first = events[i]!;
      const each = handlerOf(first);
      while (!each && next < events.length && !handlerOf(events[next]!)) next++;
      progress.last = first;
      if (takesForNotice && first.name === FORGOTTEN && first.payload.length > 0) {
        refuse('an event named Forgotten has data, but would count as the notice of forget; give your own events ' +
          'another name. If it is a notice, give the model { strict: false }', this.#given);
      }
      const result = each ? each(sql, forHandler(first)) : applyBatch!(sql, events.slice(i, next).map(forHandler));
      if (isThenable(result)) yield result;
      const pending = afterEach?.();
      if (pending) yield pending;
    }
  }
}

/** A copy that a handler may change, since a retry needs the event as it is stored. */
function copyOf(e: Undecoded): Undecoded {
  const rawMetadata = e.rawMetadata.length > 0 ? Buffer.from(e.rawMetadata) : e.rawMetadata;
  const [time, commitTime, due] = [new Date(e.time), e.commitTime && new Date(e.commitTime), e.due && new Date(e.due)];
  const tags = e.tags?.slice();
  return { ...e, time, commitTime, due, payload: Buffer.from(e.payload), rawMetadata, tags };
}

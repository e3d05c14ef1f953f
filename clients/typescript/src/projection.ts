/** Which events a read model gets, and which of its handlers gets each. */
import { types } from 'node:util';
import { isThenable, mustBlock, type Steps } from './database.js';
import type { Duration } from './duration.js';
import type { Event, Events, Undecoded } from './event.js';
import { ERASED, FORGOTTEN } from './forget.js';
import type { Word } from './link.js';
import type { Mistakes } from './mistakes.js';
import { checkCallback, checkFlag, checkOptions } from './options.js';
import { lazy } from './page.js';
import { filterOf, itemsOf, matches, type Query } from './query.js';
import { identityOf, ignoredBy } from './readers.js';
import { checkFilter, checkUndefined, narrowing, type Filter } from './selection.js';

/**
 * The filter and the handlers of a read model. Snapshots are left out, unless a prefix begins with 'snapshot-'. The handlers
 * run in a transaction, which they must neither commit nor roll back.
 */
export type Projection<Sql, E extends Events = Events> = Filter & {
  /** Gets each event. Give this or `applyBatch`. */
  apply?(this: void, sql: Sql, e: Event<E>): unknown;
  applyBatch?(this: void, sql: Sql, events: Event<E>[]): unknown;
  /**
   * Gets the notice of `forget` for each stream with the model's prefixes. Without it, the notice is an ordinary event without data,
   * and a model that selects other names or tags keeps the rows of a forgotten stream.
   */
  onForgotten?(this: void, sql: Sql, notice: Event): unknown;
  /** Also passes on the erased events of those streams. */
  erased?: boolean | undefined;
  /**
   * Lets a result of `projection` read all events of its prefixes, and be STUCK at a type without a case. In return, it keeps its
   * tables when it gains a case for a new type, and old and new instances can run side by side.
   */
  exhaustive?: boolean | undefined;
  /** How long PostgreSQL lets the transaction be idle, as that of a frozen instance is: 10 seconds by default. */
  idleTimeout?: Duration | undefined;
  /**
   * `false` leaves the table sierradb_checkpoints to the application's migrations. A run then can't take a dropped table for a
   * new read model, and apply all events again.
   */
  createTable?: boolean | undefined;
};

const handlers = ['apply', 'applyBatch', 'onForgotten'] as const;
const isOfSnapshots = (id: string): boolean => id.startsWith('snapshot-');

export class Projector {
  readonly filter: Word[];
  /** The names that the program has selected, sorted. */
  readonly names: string[];
  readonly isExhaustive: boolean;
  readonly #ignored: Set<string>;
  readonly #mistakes: Mistakes;
  readonly #given: Projection<unknown>;
  readonly #query: Query;
  readonly #snapshots: boolean;

  constructor(mistakes: Mistakes, given: Projection<unknown>, blocks: boolean) {
    checkOptions(true, 'readModel', given, [...handlers, 'prefix', 'events', 'query', 'erased', 'exhaustive', 'idleTimeout', 'createTable', 'strict']);
    if (!given.apply === !given.applyBatch) throw new TypeError('a read model takes either apply or applyBatch');
    for (const name of handlers) {
      checkCallback(name, given[name]);
      if (blocks && types.isAsyncFunction(given[name])) throw new TypeError(mustBlock);
    }
    checkFlag('erased', given.erased);
    checkFlag('exhaustive', given.exhaustive);
    narrowing(given);
    checkFilter(mistakes, given, given);
    checkUndefined(mistakes, given);
    const { prefix, events, query = { prefixes: prefix ? [prefix] : [], items: events ? [{ names: events }] : [] } } = given;
    this.#mistakes = mistakes;
    this.#given = given;
    this.#query = query;
    this.#snapshots = [query.prefixes ?? []].flat().some(isOfSnapshots);
    this.isExhaustive = Boolean(given.exhaustive);
    this.#ignored = new Set(given.exhaustive ? ignoredBy(given.apply ?? given.applyBatch, query) : []);
    this.filter = given.exhaustive ? filterOf({ prefixes: query.prefixes }) : this.filterWithout([]);
    this.names = [...new Set(itemsOf(query).flatMap((item) => item.names))].filter((name) => name !== FORGOTTEN).sort();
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

  /** Warns if the client has run another handler under a name. */
  checkName(name: string): void {
    const handler = identityOf(this.#given.apply ?? this.#given.applyBatch);
    if ((this.#mistakes.modelHandlers.get(name) ?? handler) !== handler) {
      this.#mistakes.doubt(`two handlers run as the read model ${name}; in one database, each gets only a part of the events, so give each its own name`, this.#given);
    }
    this.#mistakes.modelHandlers.set(name, handler);
  }

  /** Whether a handler gets an event that has passed the filter. */
  readonly selects = (e: Undecoded): boolean => {
    if (e.name === FORGOTTEN) return Boolean(this.#given.onForgotten) || matches(this.#query, e);
    if (this.#ignored.has(e.name) || (e.name === ERASED && !this.#given.erased)) return false;
    return this.#snapshots || !isOfSnapshots(e.stream) || ![ERASED, 'Snapshot', 'Reset'].includes(e.name);
  };

  /** Calls the handlers. `progress` gets the event that a handler got last, or the first of those that it got together. */
  *apply(sql: unknown, batch: Undecoded[], progress: { last?: Undecoded }): Steps<void> {
    const { apply, applyBatch, onForgotten } = this.#given;
    const handlerOf = (e: Undecoded) => (e.name === FORGOTTEN && onForgotten) || apply;
    const events = batch.filter(this.selects);
    for (let i = 0, next = 1; i < events.length; i = next++) {
      const first = events[i]!;
      const each = handlerOf(first);
      while (!each && next < events.length && !handlerOf(events[next]!)) next++;
      progress.last = first;
      if (onForgotten && first.name === FORGOTTEN && first.payload.length > 0) {
        this.#mistakes.warn('an event named Forgotten has data, but counts as the notice of forget; give your own events another name');
      }
      const result = each ? each(sql, forHandler(first)) : applyBatch!(sql, events.slice(i, next).map(forHandler));
      if (isThenable(result)) yield result;
    }
  }
}

/** A copy that a handler may change, since a retry needs the event as it is stored. */
function forHandler(e: Undecoded): Event {
  const rawMetadata = e.rawMetadata.length > 0 ? Buffer.from(e.rawMetadata) : e.rawMetadata;
  return lazy({ ...e, time: new Date(e.time.getTime()), payload: Buffer.from(e.payload), rawMetadata, tags: e.tags?.slice() }, e.position);
}

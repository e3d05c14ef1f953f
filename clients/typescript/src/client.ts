import { load, type Aggregate, type Loaded } from './aggregate.js';
import { brand } from './brand.js';
import type { Cache } from './cache.js';
import { causeOf } from './cause.js';
import { Checkpoint } from './checkpoint.js';
import { clusterOf, type Cluster } from './cluster.js';
import { Connection } from './connection.js';
import type { Database } from './database.js';
import { appendUnless, decide, find, type Decider, type Deciding, type Finding, type Found } from './decide.js';
import { checkData, checkEvent, checkMissing, decoded, event, keyed, undecoded } from './event.js';
import type { Event, Events, Keyed, New, Options, Stored } from './event.js';
import { decideStream } from './decide-stream.js';
import { millisecondsOf, type Duration } from './duration.js';
import { behind, LATEST, type Batch, type Following, type Form, type Paging } from './follow.js';
import * as forget from './forget.js';
import {
  consumersOf, create, groupsOf, parkedOf, pause, pendingOf, positionOf, stateOf, unpark, update,
} from './groups.js';
import { streamPage, type Source } from './history.js';
import { eraseStreams, forgetStreams, isForgotten, type ForgetOptions } from './forget-stream.js';
import type {
  Dealt, Group, GroupChanges, GroupConsumer, GroupState, Job, Leased, ListedGroup, Parked, Pause, PendingEvent,
} from './groups.js';
import { isUuid } from './id-from.js';
import type { Login, Word } from './link.js';
import { isStrict, Mistakes, refuse, type Strictness } from './mistakes.js';
import { ModelState, probeName } from './model-state.js';
import { jobStateOf, type JobState } from './job-state.js';
import { move, type Move, type MovePreview } from './move.js';
import { Nodes } from './nodes.js';
import { Once, type Correlating } from './once.js';
import { checkCallback, checkFixed, checkFlag, checkNoMore, checkOptions } from './options.js';
import { eventsOf, lazy, type Page, type Reply } from './page.js';
import { checkStart } from './position.js';
import { prepare, prepareAll } from './prepare.js';
import { Projector, type Projection } from './projection.js';
import type { Query } from './query.js';
import { ReadModel } from './read-model.js';
import * as retention from './retention.js';
import {
  checkFilter, checkHashTags, checkPrefix, checkSelection, checkStream, checkUndefined, isInBraces, narrowing, select,
  type Filter,
} from './selection.js';
import { eraseSnapshots } from './snapshot.js';
import { spansOf } from './spans.js';
import { optionsIn } from './spread.js';
import { watchesStates } from './state.js';
import { appendOne, transaction, type Appended, type Writer } from './transaction.js';
import { work, type Client, type Working } from './worker.js';

/** A stream, and the version of its last event. `key` is its partition key. */
export type Stream = { id: string; version: number; key: string; partition: number };

/** Which way a stream is read, at which version that ends without its event, and after how many events. */
export type Reading = { backwards?: boolean | undefined; stop?: number | undefined; limit?: number | undefined } & Keyed & Strictness;

export type ClientOptions = Login & Correlating & {
  /** For how long a call is tried again after what can pass: 30 seconds by default. */
  patience?: Duration | number | undefined;
  /** Puts the texts of errors from codecs, handlers and their SQL into logs and spans. They may quote events' data. */
  logErrorTexts?: boolean | undefined;
  /**
   * `false` sends all reads to the usual node, also those of the buckets that it lacks.
   *
   * By default, a busy client reads a stream of such a bucket at the bucket's leader. If that leader is unreachable, or
   * silent for half a second, the read goes to the usual node. The client looks for the leader at the addresses in its
   * URL. It also tries the addresses that the nodes report, if TLS verifies them, or if it has reached its usual node
   * at the reported address, so that no tunnel or proxy is in between. A server gets the password only after it has
   * shown the id of the expected node. If no address works, the usual node serves all reads, and the client logs no
   * warning.
   */
  routeReads?: boolean | undefined;
  /** Has no effect: every client is strict, and refuses `false`. */
  strict?: boolean | undefined;
};

const briefPatience = 5000; // milliseconds for which a worker tries to pause its group
const page = 1000; // events or streams that are asked for at once
const clientOptions = [
  'strict', 'patience', 'user', 'password', 'tls', 'name', 'correlationTag', 'tracing', 'logErrorTexts', 'routeReads',
];
const workOptions = [
  'name', 'concurrency', 'count', 'delay', 'maxLease', 'signal', 'onError', 'untilEnd', 'idsOf', 'strict',
];
const pagingOptions = ['stream', 'streams', 'partitionKey', 'partition', 'prefix', 'events', 'query', 'untilEnd', 'signal', 'strict', 'onLost'];

/**
 * A client. Of a cluster, the URL names all nodes: `redis://db1:9090,db2:9090,db3:9090`. If one does not answer, the next
 * is asked. What can pass is tried again for `patience`, 30 seconds by default, but for 2 seconds until
 * the client has reached a node. So a program that may start before its cluster calls `waitForCluster` first.
 *
 * A likely mistake throws, such as an unknown option, or a prefix that ends with a wildcard. A call that means it
 * passes `strict: false`.
 *
 * A call is retried after a lost connection, and after BUSY, UNAVAILABLE, NOTLEADER, TIMEOUT and DBOPFAILED. The client
 * gives a connection up if its node neither sends nor takes a byte for 15 seconds. With several addresses, that time is
 * 5 seconds.
 *
 * Concurrent reads share one pipelined connection, and concurrent appends another. The second is closed after 10 to 20
 * idle seconds.
 *
 * With `?spread=true` at the end of the URL, the client tries the nodes in a random order, which is the same for all
 * clients of the process.
 */
export class SierraDB<E extends Events = Events> {
  readonly #nodes: Nodes;
  readonly #mistakes: Mistakes;
  readonly #patience: number;
  readonly #shared: Connection;
  readonly #probes: Connection;
  readonly #writer: Writer;
  readonly #correlating: Correlating;
  readonly #following = new Set<Connection>();

  constructor(url = 'redis://localhost:9090', options: ClientOptions = {}) {
    if (typeof url !== 'string') throw new TypeError("SierraDB takes the addresses as one string, and then the options: new SierraDB('db1,db2', { tls: true })");
    checkOptions('SierraDB', options, clientOptions);
    const { patience, user, password, tls, name, correlationTag, tracing, logErrorTexts } = options;
    checkFixed('strict', options.strict, true, 'pass { strict: false } to the call that needs it');
    checkFlag('logErrorTexts', logErrorTexts);
    this.#mistakes = new Mistakes(logErrorTexts ?? false);
    checkFlag('correlationTag', correlationTag);
    checkFlag('routeReads', options.routeReads);
    if (tracing && (typeof tracing.current !== 'function' || typeof tracing.wrap !== 'function')) {
      throw new TypeError("tracing must have the hooks current and wrap, as in import { tracing } from 'sierradb/otel'");
    }
    this.#patience = millisecondsOf('patience', patience ?? 30_000);
    this.#nodes = new Nodes(url, { user, password, tls, name }, this.#patience);
    if (optionsIn(url).hasIgnored) {
      refuse('the options after the ? of an address have no effect, except spread=true; pass them after the URL, as in { tls: true }');
    }
    this.#probes = new Connection(this.#nodes, this.#mistakes, this.#patience, 0, probeName);
    this.#shared = new Connection(this.#nodes, this.#mistakes, this.#patience);
    if (options.routeReads ?? true) this.#shared.routeReads();
    const inSpan = spansOf(tracing, url, this.#mistakes.logErrorTexts);
    this.#writer = { connection: this.#shared, inSpan, patience: this.#patience, watchesStates: watchesStates in options };
    this.#correlating = { correlationTag, tracing: tracing || undefined };
  }

  /**
   * Waits until a node answers and has opened its database. After `patience`, it throws the error of the last
   * try. A program that may start before its cluster calls it first, because other calls give up after 2 seconds.
   */
  async waitForCluster(patience: Duration | number): Promise<void> {
    await this.#aside(millisecondsOf('patience', patience), 0, (connection) => connection.awaitNode());
  }

  /**
   * Appends an event and returns its version. Bytes are stored as they are, all else as JSON. A Date comes back as a string, and a
   * whole number as a bigint only if it is beyond `Number.MAX_SAFE_INTEGER`. A value that JSON would drop or change
   * in another way is refused. An event type keeps the types: see `eventType`.
   *
   * The program may change its objects as soon as the call has returned.
   */
  async append<N extends keyof E & string>(stream: string, name: N, data?: E[N], options?: Options): Promise<number> {
    if (options === undefined) checkData(data);
    checkEvent(this.#mistakes, 'append', options ?? {});
    checkMissing(this.#mistakes, stream, options ?? {});
    const one = prepare({ ...options, stream, name, data }, '');
    return this.#writer.inSpan('append', stream, () => appendOne(this.#shared, one, one));
  }

  /**
   * Appends all events or none, and returns their versions. The streams have to live together: `order-{9}` and
   * `invoice-{9}` do.
   */
  async appendAll(events: New<E>[], ...more: never[]): Promise<number[]> {
    return (await this.#commit([], events, more)).versions;
  }

  /** The same as `appendAll`, but says where the events stand. */
  commit(events: New<E>[], ...more: never[]): Promise<Appended> {
    return this.#commit(['WITHPOSITION'], events, more);
  }

  async #commit(options: string[], events: New<E>[], more: never[]): Promise<Appended> {
    if (typeof more[0] === 'object') throw new TypeError('appendAll takes no options: each event has its own, as in { stream, name, expected }');
    const all = prepareAll(this.#mistakes, events);
    return this.#writer.inSpan('append', all[0]!.stream, () => transaction(this.#writer, all, options));
  }

  /**
   * A view for one transaction that is stored once, however often its cause is handled. The cause is the job of a handler, or the
   * UUID of a request. Each further transaction of a cause needs a `step` of its own. Make one view for each request, and call
   * its `step` for further ones: a second view of a request can't be told from a repeat.
   */
  once(cause: Job<E> | string, step = ''): Once<E> {
    return new Once(this.#writer, this.#correlating, causeOf(this.#mistakes, cause), step);
  }

  /**
   * The events that match a query in the partition of `key`, from the sequence `start` on. The key is in braces, such
   * as '{school}', or a UUID. Other keys share the partition: a prefix in the query excludes their streams.
   */
  find(key: string, query: Query, start = 0, options: Finding = {}): Promise<Found<E>> {
    return find(this.#shared, key, query, start, options);
  }

  /**
   * `commit` with a condition: throws `Matched` if `find(key, query, start)` would find an event. The condition sees no
   * other partition than that of `key`, and each stream id must contain that key. If the condition can't see the events
   * of its own rule, the call throws INVALIDARG. Pass `{ strict: false }` for a condition that is only about other
   * events, as in "ship unless cancelled".
   */
  async appendUnless(
    key: string, query: Query, events: New<E>[], start = 0, options: Strictness = {},
  ): Promise<Appended> {
    const all = prepareAll(this.#mistakes, events, options);
    const append = () => appendUnless(this.#writer, key, query, all, start, options);
    return this.#writer.inSpan('append', all[0]!.stream, append);
  }

  /**
   * Calls `decider` with the events that `find` returns, and appends those that it returns, unless another matching event
   * was stored meanwhile. In that case `decider` is called again after a new search, so it should have no side effects.
   * If it returns no events, the result is undefined. If other writers win for `patience` milliseconds, `Matched` is thrown.
   * A lost reply never makes a decision count twice: its events are sent again with the same ids. The options are those of
   * `find` and `appendUnless`. With a `cache`, only new events are read, and `decider` gets the state of the cache, which it
   * must not change. It throws `IncompleteHistory` if it passes over a trimmed event of the key and the prefixes,
   * unless it has `allowDeleted`.
   *
   * A trimmed event counts only if it could change the result. With `last`, it must lie after the oldest event found,
   * unless there are fewer than that many. With a cache, it must lie after the cache's last event.
   *
   * The call is refused if none of the new events is in a stream with a prefix of the query, or if an operator has
   * accepted a loss of events in the partition. For these cases, call `find` and `appendUnless` yourself. After a loss,
   * start the search at the sequence that the error READERR names.
   */
  decide<State>(key: string, query: Query, decider: Decider<E, State>, options: Deciding & { cache: Cache<State, E> }): Promise<Appended | undefined>;
  decide(key: string, query: Query, decider: Decider<E>, options?: Deciding & Finding): Promise<Appended | undefined>;
  decide<Input>(key: string, query: Query, decider: Decider<E, Input>, options: Deciding & Finding = {}): Promise<Appended | undefined> {
    return this.#writer.inSpan('decide', key, () => decide(this.#writer, key, query, decider, options));
  }

  /**
   * The events of a stream, from a version on, or back from it. A loop that reaches the end of the stream returns the
   * stream's `firstVersion`.
   */
  async *read(stream: string, start?: number, options: Reading = {}): AsyncGenerator<Event<E>> {
    checkOptions('read', options, ['backwards', 'stop', 'limit', 'partitionKey', 'strict']);
    checkStream(this.#mistakes, stream, options);
    const { backwards = false, stop = backwards ? -1 : Infinity } = options;
    if (typeof start === 'object' && start !== null) throw new TypeError('the version comes before the options: read(stream, undefined, { backwards: true })');
    if (Number.isNaN(Number(stop))) refuse('stop is no number, so the read does not stop; pass a version', options);
    if (backwards && (start ?? Infinity) < stop) {
      refuse('the range is empty, because a backward read goes down from its start; start at the higher version, and stop at the lower one', options);
    }
    let left = Number(options.limit ?? Infinity);
    let at: Word = start ?? (backwards ? '+' : 0);
    let count = backwards ? 1 : page; // often only the last event is wanted
    const source = { stream, partitionKey: options.partitionKey };
    const scan = async (from: Word, most: number) => {
      // EREAD gives other meanings to a start that is no version.
      if (!backwards && /^\d+$/.test(String(from))) return streamPage(this.#shared, source, from, most);
      const words = ['ESCAN', stream, from, backwards ? '-' : '+', 'COUNT', most, ...keyed(source)];
      const reply = await this.#shared.read<Scanned>(words, source);
      return { ...reply, events: reply.events.map(undecoded) };
    };
    for (; left !== 0; count = Math.min(10 * count, page)) {
      const reply = await scan(at, Math.min(count, left));
      for (const e of reply.events) {
        if (backwards ? e.version <= stop : e.version >= stop) return;
        left--;
        at = e.version + (backwards ? -1 : 1);
        yield decoded(e);
      }
      if (!reply.has_more) return reply.first_version ?? 0;
    }
  }

  /**
   * `decide` for the events of one stream, whose version is the condition. At least one new event must be of that stream, and
   * has no `expected` of its own; an event of another stream needs one. If other writers win for `patience` milliseconds,
   * `WrongVersion` is thrown. With an `aggregate`, `decider` gets the state that `load` would return. Without one,
   * a trimmed or erased event throws `IncompleteHistory`, unless the call has `allowDeleted`.
   */
  decideStream<State>(
    stream: string, decider: Decider<E, State>, options: Keyed & Strictness & { aggregate: Aggregate<State, E> },
  ): Promise<Appended | undefined>;
  decideStream(stream: string, decider: Decider<E>, options?: Keyed & Deciding): Promise<Appended | undefined>;
  decideStream<Input>(stream: string, decider: Decider<E, Input>, options: Keyed & Deciding = {}): Promise<Appended | undefined> {
    return this.#writer.inSpan('decide', stream, () => decideStream(this.#writer, stream, decider, options));
  }

  /**
   * The state of a stream, from its last snapshot on. It throws `IncompleteHistory` if events that it needs are trimmed or erased.
   * With `aggregate.at(version)` or `aggregate.at(date)`, it is the state at that version or that commit time.
   */
  async load<State>(stream: string, aggregate: Aggregate<State, E>, options: Keyed & Strictness = {}): Promise<Loaded<State>> {
    checkOptions('load', options, ['partitionKey', 'strict']);
    checkStream(this.#mistakes, stream, options);
    const { partitionKey } = options;
    return this.#writer.inSpan('load', stream, () => this.#shared.inOneTurn({ stream, partitionKey }, (turn) =>
      load(this.#writer, { stream, partitionKey, turn }, aggregate, false, options)));
  }

  /** The events of a partition with sequences from `start` up to, but not including, `stop`. */
  async *readPartition(partition: number | string, start = 0, stop = Infinity, filter: Filter = {}): AsyncGenerator<Event<E>> {
    if (Number.isNaN(stop - start) || stop === null) throw new TypeError('start and stop must be numbers: readPartition(partition, start, stop, filter)');
    checkOptions('readPartition', filter, ['prefix', 'events', 'query', 'strict']);
    checkFilter(this.#mistakes, filter, filter);
    checkHashTags(this.#mistakes, partition, filter, filter);
    checkUndefined(filter);
    for (let more = true; more && start < stop; ) {
      const words = ['EPREAD', partition, 'FROM', start, 'COUNT', Math.min(page, stop - start), ...narrowing(filter), 'PACKED'];
      const reply = await this.#askPartition<Reply>(partition, words);
      const events = eventsOf(reply, true);
      for (const e of events) if (e.sequence < stop) yield decoded(e);
      start = reply.next_sequence ?? (events.at(-1)?.sequence ?? start) + 1;
      more = reply.has_more;
    }
  }

  /** The event with an id, undefined if there is none. */
  async get(id: string): Promise<Event<E> | undefined> {
    const found = await this.#shared.ask<Stored | null>(['EGET', id]);
    return found ? event(found) : undefined;
  }

  /** The version of the last event of a stream, undefined if it is empty. */
  async version(stream: string, options?: Keyed): Promise<number | undefined> {
    const source = sourceOf('version', stream, options);
    return (await this.#shared.read<number | null>(['ESVER', stream, ...keyed(source)], source)) ?? undefined;
  }

  /** The sequence of the last event of a partition, undefined if it is empty. */
  async sequence(partition: number | string): Promise<number | undefined> {
    return (await this.#askPartition<number | null>(partition, ['EPSEQ', partition])) ?? undefined;
  }

  /** The position behind all events that are there. `follow` gets from it what is appended from now on. */
  async end(): Promise<string> {
    return (await this.#shared.ask<{ position: Buffer }>(['EPREAD', '*', 'FROM', LATEST, 'COUNT', 0])).position.toString();
  }

  /** The streams whose ids begin with a prefix, in order. */
  async *streams(prefix = ''): AsyncGenerator<Stream> {
    checkPrefix(prefix);
    let after: Word[] = [];
    for (let more = true; more; ) {
      const reply: StreamPage = await this.#shared.ask(['ESTREAMS', 'PREFIX', prefix, 'COUNT', page, ...after]);
      for (const s of reply.streams) {
        const last = { id: s.stream_id.toString(), version: s.stream_version, key: s.partition_key, partition: s.partition_id };
        after = ['AFTER', last.id, 'PARTITION_KEY', last.key];
        yield last;
      }
      more = reply.has_more;
    }
  }

  /**
   * Every event behind a position, then each new one, for ever: of the whole store, a stream, several streams or a partition.
   * With `untilEnd` the loop ends when it has had all. `signal` and `close` end it, too.
   *
   * Without `untilEnd`, the loop reconnects after any outage. Only a permanent error makes it throw, such as READERR
   * for corrupt data.
   *
   * An event that was appended after the reply to another one, or after reading it, comes after
   * that one, whatever their streams.
   *
   * The user needs the right to read the streams or the prefix. With `streams`, the client sends each id as a prefix,
   * so order-1 and order-2 need a right such as `read=order-*`, and more than 64 streams need `read=*`. A slow loop
   * delays no other client, because it reads only a little ahead. The server reports its lag.
   */
  follow(position?: string, what: Following = {}): AsyncGenerator<Event<E>> {
    return this.#loop(what, (connection) => this.#follow(connection, position, what));
  }

  /**
   * `follow` in pages of up to 1,000 events, each page with one position: the fast way to rebuild a read model. The events parse
   * `data` and `metadata` at their first use. A page without events takes the place of `onPassed`. With
   * `strict: false`, the events have no positions of their own, which is faster.
   *
   * A page may end inside a transaction. A loop that starts at the end of the store yields no page until the position
   * moves. The events of a page share one Buffer, which stays in memory for as long as you keep one of them.
   */
  pages(position?: string, what: Paging = {}): AsyncGenerator<Page<E>> {
    return this.#loop(what, (connection) => this.#pages(connection, position, what));
  }

  /** Defines a read model in an SQL database, which also gets its checkpoint. A new name begins at the first event. */
  readModel<Sql>(name: string, database: Database<Sql>, projection: Projection<Sql, E>): ReadModel {
    const checkpoint = new Checkpoint(name, database, millisecondsOf('idleTimeout', projection?.idleTimeout ?? { seconds: 10 }));
    const projector = new Projector(this.#mistakes, projection, database.dialect === 'sqlite');
    return new ReadModel(new ModelState(checkpoint, projector, this.#probes, (use) => this.#aside(this.#patience, 1000, use, name)));
  }

  /** Gives a loop its own connection, because a read that waits holds up what comes behind it. */
  #loop<T>(what: Paging, read: (connection: Connection) => AsyncGenerator<T>): AsyncGenerator<T> {
    const connection = new Connection(this.#nodes, this.#mistakes, what.untilEnd ? this.#patience : Infinity);
    const items = read(connection);
    // Who leaves the loop does not wait for the next event.
    const leave = items.return.bind(items);
    items.return = (value: unknown) => {
      connection.close(closed());
      return leave(value);
    };
    return items;
  }

  async *#follow(connection: Connection, position: string | undefined, what: Following): AsyncGenerator<Event<E>> {
    checkOptions('follow', what, [...pagingOptions, 'onPassed']);
    checkCallback('onPassed', what.onPassed);
    for await (const { events, position: end, passed } of this.#batches(connection, position, what, { positions: true, copies: true })) {
      // has_more does not say that a further event comes.
      for (let i = 0; i < events.length; i++) yield decoded(events[i]!, i + 1 < events.length);
      try {
        if (passed) await what.onPassed?.(end);
      } catch (e) {
        if (!connection.closed || what.untilEnd) throw e; // a loop that was ended does not fail by its last checkpoint
      }
    }
  }

  async *#pages(connection: Connection, position: string | undefined, what: Paging): AsyncGenerator<Page<E>> {
    checkOptions('pages', what, pagingOptions);
    // A program that stores the empty position of an event would begin again at each start.
    const positions = isStrict(what);
    for await (const batch of this.#batches(connection, position, what, { positions, copies: false })) {
      yield { events: batch.events.map((e) => lazy<E>(e, positions ? e.position : '')), position: batch.position, more: batch.more };
    }
  }

  async *#batches(connection: Connection, position: string | undefined, what: Paging, form: Form): AsyncGenerator<Batch> {
    const [{ signal }, selection] = [what, select(what)];
    checkSelection(this.#mistakes, what);
    checkStart(position);
    checkCallback('onLost', what.onLost);
    if (signal instanceof AbortController) throw new TypeError('an AbortController does not stop a loop: pass its signal');
    const stop = () => connection.close(signal?.reason);
    if (this.#shared.closed) connection.close(closed());
    if (signal?.aborted) stop();
    signal?.addEventListener('abort', stop);
    this.#following.add(connection);
    try {
      yield* behind(connection, position, { ...what, ...selection }, form);
    } catch (e) {
      if (!connection.closed || what.untilEnd) throw e; // the end of such a loop says that all has come
    } finally {
      signal?.removeEventListener('abort', stop);
      this.#following.delete(connection);
      connection.close(closed());
    }
  }

  /** The first version of a stream that was not trimmed: that of its next event if all were. */
  async firstVersion(stream: string, options?: Keyed): Promise<number> {
    const source = sourceOf('firstVersion', stream, options);
    const words = ['ESCAN', stream, '-', '+', 'COUNT', 1, ...keyed(source)];
    return (await this.#shared.read<Scanned>(words, source)).first_version ?? 0;
  }

  /** Deletes the events of a stream but for the last `keep`, or those `before` a version. Versions go on. */
  trim(stream: string, what: forget.Trim): Promise<forget.Trimmed>;
  async trim(stream: string, what: forget.Trim, ...more: unknown[]): Promise<forget.Trimmed> {
    checkNoMore(more, 'trim takes a stream and one object, as in { keep, partitionKey }, and has no dry run');
    return forget.trim(this.#shared, stream, what);
  }

  /** Deletes the content of an event. Readers get one with the name `ERASED` in its place. */
  erase(id: string): Promise<forget.Erased>;
  async erase(id: string, ...more: unknown[]): Promise<forget.Erased> {
    checkNoMore(more, 'erase takes one event id, and has no options');
    return forget.erase(this.#shared, id);
  }

  /**
   * Appends the notice `FORGOTTEN` for read models, erases the stream's earlier events and its snapshots, and waits until they
   * have left all nodes and the archive. Repeat a call that has not succeeded. A worker uses `beginForget`.
   */
  forget(stream: string, options: ForgetOptions = {}): Promise<forget.Deletion> {
    return forgetStreams(this.#shared, [stream], options);
  }

  /**
   * `forget` without the wait, which lasts for as long as any node is down. No reader gets the events once it has
   * returned, but they are in the files until `isForgotten` is true for the position that it returns.
   */
  async beginForget(stream: string, options: Keyed = {}): Promise<string> {
    checkOptions('beginForget', options, ['partitionKey']);
    return eraseStreams(this.#shared, [{ stream, partitionKey: options.partitionKey }]);
  }

  /**
   * Whether the erasure of `beginForget` has left all nodes and the archive. It also starts what remains to be done,
   * and does not wait, so repeat it until it is true.
   */
  isForgotten(position: string): Promise<boolean> {
    return isForgotten(this.#shared, position);
  }

  /**
   * `forget` for several streams, with one proof for all. A proof takes seconds, and rewrites files. If one of the streams does
   * not exist, none is forgotten.
   */
  forgetAll(streams: Iterable<string | { id: string; key?: string | undefined }>, options: ForgetOptions = {}): Promise<forget.Deletion> {
    return forgetStreams(this.#shared, streams, options);
  }

  /**
   * Erases the snapshots of a stream, if it has any, and keeps its events. That is for snapshots with a wrong state: an erasure of
   * events takes the snapshots by itself. It first appends an empty event to the snapshots, so that a decision that is under way
   * can't store that state again. The count includes that event.
   */
  async eraseSnapshots(stream: string, options: Keyed = {}): Promise<forget.Trimmed> {
    checkOptions('eraseSnapshots', options, ['partitionKey']);
    return eraseSnapshots(this.#shared, { stream, partitionKey: options.partitionKey });
  }

  /**
   * Sets the retention policy of a prefix or of one stream, as in `keep({ prefix: 'sensor-' }, { maxAge: { days: 30 } })`.
   * Without limits, it removes the policy. All policies that match a stream apply, so without `force` a new policy fails
   * with INVALIDARG if it would overrule another or be overruled. So does one that cancels the timeouts of a group, lacks a limit of
   * the policy that it replaces, or whose prefix is the id of a stream.
   */
  keep(target: retention.Target, limits?: retention.Retention): Promise<void>;
  async keep(target: retention.Target, limits: retention.Retention = {}, ...more: unknown[]): Promise<void> {
    checkNoMore(more, 'keep takes a target and one object with the limits and strict: for a dry run, call dryRun');
    return retention.keep(this.#shared, target, limits);
  }

  /** Counts what `keep` would delete now, which can take 5 seconds. It stores and deletes nothing. */
  dryRun(target: retention.Target, limits: retention.Retention): Promise<retention.DryRun> {
    // A slow reply would hold up the other calls on the shared connection.
    return this.#aside(this.#patience, retention.dryRunTime, (connection) => retention.dryRun(connection, target, limits));
  }

  /** All retention policies. */
  policies(): Promise<retention.Policy[]> {
    return retention.policies(this.#shared);
  }

  /**
   * Whether the deletions up to a position have left the files. With `now`, the nodes begin that at once.
   * With `erased`, they also remove the erasures from the archive. With `backup`, they remove all deletions from it,
   * and no restore can undo any of them.
   * The position of a deletion is about its bucket only: `end` gives one for all buckets.
   */
  async deleted(position: string, options: forget.DeletedOptions = {}): Promise<forget.Deletion> {
    checkOptions('deleted', options, ['now', 'erased', 'backup']);
    return forget.deleted(this.#shared, position, options);
  }

  /** Has the nodes remove the deletions up to a position from their files at once, and waits until they have. See `deleted`. */
  awaitDeleted(position: string, options: forget.AwaitDeletedOptions = {}): Promise<forget.Deletion> {
    return forget.awaitDeleted(this.#shared, position, options);
  }

  /**
   * Makes a group, unless it exists with the same settings: each worker may call it when it starts. A new group needs `from`:
   * `LATEST` skips the stored events, and `START` delivers them all.
   */
  async createGroup(group: string, what: Group = {}): Promise<void> {
    if ('tags' in Object(what)) throw new TypeError('a group takes tags in its query');
    const known = ['prefix', 'events', 'query', 'from', 'after', 'force', 'timeout', 'tries', 'onPark', 'strict'];
    checkOptions('createGroup', what, known);
    checkFilter(this.#mistakes, what, what);
    checkUndefined(what);
    checkStart(what.from);
    await create((...words) => this.#shared.ask(words), this.#mistakes, group, what);
  }

  /**
   * Calls `handle` with events of a group, until `signal` or `close`: those of a stream in order, and each at least
   * once. Up to `concurrency` calls run at once, by default one. If `handle` throws or returns an error, the event
   * comes again. See also `Later`, `Park` and `once`.
   *
   * The worker renews its leases about once a second. If it has lost one, it starts no further event of that stream,
   * but still sends the result of a running handler to the group. One read takes at most 100 events for each handler
   * that may run at once, and 1,000 in all. An event that the worker can't decode is a failed try. The wait of `Later`
   * lasts at least 100 milliseconds, and does not count as lag. A handler that returns events has failed, because
   * nothing appends them: use `once`. The worker waits for a call of `once` that its handler has not awaited.
   *
   * An event that may have crashed a worker, or has its last try, runs alone: the worker first releases its other
   * events, and waits for the running handlers. An error that ends the worker, such as NOPERM, first lets the running
   * handlers finish. A stopped worker ends within a second after its handlers have returned. If its node does not
   * answer, that can take about 6 seconds.
   */
  async work(group: string, handle: (job: Leased<E>) => unknown, how: Working<E> = {}): Promise<void> {
    checkCallback('handle', handle);
    checkOptions('work', how, workOptions);
    checkCallback('onError', how.onError);
    if (how.signal instanceof AbortController) refuse('an AbortController does not stop a worker; pass its signal');
    const patience = how.untilEnd ? this.#patience : Infinity;
    const connection = new Connection(this.#nodes, this.#mistakes, patience); // the server takes the events back as soon as it closes
    if (this.#shared.closed) throw closed();
    const aside = new Connection(this.#nodes, this.#mistakes, patience); // it connects when it is first used
    this.#following.add(connection).add(aside);
    // A worker with one slot reads only when it holds nothing, so its acknowledgements can't wait behind a read.
    const [settling, spare] = (how.concurrency ?? 1) === 1 ? [connection] : [aside, connection];
    const client: Client = {
      read: async (...words) => {
        const [{ events }, close] = await connection.lease<{ events: Dealt[] }>(words, how.signal);
        return { events, close };
      },
      ask: (...words) => settling.askAsWorker(words, how.signal, { spare }),
      aside: (...words) => aside.askAsWorker(words, how.signal, { spare: connection }),
      briefly: (...words) => settling.askAsWorker(words, how.signal, { spare, patience: briefPatience }),
      mistakes: this.#mistakes,
      tracing: this.#correlating.tracing,
    };
    try {
      await work<E>(client, group, handle, how);
    } catch (e) {
      if (!(connection.closed || aside.closed) || how.untilEnd) throw e;
    } finally {
      for (const own of [connection, aside]) {
        this.#following.delete(own);
        own.close(closed());
      }
    }
  }

  /** The groups that the user may use. */
  groups(): Promise<ListedGroup[]> {
    return groupsOf((...words) => this.#shared.ask(words));
  }

  /** How far a group is. */
  groupState(group: string): Promise<GroupState> {
    return stateOf((...words) => this.#shared.ask(words), group);
  }

  /** Changes settings of a group, which keeps its progress. A new filter selects all events that are stored after the call has ended. */
  async updateGroup(group: string, what: GroupChanges): Promise<void> {
    if ('tags' in Object(what)) throw new TypeError('a group takes tags in its query');
    const known = ['prefix', 'events', 'query', 'after', 'force', 'timeout', 'tries', 'onPark', 'strict'];
    checkOptions('updateGroup', what, known);
    checkFilter(this.#mistakes, what, what);
    await update((...words) => this.#shared.ask(words), group, what);
  }

  /**
   * Stops the deliveries of a group until `resumeGroup`, or `until` an end. Workers may finish the jobs that they have.
   * Of two pauses, the one with the later end holds.
   */
  async pauseGroup(group: string, options: Pause = {}): Promise<void> {
    if (options instanceof Date) throw new TypeError('pauseGroup takes the end of a pause as { until }');
    checkOptions('pauseGroup', options, ['until']);
    await pause((...words) => this.#shared.ask(words), group, options);
  }

  /** Ends the pause of a group, if it has one. */
  async resumeGroup(group: string): Promise<void> {
    await this.#shared.ask(['EGROUP', 'RESUME', group]);
  }

  /**
   * Lets a running group go on `from` another position. Later events come again, and unfinished earlier ones are given
   * up. Running handlers go on, so pause the group first to avoid an overlap. With `dryRun`, the call only counts.
   * It throws `Unknown` if the group may have moved, and does not repeat the move.
   */
  moveGroup(group: string, what: Move & { dryRun: true }): Promise<MovePreview>;
  moveGroup(group: string, what: Move & { dryRun?: boolean | undefined }): Promise<MovePreview | undefined>;
  moveGroup(group: string, what: Move): Promise<MovePreview | undefined> {
    // A slow reply would hold up the other calls on the shared connection.
    return this.#aside(this.#patience, 0, (connection) => move(connection, group, what));
  }

  /** What a group has done with the event that has an id. It throws NOTFOUND if there is no such event. */
  jobState(group: string, id: string): Promise<JobState> {
    return jobStateOf((...words) => this.#shared.ask(words), group, id);
  }

  /** A position up to which a group has done or parked all events. Another group or `follow` with the same filter can begin there; see `refilter`. */
  groupPosition(group: string): Promise<string> {
    return positionOf((...words) => this.#shared.ask(words), group);
  }

  /** The workers that hold events of a group, or have asked for some in the last 30 seconds. */
  groupConsumers(group: string): Promise<GroupConsumer[]> {
    return consumersOf((...words) => this.#shared.ask(words), group);
  }

  /** The events that a group waits for. In a busy group, some may be skipped or repeated. */
  pending(group: string): AsyncGenerator<PendingEvent<E>> {
    return pendingOf<E>((...words) => this.#shared.ask(words), group);
  }

  /** Ends the delays of all events of a group, and returns how many they are. The events keep their tries. */
  retryAll(group: string): Promise<number>;
  async retryAll(group: string, ...more: unknown[]): Promise<number> {
    checkNoMore(more, 'retryAll takes only a group, and ends all delays: pass receipts to retryEvents');
    return this.#shared.ask(['EGROUP', 'RETRY', group, 'ALL']);
  }

  /** `retryAll` for the delayed events with some receipts. Without receipts it does nothing. */
  retryEvents(group: string, ...receipts: string[]): Promise<number> {
    return unpark((...words) => this.#shared.ask(words), 'RETRY', group, receipts);
  }

  /** The events that a group has given up. */
  parked(group: string): AsyncGenerator<Parked<E>> {
    return parkedOf<E>((...words) => this.#shared.ask(words), group);
  }

  /** Has all parked events of a group handed out again, and returns how many they are. */
  replayAll(group: string): Promise<number>;
  async replayAll(group: string, ...more: unknown[]): Promise<number> {
    checkNoMore(more, 'replayAll takes only a group, and replays all parked events: pass receipts to replayEvents');
    return this.#shared.ask(['EGROUP', 'REPLAY', group]);
  }

  /** `replayAll` for the parked events with some receipts. Without receipts it does nothing. */
  replayEvents(group: string, ...receipts: string[]): Promise<number> {
    return unpark((...words) => this.#shared.ask(words), 'REPLAY', group, receipts);
  }

  /** Gives up all parked events of a group for good, and returns how many they are. They stay in their streams. */
  discardAll(group: string): Promise<number>;
  async discardAll(group: string, ...more: unknown[]): Promise<number> {
    checkNoMore(more, 'discardAll takes only a group, and discards all parked events: pass receipts to discardEvents');
    return this.#shared.ask(['EGROUP', 'DISCARD', group, 'ALL']);
  }

  /** `discardAll` for the parked events with some receipts. Without receipts it does nothing. */
  discardEvents(group: string, ...receipts: string[]): Promise<number> {
    return unpark((...words) => this.#shared.ask(words), 'DISCARD', group, receipts);
  }

  /** Ends a group, and forgets how far it was. */
  dropGroup(group: string): Promise<void>;
  async dropGroup(group: string, ...more: unknown[]): Promise<void> {
    checkNoMore(more, 'dropGroup takes one group, and has no options');
    await this.#shared.ask(['EGROUP', 'DROP', group]);
  }

  /** The nodes and buckets, as the node that answers sees them. It answers even if other nodes are down. */
  cluster(): Promise<Cluster> {
    return clusterOf(this.#shared);
  }

  /**
   * Sends any command, and returns the reply as node-redis gives it, with a Buffer for each bulk string. Once the command may
   * have been carried out, it is not sent again, and its error is also an instance of `Unknown`. The connection is shared, so
   * the command must neither block nor change its state.
   */
  execute<Reply = unknown>(...words: Word[]): Promise<Reply> {
    return this.#shared.askRaw(words, false);
  }

  /**
   * `execute` for a command that only reads, or carries the ids of its events. It is retried as an append is.
   *
   * It is not retried after DBOPFAILED: a custom command may have failed after its write, and a successful retry would
   * hide that.
   */
  executeRepeatable<Reply = unknown>(...words: Word[]): Promise<Reply> {
    return this.#shared.askRaw(words, true);
  }

  /** Ends all loops and requests. Later ones fail. */
  close(): void {
    for (const connection of [this.#shared, this.#probes, ...this.#following]) connection.close(closed());
  }

  /** Runs a call on a connection of its own. The numbers are those of `Connection`. */
  async #aside<T>(patience: number, extra: number, call: (connection: Connection) => Promise<T>, name?: string): Promise<T> {
    if (this.#shared.closed) throw closed();
    const connection = new Connection(this.#nodes, this.#mistakes, patience, extra, name);
    this.#following.add(connection);
    try {
      return await call(connection);
    } finally {
      this.#following.delete(connection);
      connection.close(closed());
    }
  }

  /** The number of a partition names no key, so such a read stays behind the appends on their link. */
  #askPartition<Reply>(partition: number | string, words: Word[]): Promise<Reply> {
    const isKey = typeof partition === 'string' && (isInBraces(partition) || isUuid(partition));
    return isKey ? this.#shared.read(words, { partitionKey: partition }) : this.#shared.ask(words);
  }
}

brand({ SierraDB });

function sourceOf(call: string, stream: string, options: Keyed = {}): Source {
  if (typeof options === 'number') return { stream }; // the index that `map` passes
  checkOptions(call, options, ['partitionKey']);
  return { stream, partitionKey: options.partitionKey };
}

const closed = () => Object.assign(new Error('the client is closed'), { code: 'CLOSED' });

type Scanned = { events: Stored[]; has_more: boolean; first_version?: number };
type StreamPage = { streams: { stream_id: Buffer; stream_version: number; partition_key: string; partition_id: number }[]; has_more: boolean };

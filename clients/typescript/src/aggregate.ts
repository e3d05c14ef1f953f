import { createHash } from 'node:crypto';
import { inspect, types } from 'node:util';
import { brand } from './brand.js';
import { checkCodec, type Codec } from './codec.js';
import { checkCommitTime, versionAt } from './commit-time.js';
import type { Connection } from './connection.js';
import { IncompleteHistory, SierraError } from './errors.js';
import type { Event, Events } from './event.js';
import { ERASED, FORGOTTEN } from './forget.js';
import { visitHistory, type Anchor, type Source } from './history.js';
import { refuse, type Mistakes, type Strictness } from './mistakes.js';
import { checkCallback, checkFlag, checkOptions, kindOf } from './options.js';
import { payloadOf, readSnapshots, revisionOf, warnOfInexact, writeSnapshot, type Snapshot } from './snapshot.js';
import { checkNumbers, evolved, isCopyOf, lackingFields, watchInitialState } from './state.js';
import type { Writer } from './transaction.js';

/**
 * A decision that has read `every` events since the last snapshot writes a new one. Only snapshots with the same `revision` are
 * used. Give it a name and a number, such as 'balance-1', and raise the number whenever `initial` or `evolve` changes.
 */
export type Snapshotting = { revision: string; every: number };

/** With a `codec`, the state may have values such as a Date or a bigint. A snapshot that does not fit the codec is ignored. */
type SnapshotOptions<State> = Snapshotting & { codec?: Codec<State> | undefined };

/** The key of a method whose result tells one aggregate or evolver from another. The package does not export it. */
export const fingerprint = Symbol.for('sierradb.fingerprint');

/** The code of a function, or that of the cases from which the client has made it. */
export const sourceOf = (code: unknown): string =>
  (code as { [fingerprint]?: () => string })[fingerprint]?.() ?? String(code);

/** The key of the names that an evolver ignores. */
export const ignoredNames = Symbol.for('sierradb.ignoredNames');

const revisionsMax = 1000; // pairs of a stream and a revision that a client remembers

/** The definition of an aggregate. */
export type AggregateOptions<State, E extends Events = Events> = {
  /** The state of a stream without events. Each load gets a copy. For a state with a class, such as a decimal, pass a function that makes a new one. */
  initial: State | (() => State);
  /** Returns the state after one more event, and may change the state that it gets. */
  evolve: (state: State, event: Event<E>) => State;
  /**
   * With snapshots, the state must be plain JSON, or have a codec.
   *
   * If the state comes back equal, but would behave differently, the client marks the snapshot as inexact and warns.
   * Loads then read the whole stream. To keep the order of a Map or a Set, let the codec store it as an unsorted array,
   * as `[...map]` does. If only its own `equals` accepts the copy of an object, as with a decimal that is -0, keep its
   * text in the state, or let `evolve` convert it to its text and back.
   *
   * After a correction, loads use a stream's next snapshot. Unless the part was only a cache, also change the revision,
   * because an earlier snapshot may be wrong without a mark. Keep the old revision for trimmed streams, which can't be
   * loaded without their snapshots.
   *
   * The client can't inspect a `#private` field. If a snapshot changes one, loads begin with the changed state.
   */
  snapshot?: SnapshotOptions<State> | undefined;
  /** Passes over trimmed and erased events, in place of throwing `IncompleteHistory`. */
  allowDeleted?: boolean | undefined;
  /**
   * Uses the snapshots that are marked as inexact, too, and logs no warning of them. Set it only if no result depends on what they
   * change, because loads would otherwise give wrong states.
   *
   * If the option was a mistake, remove it and change the revision, because later snapshots were computed from a wrong
   * state. If events are deleted, the option also lets a load use a snapshot that lacks a field of `initial`, and the
   * state then lacks that field. A state whose copy is unequal still gets no snapshot, and one that does not fit the
   * codec is passed over.
   */
  trustSnapshots?: boolean | undefined;
};

/** The state of a stream, and the version to expect in an append. That is undefined if the stream never had an event. */
export type Loaded<State> = { state: State; version: number | undefined };

/** Says how the events of a stream become a state, for `load` and `decideStream`. It keeps nothing between calls, so one serves all streams. */
export class Aggregate<State, E extends Events = Events> {
  readonly evolve: (state: State, event: Event<E>) => State;
  readonly snapshot: Readonly<SnapshotOptions<State>> | undefined;
  readonly allowDeleted: boolean;
  readonly trustSnapshots: boolean;
  /** Only a result of `at` has one of the two. */
  readonly version?: number;
  readonly time?: Date;
  readonly #initial: () => State;
  #definition: unknown; // `initial` as the program has given it
  #fingerprint: string | undefined;

  constructor(options: AggregateOptions<State, E>) {
    checkOptions('Aggregate', options, ['initial', 'evolve', 'snapshot', 'allowDeleted', 'trustSnapshots']);
    const { initial, evolve, snapshot, allowDeleted, trustSnapshots } = options;
    checkCallback('evolve', evolve ?? false);
    checkFlag('allowDeleted', allowDeleted);
    checkFlag('trustSnapshots', trustSnapshots);
    this.#initial = makerOf(initial);
    this.#definition = typeof initial === 'function' ? initial : this.#initial();
    if (snapshot !== undefined) {
      checkSnapshotting(snapshot);
      payloadOf(typeof initial === 'function' ? this.#initial() : initial, 'initial', snapshot.codec);
    }
    this.evolve = evolve;
    this.snapshot = snapshot && { ...snapshot };
    this.allowDeleted = allowDeleted ?? false;
    this.trustSnapshots = trustSnapshots ?? false;
  }

  /**
   * The aggregate at one version of a stream. `load` returns the state at that version, or throws NOTFOUND. `decideStream` throws
   * `WrongVersion` unless the stream is at that version, as a request with an ETag needs it.
   *
   * With a Date, `load` returns the state after the events whose `commitTime` is not later; their own `time` never
   * counts. Before the first event, that is the initial state. It throws UNAVAILABLE if an event next to that time has
   * no commit time. For the last moments, an append that is under way may still change the result. `decideStream`
   * refuses a Date.
   *
   * If the last event before the Date may be trimmed, `load` throws `IncompleteHistory`.
   */
  at(point: number | Date): Aggregate<State, E> {
    if (types.isDate(point)) checkCommitTime(point);
    else if (!Number.isSafeInteger(point) || point < 0) {
      throw new TypeError('at takes the version of an event, which is a whole number from 0 on, or a Date');
    }
    const { evolve, snapshot, allowDeleted, trustSnapshots } = this;
    const copy = new Aggregate({ initial: this.#initial, evolve, snapshot, allowDeleted, trustSnapshots });
    copy.#definition = this.#definition;
    return Object.assign(copy, types.isDate(point) ? { time: new Date(point) } : { version: point });
  }

  /** A new state without events. */
  initial(): State {
    return this.#initial();
  }

  /** It goes by the source of its functions, because a program may build an equal aggregate for each request. */
  [fingerprint](): string {
    if (this.#fingerprint !== undefined) return this.#fingerprint;
    const initial = this.#definition;
    const start = typeof initial === 'function' ? String(initial) : inspect(initial, { depth: null, sorted: true });
    this.#fingerprint = createHash('sha256').update(sourceOf(this.evolve)).update(start).digest('base64');
    return this.#fingerprint;
  }
}

brand({ Aggregate });

function makerOf<State>(initial: State | (() => State)): () => State {
  const state = typeof initial === 'function' ? (initial as () => State)() : initial;
  if (state === undefined || state instanceof Promise) throw new TypeError(`initial must be the state without events, or null for none, got ${kindOf(state)}`);
  if (typeof initial === 'function') return initial as () => State;
  if (['number', 'string', 'boolean'].includes(typeof state) || state === null) return () => state;
  try {
    const copy = structuredClone(state);
    if (isCopyOf(state, copy)) return () => structuredClone(copy);
  } catch {
    // The state has a function, as the instances of decimal.js do.
  }
  throw new TypeError('initial has a function or an instance of a class, which a copy would lose: let initial be a function that makes the state');
}

function checkSnapshotting(snapshot: SnapshotOptions<unknown>): void {
  checkOptions('snapshot', snapshot, ['revision', 'every', 'codec'], 'snapshot.');
  const { revision, every } = snapshot;
  if (typeof revision !== 'string' || revision === '') {
    throw new TypeError("snapshot.revision must be a text that no other aggregate of the same streams has, such as 'balance-1'");
  }
  if (!Number.isInteger(every) || every < 1) throw new TypeError('snapshot.every must be a number of events, such as 100');
  if (snapshot.codec !== undefined) checkCodec('snapshot.codec', snapshot.codec);
}

/** Refuses a second aggregate with one revision on a stream, which would begin with the snapshots of the first. */
function noteRevision(mistakes: Mistakes, stream: string, revision: string, own: string, call: Strictness): void {
  const key = `${stream}\0${revision}`;
  const first = mistakes.revisions.get(key) ?? own;
  if (mistakes.revisions.size === revisionsMax) mistakes.revisions.clear();
  mistakes.revisions.set(key, first);
  if (first === own) return;
  refuse(`two different aggregates share a revision, so each loads the snapshots of the other; both have "${revision}" on the ` +
    `stream "${stream}": give each a new revision with a name of its own, such as 'balance-1'`, call);
}

/** Loads a stream from its last snapshot on. Only a decision `saves` a new one, before its decider can change the state. */
export async function load<State, E extends Events>(
  { connection, watchesStates }: Writer, source: Source, aggregate: Aggregate<State, E>, saves: boolean,
  call: Strictness,
): Promise<Loaded<State>> {
  if (!(aggregate instanceof Aggregate)) throw new TypeError(`aggregate must be a new Aggregate({ initial, evolve }), got ${kindOf(aggregate)}`);
  const { snapshot: settings, time } = aggregate;
  if (saves && time) {
    throw new SierraError('INVALIDARG a decision needs the present state, and not that of a time: give at a version');
  }
  const revision = settings ? revisionOf(settings.revision, aggregate.allowDeleted) : '';
  if (settings) noteRevision(connection.mistakes, source.stream, revision, aggregate[fingerprint](), call);
  const wanted = time ? await versionAt(connection, source, time.getTime()) : aggregate.version;
  if (wanted === -1) return { state: aggregate.initial(), version: undefined };
  const checkInitial = watchesStates ? watchInitialState(aggregate.initial()) : undefined;
  const ignored = (aggregate.evolve as { [ignoredNames]?: string[] })[ignoredNames] ?? [];
  const form = { revision, codec: settings?.codec, ignored, isTrusted: aggregate.trustSnapshots };
  const stored = settings && (await readSnapshots(connection, source, form));
  const until = saves ? Infinity : (wanted ?? Infinity); // a decision must see whether the stream has moved on
  const snapshot = stored?.snapshot && stored.snapshot.last.version <= until ? stored.snapshot : undefined;
  const resumed = snapshot && (await fold(connection, source, aggregate, until, await completed(connection, source, aggregate, snapshot)));
  const { state, version, count, last } = resumed ?? (await fold(connection, source, aggregate, until))!;
  checkInitial?.();
  if (until !== Infinity && version !== until) throw new SierraError(`NOTFOUND the stream "${source.stream}" has no version ${until}`);
  checkNumbers(state, source.stream, call);
  if (saves && stored && last && count >= settings.every) {
    await writeSnapshot(connection, source, form, { state, last }, stored);
  }
  return { state, version: version < 0 ? undefined : version };
}

/**
 * Replaces a snapshot that is inexact, or lacks a field of the initial state, by the state that its events give. If
 * that state lacks the field, too, `evolve` has removed it, and the client trusts such snapshots from then on.
 */
async function completed<State, E extends Events>(
  connection: Connection, source: Source, aggregate: Aggregate<State, E>, snapshot: Snapshot,
): Promise<Snapshot> {
  const { mistakes } = connection;
  const revision = revisionOf(aggregate.snapshot!.revision, aggregate.allowDeleted);
  const lackingIn = (state: unknown) => lackingFields(state, aggregate.initial()).map((field) => `${revision}\0${field}`);
  const isDoubtful = () => lackingIn(snapshot.state).some((field) => !mistakes.removedFields.has(field));
  if (snapshot.inexact && !aggregate.trustSnapshots) warnOfInexact(mistakes, snapshot.inexact, revision);
  else if (!isDoubtful()) return snapshot;
  const flaw = isDoubtful() ? 'lacks a field' : 'is inexact';
  let whole: Folded<State> | undefined;
  try {
    whole = await fold(connection, source, aggregate, snapshot.last.version, undefined, flaw);
  } catch (e) {
    if (!(e instanceof IncompleteHistory && aggregate.trustSnapshots)) throw e;
    mistakes.warn(`trustSnapshots uses a snapshot that lacks a field of the initial state of "${revision}"; its ` +
      'events are deleted, so check that evolve does not need that field');
    return snapshot;
  }
  if (mistakes.removedFields.size >= revisionsMax) mistakes.removedFields.clear();
  for (const field of whole?.isComplete ? lackingIn(whole.state) : []) mistakes.removedFields.add(field);
  if (isDoubtful()) {
    mistakes.warn(`a snapshot lacks a field of the initial state of "${revision}", so all events are read; change ` +
      'the revision');
  }
  return whole ? { state: whole.state, last: snapshot.last } : snapshot;
}

/** `count` events were read. `last` is the last of them, unless it is erased: no load would take a snapshot of that. */
type Folded<State> = { state: State; version: number; count: number; last: Anchor | undefined; isComplete: boolean };

/**
 * The result is undefined if the last event of the snapshot is no longer stored. `flaw` is that of a snapshot which the
 * events are to replace.
 */
async function fold<State, E extends Events>(
  connection: Connection, source: Source, aggregate: Aggregate<State, E>, until: number, snapshot?: Snapshot, flaw = '',
): Promise<Folded<State> | undefined> {
  let state = snapshot ? (snapshot.state as State) : aggregate.initial();
  let count = 0;
  let isComplete = true;
  let last: Anchor | undefined;
  const onEvent = (e: Event<E>) => {
    count++;
    last = e.name === ERASED ? undefined : { version: e.version, id: e.id };
    try {
      if (last) state = evolved(aggregate.evolve, state, e);
    } catch (error) {
      if (e.name === FORGOTTEN) connection.mistakes.warn('evolve has failed for the notice Forgotten, which has no data; return a state for that name');
      throw error;
    }
  };
  const onDeleted = (what: string) => {
    const remedy = 'give the aggregate allowDeleted: true';
    if (flaw && (aggregate.trustSnapshots || !aggregate.allowDeleted)) {
      const trust = 'If the snapshot is right, give it trustSnapshots: true instead';
      throw new IncompleteHistory(`${what}, and their snapshot ${flaw}`, `${remedy}. ${trust}`);
    }
    if (!aggregate.allowDeleted) throw new IncompleteHistory(what, remedy);
    isComplete = false;
  };
  const version = await visitHistory(connection, source, { onEvent, onDeleted }, snapshot?.last, until);
  return version === undefined ? undefined : { state, version, count, last, isComplete };
}

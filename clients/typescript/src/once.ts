import type { Aggregate } from './aggregate.js';
import type { Cache } from './cache.js';
import type { Cause } from './cause.js';
import type { Connection } from './connection.js';
import { decideStream } from './decide-stream.js';
import { decide, type Decider, type Deciding, type Finding } from './decide.js';
import { IncompleteHistory, SierraError, Unreadable, WrongVersion } from './errors.js';
import type { Events, Keyed, New, Stored } from './event.js';
import { requestHashIn, withLineage, type Tracing } from './lineage.js';
import { refuse, type Strictness } from './mistakes.js';
import { checkCallback, checkNoMore, checkOptions, kindOf } from './options.js';
import { prepareAll, readOfType, type Prepared } from './prepare.js';
import { hasPrefixOf, type Query } from './query.js';
import { checkContent, checkTarget, hashOf, noteTarget, readsAlike } from './reuse.js';
import { canonical, keyOf } from './selection.js';
import { transaction, type Appended, type Writer } from './transaction.js';

/**
 * The result of a call of `once`. It is `repeated` if the call has found that an earlier transaction of its step stands. A repeat
 * with exactly the same events gets the first result instead, so `repeated: false` does not prove that this call was the first.
 */
export type Handled = (Appended & { repeated: false }) | { repeated: true };

/** The options of a client that concern `once` and handlers. */
export type Correlating = {
  /**
   * Gives the events of `once` the tag `$correlation:<id>`, by which the console finds all effects of a request.
   *
   * That tag takes an entry in the index, and leaves room for 31 others. Readers get it, too, so let them test for
   * single tags, and not compare the whole list.
   */
  correlationTag?: boolean | undefined;
  /** Runs each handler in a span, and writes the current span into the events of `once`. See `sierradb/otel`. */
  tracing?: Tracing | undefined;
};

/** A call of `once`. Its target is the stream or the key, as the program has given it. */
type Call = {
  operation: 'append' | 'decide';
  target: string;
  how: Strictness & { aggregate?: { version?: number | undefined } };
  strict?: boolean | undefined; // of the first event, since `commit` has no options
};

/** Where the events of a decision lie: their partition key, and a test of their stream ids. */
type Scope = { key: () => string; has: (stream: string) => boolean };

/**
 * One transaction, which is stored once however often its cause is handled. Its events get their ids from the cause and the
 * step, and `$causationId`, `$correlationId` and the trace context in their metadata.
 *
 * Ids are unique only within a partition, so each repeat must write to the same one: derive a new stream's id from the cause.
 */
export class Once<E extends Events = Events> {
  /** The id of the transaction's first event. */
  readonly id: string;
  readonly #client: Writer;
  readonly #options: Correlating;
  readonly #cause: Cause;
  readonly #step: string;
  readonly #content: Buffer | undefined;

  constructor(client: Writer, options: Correlating, cause: Cause, step: string, content?: Buffer) {
    if (typeof step !== 'string') throw new TypeError(`a step must be a text that is the same in each try, such as 'invoice', got ${kindOf(step)}`);
    this.id = cause.idOf(step, 0);
    this.#client = client;
    this.#options = options;
    this.#cause = cause;
    this.#step = step;
    this.#content = content;
  }

  /** Another transaction of the same cause. */
  step(name: string): Once<E> {
    return new Once(this.#client, this.#options, this.#cause, name, this.#content);
  }

  /**
   * The same transaction for a request with some content, such as an HMAC of its path and its body. A call then fails with IDCONFLICT
   * if the id was used with other content, or for another stream or key. It stores a hash in the metadata, and first looks for that in
   * all partitions. That hash has no key, so a reader can test guesses of the content against it.
   *
   * The search for the hash needs all buckets, so the call fails while one is unavailable.
   *
   * Two simultaneous requests with the same id and different content can both succeed if they write to different
   * partitions. Nothing is checked if the first call's first event is deleted, has no hash, or is one that the user may
   * not read. A commit with other data then still fails with IDCONFLICT while the first call's events exist.
   */
  withContent(content: string | Uint8Array): Once<E> {
    if (typeof content !== 'string' && !ArrayBuffer.isView(content)) {
      throw new TypeError(`content must be a text or bytes that each try repeats, got ${kindOf(content)}`);
    }
    if (typeof content === 'string' && content.includes('[object Object]')) {
      refuse('the content of a request has "[object Object]", so different requests look like repeats; build it from ' +
        'the raw body, or from JSON.stringify(body). If the text is meant, pass its bytes');
    }
    const bytes = typeof content === 'string'
      ? Buffer.from(content)
      : Buffer.from(new Uint8Array(content.buffer, content.byteOffset, content.byteLength));
    return new Once(this.#client, this.#options, this.#cause, this.#step, bytes);
  }

  /**
   * Appends all events or none. If a job comes again, its first events stand. So do those of a request that comes again with the
   * same `withContent`, if the first keeps its name and is readable, and those that the event types read as the same
   * data. If any other request comes again with other events, the call fails with IDCONFLICT, because its id was
   * probably used for two requests.
   */
  async commit(given: New<E>[], ...more: never[]): Promise<Handled> {
    checkNoMore(more, 'commit takes no options: each event has its own, as in { stream, name, expected }');
    const events = prepareAll(this.#client.connection.mistakes, given);
    const call: Call = { operation: 'append', target: events[0]!.stream, how: {}, strict: events[0]!.strict };
    return this.#inStep<Handled>(call, async () => {
      try {
        return asFirst(await transaction(this.#writer(call), events, ['WITHPOSITION']));
      } catch (e) {
        const difference = differenceOf(e);
        if (difference === 'metadata' || (difference === 'content' && this.#cause.isJob)) return { repeated: true };
        const requestHash = hashOf(this.id, call.target, this.#content);
        const storedName = difference === 'content' && requestHash && (await checkContent(this.#client.connection, this.id, requestHash));
        if (storedName && storedName === events[0]?.name) return { repeated: true };
        if (difference === 'content' && !requestHash && (await this.#readsAlike(events))) return { repeated: true };
        throw e;
      }
    });
  }

  /** Whether the stored transaction has as many events, and their types read them as the new ones. */
  async #readsAlike(events: Prepared[]): Promise<boolean> {
    if (!events.some((e) => e[readOfType])) return false;
    const key = canonical(events[0]!.partitionKey || keyOf(events[0]!.stream));
    const find = (n: number) => lookUp(this.#client.connection, this.#cause.idOf(this.#step, n), key);
    const stored = await Promise.all(events.map((_, n) => find(n)));
    return events.every((e, n) => readsAlike(stored[n]!, e)) && (await find(events.length)) === null;
  }

  /** `decide` of the client. The first outcome stands, even if `decider` now throws or returns something else. */
  decide<State>(key: string, query: Query, decider: Decider<E, State>, options: Deciding & { cache: Cache<State, E> }): Promise<Handled | undefined>;
  decide(key: string, query: Query, decider: Decider<E>, options?: Deciding & Finding): Promise<Handled | undefined>;
  async decide<Input>(key: string, query: Query, decider: Decider<E, Input>, options: Deciding & Finding = {}): Promise<Handled | undefined> {
    checkOptions('decide', options, ['cache', 'last', 'allowDeleted', 'strict']);
    const scope = { key: () => key, has: (stream: string) => hasPrefixOf(query, stream) };
    const call: Call = { operation: 'decide', target: key, how: options };
    return this.#decide(call, scope, decider, (watched) => decide(this.#writer(call), key, query, watched, options));
  }

  /** `decideStream` of the client. The first outcome stands, even if `decider` now throws or returns something else. */
  decideStream<State>(
    stream: string, decider: Decider<E, State>, options: Keyed & Strictness & { aggregate: Aggregate<State, E> },
  ): Promise<Handled | undefined>;
  decideStream(stream: string, decider: Decider<E>, options?: Keyed & Deciding): Promise<Handled | undefined>;
  async decideStream<Input>(stream: string, decider: Decider<E, Input>, options: Keyed & Deciding = {}): Promise<Handled | undefined> {
    checkOptions('decideStream', options, ['aggregate', 'partitionKey', 'allowDeleted', 'strict']);
    const { partitionKey } = options;
    const scope = { key: () => partitionKey || keyOf(stream), has: (other: string) => other === stream };
    const call: Call = { operation: 'decide', target: stream, how: options };
    return this.#decide(call, scope, decider, (watched) => decideStream(this.#writer(call), stream, watched, options));
  }

  /** If a decision appends nothing, its own earlier effect may be why. */
  async #decide<Input>(
    call: Call, scope: Scope, decider: Decider<E, Input>, run: (decider: Decider<E, Input>) => Promise<Appended | undefined>,
  ): Promise<Handled | undefined> {
    checkCallback('decider', decider ?? false);
    let hasRefused = false;
    const watched = async (input: Input) => {
      try {
        return await decider(input);
      } catch (e) {
        hasRefused = true;
        throw e;
      }
    };
    return this.#inStep<Handled | undefined>(call, async (keepStep) => {
      const isStored = () => {
        keepStep();
        return this.#isStored(scope);
      };
      try {
        const appended = await run(watched);
        if (appended) return asFirst(appended);
      } catch (e) {
        const difference = differenceOf(e);
        // A conflict that the decider throws is about the ids of another append.
        if (!hasRefused && (difference === 'metadata' || difference === 'content')) return { repeated: true };
        const hasMovedOn = e instanceof WrongVersion && call.how.aggregate?.version !== undefined;
        const lacksState = e instanceof IncompleteHistory || e instanceof Unreadable;
        const mayBeRepeat = hasRefused || hasMovedOn || lacksState || difference !== undefined;
        if (mayBeRepeat && (await isStored())) return { repeated: true };
        throw e;
      }
      return (await isStored()) ? { repeated: true } : undefined;
    });
  }

  /** Anybody who can read the cause can compute the ids, so only an event within the scope of the decision counts. */
  async #isStored(scope: Scope): Promise<boolean> {
    const key = canonical(scope.key());
    for (let n = 0; ; n++) {
      const e = await lookUp(this.#client.connection, this.#cause.idOf(this.#step, n), key);
      if (!e) return false;
      if (e.partition_key === key && scope.has(e.stream_id.toString())) return true;
    }
  }

  /**
   * A second transaction of a step would be taken for a repeat of the first, or the first for a repeat of the second. So only an
   * error that proves that nothing was stored frees the step, and none does once a decision has looked for its earlier effect.
   */
  async #inStep<Result extends Handled | undefined>(call: Call, run: (keepStep: () => void) => Promise<Result>): Promise<Result> {
    const { steps, calls } = this.#cause;
    if (steps.has(this.#step)) {
      throw new SierraError(`INVALIDARG the step "${this.#step}" of this cause is taken by an earlier call, even if that has failed: ` +
        "give each transaction, also a fallback, a step of its own that is the same in each try, as in once.step('invoice'). " +
        'To repeat a call, let the job fail, or call db.once(request) again');
    }
    steps.add(this.#step);
    let isKept = false;
    const result = this.#client.inSpan(call.operation, call.target, () => this.#checkingReuse(call, () => run(() => (isKept = true))));
    calls.add(result);
    try {
      return await result;
    } catch (e) {
      if (!isKept && e instanceof SierraError) steps.delete(this.#step);
      throw e;
    } finally {
      calls.delete(result);
    }
  }

  async #checkingReuse<Result extends Handled | undefined>(call: Call, run: () => Promise<Result>): Promise<Result> {
    const { connection } = this.#client;
    const { target, how, strict = how.strict } = call;
    const requestHash = hashOf(this.id, target, this.#content);
    if (requestHash) await checkContent(connection, this.id, requestHash);
    if (!this.#cause.isJob) checkTarget(connection.mistakes, this.id, target, { strict });
    const handled = await run();
    // The other request may have come after the first check.
    if (requestHash && handled?.repeated) await checkContent(connection, this.id, requestHash);
    if (handled && !this.#cause.isJob) noteTarget(connection.mistakes, this.id, target);
    return handled;
  }

  #writer({ target, how }: Call): Writer {
    const requestHash = hashOf(this.id, target, this.#content);
    const asEffects = (events: Prepared[]) => events.map((e, n) => this.#asEffect(e, n, how, requestHash));
    return { asEffects, ...this.#client }; // V8 is slow to add a field after a spread
  }

  #asEffect(e: Prepared, n: number, how: Strictness, requestHash: string | undefined): Prepared {
    if (e.id !== undefined) throw new SierraError(`INVALIDARG event ${n} has an id, which once sets itself: leave it out`);
    const { lineage } = this.#cause;
    const trace = this.#options.tracing?.current() ?? lineage.trace;
    const onOtherCause = () => refuse(
      "the metadata of an event names another cause; once sets $causationId itself, so copy only your own fields from the cause's metadata",
      { strict: e.strict ?? how.strict },
    );
    const ofEffect = { id: lineage.id, correlation: lineage.correlation, trace, requestHash };
    const added = withLineage(e, ofEffect, this.#options.correlationTag ?? false, onOtherCause);
    if (n === 0 && requestHash && requestHashIn(added.metadata) !== requestHash) {
      throw new SierraError("INVALIDARG withContent can't store its hash: give the first event metadata that is a JSON object without $requestHash, or none");
    }
    const id = n === 0 ? this.id : this.#cause.idOf(this.#step, n);
    return { ...e, metadata: added.metadata, tags: added.tags, id };
  }
}

const asFirst = (appended: Appended): Handled => Object.assign(appended, { repeated: false as const });

/** What an IDCONFLICT says that the events differ in. That is empty if it does not say, and undefined for other errors. */
function differenceOf(e: unknown): string | undefined {
  if (!(e instanceof SierraError && e.code === 'IDCONFLICT')) return undefined;
  return /; it differs in: (\w+)/.exec(e.message)?.[1] ?? '';
}

/** The event with an id in the partition of a key. A user who may read only some streams gets NOPERM in place of null. */
async function lookUp(connection: Connection, id: string, key: string): Promise<Stored | null> {
  try {
    return await connection.read<Stored | null>(['EGET', id, 'PARTITION_KEY', key]);
  } catch (e) {
    if (e instanceof SierraError && e.code === 'NOPERM') return null;
    throw e;
  }
}

/** An event store for Emmett. Its positions count from 1, where the versions of SierraDB count from 0: a stream at 0n has no events. */
import {
  assertExpectedVersionMatchesCurrent,
  downcastRecordedMessages,
  EmmettError,
  ExpectedVersionConflictError,
  NO_CONCURRENCY_CHECK,
  STREAM_DOES_NOT_EXIST,
  STREAM_EXISTS,
  tryPublishMessagesAfterCommit,
  upcastRecordedMessages,
  type AggregateStreamOptions,
  type AggregateStreamResult,
  type AppendToStreamOptions,
  type AppendToStreamResult,
  type DefaultEventStoreOptions,
  type Event,
  type EventStore,
  type ExpectedStreamVersion,
  type ReadEvent,
  type ReadEventMetadataWithoutGlobalPosition,
  type ReadStreamOptions,
  type ReadStreamResult,
} from '@event-driven-io/emmett';
import { randomUUID } from 'node:crypto';
import { ERASED, FORGOTTEN, IncompleteHistory, type Event as Stored, type Expected, type SierraDB } from 'sierradb';

export type SierraDBReadEventMetadata = ReadEventMetadataWithoutGlobalPosition;
export type SierraDBReadEvent<E extends Event = Event> = ReadEvent<E, SierraDBReadEventMetadata>;
export type SierraDBEventStoreOptions = DefaultEventStoreOptions<EventStore<SierraDBReadEventMetadata>> & {
  /** Lets `aggregateStream` pass over trimmed and erased events, in place of throwing `IncompleteHistory`. */
  allowDeleted?: boolean | undefined;
  /** Has no effect: every store is strict. */
  strict?: boolean | undefined;
};

/** `position` is behind the last event, for `reached` of the client. It is empty if there was none to append. */
export type SierraDBAppendResult = AppendToStreamResult & { position: string };

/** Returns the event store on a client, which stays the caller's to close. */
export const getSierraDBEventStore = (db: SierraDB, options: SierraDBEventStoreOptions = {}): SierraDBEventStore => new SierraDBEventStore(db, options);

/** An event of the client, such as one of `follow`, as Emmett's handlers take it. */
export function toReadEvent<E extends Event = Event>(e: Stored): SierraDBReadEvent<E> {
  const metadata = parsed(e.rawMetadata, e.metadata);
  const own = Buffer.isBuffer(metadata) || Array.isArray(metadata) ? undefined : metadata;
  const data = parsed(e.payload, e.data) ?? {};
  const read = { type: e.name, data, metadata: metadataOf(own, e.stream, e.id, e.version), kind: 'Event' };
  return read as SierraDBReadEvent<E>;
}

export class SierraDBEventStore implements EventStore<SierraDBReadEventMetadata> {
  constructor(
    private readonly db: SierraDB,
    private readonly options: SierraDBEventStoreOptions,
  ) {
    // Emmett's other stores run these with each append, and a read model would stay empty here.
    const { projections, hooks } = (options ?? {}) as { projections?: unknown[]; hooks?: { onBeforeCommit?: unknown } };
    if (projections?.length || hooks?.onBeforeCommit) throw new TypeError('there are no inline projections and no onBeforeCommit: follow the events with the client');
    if (typeof (options?.allowDeleted ?? false) !== 'boolean') {
      throw new TypeError('allowDeleted must be true or false');
    }
  }

  /** `from` and `to` are inclusive, and the current version is that of the last event that was read. */
  async readStream<E extends Event, P extends Event = E>(streamName: string, read?: ReadStreamOptions<bigint, E, P>): Promise<ReadStreamResult<E, SierraDBReadEventMetadata>> {
    checkExpected('readStream', read);
    const first = Math.max(Number(read?.from ?? 1n) - 1, 0);
    const end = Math.min(Number(read?.to ?? Infinity), first + Number(read?.maxCount ?? Infinity));
    const events: SierraDBReadEvent<P>[] = [];
    // The name is exact, even if it looks like a pattern.
    const reading = this.db.read(streamName, first, streamName.endsWith('*') ? { strict: false } : {});
    let step = await reading.next();
    for (; !step.done && step.value.version < end; step = await reading.next()) events.push(toReadEvent<P>(step.value));
    const firstVersion = step.done ? (step.value as number) : undefined;
    const currentStreamVersion = events.at(-1)?.metadata.streamPosition ??
      BigInt(await this.versionWithoutEvents(streamName, first, end, firstVersion));
    assertExpectedVersionMatchesCurrent(currentStreamVersion, read?.expectedStreamVersion, 0n);
    const versioning = read?.schema?.versioning;
    // An upcaster would fail on the empty data of the events that a deletion leaves.
    const upcast = (e: SierraDBReadEvent<P>) =>
      upcastRecordedMessages<E, P, SierraDBReadEventMetadata>([e], isDeletion(e) ? undefined : versioning);
    const present = versioning ? events.flatMap(upcast) : (events as unknown as SierraDBReadEvent<E>[]);
    return { currentStreamVersion, streamExists: currentStreamVersion > 0n, events: present };
  }

  async aggregateStream<State, E extends Event, P extends Event = E>(
    streamName: string,
    { evolve, initialState, read }: AggregateStreamOptions<State, E, SierraDBReadEventMetadata, P>,
  ): Promise<AggregateStreamResult<State>> {
    const { events, ...stream } = await this.readStream<E, P>(streamName, read);
    // A read with an end is a window, which may well lie beyond the stream.
    const isOpenEnded = read?.to === undefined && read?.maxCount === undefined;
    if (events.length === 0 && read?.from !== undefined && isOpenEnded) await this.checkReached(streamName, BigInt(read.from) - 1n);
    if (!this.options?.allowDeleted) checkComplete(streamName, read?.from ?? 1n, stream.currentStreamVersion, events);
    // A switch over the program's own types returns nothing for the events that a deletion leaves.
    const next = (state: State, e: SierraDBReadEvent<E>) => {
      const result = evolve(state, e);
      return result === undefined && isDeletion(e) ? state : result;
    };
    return { ...stream, state: events.reduce(next, initialState()) };
  }

  async appendToStream<E extends Event, P extends Event = E>(streamName: string, events: E[], append?: AppendToStreamOptions<bigint, E, P>): Promise<SierraDBAppendResult> {
    checkExpected('appendToStream', append);
    const expected = append?.expectedStreamVersion ?? NO_CONCURRENCY_CHECK;
    if (events.length === 0) {
      const current = BigInt(await this.length(streamName));
      assertExpectedVersionMatchesCurrent(current, expected, 0n);
      return { nextExpectedStreamVersion: current, createdNewStream: false, position: '' };
    }
    const sent = downcastRecordedMessages<E, P>(events, append?.schema?.versioning).map((e: Message, i) => ({
      stream: streamName,
      name: e.type,
      id: randomUUID(),
      data: written(e.data),
      metadata: written(e.metadata),
      expected: i === 0 ? expectedOf(expected) : ('any' as const),
    }));
    const { versions, position } = await this.db.commit(sent).catch((e: Error & { code?: string; current?: number }) => {
      throw e.code === 'WRONGVER' ? new ExpectedVersionConflictError(BigInt((e.current ?? -1) + 1), expected) : e;
    });
    if (this.options.hooks) {
      const stored = events.map((e, i) => recorded<Event>(e, streamName, sent[i]!.id, versions[i]!));
      await tryPublishMessagesAfterCommit<EventStore<SierraDBReadEventMetadata>>(stored, this.options.hooks);
    }
    return { nextExpectedStreamVersion: BigInt(versions.at(-1)! + 1), createdNewStream: versions[0] === 0, position };
  }

  async streamExists(streamName: string): Promise<boolean> {
    return (await this.length(streamName)) > 0;
  }

  /** A state that is built on from a later position than the stream has, such as a snapshot, would skip new events. */
  private async checkReached(streamName: string, position: bigint): Promise<void> {
    const length = await this.length(streamName);
    if (position <= length) return;
    throw new EmmettError(`stream ${streamName} ends at position ${length}, but is aggregated from ${position + 1n}. ` +
      `A snapshot at position ${position} is from another store, or from before a restore: discard the snapshot, and ` +
      'aggregate the stream from its start. If the read is intended, give it a `to`');
  }

  /** Who reads from behind the last event, as after a snapshot, or finds all events trimmed, still has to append at the right version. */
  private async versionWithoutEvents(
    streamName: string, first: number, end: number, firstVersion: number | undefined,
  ): Promise<number> {
    const trimmed = Math.min(end, firstVersion ?? (await this.db.firstVersion(streamName)));
    return first <= trimmed ? trimmed : Math.min(first, await this.length(streamName));
  }

  private async length(streamName: string): Promise<number> {
    return ((await this.db.version(streamName)) ?? -1) + 1;
  }
}

/** Refuses events that lack one of the positions from `from` to `last`, or whose content is erased. */
function checkComplete(streamName: string, from: bigint, last: bigint, events: Message[]): void {
  const remedy = 'give the store allowDeleted: true';
  if (Number(last) - Math.max(Number(from), 1) + 1 > events.length) {
    throw new IncompleteHistory(`events of the stream "${streamName}" are trimmed or forgotten`, remedy);
  }
  if (events.some((e) => e.type === ERASED)) {
    throw new IncompleteHistory(`an event of the stream "${streamName}" is erased`, remedy);
  }
}

const isDeletion = (e: Message): boolean =>
  e.type === ERASED || (e.type === FORGOTTEN && Object.keys(e.data as object).length === 0);

type Message = { type: string; data: unknown; metadata?: unknown };

function recorded<E extends Event>(e: Message, streamName: string, messageId: string, version: number): SierraDBReadEvent<E> {
  const metadata = metadataOf(e.metadata, streamName, messageId, version);
  return { ...e, kind: 'Event', metadata } as SierraDBReadEvent<E>;
}

function metadataOf(own: unknown, streamName: string, messageId: string, version: number): SierraDBReadEventMetadata {
  const ofStore = { streamName, messageId, streamPosition: BigInt(version + 1) };
  return typeof own === 'object' ? { ...own, ...ofStore } : ofStore;
}

/** Without types, nobody would notice that a version is not checked. */
function checkExpected(call: string, options: object | undefined): void {
  if (options === undefined || options === null) return;
  if (typeof options !== 'object' || (!('expectedStreamVersion' in options) && Object.keys(options).some((key) => /^expected/.test(key)))) {
    throw new TypeError(`${call} takes the version to expect as { expectedStreamVersion }`);
  }
}

function expectedOf(version: ExpectedStreamVersion): Expected {
  if (version === NO_CONCURRENCY_CHECK) return 'any';
  if (version === STREAM_EXISTS) return 'exists';
  return version === STREAM_DOES_NOT_EXIST || version === 0n ? 'empty' : Number(version) - 1;
}

/**
 * A value in the form of Emmett's other stores, where a bigint becomes a string, and a large number keeps its digits.
 * A copy keeps its class, so that the client can refuse what JSON would lose.
 */
function written(value: unknown): unknown {
  if (typeof value === 'bigint') return String(value);
  if (typeof value === 'number') return isLong(value) ? BigInt(String(value)) : value;
  if (typeof value !== 'object') return value;
  if (Array.isArray(value)) return value.map(written);
  const hasFields = Object.prototype.toString.call(value) === '[object Object]';
  if (!hasFields || typeof (value as { toJSON?: unknown }).toJSON === 'function') return value;
  const fields: Record<string, unknown> = { ...value };
  for (const key of Object.keys(fields)) fields[key] = written(fields[key]);
  const type = Object.getPrototypeOf(value) as object | null;
  return type === Object.prototype ? fields : Object.setPrototypeOf(fields, type);
}

const isLong = (value: number): boolean => Math.abs(value) >= 1e15 && /^-?\d+$/.test(String(value));

/** `value` is what the client has made of the bytes. Its bigints stay only if a number can't hold their digits. */
function parsed(bytes: Buffer, value: unknown): unknown {
  const bigints = bytes.length === 0 || Buffer.isBuffer(value) ? [] : bigintsIn(value);
  const fitsNumbers = bigints.length > 0 && bigints.every((n) => String(Number(n)) === String(n));
  return fitsNumbers ? JSON.parse(bytes.toString()) : value;
}

function bigintsIn(value: unknown): bigint[] {
  const bigints: bigint[] = [];
  const holders = [[value] as object];
  for (const holder of holders) {
    for (const part of Object.values(holder) as unknown[]) {
      if (typeof part === 'bigint') bigints.push(part);
      else if (typeof part === 'object' && part !== null) holders.push(part);
    }
  }
  return bigints;
}

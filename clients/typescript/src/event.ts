import { randomUUID } from 'node:crypto';
import { dueKeyword, type Word } from './link.js';
import { refuse, type Mistakes, type Strictness } from './mistakes.js';
import { checkOptions } from './options.js';
import { printable, valueOf } from './values.js';

/** Names of events and what they hold: `{ ItemAdded: { sku: string }; Emptied: null }`. */
// eslint-disable-next-line @typescript-eslint/no-explicit-any -- data of events without types can be used as it is
export type Events = Record<string, any>;

/**
 * An event as it is stored; its name tells the type of its data. `position` is the place behind it: store it
 * together with what you made of the event, and `follow(position)` goes on from there. It is empty unless `follow`, or
 * `pages` without `strict: false`, gave the event.
 */
export type Event<E extends Events = Events> = {
  [N in keyof E & string]: {
    id: string;
    stream: string;
    name: N;
    version: number;
    time: Date;
    /** When the store has committed the event, whatever its `time` says. An event without a commit time lacks it. */
    commitTime?: Date;
    /** An event without a due time lacks the field. */
    due?: Date;
    /** A whole number beyond `Number.MAX_SAFE_INTEGER` is a `bigint`. */
    data: E[N];
    /** What is stored. `data` is what it means as JSON, or the payload itself if it is none. */
    payload: Buffer;
    // eslint-disable-next-line @typescript-eslint/no-explicit-any -- as that of data without types
    metadata: any;
    rawMetadata: Buffer;
    /** In the order in which they were given. An event without tags lacks the field. */
    tags?: string[];
    /** The partition key of its stream, and the id that the events of one append share. Each event that is read has both. */
    key?: string;
    transaction?: string;
    partition: number;
    sequence: number;
    position: string;
    /** Others follow at once: what you store with the position can wait for them. */
    more: boolean;
  };
}[keyof E & string];

/** What the stream must be at: its last version, undefined or 'empty' if it has no event, or one of the other words. */
export type Expected = number | 'any' | 'exists' | 'empty' | undefined;

/**
 * `expected` is 'any' if it is left out. Without an `id` the event gets one, without a `time` that of the server. A query
 * finds the event by its `tags`: up to 32, each 1 to 255 bytes of UTF-8 without NUL.
 * A group with `after: DUE` delivers the event at the time `due`, or later. All other readers get it at once.
 */
export type Options = {
  expected?: Expected;
  metadata?: unknown;
  id?: string;
  time?: Date | number;
  due?: Date | number | undefined;
  tags?: readonly string[] | undefined;
} & Keyed & Strictness;

/** A UUID in place of the partition key that the stream id gives. That of the first event holds for a transaction. */
export type Keyed = { partitionKey?: string | undefined };

/** The option that names the partition key of a stream. */
export const keyed = ({ partitionKey }: Keyed): Word[] => (partitionKey ? ['PARTITION_KEY', partitionKey] : []);

/** An event to append. The `new` of an event type sets `schema` and `skippable`, which go into the metadata. */
export type New<E extends Events = Events> = {
  [N in keyof E & string]: { stream: string; name: N; data?: E[N]; schema?: number; skippable?: readonly string[] } &
    Options;
}[keyof E & string];

/** An event that can be sent again. */
export type Sent = Omit<Encoded, 'id' | 'expected' | 'tags'> & {
  id: string;
  expected: number | string;
  tags: string[];
};

/** A new event with the bytes that it stores. */
export type Encoded = {
  stream: string;
  name: string;
  id?: string | undefined;
  expected?: Expected;
  time?: number | undefined;
  due?: number | undefined;
  payload?: string | Buffer | undefined;
  metadata?: string | Buffer | undefined;
  tags?: string[];
};

/** An `expected` that is there but undefined is a stream without events: that is what `version` returns for one. */
export function sent(e: Encoded): Sent {
  const { stream, name, time, due, payload, metadata, tags = [] } = e;
  const expected = 'expected' in e ? (e.expected ?? 'empty') : 'any';
  return { stream, name, id: e.id ?? randomUUID(), expected, time, due, payload, metadata, tags };
}

/** Adds the arguments for an event to a command. */
export function addEvent(words: Word[], e: Sent): Word[] {
  words.push(e.stream, e.name, 'EVENT_ID', e.id, 'EXPECTED_VERSION', e.expected);
  if (e.time !== undefined) words.push('TIMESTAMP', e.time);
  if (e.due !== undefined) words.push(dueKeyword, e.due);
  if (e.payload !== undefined) words.push('PAYLOAD', e.payload);
  if (e.metadata !== undefined) words.push('METADATA', e.metadata);
  for (const tag of e.tags) words.push('TAG', tag);
  return words;
}

const eventOptions = ['expected', 'metadata', 'id', 'time', 'due', 'tags', 'partitionKey', 'strict'];
const readFields = ['stream', 'name', 'version', 'data', 'payload', 'rawMetadata', 'partition', 'sequence', 'position', 'more',
  'commitTime', 'key', 'transaction', 'tries', 'run', 'idempotencyKey', 'receipt', 'cause', 'reason'];

const fieldsOf = {
  append: eventOptions,
  appendAll: ['stream', 'name', 'data', 'schema', 'skippable', ...eventOptions],
};

/** Checks the fields of an event. One that was read may be appended with all of its own. */
export function checkEvent(
  mistakes: Mistakes, call: keyof typeof fieldsOf, e: Options & { stream?: string }, at = '', how: Strictness = {},
): void {
  const wasRead = typeof e === 'object' && e !== null && 'rawMetadata' in e;
  checkOptions(call, e, wasRead ? [...fieldsOf[call], ...readFields] : fieldsOf[call], at);
  if (wasRead) return;
  const strictness = { strict: e.strict ?? how.strict };
  checkTags(mistakes, e.tags, strictness);
  checkMissing(mistakes, e.stream, strictness);
  if (e.time === undefined) return;
  if (looksLikeSeconds(Number(e.time))) {
    refuse('the time of an event lies in 1970, because a number counts milliseconds and not seconds; pass a Date, as in new Date(seconds * 1000)', strictness);
  }
  if (looksLikeDate(e.time)) {
    refuse(`the time of an event lies in 1970, because a number counts milliseconds and is no date; in place of ${String(e.time)}, pass a Date`, strictness);
  }
}

// What the four languages print for a missing value: as a key in braces, or as the last part of a stream id or a tag.
const missing = /\{(undefined|null|None|<nil>)\}|[-:=](undefined|null|None|<nil>)$/;

/** Warns of a stream id, a key or a tag that was built from a missing value. It refuses none, because the word may come from a user. */
export function checkMissing(mistakes: Mistakes, text: unknown, call: Strictness): void {
  if (typeof text !== 'string' || !missing.test(text)) return;
  mistakes.hint(`a stream id, a key or a tag seems to be built from a missing value; check "${text}", or pass { strict: false }`, call);
}

/** Refuses a tag such as a part of 'a, b'. */
export function checkTags(mistakes: Mistakes, tags: unknown, call: Strictness): void {
  if (tags === undefined) return;
  for (const tag of [tags].flat()) checkMissing(mistakes, tag, call);
  const odd: unknown = [tags].flat().find((tag) => typeof tag === 'string' && tag !== tag.trim());
  if (odd === undefined) return;
  refuse(`a tag begins or ends with white space, which makes it another tag; remove that from ${JSON.stringify(odd)}, or pass { strict: false }`, call);
}

/** Whether the digits of a time spell a date, as in 20260101. */
const looksLikeDate = (time: Options['time']): boolean => /^(19|20)\d\d(0[1-9]|1[0-2])(0[1-9]|[12]\d|3[01])$/.test(String(time));

/** Whether a time would lie in the years 2001 to 2286 if it counted seconds. */
export const looksLikeSeconds = (time: number): boolean => time >= 1e9 && time < 1e10;

/** Refuses data that looks like the options of an append, which would then be stored without its tags or the check of its version. */
export function checkData(data: unknown): void {
  if (typeof data !== 'object' || data === null) return;
  const option = ['expected', 'tags'].find((name) => Object.hasOwn(data, name));
  if (option && Object.keys(data).every((key) => eventOptions.includes(key))) {
    refuse(`append stores { ${option} } as data, where it has no effect; the options are the fourth argument, as in ` +
      `append(stream, name, null, { ${option} }). If it is data, pass {} as the options`);
  }
}

/** `name` is that of the time in errors. */
export function milliseconds(time: Date | number, name = 'time', round = Math.floor): number {
  const ms = round(Number(time));
  if (!Number.isFinite(ms) || (!time && time !== 0)) {
    throw new TypeError(`${name} is ${String(time)}, expected a Date or milliseconds since 1970`);
  }
  return ms;
}

/** An event as the server sends it. */
export type Stored = {
  event_id: string;
  stream_id: Buffer;
  event_name: Buffer;
  stream_version: number;
  timestamp: number;
  commit_time?: number;
  due?: number;
  payload: Buffer;
  metadata: Buffer;
  tags?: Buffer[];
  partition_key: string;
  transaction_id: string;
  partition_id: number;
  partition_sequence: number;
};

/** An event whose payload and metadata are still only bytes. */
export type Undecoded = Pick<Event, 'id' | 'stream' | 'name' | 'version' | 'time' | 'payload' | 'rawMetadata' | 'partition' | 'sequence' | 'position'> & {
  tags: string[] | undefined;
  commitTime?: Date | undefined;
  due: Date | undefined;
  key: string;
  transaction: string;
};

export const described = (e: Pick<Event, 'id' | 'name' | 'version' | 'stream'>): string =>
  `the event ${e.id} (${e.name}, version ${e.version} of ${e.stream})`;

export const undecoded = (e: Stored): Undecoded => ({
  id: e.event_id,
  key: e.partition_key,
  transaction: e.transaction_id,
  stream: e.stream_id.toString(),
  name: e.event_name.toString(),
  sequence: e.partition_sequence,
  version: e.stream_version,
  time: new Date(e.timestamp),
  commitTime: e.commit_time === undefined ? undefined : new Date(e.commit_time),
  due: e.due === undefined ? undefined : new Date(e.due),
  partition: e.partition_id,
  rawMetadata: e.metadata,
  payload: e.payload,
  tags: e.tags?.map(String),
  position: '',
});

export function decoded<E extends Events>(e: Undecoded, more = false): Event<E> {
  const { id, stream, name, version, time, payload, rawMetadata, tags, key, transaction, partition, sequence, position } = e;
  const [data, metadata] = [valueOf(payload), valueOf(rawMetadata)];
  const read: Event = { more, id, stream, name, version, time, data, payload, metadata, rawMetadata, key, transaction, partition, sequence, position };
  if (e.commitTime) read.commitTime = e.commitTime;
  if (tags) read.tags = tags;
  if (e.due) read.due = e.due;
  return typeof data === 'bigint' || typeof metadata === 'bigint' ? printable(read) : read;
}

export const event = <E extends Events>(e: Stored): Event<E> => decoded(undecoded(e));

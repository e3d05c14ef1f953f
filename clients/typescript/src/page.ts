/** Pages of events, and how they are read from packed replies. */
import type { Event, Events, Undecoded } from './event.js';
import { printable, valueOf } from './values.js';

/**
 * Consecutive events, and the position after them: store it together with what you made of the events. A page has no events
 * if the server has only skipped some. `more` is false once the loop has caught up.
 */
export type Page<E extends Events = Events> = { events: Event<E>[]; position: string; more: boolean };

/** What EREAD and EPREAD return with PACKED. */
export type Reply = {
  has_more: boolean;
  position: Buffer;
  first_version?: number;
  next_sequence?: number;
  data: Buffer;
  head_size: number;
  heads: Buffer;
  texts: Buffer;
  tags: Buffer;
  positions?: Buffer;
  dues?: Buffer;
  /** With WITHTRIMMED, a stream of which the read has passed over a trimmed event. */
  trimmed?: Buffer;
};

/** An event as `pages` gives it. */
export const lazy = <E extends Events>(e: Undecoded, position: string): Event<E> => new LazyEvent(e, position) as unknown as Event<E>;

const unparsed = Symbol();

/** Parses `data` and `metadata` at their first use. They are own fields, so that spreading an event copies them. */
class LazyEvent {
  static readonly #dataField: PropertyDescriptor = {
    enumerable: true,
    configurable: true,
    get(this: LazyEvent) {
      if (this.#data === unparsed) this.#data = valueOf(this.#payload);
      return this.#data;
    },
    set(this: LazyEvent, data: unknown) {
      this.#data = data;
    },
  };

  static readonly #metadataField: PropertyDescriptor = {
    enumerable: true,
    configurable: true,
    get(this: LazyEvent) {
      if (this.#metadata === unparsed) this.#metadata = valueOf(this.#rawMetadata);
      return this.#metadata;
    },
    set(this: LazyEvent, metadata: unknown) {
      this.#metadata = metadata;
    },
  };

  readonly #payload: Buffer;
  readonly #rawMetadata: Buffer;
  #data: unknown = unparsed;
  #metadata: unknown = unparsed;

  constructor(e: Undecoded, position: string) {
    this.#payload = e.payload;
    this.#rawMetadata = e.rawMetadata;
    const self = this as unknown as Event;
    self.more = false;
    self.id = e.id;
    self.stream = e.stream;
    self.name = e.name;
    self.version = e.version;
    self.time = e.time;
    Object.defineProperty(this, 'data', LazyEvent.#dataField);
    self.payload = e.payload;
    if (e.rawMetadata.length > 0) Object.defineProperty(this, 'metadata', LazyEvent.#metadataField);
    else self.metadata = undefined;
    self.rawMetadata = e.rawMetadata;
    if (e.commitTime) self.commitTime = e.commitTime;
    if (e.tags) self.tags = e.tags;
    if (e.due) self.due = e.due;
    self.key = e.key;
    self.transaction = e.transaction;
    self.partition = e.partition;
    self.sequence = e.sequence;
    self.position = position;
  }

  /** `data` or `metadata` may be a bigint. */
  toJSON(): unknown {
    return (printable({ ...this }) as { toJSON(): unknown }).toJSON();
  }
}

/** A text that was read, and the place of its bytes. */
type Text = { text: string; start: number; length: number };

const noText = (): Text => ({ text: '', start: 0, length: 0 });

/** Reads texts that each end with a zero byte. Parts of one string would keep all of it alive, so each is decoded alone. */
class Texts {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  next(): string {
    const [bytes, start] = [this.#bytes, this.#at];
    let end = start;
    while (bytes[end]) end++;
    this.#at = end + 1;
    return bytes.toString('utf8', start, end);
  }

  /** `next` for a text that is often the same as the last one of its kind. To compare is quicker than to decode. */
  repeated(last: Text): string {
    const [bytes, start] = [this.#bytes, this.#at];
    let length = 0;
    while (length < last.length && bytes[start + length] === bytes[last.start + length]) length++;
    if (length === last.length && bytes[start + length] === 0) {
      this.#at += length + 1;
      return last.text;
    }
    last.text = this.next();
    last.start = start;
    last.length = this.#at - 1 - start;
    return last.text;
  }

  /** The next text, which is a UUID. */
  uuid(): string {
    const start = this.#at;
    const end = start + 36;
    this.#at = end + 1;
    return this.#bytes.toString('latin1', start, end);
  }

  /** The next text, which is ASCII and may be long. */
  position(): string {
    const start = this.#at;
    const end = this.#bytes.indexOf(0, start);
    this.#at = end + 1;
    return this.#bytes.toString('latin1', start, end);
  }
}

const noBytes = Buffer.alloc(0);
const commitTimeAt = 36; // in the head of an event; that of a server of 0.11 ends there
const dueSize = 12; // bytes of an event's index in its page, and of its due time
const copySize = 4000; // bytes; the pool of Node.js lets small Buffers share about twice as much

/** Gives copies of ascending ranges. Small neighbours share one, because each copy is a call into native code. */
function copierOf(data: Buffer): (start: number, end: number) => Buffer {
  let copy: Buffer = noBytes;
  let offset = 0;
  return (start, end) => {
    if (end > offset + copy.length) {
      copy = Buffer.from(data.subarray(start, Math.max(end, start + copySize)));
      offset = start;
    }
    return copy.subarray(start - offset, end - offset);
  };
}

/**
 * The events of a reply. Their bytes are parts of one Buffer. With `copies` they are not, so a program that keeps an event does
 * not keep the whole page.
 */
export function eventsOf(page: Reply, copies = false): Undecoded[] {
  const { data, heads, head_size } = page;
  const [texts, tags, positions] = [new Texts(page.texts), new Texts(page.tags), page.positions && new Texts(page.positions)];
  const view = new DataView(heads.buffer, heads.byteOffset, heads.length);
  const uint64 = (at: number) => view.getUint32(at, true) + view.getUint32(at + 4, true) * 2 ** 32;
  const bytes = copies ? copierOf(data) : (start: number, end: number) => data.subarray(start, end);
  const [key, transaction, stream, name] = [noText(), noText(), noText(), noText()];
  const events: Undecoded[] = [];
  for (let head = 0, end = 0; head < heads.length; head += head_size) {
    const metadata = end;
    const payload = metadata + view.getUint32(head + 24, true);
    end = payload + view.getUint32(head + 28, true);
    const tagCount = view.getUint16(head + 34, true);
    const commitTime = head_size > commitTimeAt ? uint64(head + commitTimeAt) : 0;
    const id = texts.uuid();
    events.push({
      id,
      key: texts.repeated(key),
      transaction: texts.repeated(transaction) || id,
      stream: texts.repeated(stream),
      name: texts.repeated(name),
      sequence: uint64(head),
      version: uint64(head + 8),
      time: new Date(uint64(head + 16)),
      commitTime: commitTime > 0 ? new Date(commitTime) : undefined,
      due: undefined,
      partition: view.getUint16(head + 32, true),
      rawMetadata: payload > metadata ? bytes(metadata, payload) : noBytes,
      payload: bytes(payload, end),
      tags: tagCount > 0 ? Array.from({ length: tagCount }, () => tags.next()) : undefined,
      position: positions?.position() ?? '',
    });
  }
  const { dues = noBytes } = page;
  for (let at = 0; at < dues.length; at += dueSize) {
    events[dues.readUInt32LE(at)]!.due = new Date(Number(dues.readBigUInt64LE(at + 4)));
  }
  return events;
}

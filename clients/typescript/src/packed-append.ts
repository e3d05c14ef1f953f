/** The packed form of a transaction, which docs/internals/packed-pages.md defines. */
import type { Sent } from './event.js';
import { isUuid } from './id-from.js';

const eventsMin = 2;
const tagsMax = 255;
const resultSize = 16; // bytes of an event in the reply
const idSize = 16;
const lengthSizeMax = 5; // bytes of the varint before a string

type Part = string | Buffer;

/**
 * The events as one argument. It is undefined if they gain nothing, or have a value that the packed form could not
 * hand to the node as it is. The node then names the fault of such a value.
 */
export function packed(events: Sent[]): Buffer | undefined {
  if (events.length < eventsMin || !events.every(isPackable)) return undefined;
  const out = new Packer(events.reduce((sum, e) => sum + sizeMaxOf(e), 0));
  for (const e of events) {
    out.string(e.stream);
    out.string(e.name);
    out.uuid(e.id);
    out.string(String(e.expected));
    out.string(e.time === undefined ? '' : String(e.time));
    out.string(e.payload ?? '');
    out.string(e.metadata ?? '');
    out.number(e.tags.length);
    for (const tag of e.tags) out.string(tag);
  }
  return out.bytes;
}

/** The versions in the field `events` of the reply. */
export function versionsIn(results: Buffer): number[] {
  const versions: number[] = [];
  for (let at = 0; at < results.length; at += resultSize) {
    versions.push(results.readUInt32LE(at) + results.readUInt32LE(at + 4) * 2 ** 32);
  }
  return versions;
}

// A server of 0.11 takes packed events, but no due time, and the link refuses that only in the other form.
const isPackable = ({ stream, name, id, expected, due, tags }: Sent): boolean =>
  typeof stream === 'string' && typeof name === 'string' && typeof id === 'string' && isUuid(id) &&
  (typeof expected === 'number' || (typeof expected === 'string' && expected !== '')) &&
  due === undefined && tags.length <= tagsMax;

const numberSizeMax = 25; // characters in which JavaScript prints a number

function sizeMaxOf(e: Sent): number {
  const sizeOf = (part: Part = '') => lengthSizeMax + (typeof part === 'string' ? 3 * part.length : part.length);
  const numbers = sizeOf(String(e.expected)) + lengthSizeMax + numberSizeMax + lengthSizeMax;
  const tags = e.tags.reduce((sum, tag) => sum + sizeOf(tag), 0);
  return sizeOf(e.stream) + sizeOf(e.name) + idSize + numbers + sizeOf(e.payload) + sizeOf(e.metadata) + tags;
}

class Packer {
  readonly #room: Buffer;
  #at = 0;

  constructor(size: number) {
    this.#room = Buffer.allocUnsafe(size);
  }

  get bytes(): Buffer {
    return this.#room.subarray(0, this.#at);
  }

  number(value: number): void {
    for (let rest = value; ; rest >>>= 7) {
      this.#room[this.#at] = rest < 0x80 ? rest : rest | 0x80;
      this.#at++;
      if (rest < 0x80) return;
    }
  }

  string(part: Part): void {
    this.number(part.length === 0 ? 0 : Buffer.byteLength(part));
    if (part.length === 0) return;
    this.#at += typeof part === 'string' ? this.#room.write(part, this.#at) : part.copy(this.#room, this.#at);
  }

  uuid(id: string): void {
    this.#at += this.#room.write(id.replaceAll('-', ''), this.#at, 'hex');
  }
}

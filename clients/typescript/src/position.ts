/** Positions that stand for a time, and which of two positions is further. */
import { SierraError } from './errors.js';
import { milliseconds } from './event.js';

export const SINCE = 'time '; // before the milliseconds
export const TYPES = 'types '; // begins the checkpoint of an exhaustive read model; hashes, a space and the position follow

/** The position before the events that were stored at a time or later. It goes by commit times, not by their `time`. */
export const since = (time: Date | number): string => SINCE + Math.max(0, milliseconds(time));

/** Checks the position at which a loop or a group starts. */
export function checkStart(position: unknown): void {
  if (position instanceof Date) throw new TypeError('a Date is no position: pass since(date)');
}

/**
 * Whether a reader has come as far as an append or another event. `reader` is the position that a read model has stored,
 * `wanted` that of `commit`. No server is asked.
 *
 * After a restore, the result can be true for an append that the reader has never seen. A read model's wait does not
 * have that flaw.
 */
export function reached(reader: string | undefined, wanted: string): boolean {
  if (!reader) return false;
  const [have, want] = [parse(splitCheckpoint(reader).position), parse(splitCheckpoint(wanted).position)];
  const ofReaders = have.partition === undefined && want.partition === undefined;
  if (have.store !== want.store || (ofReaders && have.places.length !== want.places.length)) throw new SierraError('WRONGPOS the positions are of two stores');
  if (have.partition !== undefined) return have.partition === want.partition && have.places[0]! >= want.places[0]!;
  if (want.partition !== undefined) return have.places[want.partition % have.places.length]! >= want.places[0]!;
  return have.places.every((place, bucket) => place >= want.places[bucket]!);
}

/**
 * A position from which a reader or a new group with any filter can continue. The events before it stay behind it, even if
 * the new filter matches them. No server is asked.
 */
export function refilter(position: string | undefined): string {
  const plain = splitCheckpoint(position ?? '').position;
  if (!plain.startsWith('A')) return plain;
  parse(plain);
  return digestOf(plain) ? withDigest(plain, '') : plain;
}

/** The digest of the filter that a position is for, in hex, or nothing. */
export function digestOf(position: string): string {
  const b = Buffer.from(position, 'base64url');
  return b[0] === ofReader && b[5]! & 1 ? b.toString('hex', digestAt(b), digestAt(b) + 4) : '';
}

/** The position of a reader, as the filter with a digest takes it. */
export function withDigest(position: string, digest: string): string {
  const b = Buffer.from(position, 'base64url');
  const tail = b.subarray(digestAt(b) + 4 * (b[5]! & 1));
  b[5] = (b[5]! & ~1) | (digest ? 1 : 0);
  return Buffer.concat([b.subarray(0, digestAt(b)), Buffer.from(digest, 'hex'), tail]).toString('base64url');
}

const digestAt = (b: Buffer): number => 6 + b.subarray(5).findIndex((byte) => byte < 128);

/** The hashes of the types that a checkpoint lists, if it has that form, and its position. */
export function splitCheckpoint(stored: string): { listed?: string[]; position: string } {
  if (typeof stored !== 'string' || !stored.startsWith(TYPES)) return { position: stored };
  const [, hashes, position = ''] = stored.split(' ');
  return { listed: hashes ? hashes.split(',') : [], position };
}

/** How far a reader has come in each bucket. */
export const placesOf = (position: string): bigint[] => parse(position).places;

/** Segment, offset and item in the log of each bucket are one number. That of an append has a partition, and only the place of that. */
type Position = { store: number; partition?: number; places: bigint[] };

const [ofReader, ofAppend] = [1, 2]; // the first byte

function parse(text: string): Position {
  if (typeof text !== 'string' && !Buffer.isBuffer(text)) {
    throw new TypeError(`expected a position, got ${String(text)}: append returns a version, and only commit has a position, unless it is repeated`);
  }
  const b = Buffer.from(text, 'base64url');
  const wrong = () => new SierraError(`INVALIDARG expected a position that the server has returned, got ${JSON.stringify(text)}`);
  let at = 5;
  const number = (): number => {
    for (let n = 0, unit = 1; at < b.length && unit < 2 ** 49; unit *= 128) {
      const byte = b[at++]!;
      n += (byte & 127) * unit;
      if (byte < 128) return n;
    }
    throw wrong();
  };
  if (b[0] !== ofReader && b[0] !== ofAppend) throw wrong();
  const first = number();
  if (b[0] === ofReader) {
    at += 4 * (first % 2); // what was read of the partitions
    for (let left = Math.floor(first / 2) + 1; left > 0; left--) number(); // which they are, and whose turn it is
  }
  const places: bigint[] = [];
  while (at < b.length) {
    const segment = number();
    const offset = segment && number();
    const item = offset % 2 && number();
    if (segment) at += 4; // its checksum
    places.push((BigInt(segment) << 64n) | (BigInt(Math.floor(offset / 2)) << 16n) | BigInt(item));
  }
  if (at > b.length || places.length === 0) throw wrong();
  return { store: b.readUInt32BE(1), places, ...(b[0] === ofAppend && { partition: first }) };
}

/** Codecs, which turn the data of an event type, or the state of an aggregate, into JSON and back. */
import { isDeepStrictEqual } from 'node:util';
import { classOf } from './state.js';
import { bytesOf, valueOf } from './values.js';

/**
 * `decode` turns parsed JSON into a value, and throws if that does not fit. A whole number beyond `Number.MAX_SAFE_INTEGER` reaches
 * it as a bigint. `encode` does the reverse; without it, the value is written as the data of `append` is. A schema of zod 4.1 is a codec.
 */
export type Codec<T> = { decode(json: unknown): T; encode?(value: T): unknown };

type Plain<T> = T extends string | number | boolean | null | undefined ? T
  : T extends bigint | symbol | ((...args: never[]) => unknown) ? never : { [K in keyof T]: Plain<T[K]> };

/**
 * The codec for a type that is JSON already, so it does not compile with a Date, a bigint or a Map. It can't check fields, so it
 * notices none that is missing or unknown.
 */
export function json<T>(...needsCodec: [T] extends [Plain<T>] ? [] : [needsCodec: never]): Codec<T>;
export function json(): Codec<unknown> {
  return {
    decode(value) {
      if (hasBigint(value)) throw new RangeError('a whole number is too large for the type number: give the type a codec with a bigint');
      return value;
    },
  };
}

function hasBigint(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return typeof value === 'bigint';
  for (const key in value) {
    if (hasBigint((value as Record<string, unknown>)[key])) return true;
  }
  return false;
}

export function checkCodec(name: string, codec: Codec<unknown>): void {
  if (typeof codec?.decode !== 'function') throw new TypeError(`${name} must be json(), a schema of zod 4.1, or { decode, encode }`);
}

/** The parsed JSON that a reader gets for a value, and what it decodes from that. It throws unless the two values are the same. */
export function roundTrip<T>(codec: Codec<T>, value: T, name: string): { encoded: unknown; decoded: T } {
  const text = bytesOf(codec.encode ? codec.encode(value) : value, name);
  if (typeof text !== 'string') throw new TypeError(`${name} is encoded as bytes, and not as JSON`);
  const encoded = valueOf(Buffer.from(text));
  const decoded = codec.decode(encoded);
  const place = differenceOf(value, decoded);
  if (place !== undefined) throw new TypeError(`${name}${place} does not come back from its codec as it is`);
  return { encoded, decoded };
}

/** The way to the first part in which two values differ. JSON leaves out a field that is undefined, and the sign of -0. */
export function differenceOf(a: unknown, b: unknown): string | undefined {
  if (a === b) return undefined;
  if (!isContainer(a) || !isContainer(b) || Array.isArray(a) !== Array.isArray(b)) return isDeepStrictEqual(a, b) ? undefined : '';
  for (const key of Object.keys({ ...a, ...b })) {
    const place = differenceOf(a[key], b[key]);
    if (place !== undefined) return `.${key}${place}`;
  }
  return undefined;
}

/** Whether a copy in which `differenceOf` finds nothing also has the order of each Map and Set, and the class of each array. */
export function keepsRules(state: unknown, copy: unknown): boolean {
  if (typeof state !== 'object' || state === null || ArrayBuffer.isView(state)) return true;
  if (state instanceof Map || state instanceof Set) {
    const [parts, others] = [[...state], [...(copy as Iterable<unknown>)]];
    return differenceOf(parts, others) === undefined && keepsRules(parts, others);
  }
  if (Array.isArray(state) && classOf(state) !== classOf(copy as object)) return false;
  return Object.entries(state).every(([key, part]) => keepsRules(part, (copy as Record<string, unknown>)[key]));
}

const isContainer = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && (Array.isArray(value) || (classOf(value) ?? 'Object') === 'Object');

/** Codecs, which turn the data of an event type, or the state of an aggregate, into JSON and back. */
import { inspect, isDeepStrictEqual } from 'node:util';
import { classOf } from './state.js';
import { bytesOf, hasParts, valueOf } from './values.js';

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

/** The parsed JSON that a reader gets for a value. */
export function jsonOf<T>(codec: Codec<T>, value: T, name: string): unknown {
  const text = bytesOf(codec.encode ? codec.encode(value) : value, name);
  if (typeof text !== 'string') throw new TypeError(`${name} is encoded as bytes, and not as JSON`);
  return valueOf(Buffer.from(text));
}

/** The JSON of a value, and what a reader decodes from that. It throws unless the two values are the same, or equal by their own `equals`. */
export function roundTrip<T>(codec: Codec<T>, value: T, name: string): { encoded: unknown; decoded: T; isSame: boolean } {
  const encoded = jsonOf(codec, value, name);
  const decoded = codec.decode(encoded);
  const isSame = differenceOf(value, decoded) === undefined;
  const place = isSame ? undefined : differenceOf(value, decoded, isEqual);
  if (place !== undefined) throw new TypeError(`${name}${place} does not come back from its codec as it is`);
  return { encoded, decoded, isSame };
}

/** The way to the first part in which two values differ. JSON leaves out a field that is undefined, and the sign of -0. */
export function differenceOf(a: unknown, b: unknown, isAlike: (a: unknown, b: unknown) => boolean = isSameValue): string | undefined {
  if (a === b) return undefined;
  if (!isContainer(a) || !isContainer(b) || Array.isArray(a) !== Array.isArray(b)) return isAlike(a, b) ? undefined : '';
  for (const key of Object.keys({ ...a, ...b })) {
    const place = differenceOf(a[key], b[key], isAlike);
    if (place !== undefined) return `.${key}${place}`;
  }
  return undefined;
}

/** Node.js takes quadratic time for the objects that two Sets or Maps have in different orders, so this function sorts them. */
function isSameValue(a: unknown, b: unknown): boolean {
  const hasObjects = (all: unknown): all is Set<unknown> => (all instanceof Set || all instanceof Map) && hasParts(all.keys().next().value);
  if (!hasObjects(a) || !hasObjects(b) || !isDeepStrictEqual([classOf(a), { ...a }], [classOf(b), { ...b }])) return isDeepStrictEqual(a, b);
  const sorted = (all: Set<unknown>) => [...all].map((part) => [inspect(part, { sorted: true }), part] as const).sort(([x], [y]) => +(x > y) - +(x < y));
  return isDeepStrictEqual([...a], [...b]) || isDeepStrictEqual(sorted(a), sorted(b)) || isDeepStrictEqual(a, b);
}

/** A class may hold a cache or the sign of a zero, which its `equals` leaves out. Such a value may be a part of a Map, a Set or another class. */
function isEqual(a: unknown, b: unknown): boolean {
  if (isSameValue(a, b)) return true;
  if (!hasParts(a) || !hasParts(b) || classOf(a) !== classOf(b)) return false;
  if (typeof a.equals === 'function') return (a as { equals(other: unknown): unknown }).equals(b) === true;
  const partsOf = (value: object) => [{ ...value }, value instanceof Map || value instanceof Set ? [...value] : []];
  return / (Object|Map|Set)]$/.test(Object.prototype.toString.call(a)) && differenceOf(partsOf(a), partsOf(b), isEqual) === undefined;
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

const isContainer = (part: unknown): part is Record<string, unknown> => hasParts(part) && (Array.isArray(part) || (classOf(part) ?? 'Object') === 'Object');

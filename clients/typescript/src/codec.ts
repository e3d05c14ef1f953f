/** Codecs, which turn the data of an event type, or the state of an aggregate, into JSON and back. */
import { differenceOf, noExcuse } from './difference.js';
import { asOwn, refusal } from './errors.js';
import { bytesOf, nameOf, parse } from './values.js';

/**
 * `decode` turns parsed JSON into a value, and throws if that does not fit. A whole number beyond `Number.MAX_SAFE_INTEGER` reaches
 * it as a bigint. `encode` does the reverse; without it, the value is written as the data of `append` is. A schema of zod 4.1 is a codec.
 */
export type Codec<T> = { decode(json: unknown): T; encode?(value: T): unknown };

type Plain<T> = T extends string | number | boolean | null | undefined ? T
  : T extends bigint | symbol | ((...args: never[]) => unknown) ? never : { [K in keyof T]: Plain<T[K]> };

/**
 * The codec for a type that is JSON already, so it does not compile with a Date, a bigint or a Map. Types don't exist
 * at run time, so it passes on all stored fields, and notices none that is missing or unknown. A schema of zod does.
 */
export function json<T>(...needsCodec: [T] extends [Plain<T>] ? [] : [needsCodec: never]): Codec<T>;
export function json(): Codec<unknown> {
  return checkedJson;
}

export const checkedJson: Codec<unknown> = {
  decode(value) {
    if (!hasBigint(value)) return value;
    throw asOwn(new RangeError('a whole number is too large for the type number: give the type a codec with a bigint'));
  },
};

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

function textOf<T>(codec: Codec<T>, value: T, name: string): string {
  const text = bytesOf(codec.encode ? codec.encode(value) : value, name);
  if (typeof text !== 'string') throw refusal(`${name} is encoded as bytes, and not as JSON`);
  return text;
}

/** The parsed JSON that a reader gets for a value. */
export const jsonOf = <T>(codec: Codec<T>, value: T, name: string): unknown => parse(textOf(codec, value, name));

/** A value does not come back from its codec. `key` is that of the field. */
export class Changed extends TypeError {
  readonly #key: string; // it may be data

  constructor(name: string, place: string[]) {
    const steps = place.map((key) => (/^\d{1,4}$/.test(key) ? key : nameOf(key)));
    super(`${[name, ...steps].join('.')} does not come back from its codec as it is`);
    this.#key = place.at(-1) ?? '';
    asOwn(this);
  }

  get key(): string {
    return this.#key;
  }
}

/**
 * The JSON of a value, and what a reader decodes from that. It throws unless the two values are the same, equal by
 * their own `equals`, or excused.
 */
export function roundTrip<T>(
  codec: Codec<T>, value: T, name: string, excuse = noExcuse,
): { text: string; decoded: T; isSame: boolean } {
  const text = textOf(codec, value, name);
  const decoded = codec.decode(parse(text));
  const isSame = differenceOf(value, decoded) === undefined;
  const place = isSame ? undefined : differenceOf(value, decoded, excuse);
  if (place) throw new Changed(name, place);
  return { text, decoded, isSame };
}

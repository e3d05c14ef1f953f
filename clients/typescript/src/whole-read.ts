/** Decodes stored JSON, and fails unless the result has all of it, and nothing that differs between reads. */
import { Changed, jsonOf, roundTrip, type Codec } from './codec.js';
import { customCode, declarationOf } from './declaration.js';
import type { Excuse } from './difference.js';
import { addsField, unreadField } from './unread-fields.js';
import { copyOf, nameOf, partsOf } from './values.js';
import { variationOf } from './variation.js';

/** Its message continues a sentence about the stored event, and quotes no data. */
export class NotWhole extends Error {}

const notRead = (key: string) => new NotWhole(`has the field ${nameOf(key)}, which its type does not read: read the ` +
  "field, or add it to the type's option unread. A writer marks a new field that changes no result as skippable");

/** `excuse` is for the result of the upcaster, which must come back from the codec. */
export type Upcasting<T> = { upcast: (json: unknown) => T; excuse: Excuse };

/** Throws `NotWhole`, or the error of the codec or the upcaster. It does not change `json`. */
export function readWhole<T>(
  codec: Codec<T>, json: unknown, maySkip: (key: string) => boolean, upcasting?: Upcasting<T>,
): T {
  const declaration = upcasting ? customCode : declarationOf(codec);
  const decode = (stored: unknown) =>
    (upcasting ? upcasted(codec, stored, maySkip, upcasting) : decodeKnown(codec, stored, maySkip));
  const read = () => decode(declaration.isCustom ? copyOf(json) : json);
  const data = read();
  const place = declaration.mayVary && addsField(json, data) ? variationOf(data, read) : undefined;
  if (place) {
    throw new NotWhole(`gets a new value in the field ${nameOf(place.at(-1) ?? 'data')} at each read, so loads and ` +
      'rebuilds would differ: give it a constant default, or derive it from the stored fields');
  }
  const key = unreadField({ json, data, declaration, decode, encoded: () => jsonOf(codec, data, 'data') }, maySkip);
  if (key !== undefined) throw notRead(key);
  return data;
}

/** An upcaster that reads a missing field gives NaN or undefined, and only the codec notices that. */
function upcasted<T>(codec: Codec<T>, json: unknown, maySkip: (key: string) => boolean, how: Upcasting<T>): T {
  const excuse: Excuse = (key, a, b) => how.excuse(key, a, b) || (b === undefined && maySkip(key));
  try {
    return roundTrip(codec, how.upcast(json), 'the result of the upcaster', excuse).decoded;
  } catch (e) {
    // The upcaster has passed on a stored field that the codec lacks.
    if (e instanceof Changed && partsOf(json).some(([key]) => key === e.key)) throw notRead(e.key);
    throw e;
  }
}

type Issue = { code: string; keys: string[]; path: string[] };

/** A strict object of zod refuses unknown fields itself, also those that may be skipped. */
function decodeKnown<T>(codec: Codec<T>, json: unknown, maySkip: (key: string) => boolean): T {
  try {
    return codec.decode(json);
  } catch (e) {
    const issues = (e as { issues?: Issue[] } | undefined)?.issues;
    if (!Array.isArray(issues) || !issues.every((issue) => issue.code === 'unrecognized_keys')) throw e;
    const known = copyOf(json) as Record<string, unknown>;
    for (const { keys, path } of issues) {
      const owner = path.reduce((part, key) => part[key] as Record<string, unknown>, known);
      for (const key of keys) {
        if (owner[key] !== null && !maySkip(key)) throw notRead(key);
        delete owner[key];
      }
    }
    return codec.decode(known);
  }
}

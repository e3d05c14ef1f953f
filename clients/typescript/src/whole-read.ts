/** Decodes stored JSON, and fails unless the result has all of it, and nothing that differs between reads. */
import { caughtField } from './catches.js';
import { Changed, jsonOf, roundTrip, type Codec } from './codec.js';
import { customCode, declarationOf } from './declaration.js';
import type { Excuse } from './difference.js';
import { symmetricCopyOf } from './symmetric.js';
import { addsField, unreadField } from './unread-fields.js';
import { copyOf, fieldsOf, hasParts, nameOf, partsOf } from './values.js';
import { variationOf } from './variation.js';

/** Its message continues a sentence about the stored event, and quotes no data. */
export class NotWhole extends Error {}

const notRead = (key: string) => new NotWhole(`has the field ${nameOf(key)}, which its type does not read: read the ` +
  "field, or add it to the type's option unread. A writer marks a new field that changes no result as skippable");

/** `excuse` is for the result of the upcaster, which must come back from the codec. */
export type Upcasting<T> = { upcast: (json: unknown) => T; excuse: Excuse };

/** The way to an object, and a key of it. */
type Place = [path: string[], key: string];

/**
 * Throws `NotWhole`, or the error of the codec or the upcaster. It does not change `json`. `hidden` has the fields that
 * the code has refused in an earlier try.
 */
export function readWhole<T>(
  codec: Codec<T>, json: unknown, maySkip: (key: string) => boolean, upcasting?: Upcasting<T>, hidden: Place[] = [],
): T {
  const declaration = upcasting ? customCode : declarationOf(codec);
  const decode = (stored: unknown) => {
    for (const [path, key] of hidden) hide(objectAt(stored, path), key);
    return upcasting ? upcasting.upcast(stored) : codec.decode(stored);
  };
  const read = () => decode(declaration.isCustom || hidden.length > 0 ? copyOf(json) : json);
  let data: T;
  let result: T;
  try {
    data = read();
    result = upcasting ? checkedResult(codec, json, data, maySkip, upcasting) : data;
  } catch (e) {
    const refused = refusedPlaces(e, json, maySkip);
    const all = new Map([...hidden, ...refused].map((place) => [JSON.stringify(place), place]));
    if (all.size === hidden.length) throw e;
    return readWhole(codec, json, maySkip, upcasting, [...all.values()]);
  }
  const place = declaration.mayVary && addsField(json, data) ? variationOf(data, read) : undefined;
  if (place) {
    throw new NotWhole(`gets a new value in the field ${nameOf(place.at(-1) ?? 'data')} at each read, so loads and ` +
      'rebuilds would differ: give it a constant default, or derive it from the stored fields');
  }
  const reading = { json, data, declaration, decode, encoded: () => jsonOf(codec, data, 'data') };
  const caught = caughtField(declarationOf(codec), reading, maySkip);
  if (caught !== undefined) {
    throw new NotWhole(`has a value in the field ${nameOf(caught)} that a catch of its schema would replace: let the ` +
      "schema accept the value, or add the field to the type's option unread");
  }
  const key = unreadField(reading, maySkip);
  if (key !== undefined) throw notRead(key);
  return result;
}

/** An upcaster that reads a missing field gives NaN or undefined, and only the codec notices that. */
function checkedResult<T>(
  codec: Codec<T>, json: unknown, data: T, maySkip: (key: string) => boolean, how: Upcasting<T>,
): T {
  const excuse: Excuse = (key, a, b) => how.excuse(key, a, b) || (b === undefined && maySkip(key));
  try {
    return symmetricCopyOf(codec, data) ?? roundTrip(codec, data, 'the result of the upcaster', excuse).decoded;
  } catch (e) {
    // The upcaster has passed on a stored field that the codec lacks.
    if (!(e instanceof Changed && partsOf(json).some(([key]) => key === e.key))) throw e;
    throw new NotWhole(`${notRead(e.key).message}. If the upcaster has read the field, leave it out of its result`);
  }
}

type Issue = { code: string; keys: string[]; path: string[] };

/** A strict object of zod refuses unknown fields itself, also those that may be skipped. */
function refusedPlaces(error: unknown, json: unknown, maySkip: (key: string) => boolean): Place[] {
  const issues = (error as { issues?: Issue[] } | undefined)?.issues;
  if (!Array.isArray(issues) || !issues.every((issue) => issue.code === 'unrecognized_keys')) return [];
  const places = issues.flatMap(({ keys, path }) => keys.map((key): Place => [path, key]));
  for (const [path, key] of places) {
    if ((objectAt(json, path)?.[key] ?? null) !== null && !maySkip(key)) throw notRead(key);
  }
  return places;
}

const objectAt = (json: unknown, path: string[]): Record<string, unknown> | undefined =>
  fieldsOf(path.reduce((part, key) => (hasParts(part) ? part[key] : undefined), json));

/** Code that lists the fields does not meet this one, but code that asks for it by name still gets its value. */
function hide(owner: object | undefined, key: string): void {
  if (owner && Object.hasOwn(owner, key)) Object.defineProperty(owner, key, { enumerable: false });
}

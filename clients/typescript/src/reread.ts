/** Warns if the data of a stored event depends on more than that event, such as on chance or the clock, or on less. */
import { differenceOf, type Codec } from './codec.js';
import { defaultCheck } from './default-check.js';
import { nameOf, type UnknownFields } from './unknown-fields.js';
import { hasParts, valueOf } from './values.js';

const checksMax = 1000; // the keys of a map may give each event other fields

/** Each event type has one. A second read takes time, so it is done once for each field that a read adds. An upcaster gives its `schema`. */
export function rereader<T>(codec: Codec<T>, log: UnknownFields<T>) {
  const checked = new Set<string>();
  const replaced = defaultCheck(codec);
  return (payload: Buffer, json: unknown, data: T, read: (json: unknown) => T, schema: unknown): void => {
    const stored = () => valueOf(payload) ?? {}; // an upcaster may have changed `json`
    try {
      const known = checked.size;
      const added = known < checksMax ? addedParts(schema === undefined ? json : stored(), data) : [];
      for (const [path] of added) checked.add(`${String(schema)}${path}`);
      if (checked.size > known) waitIfNow(added);
      const place = checked.size > known ? differenceOf(data, read(stored())) : undefined;
      if (place !== undefined) {
        log.once(`seems to get a new value in the field ${nameOf(place.slice(place.lastIndexOf('.') + 1))} at each read, so loads and rebuilds ` +
          'differ: give it a constant default, or derive it from the stored fields');
      }
      if (schema === undefined) log.warn(replaced(json, data));
    } catch {
      // A program that only reads may have no encoder.
    }
  };
}

/** The paths and the values of the parts that were not stored. Each read takes this time, and `for...in` is slow for a list. */
function addedParts(stored: unknown, read: unknown, path = '', found: [string, unknown][] = []): [string, unknown][] {
  if (stored === read || read === undefined || read === null) return found;
  if (stored === undefined || stored === null) found.push([path, read]);
  if (!hasParts(stored) || !hasParts(read)) return found;
  if (Array.isArray(read)) {
    for (let i = 0; i < read.length; i++) addedParts(stored[i], read[i], path, found);
  } else {
    for (const key in read) if (stored[key] !== read[key]) addedParts(stored[key], read[key], `${path}.${key}`, found);
  }
  return found;
}

/**
 * Lets the clock advance, since two reads within one millisecond get the same time from it. The wait also ends under fake timers. Those
 * begin at 0, where each default of 0 would cause a wait.
 */
function waitIfNow(parts: [string, unknown][]): void {
  const isNow = (part: unknown) => (part instanceof Date || typeof part === 'string' ? +new Date(part) : part) === Date.now();
  if (Date.now() > 0 && parts.some(([, part]) => isNow(part))) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
}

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
      const place = checked.size > known ? varyingPart(data, added, stored, read) : undefined;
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

/** The paths and the values of the parts that were not stored. */
function addedParts(stored: unknown, read: unknown): [string, unknown][] {
  const found: [string, unknown][] = [];
  if (stored === read || !hasParts(stored) || !hasParts(read)) return found;
  for (const key in read) {
    const after = read[key];
    if (stored[key] === after || after === undefined || after === null) continue;
    const parts: [string, unknown][] = stored[key] === undefined || stored[key] === null ? [['', after]] : addedParts(stored[key], after);
    for (const [path, value] of parts) found.push([Array.isArray(read) ? path : `.${key}${path}`, value]);
  }
  return found;
}

/**
 * Two reads within one millisecond get the same time from the clock, so a part with exactly that time varies, too. That does not hold if
 * the event has stored that time, as in a test, or if fake timers stand at 0. A time in a finer unit begins with its milliseconds.
 */
function varyingPart<T>(data: T, added: [string, unknown][], stored: () => unknown, read: (json: unknown) => T): string | undefined {
  const now = Date.now();
  const isNow = (part: unknown) => now > 0 && (part instanceof Date || typeof part === 'string' ? +new Date(part) : part) === now;
  const hasNow = (json: unknown): boolean => (hasParts(json) ? Object.values(json).some(hasNow) : isNow(json) || json === now / 1000 || String(json).startsWith(String(now)));
  return differenceOf(data, read(stored())) ?? added.find(([, part]) => isNow(part) && !hasNow(stored()))?.[0];
}

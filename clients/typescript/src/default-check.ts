/** Finds the stored fields that a codec writes, but does not read, so that they come back as their default. */
import { isDeepStrictEqual } from 'node:util';
import { jsonOf, type Codec } from './codec.js';
import { uses } from './upcaster-check.js';
import { fieldsOf, hasParts } from './values.js';

const fieldsMax = 200; // the keys of a map look like fields
const triesMax = 10; // for one event, since each decodes it again
const settled = Symbol('settled');

/** A stored value that equals the default hides the loss, so each field is checked with its first two values. It throws if the codec can't encode. */
export function defaultCheck<T>(codec: Codec<T>): (json: unknown, data: T) => string[] {
  const firstValues = new Map<string, unknown>();
  const noted: string[] = [];
  const note: Visitor = (key, stored) => {
    const first = firstValues.get(key);
    const value = hasParts(stored) ? Object : stored; // all objects count as one value
    if (value === null || (first === undefined ? firstValues.size >= fieldsMax : first === value || first === settled)) return;
    firstValues.set(key, first === undefined ? value : settled);
    noted.push(key);
  };
  return (json, data) => {
    visit(json, data, note);
    if (noted.length === 0) return [];
    const due = new Set(noted.splice(0));
    const changed: [key: string, owner: unknown][] = [];
    visit(json, jsonOf(codec, data, 'data'), (key, stored, kept, owner) => {
      const isChanged = stored !== null && kept !== undefined && !(fieldsOf(stored) && fieldsOf(kept)) && !isDeepStrictEqual(stored, kept);
      if (isChanged && due.delete(key)) changed.push([key, owner]);
    });
    return changed.slice(0, triesMax).filter(([key, owner]) => !uses((other) => codec.decode(other), json, owner, key)).map(([key]) => key);
  };
}

type Visitor = (key: string, stored: unknown, read: unknown, owner: unknown) => void;

/** Visits the stored values that `read` does not have in the same place. The elements of a list count as values of its field. */
function visit(stored: unknown, read: unknown, visitor: Visitor, key = '', owner?: unknown): void {
  if (stored === read) return;
  if (owner && !(Array.isArray(stored) && stored.length > 0)) visitor(key, stored, read, owner);
  if (Array.isArray(stored)) {
    for (let i = 0; i < stored.length; i++) visit(stored[i], (read as unknown[])?.[i] ?? read, visitor, key, owner);
  } else if (hasParts(stored)) {
    for (const name in stored) visit(stored[name], hasParts(read) ? read[name] : undefined, visitor, name, stored);
  }
}

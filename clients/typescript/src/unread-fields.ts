/**
 * Finds a stored field that a codec or an upcaster does not read. A field is read if the result has its value, or if
 * the code asks for it by name. If the code only copies it with the whole object, the result must depend on it.
 */
import type { Declaration } from './declaration.js';
import { copyOf, hasParts, partsOf } from './values.js';
import { differenceOfReads } from './variation.js';

type Fields = Record<string, unknown>;
type IsRead = (owner: Fields, key: string) => boolean;

/** One read of some JSON. `decode` may change what it gets, and `encoded` gives the JSON of `data`. */
export type Reading = {
  json: unknown;
  data: unknown;
  declaration: Declaration;
  decode: (json: unknown) => unknown;
  encoded: () => unknown;
};

/** The name of the first field that is neither read nor allowed to stay unread. */
export function unreadField(reading: Reading, maySkip: (key: string) => boolean): string | undefined {
  let usage: Usage | undefined;
  const isRead: IsRead = (owner, key) => (usage ??= new Usage(reading)).isRead(owner, key);
  return missingField(reading.json, reading.data, reading.declaration.isCustom, maySkip, isRead);
}

/** Whether a result has a value in a place where the JSON has none. */
export const addsField = (json: unknown, data: unknown): boolean =>
  missingField(data, json, false, () => false, () => false) !== undefined;

/** Asks `isRead` about each value that `kept` lacks, or, with `compares`, has changed. Each read takes this time. */
function missingField(
  stored: unknown, kept: unknown, compares: boolean, maySkip: (key: string) => boolean, isRead: IsRead,
): string | undefined {
  if (stored === kept || !hasParts(stored)) return undefined;
  const others = hasParts(kept) ? kept : {};
  if (Array.isArray(stored)) {
    for (let i = 0; i < stored.length; i++) {
      const found = missingField(stored[i], others[i], compares, maySkip, isRead);
      if (found !== undefined) return found;
    }
    return undefined;
  }
  for (const key in stored) {
    const value = stored[key];
    const other = others[key];
    if (value === other || value === null || value === undefined) continue;
    if (other instanceof Date && typeof value === 'string' && other.getTime() === Date.parse(value)) continue;
    const isThere = other !== undefined && other !== null && Object.hasOwn(others, key);
    if (!isThere || (compares && !haveSameOutline(value, other))) {
      if (maySkip(key) && !isThere) continue;
      if (!maySkip(key) && !isRead(stored, key)) return key;
    }
    const found = missingField(value, other, compares, maySkip, isRead);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** A value without the fields of its objects, which are compared one by one. */
function outlineOf(value: unknown): unknown {
  if (!Array.isArray(value)) return hasParts(value) ? Object : value;
  return `[${value.map((part) => (hasParts(part) ? '{}' : String(part))).join()}]`;
}

/** Most arrays have the same parts, which shows without a text of them. */
function haveSameOutline(a: unknown, b: unknown): boolean {
  const haveSameParts = Array.isArray(a) && Array.isArray(b) && a.length === b.length &&
    a.every((part, i) => part === b[i] || (hasParts(part) && hasParts(b[i])));
  return haveSameParts || outlineOf(a) === outlineOf(b);
}

/** Code that copies an object may turn `grace_millis` into `graceMillis`. */
const plainName = (key: unknown): string => String(key).replace(/[-_]/g, '').toLowerCase();

/**
 * How the code has used one object. `copied` has the keys that it has only got by going through all of them. The object
 * `isTouched` if the code has got a value, and `isInspected` if it has asked which keys there are.
 */
type Lookups = { named: Set<unknown>; copied: Set<unknown>; isTouched: boolean; isInspected: boolean };

/** What the code does with the JSON of one read. It decodes that again, so only a missing value leads here. */
class Usage {
  readonly #reading: Reading;
  readonly #lookups = new Map<object, Lookups>();
  readonly #dependencies = new Map<string, boolean>();
  readonly #isMap = new Map<object, boolean>();
  #unencoded: Map<object, Set<string>> | undefined;
  #outlines: Map<string, Set<unknown>> | undefined;

  constructor(reading: Reading) {
    this.#reading = reading;
    try {
      reading.decode(copyOf(reading.json, (original, copy) => this.#watched(original, copy)));
    } catch {
      this.#lookups.clear(); // structuredClone refuses a proxy
    }
  }

  isRead(owner: Fields, key: string): boolean {
    const lookups = this.#lookups.get(owner);
    const isNamed = lookups?.named.has(key);
    if ((isNamed && !this.#reading.declaration.hasUnion) || this.#isEncoded(owner, key)) return true;
    if (lookups?.isTouched && !isNamed && !lookups.copied.has(key)) return false;
    if (this.#isInResult(key, owner[key])) return true;
    if (lookups && !lookups.isTouched && !lookups.isInspected) return false; // as the rest of a list behind `[0]`
    return this.#dependsOn(owner, lookups?.isTouched && this.#isUsedAsMap(owner, lookups) ? undefined : key);
  }

  /** Spread syntax, `Object.entries` and the like list the keys, and then get each value once. */
  #watched(original: object, copy: object): object {
    const lookups: Lookups = { named: new Set(), copied: new Set(), isTouched: false, isInspected: false };
    this.#lookups.set(original, lookups);
    let listed = new Set<unknown>();
    return new Proxy(copy, {
      has(target, key) {
        lookups.isInspected = true;
        return Reflect.has(target, key);
      },
      getOwnPropertyDescriptor(target, key) {
        lookups.isInspected = true;
        return Reflect.getOwnPropertyDescriptor(target, key);
      },
      ownKeys(target) {
        listed = new Set(Reflect.ownKeys(target));
        return Reflect.ownKeys(target);
      },
      get(target, key): unknown {
        lookups.isTouched = true;
        (listed.delete(key) ? lookups.copied : lookups.named).add(key);
        return Reflect.get(target, key);
      },
    });
  }

  /** An encoder may compute a field, which the decoder then has no need of. */
  #isEncoded(owner: Fields, key: string): boolean {
    if (!this.#unencoded) {
      const lacking = new Map<object, Set<string>>();
      const note: IsRead = (holder, name) => {
        lacking.set(holder, (lacking.get(holder) ?? new Set<string>()).add(name));
        return true;
      };
      missingField(this.#reading.json, orElse(this.#reading.encoded, undefined), true, () => false, note);
      this.#unencoded = lacking;
    }
    return !this.#unencoded.get(owner)?.has(key);
  }

  /** Whether the result has a field in any place. */
  #isInResult(key: string, value: unknown): boolean {
    if (!this.#outlines) {
      this.#outlines = new Map();
      for (const [name, part] of partsOf(this.#reading.data)) {
        if (hasParts(name)) continue;
        const outlines = this.#outlines.get(plainName(name)) ?? new Set();
        this.#outlines.set(plainName(name), outlines.add(outlineOf(part)));
      }
    }
    return this.#outlines.get(plainName(key))?.has(outlineOf(value)) ?? false;
  }

  /** The entries of a map count together, because a sum or a maximum does not depend on each. */
  #isUsedAsMap(owner: Fields, { named }: Lookups): boolean {
    const isField = (key: string) => named.has(key) || this.#isInResult(key, owner[key]);
    if (!this.#isMap.has(owner)) this.#isMap.set(owner, !Object.keys(owner).some(isField));
    return this.#isMap.get(owner)!;
  }

  /** Whether the result changes without a field, or without all. One call serves all objects with the same keys. */
  #dependsOn(owner: Fields, key: string | undefined): boolean {
    const keys = Object.keys(owner).join();
    const question = `${key}\0${keys}`;
    if (!this.#dependencies.has(question)) {
      const { json, data, decode } = this.#reading;
      const without = copyOf(json, (original, copy) => {
        if (Object.keys(original).join() !== keys) return copy;
        return Object.fromEntries(Object.entries(copy).filter(([name]) => key !== undefined && name !== key));
      });
      this.#dependencies.set(question, orElse(() => differenceOfReads(data, decode(without)) !== undefined, true));
    }
    return this.#dependencies.get(question)!;
  }
}

function orElse<T>(call: () => T, otherwise: T): T {
  try {
    return call();
  } catch {
    return otherwise;
  }
}

/** Finds the stored fields that an upcaster drops. A function declares no fields, so the check calls it again. */
import { isDeepStrictEqual } from 'node:util';

const fieldsMax = 1000;
const nestedMax = 200; // lower, so that the keys of a map leave room for the outer fields

// Spread syntax skips a hidden field, so only a use by name throws. The symbol shows whether a copied field reaches the result.
const hidden: PropertyDescriptor = { enumerable: false, get: () => { throw new TypeError('the field is used'); } };
const spoiled: PropertyDescriptor = { value: Symbol('spoiled') };

/** It tries each field once. */
export class UpcasterCheck {
  readonly #upcast: (json: unknown) => unknown;
  readonly #isUsed = new Map<string, boolean>(); // by the keys that lead to a field

  constructor(upcast: (json: unknown) => unknown) {
    this.#upcast = upcast;
  }

  dropped(whole: unknown): string[] {
    const found: string[] = [];
    const visit = (value: unknown, way: string[], keys: string): void => {
      if (typeof value !== 'object' || value === null) return;
      for (const [key, part] of Object.entries(value)) {
        if (Array.isArray(value)) {
          visit(part, [...way, key], keys);
          continue;
        }
        const field = `${keys}\0${key}`;
        if (!this.#isUsed.has(field) && part !== null && this.#isUsed.size < (keys ? nestedMax : fieldsMax)) {
          this.#isUsed.set(field, this.#uses(whole, way, key));
          if (!this.#isUsed.get(field)) found.push(key);
        }
        if (typeof part === 'object' && this.#isUsed.get(field)) visit(part, [...way, key], field);
      }
    };
    visit(whole, [], '');
    return found;
  }

  #uses(whole: unknown, way: string[], key: string): boolean {
    const resultWith = (change: PropertyDescriptor) => {
      const copy = structuredClone(whole);
      const owner = way.reduce((part, step) => (part as Record<string, unknown>)[step], copy);
      Object.defineProperty(owner, key, change);
      return this.#upcast(copy);
    };
    try {
      const result = resultWith({});
      return !isDeepStrictEqual(result, resultWith(hidden)) || !isDeepStrictEqual(result, resultWith(spoiled));
    } catch {
      return true;
    }
  }
}

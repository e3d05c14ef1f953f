/** Finds the stored fields that an upcaster drops. A function declares no fields, so the check calls it again. */
import { isDeepStrictEqual } from 'node:util';

const fieldsMax = 1000;
const nestedMax = 200; // lower, so that the keys of a map leave room for the outer fields

// Spread syntax skips a hidden field, so only a use by name throws. The symbol shows whether a copied field reaches the result.
const hidden: PropertyDescriptor = { enumerable: false, get: () => { throw new TypeError('the field is used'); } };
const spoiled: PropertyDescriptor = { value: Symbol('spoiled') };

/** The result gives the fields that the upcaster drops from an event. It tries each field once. */
export function upcasterCheck(upcast: (json: unknown) => unknown): (whole: unknown) => string[] {
  const isUsed = new Map<string, boolean>(); // by the keys that lead to a field
  return (whole) => {
    const found: string[] = [];
    const visit = (value: unknown, keys: string): void => {
      if (typeof value !== 'object' || value === null) return;
      if (Array.isArray(value)) return value.forEach((part) => visit(part, keys));
      for (const [key, part] of Object.entries(value)) {
        const field = `${keys}\0${key}`;
        if (!isUsed.has(field) && part !== null && isUsed.size < (keys ? nestedMax : fieldsMax)) {
          isUsed.set(field, uses(upcast, whole, value, key));
          if (!isUsed.get(field)) found.push(key);
        }
        if (typeof part === 'object' && isUsed.get(field)) visit(part, field);
      }
    };
    visit(whole, '');
    return found;
  };
}

/** Whether the result of a function depends on a field of `owner`, which is `whole` or a part of it. */
export function uses(read: (json: unknown) => unknown, whole: unknown, owner: unknown, key: string): boolean {
  const resultWith = (change: PropertyDescriptor) => {
    const [copy, copiedOwner] = structuredClone([whole, owner]);
    Object.defineProperty(copiedOwner, key, change);
    return read(copy);
  };
  try {
    const result = resultWith({});
    return !isDeepStrictEqual(result, resultWith(hidden)) || !isDeepStrictEqual(result, resultWith(spoiled));
  } catch {
    return true;
  }
}

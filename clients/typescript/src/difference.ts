/** Compares a value with the copy that a codec has made of it. */
import { inspect, isDeepStrictEqual } from 'node:util';
import { classOf, hasPrivateFields, isPlain, prototypesOf } from './classes.js';
import { hasParts } from './values.js';

/** Says whether a field may have the one value in the original and the other in the copy. */
export type Excuse = (key: string, a: unknown, b: unknown) => boolean;

export const noExcuse: Excuse = () => false;

/**
 * The keys that lead to the first part in which two values differ. JSON leaves out a field that is undefined, and the
 * sign of -0. With `excuse`, the own `equals` of a value counts, too, because a class may hold a cache.
 */
export function differenceOf(a: unknown, b: unknown, excuse?: Excuse): string[] | undefined {
  if (a === b) return undefined;
  if (!isPlain(a) || !isPlain(b) || Array.isArray(a) !== Array.isArray(b)) {
    if (isSameValue(a, b)) return undefined;
    return excuse ? differenceOfInstances(a, b, excuse) : [];
  }
  for (const key of Object.keys(a)) {
    const part = a[key];
    const other = b[key];
    if (part === other) continue;
    const place = differenceOf(part, other, excuse);
    if (place && !excuse?.(key, part, other)) return [key, ...place];
  }
  for (const key of Object.keys(b)) {
    if (!Object.hasOwn(a, key) && b[key] !== undefined && !excuse?.(key, undefined, b[key])) return [key];
  }
  return undefined;
}

/** Node.js takes quadratic time for the objects that two Sets or Maps have in different orders, so this sorts them. */
function isSameValue(a: unknown, b: unknown): boolean {
  if (!hasParts(a) || !hasParts(b)) return Object.is(a, b);
  if (hasPrivateFields(a)) return isDeepStrictEqual(a, b) && isDeepStrictEqual(gettersOf(a), gettersOf(b));
  const hasObjects = (all: unknown): all is Set<unknown> =>
    (all instanceof Set || all instanceof Map) && hasParts(all.keys().next().value);
  if (!hasObjects(a) || !hasObjects(b) || !isDeepStrictEqual([classOf(a), { ...a }], [classOf(b), { ...b }])) {
    return isDeepStrictEqual(a, b);
  }
  const sorted = (all: Set<unknown>) =>
    [...all].map((part) => [inspect(part, { sorted: true }), part] as const).sort(([x], [y]) => +(x > y) - +(x < y));
  return isDeepStrictEqual([...a], [...b]) || isDeepStrictEqual(sorted(a), sorted(b)) || isDeepStrictEqual(a, b);
}

/** What getters and `toJSON` show of private fields. An object is left out, since it may have the same getter again. */
function gettersOf(value: Record<string, unknown>): unknown[] {
  const fields = prototypesOf(value).flatMap((type) => Object.entries(Object.getOwnPropertyDescriptors(type)));
  return fields.filter(([key, field]) => 'get' in field || key === 'toJSON').map(([key]) => {
    try {
      const part = key === 'toJSON' ? JSON.stringify(value) : value[key];
      return Object(part) === part ? undefined : part;
    } catch {
      return undefined; // the getter does not apply to this value
    }
  });
}

function differenceOfInstances(a: unknown, b: unknown, excuse: Excuse): string[] | undefined {
  if (!hasParts(a) || !hasParts(b) || classOf(a) !== classOf(b)) return [];
  const { equals } = a;
  if (typeof equals === 'function') return equals.call(a, b) === true ? undefined : [];
  if (!/ (Object|Map|Set)]$/.test(Object.prototype.toString.call(a))) return [];
  const hiddenOf = (value: Record<string, unknown>): unknown => {
    if (value instanceof Map || value instanceof Set) return [...value];
    return hasPrivateFields(value) ? gettersOf(value) : [];
  };
  return differenceOf({ ...a }, { ...b }, excuse) ?? differenceOf(hiddenOf(a), hiddenOf(b), excuse);
}

/** Whether a copy without a difference also has the order of each Map and Set, and the class of each array. */
export function keepsRules(state: unknown, copy: unknown): boolean {
  if (typeof state !== 'object' || state === null || ArrayBuffer.isView(state)) return true;
  if (state instanceof Map || state instanceof Set) {
    const [parts, others] = [[...state], [...(copy as Iterable<unknown>)]];
    return differenceOf(parts, others) === undefined && keepsRules(parts, others);
  }
  if (Array.isArray(state) && classOf(state) !== classOf(copy as object)) return false;
  return Object.entries(state).every(([key, part]) => keepsRules(part, (copy as Record<string, unknown>)[key]));
}

/** What the class of a value tells about it. */

// Some test runners have an Object of their own, so classes are compared by name.
export const classOf = (value: object): string | undefined =>
  (Object.getPrototypeOf(value) as object | null)?.constructor?.name;

/** Whether a value is an array, or an object without a class. */
export const isPlain = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null &&
  (Object.getPrototypeOf(value) === Object.prototype || Array.isArray(value) ||
    (classOf(value) ?? 'Object') === 'Object');

/** The prototypes of a value, without that of Object. */
export function prototypesOf(value: object): object[] {
  const type = Object.getPrototypeOf(value) as object | null;
  return type && Object.getPrototypeOf(type) ? [type, ...prototypesOf(type)] : [];
}

// The use of a private field that is no method, or the helper that TypeScript, Babel or esbuild puts in its place.
const privateField = /\bthis\.#[\w$]+(?![\w$(])|_(classPrivateField|privateAdd)/;
const isPrivate = new WeakMap<object, boolean>(); // by prototype

/** JavaScript can't list private fields, so this looks at the source of the class, once. */
export function hasPrivateFields(value: object): boolean {
  const type = Object.getPrototypeOf(value) as object | null;
  if (!type) return false;
  if (!isPrivate.has(type)) {
    isPrivate.set(type, prototypesOf(value).some((one) => privateField.test(String(one.constructor))));
  }
  return isPrivate.get(type)!;
}

/** Whether an instance has values that no enumerable field shows. */
export function hidesValues(value: object): boolean {
  const hasGetter = (type: object) => Object.values(Object.getOwnPropertyDescriptors(type)).some((one) => 'get' in one);
  return hasPrivateFields(value) || (Object.keys(value).length === 0 && prototypesOf(value).some(hasGetter));
}

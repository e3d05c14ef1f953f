/**
 * Lets `instanceof` work between copies of this package. A process has several after a hot reload, or with two bundles, and a
 * client of one copy then gets the errors and aggregates of another.
 */

const markOf = (name: string): symbol => Symbol.for(`sierradb.${name}`);

export const isMarked = (name: string, value: unknown): boolean =>
  typeof value === 'object' && value !== null && markOf(name) in value;

/** Makes each class accept the instances of its namesakes in other copies. It also restores the names that a minifier changes. */
export function brand(classes: Record<string, { prototype: object }>): void {
  for (const [name, type] of Object.entries(classes)) {
    Object.defineProperty(type.prototype, markOf(name), { value: true });
    Object.defineProperty(type, 'name', { value: name });
    Object.defineProperty(type, Symbol.hasInstance, {
      value(this: unknown, value: unknown): boolean {
        if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value); // a subclass of the program
        return isMarked(name, value);
      },
    });
  }
}

/** Makes a value an instance of the branded class with a name, beside its own class. */
export function alsoInstanceOf<T extends object>(name: string, value: T): T {
  return Object.defineProperty(value, markOf(name), { value: true });
}

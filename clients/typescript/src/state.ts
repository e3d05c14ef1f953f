/** Checks of the states that caches and aggregates build from events. */
import { inspect } from 'node:util';

/** Calls `evolve`, and refuses a result that is no state. */
export function evolved<State, Event>(evolve: (state: State, event: Event) => State, state: State, e: Event): State {
  const next = evolve(state, e);
  if (next instanceof Promise) throw new TypeError('evolve has returned a Promise: it must not be async');
  if (next === undefined && state !== undefined) throw new TypeError('evolve has returned undefined: return the state, or null for none');
  return next;
}

/** Whether a copy has the classes and the values of a state. A field that is undefined may be missing. */
export function isCopyOf(state: unknown, copy: unknown): boolean {
  if (typeof state !== 'object' || state === null) return state === copy || Object.is(state, copy);
  if (typeof copy !== 'object' || copy === null || classOf(state) !== classOf(copy)) return false;
  return Object.entries(state).every(([name, value]) => isCopyOf(value, (copy as Record<string, unknown>)[name]));
}

// Some test runners have an Object of their own, so classes are compared by name.
const classOf = (value: object): string | undefined => (Object.getPrototypeOf(value) as object | null)?.constructor.name;

/** The key of a client option that only the fixtures set, because `watch` is slow. The package does not export it. */
export const watchesStates = Symbol();

/** Returns a function that throws a TypeError with the text `fault` if the state has changed since this call. */
export function watch(state: unknown, fault: string): () => void {
  const print = () => inspect(state, { depth: null, maxArrayLength: null, maxStringLength: null, customInspect: false });
  const before = print();
  return () => {
    if (print() !== before) throw new TypeError(fault);
  };
}

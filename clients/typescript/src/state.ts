/** Checks of the states that caches and aggregates build from events. */
import { inspect } from 'node:util';
import { classOf } from './classes.js';
import { refusal } from './errors.js';
import { refuse, type Strictness } from './mistakes.js';
import { fieldsOf, nameOf } from './values.js';

/** Calls `evolve`, and refuses a result that is no state. */
export function evolved<State, Event>(evolve: (state: State, event: Event) => State, state: State, e: Event): State {
  const next = evolve(state, e);
  if (next instanceof Promise) throw refusal('evolve has returned a Promise: it must not be async');
  if (next === undefined && state !== undefined) throw refusal('evolve has returned undefined: return the state, or null for none');
  return next;
}

const partsMax = 200; // of a state that are searched for NaN, so that a large state does not slow each decision

/** Each comparison with NaN is false, so a rule such as `balance < amount` would refuse nothing. */
export function checkNumbers(state: unknown, target: string, call: Strictness): void {
  const parts = [state];
  for (const part of parts) {
    if (typeof part !== 'object' || part === null || ArrayBuffer.isView(part)) continue;
    for (const value of valuesOf(part)) {
      if (parts.length === partsMax) break;
      parts.push(value);
    }
  }
  if (parts.includes(NaN)) {
    refuse(`a state has NaN, so comparisons with it are false; let evolve handle the older shapes of the events of ` +
      `"${target}". If NaN is meant, pass { strict: false }`, call);
  }
}

/** It calls no getter. */
function* valuesOf(part: object): Generator<unknown> {
  if (part instanceof Map || Array.isArray(part)) yield* part.values();
  else for (const name of Object.keys(part)) yield Object.getOwnPropertyDescriptor(part, name)?.value;
}

/** Whether a copy has the classes and the values of a state. A field that is undefined may be missing. */
export function isCopyOf(state: unknown, copy: unknown): boolean {
  if (typeof state !== 'object' || state === null) return state === copy || Object.is(state, copy);
  if (typeof copy !== 'object' || copy === null || classOf(state) !== classOf(copy)) return false;
  return Object.entries(state).every(([name, value]) => isCopyOf(value, (copy as Record<string, unknown>)[name]));
}

/** Throws if a copy with the same values, as JSON makes it, would still behave differently. */
export function checkShape(state: unknown, seen = new Set<object>()): void {
  if (typeof state !== 'object' || state === null || state instanceof Date) return; // programs share a Date as they share a number
  const wrong = (fault: string) => refusal(`the state ${fault}, and change the revision`);
  // Even a frozen object counts, because indexOf and === tell it from its copy.
  if (seen.has(state)) throw wrong('holds one object twice, and JSON would make two of it: keep an id or a copy in the second place');
  seen.add(state);
  if (state instanceof Map || state instanceof Set) checkShape([...state.values()], seen);
  const isArray = Array.isArray(state);
  if (isArray && Object.keys(state).length < state.length) throw wrong('has an array with holes, which JSON would fill: fill it with null');
  for (const key of Reflect.ownKeys(state)) {
    const field = Object.getOwnPropertyDescriptor(state, key)!;
    if (key === 'toJSON' && !field.enumerable) continue; // `printable` adds it to data with a bigint
    if (key === 'length' && isArray) continue;
    if (typeof key === 'symbol' || !field.enumerable || !('value' in field)) {
      const name = typeof key === 'symbol' ? String(key) : nameOf(key);
      throw wrong(`has ${name} as a getter or a hidden field, which JSON would lose: make it a plain field`);
    }
    checkShape(field.value, seen);
  }
}

/** The key of a client option that only the fixtures set, because `watch` is slow. The package does not export it. */
export const watchesStates = Symbol.for('sierradb.watchesStates');

/** Returns a function that throws a TypeError with the text `fault` if the state has changed since this call. */
export function watch(state: unknown, fault: string): () => void {
  const print = () => inspect(state, { depth: null, maxArrayLength: null, maxStringLength: null, customInspect: false });
  const before = print();
  return () => {
    if (print() !== before) throw new TypeError(fault);
  };
}

/** `watch` for a result of `initial`, which changes only if it shares a part with the state. */
export const watchInitialState = (state: unknown): (() => void) =>
  watch(state, 'evolve has changed a state that initial returns each time: let initial make a new one, with all its parts');

/** The paths of the fields that a plain object has, and that a state lacks although it has the object around them. */
export function lackingFields(state: unknown, model: unknown): string[] {
  const [has, wanted] = [fieldsOf(state), fieldsOf(model)];
  if (!has || !wanted) return [];
  return Object.entries(wanted).flatMap(([key, part]) => {
    if (has[key] !== undefined) return lackingFields(has[key], part).map((path) => `${key}.${path}`);
    return part === undefined ? [] : [key];
  });
}

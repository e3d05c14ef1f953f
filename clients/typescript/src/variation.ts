/** Finds a value that comes from chance or from the clock. */
import { differenceOf, type Excuse } from './difference.js';
import { partsOf } from './values.js';

const areFunctions: Excuse = (_, a, b) => typeof a === 'function' && typeof b === 'function';

/** The keys that lead to the first part in which the results of two reads differ. */
export const differenceOfReads = (a: unknown, b: unknown): string[] | undefined => differenceOf(a, b, areFunctions);

/** `differenceOfReads` for a result and that of another call. */
export function variationOf(first: unknown, readAgain: () => unknown): string[] | undefined {
  // Two reads within one millisecond get the same time. This wait also ends under fake timers.
  if (hasPresentTime(first)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
  return differenceOfReads(first, readAgain());
}

function hasPresentTime(value: unknown): boolean {
  const now = Date.now();
  const isTime = (part: unknown) => part instanceof Date || (typeof part === 'string' && /^\d{4}-.{5}T/.test(part));
  // Fake timers begin at 0, where each default of 0 would cause a wait.
  return now > 0 && partsOf(value).some(([, part]) => (isTime(part) ? +new Date(part as string) : part) === now);
}

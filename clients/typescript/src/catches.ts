/** Finds a stored value that a `catch` of zod has replaced. */
import type { Catch, Declaration, Fallback, Payload, Union } from './declaration.js';
import { differenceOf } from './difference.js';
import type { Reading } from './unread-fields.js';
import { copyOf, hasParts } from './values.js';

/** The name of the first such field that may not stay unread. */
export function caughtField(
  { catches, unions, fields }: Declaration, { json, data, decode }: Reading, maySkip: (key: string) => boolean,
): string | undefined {
  if (catches.length === 0 || differenceOf(json, data) === undefined) return undefined;
  const copy = copyOf(json);
  const caught = caughtIn(catches, () => decode(copy));
  if (caught.size === 0) return undefined;
  const withMarks = markedBy(catches, () => decode(copyOf(json)));
  const invalid = invalidWithout(catches, unions, () => decode(copyOf(json)));
  const find = (key: string, stored: unknown, kept: unknown, marked: unknown, faults: unknown): string | undefined => {
    if (stored === null) return undefined;
    if (caught.has(stored) || marked === mark || faults === mark) {
      // An option of a union that does not fit has still run its catch.
      return maySkip(key) || differenceOf(stored, kept) === undefined ? undefined : key;
    }
    for (const [name, part] of hasParts(stored) ? Object.entries(stored) : []) {
      if (!Array.isArray(stored) && maySkip(name)) continue;
      const isField = !Array.isArray(stored) && (fields?.has(name) ?? true); // the key of a map may be personal data
      const found = find(isField ? name : key, part, partOf(kept, name), partOf(marked, name), partOf(faults, name));
      if (found !== undefined) return found;
    }
    return undefined;
  };
  const suspect = find('data', copy, data, withMarks, invalid);
  if (suspect === undefined) return undefined;
  // zod does not tell the place of a value, so a catch may have got an equal one from a field that may stay unread.
  const rest = copyOf(json, (_, part) => Object.fromEntries(Object.entries(part).filter(([key]) => !maySkip(key))));
  try {
    const again = caughtIn(catches, () => decode(rest));
    for (const value of caught) if (!hasParts(value) && !again.has(value)) caught.delete(value);
  } catch { // the schema needs such a field
    return suspect;
  }
  return find('data', copy, data, withMarks, invalid);
}

const partOf = (value: unknown, name: string): unknown => (hasParts(value) ? value[name] : undefined);

/** The values that the catches get during a read. zod tells them only to the function of a catch. */
function caughtIn(catches: Catch[], read: () => unknown): Set<unknown> {
  const caught = new Set<unknown>();
  readWith(catches, read, (fallback) => (context) => {
    caught.add(context?.input);
    return fallback(context);
  });
  return caught;
}

const mark = Object.freeze({});

/** The result of a read in which each catch gives the mark. That shows a value which was converted before its catch. */
function markedBy(catches: Catch[], read: () => unknown): unknown {
  try {
    return readWith(catches, read, () => () => mark);
  } catch { // a later step of the schema does not take the mark
    return undefined;
  }
}

/**
 * The mark in each place at which the schema refuses the JSON if it has no catches. That shows a value which is
 * converted both before and after its catch.
 */
function invalidWithout(catches: Catch[], unions: Union[], read: () => unknown): unknown {
  const originals = [...catches, ...unions].map((one) => [one, one.run] as const);
  try {
    for (const [one, run] of originals) {
      one.run = (payload, context) => {
        if ('keepsCatches' in context) return run(payload, context);
        if (isCatch(one)) return runWithout(one, payload, context);
        return faultOfOption(one, payload, context) ?? run(payload, withCatches());
      };
    }
    read();
  } catch (error) {
    const issues = (error as { issues?: Issue[] } | undefined)?.issues;
    if (!Array.isArray(issues)) return undefined;
    return issues.filter((issue) => issue.isOfCatch).map(({ path }) => path).reduce(withMark, undefined);
  } finally {
    for (const [one, run] of originals) one.run = run;
  }
  return undefined;
}

type Issue = { path: PropertyKey[]; isOfCatch?: boolean };

/** A check around a catch now gets a value that it would never see, so only the issues of an innermost catch count. */
function runWithout({ def }: Catch, payload: Payload, context: object): Payload {
  const known = payload.issues.length;
  const result = def.innerType._zod.run(payload, context);
  const added = (result.issues as Issue[]).slice(known);
  if (!added.some((issue) => issue.isOfCatch)) for (const issue of added) issue.isOfCatch = true;
  return result;
}

const isCatch = (one: Catch | Union): one is Catch => one.def.type === 'catch';

/** zod passes a context on to all parts of a schema, and keeps results in it, so each run needs a new one. */
const withCatches = () => ({ keepsCatches: true });

/** Only the option that fits with its catches counts. Without them, a union would take another, or nest the issues. */
function faultOfOption({ def }: Union, { value }: Payload, context: object): Payload | undefined {
  const option = def.options.find(({ _zod }) => _zod.run({ value, issues: [] }, withCatches()).issues.length === 0);
  const result = option?._zod.run({ value, issues: [] }, context);
  return result?.issues.length ? result : undefined;
}

function withMark(faults: unknown, [name, ...path]: PropertyKey[]): unknown {
  if (name === undefined || faults === mark) return mark;
  const parts = (faults ?? Object.create(null)) as Record<PropertyKey, unknown>;
  parts[name] = withMark(parts[name], path);
  return parts;
}

function readWith(catches: Catch[], read: () => unknown, replace: (fallback: Fallback) => Fallback): unknown {
  const originals = catches.map(({ def }) => [def, def.catchValue] as const);
  try {
    for (const [def, fallback] of originals) def.catchValue = replace(fallback);
    return read();
  } finally {
    for (const [def, fallback] of originals) def.catchValue = fallback;
  }
}

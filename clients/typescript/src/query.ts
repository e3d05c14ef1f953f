import { SierraError } from './errors.js';
import type { Word } from './link.js';
import { texts } from './options.js';

/** Matches the events that have one of the `names` and all of the `tags`. One of the two may be missing. */
export type QueryItem = { names?: readonly string[] | undefined; tags?: readonly string[] | undefined };

/**
 * Matches the events that match one of the `items`, and whose stream ids begin with one of the `prefixes`. A list that
 * is missing or empty excludes nothing, so `{}` matches every event.
 */
export type Query = { items?: readonly QueryItem[] | undefined; prefixes?: readonly string[] | undefined };

/** The words of a query in EPREAD and ETAPPEND. */
export function filterOf(query: Query): Word[] {
  checkFields('query', query, ['items', 'prefixes']);
  const prefixes = texts('query.prefixes', query.prefixes);
  // A node accepts such a prefix in a read, which then finds nothing.
  const starred = prefixes.find((prefix) => prefix.endsWith('*'));
  if (starred) throw new SierraError(`INVALIDARG a * is no wildcard in the prefix "${starred}": leave it out`);
  const words = prefixes.flatMap((prefix) => ['PREFIX', prefix]);
  for (const [i, item] of [query.items ?? []].flat().entries()) {
    const at = `query.items[${i}]`;
    checkFields(at, item, ['names', 'tags']);
    const [names, tags] = [texts(`${at}.names`, item.names), texts(`${at}.tags`, item.tags)];
    if (names.length + tags.length === 0) throw new SierraError(`SYNTAX query item ${i} has neither names nor tags`);
    if (i > 0) words.push('OR');
    if (names.length > 0) words.push('EVENTS', nameList(names));
    words.push(...tags.flatMap((tag) => ['TAG', tag]));
  }
  return words;
}

/** The names and tags of each item of a query. */
export const itemsOf = (query: Query): { names: string[]; tags: string[] }[] =>
  [query.items ?? []].flat().map((item) => ({ names: texts('names', item.names), tags: texts('tags', item.tags) }));

/** Whether the prefixes of a query include a stream. */
export function hasPrefixOf(query: Query, stream: string): boolean {
  const prefixes = texts('query.prefixes', query.prefixes);
  return prefixes.length === 0 || prefixes.some((prefix) => String(stream).startsWith(prefix));
}

/** An event as a query sees it. */
type Candidate = { stream: string; name: string; tags?: readonly string[] | undefined };

/** Whether a query would find an event in its partition. */
export function matches(query: Query, e: Candidate): boolean {
  const items = itemsOf(query);
  const own = texts('tags', e.tags);
  const fits = items.some(({ names, tags }) => (names.length === 0 || names.includes(e.name)) && tags.every((tag) => own.includes(tag)));
  return hasPrefixOf(query, e.stream) && (items.length === 0 || fits);
}

/** The argument of EVENTS. */
export function nameList(names: string[]): string {
  if (names.length === 0 || names.some((name) => /^(,|$)/.test(name))) {
    throw new TypeError('events must be names that are not empty and begin with no comma');
  }
  return names.map((name) => name.replaceAll(',', ',,')).join(',');
}

/** Refuses every unknown field: without it, the query would match more events than the program means. */
function checkFields(at: string, value: unknown, known: string[]): void {
  const expected = `${at} must be { ${known.join(', ')} }`;
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw new TypeError(expected);
  const unknown = Object.keys(value).find((field) => !known.includes(field));
  if (unknown !== undefined) throw new TypeError(`${expected}, but has ${unknown}`);
}

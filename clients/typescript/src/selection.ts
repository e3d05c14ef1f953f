/** What a follow loop reads, and the command that reads it. */
import { createHash } from 'node:crypto';
import { SierraError } from './errors.js';
import { checkMissing, checkTags, keyed, type Keyed } from './event.js';
import type { Word } from './link.js';
import { refuse, type Mistakes, type Strictness } from './mistakes.js';
import { filterOf, nameList, type Query } from './query.js';

/**
 * Of which streams, by the beginning of their ids, and with which names events are wanted. A `query` takes the place of both. The
 * server passes over the other events.
 */
export type Filter = { prefix?: string; events?: readonly string[]; query?: Query | undefined } & Strictness;

/**
 * What to follow: the whole store, a stream, several streams or a partition. One of `streams` is an id, or an id with a
 * partition key, as `streams()` lists it. A partition is a number, or '{9}' for the one in which order-{9} lives.
 */
export type Selected = Filter & Keyed & {
  stream?: string;
  streams?: readonly (string | { id: string; key?: string | undefined })[] | undefined;
  partition?: number | string;
};

/** `command` is EREAD and a stream, or EPREAD and partitions. `picks` chooses from the events that it returns. */
export type Selection = { command: Word[]; filter: Word[]; picks: ((e: { stream: string; key: string }) => boolean) | undefined };

/** The options of EPREAD for a filter. */
export function narrowing({ prefix, events, query }: Filter): Word[] {
  if (query !== undefined) {
    if (prefix || events) throw new TypeError('query goes with neither prefix nor events: put them into the query');
    return filterOf(query);
  }
  const words = prefix ? ['PREFIX', prefix] : [];
  if (events === undefined) return words;
  return [...words, 'EVENTS', nameList([events].flat())]; // without types, one name may stand alone
}

/** A node accepts such a prefix in a read, which then finds nothing and looks healthy. */
export function checkPrefix(prefix: unknown, call?: Strictness): void {
  if (isStarred(prefix)) refuse(`a * at the end of a prefix is no wildcard; leave it out of "${prefix}"`, call);
}

const isStarred = (text: unknown): text is string => typeof text === 'string' && text.endsWith('*');
const ifMeant = 'If it is meant, pass { strict: false }';

/** Refuses a stream id that looks like a pattern, or is built from a missing value. */
export function checkStream(mistakes: Mistakes, id: unknown, call: Strictness): void {
  checkMissing(mistakes, id, call);
  if (isStarred(id)) refuse(`a * at the end of a stream id is no wildcard; in place of "${id}", follow a prefix. ${ifMeant}`, call);
}

/** Refuses a prefix or an event name that looks like a pattern or a list, and a tag with white space around it. */
export function checkFilter(mistakes: Mistakes, filter: Filter, call: Strictness): void {
  const { prefix, events, query } = filter;
  checkPrefix(prefix, call);
  const prefixes = prefixesOf(filter);
  if (prefixes.length === 1 && prefixes[0]!.replace(hashTag, '').includes(',')) {
    refuse(`a comma does not separate prefixes; "${prefixes[0]}" is one prefix: give each by itself in query.prefixes. ${ifMeant}`, call);
  }
  const items = [query?.items ?? []].flat();
  for (const item of items) checkTags(mistakes, item?.tags, call);
  const lists = [events, ...items.map((item) => item?.names)];
  for (const names of lists.map((list) => [list ?? []].flat())) {
    const starred = names.find(isStarred);
    if (starred) refuse(`a * at the end of an event name is no wildcard; in place of "${starred}", list the names. ${ifMeant}`, call);
    if (names.length === 1 && String(names[0]).includes(',')) {
      refuse(`a comma does not separate event names; "${names[0]}" is one name: give each name by itself. ${ifMeant}`, call);
    }
  }
}

const hashTag = /\{([^}]*)\}/;

export const hasHashTag = (id: string): boolean => Boolean(hashTag.exec(id)?.[1]);

/** Whether a key is a name in braces. Any other key may hold streams with any id. */
export const isInBraces = (key: unknown): key is string => typeof key === 'string' && /^\{.+\}$/s.test(key);

const prefixesOf = ({ prefix, query }: Filter): string[] => [prefix || query?.prefixes].flat().filter((one) => typeof one === 'string');

/** Refuses a prefix that no stream of a key can have. The number of a partition may come from a loop over all of them. */
export function checkHashTags(mistakes: Mistakes, key: unknown, filter: Filter, call: Strictness): void {
  if (!isInBraces(key)) return;
  checkMissing(mistakes, key, call);
  const apart = prefixesOf(filter).find((prefix) => hasHashTag(prefix) && keyOf(prefix) !== canonical(key));
  if (apart) refuse(`a prefix has another key in braces than the call, and only one partition is read; compare "${apart}" with "${key}"`, call);
}

/** Refuses an option that is given without a value, as a misspelt property gives it, so that more events are selected. */
export function checkUndefined(what: Selected): void {
  if (what.stream || what.streams || what.query) return; // these take the place of the options
  const narrowed = what.prefix || what.events || what.partition !== undefined;
  const options: (keyof Selected)[] = narrowed ? ['prefix'] : ['prefix', 'events', 'query', 'partition'];
  const missing = options.find((name) => name in what && (what[name] === undefined || what[name] === null));
  if (missing) refuse(`an option that is undefined excludes no event; give ${missing} a value, or leave it out`, what);
}

/** Refuses a selection that is wider or narrower than it looks. */
export function checkSelection(mistakes: Mistakes, what: Selected): void {
  checkFilter(mistakes, what, what);
  checkHashTags(mistakes, what.partition, what, what);
  checkUndefined(what);
  for (const id of [what.stream, what.streams].flat()) checkStream(mistakes, id, what);
  const narrowed = what.stream || what.streams || what.prefix || what.events || what.query || what.partition !== undefined;
  if (!narrowed && ('stream' in what || 'streams' in what)) {
    refuse('a stream that is empty or undefined selects all streams; pass an id, or leave the option out', what);
  }
}

export function select(what: Selected): Selection {
  const { stream, streams, partition = -1 } = what;
  const [filter, key] = [narrowing(what), keyed(what)];
  if (!stream && !streams) {
    if (key.length > 0) throw new TypeError('partitionKey goes with a stream: to follow the partition of a key, give it as partition');
    // Of a list of partitions, the server returns positions.
    return { command: ['EPREAD', Number(partition) < 0 ? '*' : `${partition},${partition}`], filter, picks: undefined };
  }
  if (!(Number(partition ?? -1) < 0)) throw new TypeError('follow takes a stream or a partition, not both');
  if (filter.length > 0) throw new TypeError('prefix, events and query filter a partition or the whole store, and not a stream');
  if (stream && streams) throw new TypeError('follow takes stream or streams, not both');
  return stream ? { command: ['EREAD', stream, ...key], filter, picks: undefined } : several([streams!].flat(), what.partitionKey);
}

const prefixesMax = 64; // of a filter

/** No command returns pages of several streams, so the loop reads their partitions, with their ids as prefixes. */
function several(streams: NonNullable<Selected['streams']>, commonKey: string | undefined): Selection {
  const wanted = streams.map((stream) => {
    const { id, key } = typeof stream === 'string' ? { id: stream, key: commonKey } : stream;
    if (typeof id !== 'string') throw new TypeError('streams must be an array of stream ids, or of { id, key }');
    return { id, key: key ? canonical(key) : keyOf(id) };
  });
  if (wanted.length === 0 || wanted.some(({ id }) => !id)) throw new SierraError('INVALIDARG no stream to follow, or one without an id');
  const identities = new Set(wanted.map(({ id, key }) => key + id));
  const picks = (e: { stream: string; key: string }) => identities.has(e.key + e.stream);
  if (identities.size > prefixesMax) return { command: ['EPREAD', '*'], filter: [], picks };
  const [ids, keys] = [new Set(wanted.map(({ id }) => id)), new Set(wanted.map(({ key }) => key))];
  return { command: ['EPREAD', [...keys, wanted[0]!.key].join()], filter: [...ids].flatMap((id) => ['PREFIX', id]), picks };
}

const namespace = Buffer.from('219bd637e27953e99e2beabe5d9120cc', 'hex');

/** The name from which a stream id gets its partition key: its key in braces, or the whole id. */
export const nameOfKey = (stream: string): string => hashTag.exec(stream)?.[1] || stream;

/** The partition key that a stream id gives: the version 5 UUID of that name. */
export const keyOf = (stream: string): string => keyOfName(nameOfKey(stream));

export function keyOfName(name: string): string {
  const b = createHash('sha1').update(namespace).update(name).digest();
  b[6] = (b[6]! & 0x0f) | 0x50;
  b[8] = (b[8]! & 0x3f) | 0x80;
  return canonical(b.toString('hex', 0, 16));
}

/** A partition key as events have it. The server takes what stands in braces for a name, even if it looks like a UUID. */
export function canonical(key: string): string {
  if (/^\{.+\}$/s.test(key)) return keyOf(key.slice(1, -1));
  const parts = /^(\w{8})(\w{4})(\w{4})(\w{4})(\w{12})$/.exec(key.toLowerCase().replace(/^urn:uuid:|-/g, ''));
  if (!parts || /[^\da-f]/.test(parts[0])) throw new SierraError(`INVALIDARG a partition key must be a UUID or a name in braces, got ${JSON.stringify(key)}`);
  return parts.slice(1).join('-');
}

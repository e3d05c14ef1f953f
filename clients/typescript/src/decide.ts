import { createHash } from 'node:crypto';
import { Cache, inTurn, update, watchInitial, type Basis, type MatchingPage } from './cache.js';
import type { Connection } from './connection.js';
import { IncompleteHistory, SierraError } from './errors.js';
import { decoded, event, type Event, type Events, type New, type Stored } from './event.js';
import { checkGuarded } from './guards.js';
import type { Word } from './link.js';
import { isStrict, refuse, type Mistakes, type Strictness } from './mistakes.js';
import { checkCallback, checkFlag, checkOptions, kindOf, texts } from './options.js';
import { eventsOf, type Reply } from './page.js';
import { prepareAll, type Prepared } from './prepare.js';
import { filterOf, hasPrefixOf, itemsOf, matches, type Query } from './query.js';
import { checkFilter, checkHashTags, isInBraces } from './selection.js';
import { checkNumbers, watch } from './state.js';
import { transaction, type Appended, type Writer } from './transaction.js';

/** The result of `find`. `nextSequence` is where the search ended: give it to `appendUnless` as `start`. */
export type Found<E extends Events = Events> = { events: Event<E>[]; nextSequence: number };

/** `last` limits a search to so many of the last matching events, oldest first. The earlier ones are not read. */
export type Finding = Strictness & { last?: number | undefined };

/** A decision throws `IncompleteHistory` if deleted events could change its result, unless it has `allowDeleted`. */
export type Deciding = Strictness & { allowDeleted?: boolean | undefined };

/** Turns the events that match a query, or the state of a cache, into the events to append. An empty array appends nothing. */
export type Decider<E extends Events = Events, Input = Event<E>[]> = (
  matching: Input,
) => New<E>[] | undefined | Promise<New<E>[] | undefined>;

type BackwardPage = { events: Stored[]; has_more: boolean; next_sequence: number; next_start: number };

const page = 1000; // events that are asked for at once
// How often a decision is sent although no new event matches. A condition that had too many events to check succeeds
// from a later sequence, but a transaction that is too large gets the same error every time.
const attemptsMax = 3;

export async function find<E extends Events>(
  connection: Connection, key: string, query: Query, start: number, options: Finding, allowDeleted = true,
): Promise<Found<E>> {
  checkScope(key, start);
  checkOptions('find', options, ['last', 'strict']);
  const only = searchOf(connection, key, query, options);
  const last = options.last ?? undefined;
  if (last !== undefined) {
    if (!Number.isInteger(last)) throw new TypeError(`last must be a number of events, as in { last: 1 }, got ${kindOf(last)}`);
    if (last < 1) throw new SierraError(`INVALIDARG last must be at least 1, got ${last}`);
    const found = await findBackward<E>(connection, key, only, start, last);
    // A backward scan reports no trims. One before the oldest of enough events can't change them.
    let from = found.events.length < last ? start : found.events[0]!.sequence;
    for (let more = !allowDeleted; more; ) ({ next: from, more } = await readPage(connection, key, only, from, false));
    return found;
  }
  const events: Event<E>[] = [];
  for (let more = true; more; ) {
    const matching = await readPage<E>(connection, key, only, start, allowDeleted);
    events.push(...matching.events);
    start = matching.next;
    more = matching.more;
  }
  return { events, nextSequence: start };
}

/** The filter of a search. */
function searchOf(connection: Connection, key: string, query: Query, options: Strictness): Word[] {
  const only = filterOf(query);
  checkSearch(connection.mistakes, key, query, options);
  // Only a filtered page has next_sequence, which lies behind trimmed events, too.
  return only.length > 0 ? only : ['PREFIX', ''];
}

/** A cache sets `reportsTrims` even if it allows deleted events. */
async function readPage<E extends Events>(
  connection: Connection, key: string, only: Word[], start: number, allowDeleted: boolean, reportsTrims = !allowDeleted,
): Promise<MatchingPage<E>> {
  const words = ['EPREAD', key, 'FROM', start, ...only, 'COUNT', page, 'PACKED'];
  const reply = await connection.read<Reply>(reportsTrims ? [...words, 'WITHTRIMMED'] : words, { partitionKey: key });
  if (reply.trimmed && !allowDeleted) {
    const what = `events of the stream "${reply.trimmed.toString()}" are trimmed`;
    throw new IncompleteHistory(what, 'pass { allowDeleted: true }, or leave that stream out of the prefixes');
  }
  const events = eventsOf(reply, true).map((e) => decoded<E>(e));
  const next = reply.next_sequence ?? (events.at(-1)?.sequence ?? start - 1) + 1;
  return { events, next, more: reply.has_more, hasPassedTrim: Boolean(reply.trimmed) };
}

async function findBackward<E extends Events>(
  connection: Connection, key: string, only: Word[], start: number, last: number,
): Promise<Found<E>> {
  const scan = (from: Word, to: Word, count: number): Promise<BackwardPage> =>
    connection.read(['EPSCAN', key, from, to, ...only, 'COUNT', Math.min(count, page)], { partitionKey: key });
  let reply = await scan('+', start, last);
  const nextSequence = Math.max(reply.next_sequence, start); // later pages end earlier
  const stored = reply.events;
  while (reply.has_more && stored.length < last && reply.next_start >= start) {
    reply = await scan(reply.next_start, '-', last - stored.length);
    stored.push(...reply.events);
  }
  return { events: stored.filter((e) => e.partition_sequence >= start).reverse().map((e) => event<E>(e)), nextSequence };
}

export async function appendUnless(
  writer: Writer, key: string, query: Query, events: Prepared[], start: number, options: Strictness,
): Promise<Appended> {
  const { connection } = writer;
  checkScope(key, start);
  checkOptions('appendUnless', options, ['strict']);
  const check = isStrict(options) ? 'STRICT' : 'UNCHECKED'; // a store in format 7 checks nothing by default
  const words = ['WITHPOSITION', 'UNLESS', check, ...filterOf(query), 'FROM', start];
  checkFilter(connection.mistakes, { query }, options);
  return transaction(writer, events, words, key);
}

/** `Input` is the state of the cache if there is one, and otherwise the array of events. */
export async function decide<E extends Events, Input>(
  writer: Writer, key: string, query: Query, decider: Decider<E, Input>,
  options: Deciding & Finding & { cache?: Cache<Input, E> | undefined },
): Promise<Appended | undefined> {
  const { connection } = writer;
  checkCallback('decider', decider ?? false);
  checkOptions('decide', options, ['cache', 'last', 'allowDeleted', 'strict']);
  checkFlag('allowDeleted', options.allowDeleted);
  const { cache, last, strict } = options;
  const allowDeleted = options.allowDeleted ?? false;
  if (cache === undefined) {
    if (typeof last === 'number' && itemsOf(query).length > 1) {
      const text = 'last counts the events of all items together, so the events of one item can hide those of another; ' +
        'use a query with one item, or a cache. If that is meant, pass { strict: false }';
      refuse(text, options);
    }
    return decideOn(writer, key, query, decider, { strict }, async () => {
      // Each round reads from the beginning, because events of an earlier round may have been deleted.
      const { events, nextSequence } = await find<E>(connection, key, query, 0, { last, strict }, allowDeleted);
      return { input: events as Input, last: events.at(-1)?.sequence ?? -1, next: nextSequence };
    });
  }
  if (!(cache instanceof Cache)) throw new TypeError(`cache must be a new Cache(initial, evolve), got ${kindOf(cache)}`);
  if (last !== undefined) throw new TypeError('give last or cache, not both: a cache gets all matching events');
  checkScope(key, 0);
  const only = searchOf(connection, key, query, { strict });
  const digest = (...words: Word[]) => createHash('sha256').update(words.join('\0')).digest('hex').slice(0, 16);
  const scopes = { whole: digest(key, ...only), trimmed: digest(key, ...only, 'TRIMMED') };
  const read = (start: number) => readPage<E>(connection, key, only, start, allowDeleted, true);
  const search = () => cache[update](scopes, allowDeleted, read);
  if (!writer.watchesStates) return cache[inTurn](() => decideOn(writer, key, query, decider, { strict }, search));
  return cache[inTurn](() => {
    const checkInitial = cache[watchInitial]();
    const watched = async (state: Input) => {
      checkInitial();
      checkNumbers(state, key, options);
      const checkState = watch(state, 'the decider has changed the state of the cache, which only evolve may do: change a copy');
      const decision = await decider(state);
      checkState();
      return decision;
    };
    return decideOn(writer, key, query, watched, { strict }, search);
  });
}

/** The events that a decider has returned. */
export function decisionOf(mistakes: Mistakes, returned: New[] | undefined, options: Strictness): Prepared[] {
  if (returned === undefined) {
    refuse('the decider has returned undefined, so nothing is appended; return its events, or return [] for none',
      options);
  }
  const events = [returned ?? []].flat(); // without types, one event may stand alone
  return events.length > 0 ? prepareAll(mistakes, events, options) : [];
}

async function decideOn<E extends Events, Input>(
  writer: Writer, key: string, query: Query, decider: Decider<E, Input>, options: Strictness, search: () => Promise<Basis<Input>>,
): Promise<Appended | undefined> {
  const { connection, patience } = writer;
  let decision: Prepared[] | undefined;
  let [start, attempts, deadline] = [0, 0, Infinity];
  for (let pause = 0; ; pause = Math.min(Math.max(2 * pause, 10), 1000)) {
    const found = await search();
    if (!decision || found.last >= start) {
      decision = decisionOf(connection.mistakes, await decider(found.input), options);
      attempts = 0;
    }
    if (decision.length === 0) return undefined;
    checkPrefixes(query, decision.map((e) => String(e.stream)));
    // If no event matches, the node's strict check names the cause.
    if (writer.asEffects || decision.some((e) => matches(query, e))) {
      checkGuarded(decision, (e) => matches(query, e), options);
    }
    start = found.next;
    try {
      return await appendUnless(writer, key, query, decision, start, options);
    } catch (e) {
      const again = e instanceof SierraError && ['MATCHED', 'TOOLARGE'].includes(e.code);
      if (!again || ++attempts === attemptsMax || performance.now() > deadline) throw e;
    }
    deadline = Math.min(deadline, performance.now() + patience);
    if (pause > 0) await connection.pause((pause * (1 + Math.random())) / 2); // so that rivals don't meet again
  }
}

/** Refuses a query that can't find what it looks for. */
function checkSearch(mistakes: Mistakes, key: string, query: Query, options: Strictness): void {
  checkFilter(mistakes, { query }, options);
  checkHashTags(mistakes, key, { query }, options);
  if (!isInBraces(key)) return;
  for (const prefix of texts('query.prefixes', query.prefixes)) {
    if (`{${prefix}}` === key && !prefix.includes('{')) {
      refuse(`a prefix lacks the braces of the key, which are part of the stream ids; in place of "${prefix}", pass "${key}"`, options);
    }
  }
}

/** Refuses a decision that the prefixes of its own query would hide from the next one. */
function checkPrefixes(query: Query, streams: string[]): void {
  if (streams.some((stream) => hasPrefixOf(query, stream))) return;
  throw new SierraError(
    `INVALIDARG the stream "${streams[0]}" begins with no prefix of the query, so the condition can't see it: ` +
      'correct the prefix, which includes the braces, or add one',
  );
}

/** A partition id would do for the read, and fail only after the decision. */
function checkScope(key: string, start: number): void {
  if (typeof key !== 'string' || (!key.startsWith('{') && key.length < 32)) {
    throw new SierraError(`INVALIDARG partition key ${key}: expected a name in braces, as {school}, or a UUID`);
  }
  if (typeof start === 'object' && start !== null) throw new TypeError('the sequence comes before the options: find(key, query, 0, { last: 1 })');
  if (!Number.isInteger(start)) throw new TypeError('start must be a sequence, such as the nextSequence of find, or 0');
}

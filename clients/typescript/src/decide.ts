import type { Connection } from './connection.js';
import { SierraError } from './errors.js';
import { event, type Event, type Events, type New, type Stored } from './event.js';
import { strictOf, type Mistakes, type Strictness } from './mistakes.js';
import { checkCallback, checkOptions, texts } from './options.js';
import { filterOf, type Query } from './query.js';
import { checkFilter, checkHashTags, isInBraces } from './selection.js';
import { doubtAbout, StrictCheck } from './strict.js';
import { transaction, type Appended } from './transaction.js';

/** The result of `find`. `nextSequence` is where the search ended: give it to `appendUnless` as `start`. */
export type Found<E extends Events = Events> = { events: Event<E>[]; nextSequence: number };

/** Turns the events that match a query into those to append. An empty array appends nothing. */
export type Decider<E extends Events = Events> = (
  matching: Event<E>[],
) => New<E>[] | undefined | Promise<New<E>[] | undefined>;

type Page = { events: Stored[]; has_more: boolean; next_sequence?: number };

const page = 1000; // events that are asked for at once
// How often a decision is sent although no new event matches. A condition that had too many events to check succeeds
// from a later sequence, but a transaction that is too large gets the same error every time.
const attemptsMax = 3;

export async function find<E extends Events>(
  connection: Connection, key: string, query: Query, start: number, options: Strictness,
): Promise<Found<E>> {
  checkScope(key, start);
  checkOptions(connection.mistakes.strict, 'find', options, ['strict']);
  const [only, events] = [filterOf(query), [] as Event<E>[]];
  checkSearch(connection.mistakes, key, query, options);
  // Only a filtered page has next_sequence, which lies behind trimmed events, too.
  if (only.length === 0) only.push('PREFIX', '');
  for (let more = true; more; ) {
    const reply: Page = await connection.askNewer(['EPREAD', key, 'FROM', start, ...only, 'COUNT', page]);
    for (const e of reply.events) events.push(event(e));
    start = reply.next_sequence ?? (reply.events.at(-1)?.partition_sequence ?? start - 1) + 1;
    more = reply.has_more;
  }
  return { events, nextSequence: start };
}

export async function appendUnless<E extends Events>(
  connection: Connection, key: string, query: Query, events: New<E>[], start: number, options: Strictness,
): Promise<Appended> {
  checkScope(key, start);
  checkOptions(true, 'appendUnless', options, ['strict']);
  const strict = strictOf(options);
  const words = ['WITHPOSITION', 'UNLESS', ...filterOf(query), 'FROM', start];
  checkFilter(connection.mistakes, { query }, options);
  const check = strict === false ? undefined : new StrictCheck(strict ?? connection.mistakes.strict, () => doubtAbout(key, query, events));
  return transaction(connection, events, words, key, check, options);
}

export async function decide<E extends Events>(
  connection: Connection, patience: number, key: string, query: Query, decider: Decider<E>, options: Strictness,
): Promise<Appended | undefined> {
  checkCallback('decider', decider ?? false);
  checkOptions(true, 'decide', options, ['strict']);
  let decision: New<E>[] | undefined;
  let [start, attempts, deadline] = [0, 0, Infinity];
  for (let pause = 0; ; pause = Math.min(Math.max(2 * pause, 10), 1000)) {
    const found = await find<E>(connection, key, query, 0, options); // events of an earlier round may have been deleted
    if (!decision || (found.events.at(-1)?.sequence ?? -1) >= start) {
      const returned = await decider(found.events);
      if (returned === undefined) connection.mistakes.report('the decider has returned undefined, so nothing is appended; return its events, or return [] for none', options);
      decision = [returned ?? []].flat(); // without types, one event may stand alone
      attempts = 0;
    }
    if (decision.length === 0) return undefined;
    checkPrefixes(texts('query.prefixes', query.prefixes), decision.map((e) => String(e.stream)));
    start = found.nextSequence;
    try {
      return await appendUnless(connection, key, query, decision, start, options);
    } catch (e) {
      const again = e instanceof SierraError && ['MATCHED', 'TOOLARGE'].includes(e.code);
      if (!again || ++attempts === attemptsMax || performance.now() > deadline) throw e;
    }
    deadline = Math.min(deadline, performance.now() + patience);
    if (pause > 0) await connection.pause((pause * (1 + Math.random())) / 2); // so that rivals don't meet again
  }
}

/** Reports a query that can't find what it looks for. */
function checkSearch(mistakes: Mistakes, key: string, query: Query, options: Strictness): void {
  checkFilter(mistakes, { query }, options);
  checkHashTags(mistakes, key, { query }, options);
  if (!isInBraces(key)) return;
  for (const prefix of texts('query.prefixes', query.prefixes)) {
    if (`{${prefix}}` === key && !prefix.includes('{')) {
      mistakes.report(`a prefix lacks the braces of the key, which are part of the stream ids; in place of "${prefix}", pass "${key}"`, options);
    }
  }
}

/** Refuses a decision that the prefixes of its own query would hide from the next one. */
function checkPrefixes(prefixes: string[], streams: string[]): void {
  if (prefixes.length === 0 || prefixes.some((prefix) => streams.some((stream) => stream.startsWith(prefix)))) return;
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
  if (!Number.isInteger(start)) throw new TypeError('start must be a sequence, such as the nextSequence of find, or 0');
}

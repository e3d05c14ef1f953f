import { SierraError } from './errors.js';
import { event, keyed, type Event, type Events, type Keyed, type Stored } from './event.js';
import type { Word } from './link.js';
import { SINCE } from './position.js';
import { filterOf, nameList, type Query } from './query.js';

/** Of which streams, by the beginning of their ids, and with which names events are wanted. The server passes over the others. */
export type Filter = { prefix?: string; events?: readonly string[] };

/** A filter, or a query in its place. */
export type Narrowed = Filter & { query?: Query | undefined };

/**
 * What to follow, and whether the loop ends when it has had all. A partition is a number, or '{9}' for the one in which order-{9}
 * lives. `onPassed` gets the position if that has moved without an event; the loop waits for it.
 */
export type Following = Narrowed & Keyed & { stream?: string; partition?: number | string; untilEnd?: boolean; onPassed?: (position: string) => unknown };

/** The options of EPREAD for a filter. */
export function narrowing({ prefix, events, query }: Narrowed): Word[] {
  if (query !== undefined) {
    if (prefix || events) throw new TypeError('query goes with neither prefix nor events: put them into the query');
    return filterOf(query);
  }
  const words = prefix ? ['PREFIX', prefix] : [];
  if (events === undefined) return words;
  return [...words, 'EVENTS', nameList([events].flat())]; // without types, one name may stand alone
}

/** A position: behind all that is there. */
export const LATEST = 'latest';

type Ask = <Reply>(...words: Word[]) => Promise<Reply>;
type Page = { events: Stored[]; has_more: boolean; position: Buffer; first_version?: number };

const page = 1000; // events that are asked for at once

/** The events behind a position. Each has the position behind it. */
export async function* behind<E extends Events>(ask: Ask, position = '', what: Following): AsyncGenerator<Event<E>> {
  const { stream = '', partition = -1, untilEnd = false } = what;
  const only = narrowing(what);
  if (stream && only.length > 0) throw new TypeError('prefix, events and query go with no stream');
  const key = keyed(what);
  if (!stream && key.length > 0) throw new TypeError('partitionKey goes with a stream: to follow the partition of a key, give it as partition');
  const partitions = Number(partition) < 0 ? '*' : `${partition},${partition}`; // of a list, the server returns positions
  const read = stream ? ['EREAD', stream, ...key] : ['EPREAD', partitions];
  let at = position || '0';
  if (at === LATEST || `${at}`.startsWith(SINCE)) {
    at = await positionAt(ask, read, ...at.split(' ')); // a lost connection must not move it
  } else if (stream && Number(at) > 0) {
    at = yield* behindVersion<E>(ask, stream, key, Number(at));
  } else if (stream && at === '0') {
    const home = what.partitionKey || `{${stream}}`;
    at = await positionAt(ask, ['EPREAD', home.includes(',') ? '*' : `${home},${home}`], '0');
  }
  for (let more = true; more || !untilEnd; ) {
    // With BLOCK, a node answers in time however many trimmed events it has to pass over.
    const reply: Page = await ask(...read, 'FROM', at, 'COUNT', page, ...only, 'BLOCK', untilEnd ? 1 : 2000);
    more = reply.has_more;
    for (const [i, e] of reply.events.entries()) {
      at = e.position!.toString();
      yield event(e, at, i + 1 < reply.events.length); // has_more does not say that a further event comes
    }
    const end = reply.position.toString();
    if (end !== at) await what.onPassed?.(end);
    at = end;
  }
}

const positionAt = async (ask: Ask, read: Word[], ...from: string[]): Promise<string> => (await ask<Page>(...read, 'FROM', ...from, 'COUNT', 0)).position.toString();

/**
 * The events of a stream from a version on, which is what programs have stored that began without positions. The last event has
 * a position, which is returned, too.
 */
async function* behindVersion<E extends Events>(ask: Ask, stream: string, key: Word[], next: number): AsyncGenerator<Event<E>, string> {
  for (;;) {
    const { events, has_more, first_version = 0 } = await ask<Page>('EREAD', stream, 'FROM', next, 'COUNT', page, ...key);
    const position = await positionAt(ask, ['EREAD', stream, ...key], LATEST);
    const end = ((await ask<number | null>('ESVER', stream, ...key)) ?? -1) + 1;
    if (next > end) throw new SierraError(`WRONGPOS version ${next} of stream ${stream} was not there yet, it ends before ${end}: it may have been restored`);
    next = Math.max(next, first_version, (events.at(-1)?.stream_version ?? -1) + 1);
    const caughtUp = !has_more && next === end;
    for (const [i, e] of events.entries()) {
      const more = i + 1 < events.length;
      yield event(e, caughtUp && !more ? position : `${e.stream_version + 1}`, more);
    }
    if (caughtUp) return position;
  }
}

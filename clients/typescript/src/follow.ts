import { SierraError } from './errors.js';
import { event, type Event, type Events, type Stored } from './event.js';
import type { Word } from './link.js';

/** What to follow, and whether the loop ends when it has had all. */
export type Following = { stream?: string; partition?: number; untilEnd?: boolean };

/** A position: behind all that is there. */
export const LATEST = 'latest';

type Ask = <Reply>(...words: Word[]) => Promise<Reply>;
type Page = { events: Stored[]; has_more: boolean; position: Buffer };

const page = 1000; // events that are asked for at once

/** The events behind a position. Each has the position behind it. */
export async function* behind<E extends Events>(ask: Ask, position = '', { stream = '', partition = -1, untilEnd = false }: Following): AsyncGenerator<Event<E>> {
  const partitions = partition < 0 ? '*' : `${partition}-${partition}`;
  const read = stream ? ['EREAD', stream] : ['EPREAD', partitions];
  let at = position || '0';
  if (at === LATEST) {
    at = await positionAt(ask, read, LATEST); // a lost connection must not move it
  } else if (stream && Number(at) > 0) {
    at = yield* behindVersion<E>(ask, stream, Number(at));
  } else if (stream && at === '0') {
    at = await positionAt(ask, ['EPREAD', stream.includes(',') ? '*' : `{${stream}},{${stream}}`], '0');
  }
  for (let more = true; more || !untilEnd; ) {
    const reply: Page = await ask(...read, 'FROM', at, 'COUNT', page, ...(untilEnd ? [] : ['BLOCK', 2000]));
    at = reply.position.toString();
    more = reply.has_more;
    for (const [i, e] of reply.events.entries()) yield event(e, e.position!.toString(), more || i + 1 < reply.events.length);
  }
}

const positionAt = async (ask: Ask, read: Word[], from: string): Promise<string> => (await ask<Page>(...read, 'FROM', from, 'COUNT', 0)).position.toString();

/**
 * The events of a stream from a version on, which is what programs have stored that began without positions. The last event has
 * a position, which is returned, too.
 */
async function* behindVersion<E extends Events>(ask: Ask, stream: string, next: number): AsyncGenerator<Event<E>, string> {
  for (;;) {
    const { events, has_more } = await ask<Page>('EREAD', stream, 'FROM', next, 'COUNT', page);
    const position = await positionAt(ask, ['EREAD', stream], LATEST);
    const end = ((await ask<number | null>('ESVER', stream)) ?? -1) + 1;
    if (next > end) throw new SierraError(`WRONGPOS version ${next} of stream ${stream} was not there yet, it ends before ${end}: it may have been restored`);
    const caughtUp = !has_more && next + events.length === end;
    for (const [i, e] of events.entries()) {
      const last = i + 1 === events.length && caughtUp;
      yield event(e, last ? position : `${e.stream_version + 1}`, !last);
    }
    next += events.length;
    if (caughtUp) return position;
  }
}

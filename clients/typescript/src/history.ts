/** Reads the events of a stream for a decision, and notices those that are deleted. */
import type { Connection, ReadTarget } from './connection.js';
import { decoded, keyed, type Event, type Events, type Undecoded } from './event.js';
import { ERASED } from './forget.js';
import type { Word } from './link.js';
import { eventsOf, type Reply } from './page.js';

/** A stream, with its partition key if it has an explicit one. */
export type Source = { stream: string } & ReadTarget;

/** The event after which a read begins. */
export type Anchor = { version: number; id: string };

/** `onDeleted` gets a phrase that names what is missing. An erased event is passed to `onEvent` after that. */
export type Visitor<E extends Events> = { onEvent: (e: Event<E>) => void; onDeleted: (what: string) => void };

const page = 1000; // events that are asked for at once

/** The events of a stream from a version on. A state may keep one, so they are copies. */
export async function streamPage(
  connection: Connection, source: Source, start: Word, count: number,
): Promise<{ events: Undecoded[]; has_more: boolean; first_version?: number }> {
  const words = ['EREAD', source.stream, 'FROM', start, 'COUNT', count, 'PACKED', ...keyed(source)];
  const reply = await connection.read<Reply>(words, source);
  return { events: eventsOf(reply, true), has_more: reply.has_more, first_version: reply.first_version };
}

/**
 * Visits the events after `anchor`, or all, up to the version `until`. It returns the version that it has reached, which is -1 if
 * the stream never had an event. The result is undefined, and nothing was visited, if the event of the anchor is deleted or another
 * one has its version.
 */
export async function visitHistory<E extends Events>(
  connection: Connection, source: Source, visitor: Visitor<E>, anchor?: Anchor, until = Infinity,
): Promise<number | undefined> {
  const scan = (start: number) => streamPage(connection, source, start, Math.min(page, until + 1 - start));
  let next = anchor?.version ?? 0;
  let reply = await scan(next);
  if (anchor) {
    const first = reply.events.shift();
    if (first?.version !== anchor.version || first.id !== anchor.id || first.name === ERASED) return undefined;
    next++;
  }
  const skipTo = (version: number) => {
    if (version <= next || next > until) return;
    visitor.onDeleted(`the events of the stream "${source.stream}" before version ${version} are trimmed or forgotten`);
    next = version;
  };
  for (;;) {
    for (const e of reply.events) {
      skipTo(e.version);
      if (next > until) break;
      if (e.name === ERASED) visitor.onDeleted(`the event with version ${e.version} of the stream "${source.stream}" is erased`);
      visitor.onEvent(decoded(e));
      next++;
    }
    skipTo(reply.first_version ?? 0); // no event may be left to show the gap
    if (!reply.has_more || next > until) return Math.min(next - 1, until);
    reply = await scan(next);
  }
}

/** Reads the events of a stream for a decision, and notices those that are deleted. */
import type { Connection } from './connection.js';
import { event, keyed, type Event, type Events, type Keyed, type Stored } from './event.js';
import { ERASED } from './forget.js';

/** A stream, with its partition key if it has an explicit one. */
export type Source = { stream: string } & Keyed;

/** The event after which a read begins. */
export type Anchor = { version: number; id: string };

/** `onDeleted` gets a phrase that names what is missing. An erased event is passed to `onEvent` after that. */
export type Visitor<E extends Events> = { onEvent: (e: Event<E>) => void; onDeleted: (what: string) => void };

type Scanned = { events: Stored[]; has_more: boolean; first_version?: number };

const page = 1000; // events that are asked for at once

/**
 * Visits the events after `anchor`, or all, and returns the version of the stream, which is -1 if it never had an event. The
 * result is undefined, and nothing was visited, if the event of the anchor is deleted or another one has its version.
 */
export async function visitHistory<E extends Events>(
  connection: Connection, source: Source, visitor: Visitor<E>, anchor?: Anchor,
): Promise<number | undefined> {
  const scan = (start: number) => connection.ask<Scanned>(['ESCAN', source.stream, start, '+', 'COUNT', page, ...keyed(source)]);
  let next = anchor?.version ?? 0;
  let reply = await scan(next);
  if (anchor) {
    const first = reply.events.shift();
    if (first?.stream_version !== anchor.version || first.event_id !== anchor.id || first.event_name.toString() === ERASED) return undefined;
    next++;
  }
  const skipTo = (version: number) => {
    if (version <= next) return;
    visitor.onDeleted(`the events of the stream "${source.stream}" before version ${version} are trimmed`);
    next = version;
  };
  for (;;) {
    for (const e of reply.events.map(event<E>)) {
      skipTo(e.version);
      if (e.name === ERASED) visitor.onDeleted(`the event with version ${e.version} of the stream "${source.stream}" is erased`);
      visitor.onEvent(e);
      next++;
    }
    skipTo(reply.first_version ?? 0); // no event may be left to show the gap
    if (!reply.has_more) return next - 1;
    reply = await scan(next);
  }
}

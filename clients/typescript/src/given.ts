import { randomUUID } from 'node:crypto';
import { decoded, type Event, type New } from './event.js';
import { prepare } from './prepare.js';
import { keyOf } from './selection.js';

/**
 * New events as a reader would get them, for the test of a decision without a server: `given(...events).reduce(evolve, initial)`.
 * The versions of each stream count from 0, and an event without a time has that of 1970.
 */
export function given(...events: New[]): Event[] {
  const lengths = new Map<string, number>();
  return events.map((one, sequence) => {
    const e = prepare(one, `events[${sequence}].`);
    const { stream, name, tags, id = randomUUID() } = e;
    const version = lengths.get(stream) ?? 0;
    lengths.set(stream, version + 1);
    return decoded({
      id,
      stream,
      name,
      version,
      time: new Date(e.time ?? 0),
      due: e.due === undefined ? undefined : new Date(e.due),
      payload: Buffer.from(e.payload ?? ''),
      rawMetadata: Buffer.from(e.metadata ?? ''),
      tags: tags.length > 0 ? tags : undefined,
      key: e.partitionKey ?? keyOf(stream),
      transaction: id,
      partition: 0,
      sequence,
      position: '',
    });
  });
}

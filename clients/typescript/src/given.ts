import { randomUUID } from 'node:crypto';
import { decoded, type Event, type New } from './event.js';
import { texts } from './options.js';
import { withSchemaInMetadata } from './schema.js';
import { keyOf } from './selection.js';
import { bytesOf } from './values.js';

/**
 * New events as a reader would get them, for the test of a decision without a server: `given(...events).reduce(evolve, initial)`.
 * The versions of each stream count from 0, and an event without a time has that of 1970.
 */
export function given(...events: New[]): Event[] {
  const lengths = new Map<string, number>();
  const stored = (value: unknown, name: string) => Buffer.from(value === undefined ? '' : bytesOf(value, name));
  return events.map((one, sequence) => {
    const at = `events[${sequence}].`;
    const e = withSchemaInMetadata(one, at);
    const { stream, name, id = randomUUID() } = e;
    const version = lengths.get(stream) ?? 0;
    lengths.set(stream, version + 1);
    const tags = texts(`${at}tags`, e.tags);
    return decoded({
      id,
      stream,
      name,
      version,
      time: new Date(e.time ?? 0),
      payload: stored(e.data, `${at}data`),
      rawMetadata: stored(e.metadata, `${at}metadata`),
      tags: tags.length > 0 ? tags : undefined,
      key: e.partitionKey ?? keyOf(stream),
      transaction: id,
      partition: 0,
      sequence,
      position: '',
    });
  });
}

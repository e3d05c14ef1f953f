import type { Connection } from './connection.js';
import { SierraError } from './errors.js';
import { addEvent, keyed, sent, type Encoded } from './event.js';
import type { Source } from './history.js';
import type { Word } from './link.js';
import { packed, versionsIn } from './packed-append.js';
import type { Prepared } from './prepare.js';
import type { InSpan } from './spans.js';

/**
 * Where the events of `commit` stand. `sequence` is that of the first one in their partition. `position` is behind the
 * last one, for `reached`.
 */
export type Appended = { versions: number[]; partition: number; sequence: number; position: string };

/** What the calls that append share. */
export type Writer = {
  connection: Connection;
  inSpan: InSpan;
  /** The milliseconds for which a decision is repeated while other writers win. */
  patience: number;
  /** Whether a decision checks that nothing changes a state that it shares. */
  watchesStates: boolean;
  /** Only `once` has it. It gives the events their ids and their lineage. */
  asEffects?: (events: Prepared[]) => Prepared[];
};

type Committed = {
  events: { stream_version: number }[] | Buffer;
  partition_id: number;
  first_partition_sequence: number;
  position?: Buffer | null;
};

// Where the next event could begin, the server reads these as options of the event before.
const keywords = ['EVENT_ID', 'PARTITION_KEY', 'EXPECTED_VERSION', 'TIMESTAMP', 'PAYLOAD', 'METADATA'];

/** Whether the server would read the stream and the name of an event as the due time of the event before. */
const looksLikeDue = ({ stream, name }: Prepared): boolean => /^due$/i.test(stream) && /^\+?\d+$/.test(name);

/** Appends one event, and returns its version. It gets the partition key of `source`. */
export async function appendOne(connection: Connection, e: Encoded, source: Source): Promise<number> {
  const one = sent(e);
  const words = addEvent(['EAPPEND'], one);
  words.push(...keyed(source));
  return (await connection.write<{ stream_version: number }>({ words }, source, [one])).stream_version;
}

/** Appends all events or none. `options` come before the key, which is that of the first stream by default. */
export async function transaction(
  { connection, asEffects }: Writer, events: Prepared[], options: Word[], key?: string,
): Promise<Appended> {
  const all = (asEffects?.(events) ?? events).map(sent);
  // EMAPPEND also takes a stream named TAG in any place.
  const takesTags = options.includes('UNLESS') || all.some((one) => one.tags.length > 0);
  const reserved = takesTags ? [...keywords, 'TAG'] : keywords;
  const odd = events.find((e, i) => i > 0 && (reserved.includes(`${e.stream}`.toUpperCase()) || looksLikeDue(e)));
  if (odd) throw new SierraError(`INVALIDARG stream ${odd.stream} can only be that of the first event`);
  const common = key ?? (events[0]!.partitionKey || `{${events[0]!.stream}}`);
  const apart = events.findIndex((e) => e.partitionKey && e.partitionKey.toLowerCase() !== common.toLowerCase());
  if (apart >= 0) throw new SierraError(`INVALIDARG event ${apart} has a partition key of its own`);
  const head = [takesTags ? 'ETAPPEND' : 'EMAPPEND', ...options];
  const unpacked = () => all.reduce(addEvent, [...head, common]);
  const bytes = packed(all);
  const command = bytes ? { words: [...head, 'PACKED', common, bytes], unpacked } : { words: unpacked() };
  const reply: Committed = await connection.write(command, { partitionKey: common }, all);
  return {
    versions: Buffer.isBuffer(reply.events) ? versionsIn(reply.events) : reply.events.map((e) => e.stream_version),
    partition: reply.partition_id,
    sequence: reply.first_partition_sequence,
    position: reply.position?.toString() ?? '',
  };
}

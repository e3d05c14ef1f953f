/** Forgets streams. Each step may be repeated, and so may the whole. */
import type { Connection } from './connection.js';
import { keyed, type Keyed } from './event.js';
import { LATEST } from './follow.js';
import { awaitDeleted, deleted, FORGOTTEN, trim, type Deletion } from './forget.js';
import type { Source } from './history.js';
import { appendNotice } from './notice.js';
import { checkOptions } from './options.js';
import { eraseSnapshots } from './snapshot.js';

/** `signal` ends the wait for the proof. */
export type ForgetOptions = Keyed & { signal?: AbortSignal | undefined };

export async function forgetStreams(
  node: Connection, streams: Iterable<string | { id: string; key?: string | undefined }>, options: ForgetOptions,
): Promise<Deletion> {
  checkOptions('forget', options, ['partitionKey', 'signal']);
  if (typeof streams === 'string') throw new TypeError('forgetAll takes a list of streams, got a single one: call forget');
  const { partitionKey: usualKey, signal } = options;
  const named = [...streams].map((s) => (typeof s === 'object' ? { stream: s.id, partitionKey: s.key ?? usualKey } : { stream: s, partitionKey: usualKey }));
  if (named.length === 0) return { done: true, waiting: [] };
  const position = await eraseStreams(node, named);
  const { erased, now } = await proofOf(node, position);
  return awaitDeleted(node, position, { erased, signal }, now);
}

/** One round of the wait of `forgetStreams`. */
export async function isForgotten(node: Connection, position: string): Promise<boolean> {
  const proof = await proofOf(node, position);
  const { done, erasedDone = false } = await deleted(node, position, proof);
  return done && (erasedDone || !proof.erased);
}

/** Appends the notices, and returns a position behind all erasures. */
export async function eraseStreams(node: Connection, named: Source[]): Promise<string> {
  // This deletes no event, but fails for a wrong stream or key, or a missing right, before read models are told.
  for (const { stream, partitionKey } of named) await trim(node, stream, { before: 0, partitionKey, erase: true });
  let position = '';
  for (const source of named) {
    const version = await appendNotice(node, source, FORGOTTEN);
    const words = ['ETRIM', source.stream, 'MINVERSION', version, ...keyed(source), 'ERASE'];
    const reply = await node.write<{ position: Buffer; snapshots?: number }>({ words }, source);
    // A server of 0.11.0 leaves the snapshots. They are in the bucket of their stream, so their position covers both erasures.
    position = (reply.snapshots === undefined ? await eraseSnapshots(node, source) : reply).position.toString();
  }
  // The position of an erasure covers only its bucket.
  if (named.length > 1) position = (await node.ask<{ position: Buffer }>(['EPREAD', '*', 'FROM', LATEST, 'COUNT', 0])).position.toString();
  return position;
}

async function proofOf(node: Connection, position: string): Promise<{ erased: boolean; now: boolean }> {
  const hasArchive = (await deleted(node, position, {})).backupDone !== undefined;
  // NOW could compact the trims of others before the archive has their events.
  return { erased: hasArchive, now: !hasArchive };
}

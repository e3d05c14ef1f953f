/** Forgets a stream. Each step may be repeated, and so may the whole. */
import type { Connection } from './connection.js';
import { keyed, type Keyed } from './event.js';
import { awaitDeleted, deleted, FORGOTTEN, trim, type Deletion } from './forget.js';
import { appendNotice } from './notice.js';
import { checkOptions } from './options.js';
import { eraseSnapshots } from './snapshot.js';

/** `signal` ends the wait for the proof. */
export type ForgetOptions = Keyed & { signal?: AbortSignal | undefined };

export async function forgetStream(node: Connection, stream: string, options: ForgetOptions): Promise<Deletion> {
  checkOptions(true, 'forget', options, ['partitionKey', 'signal']);
  const { partitionKey, signal } = options;
  // This deletes no event, but fails for a wrong stream or key, or a missing right, before read models are told.
  await trim(node, stream, { before: 0, partitionKey, erase: true });
  const version = await appendNotice(node, stream, FORGOTTEN, keyed(options));
  await trim(node, stream, { before: version, partitionKey, erase: true });
  // The snapshots are in the bucket of their stream, so this position covers both erasures.
  const { position } = await eraseSnapshots(node, { stream, partitionKey });
  const hasArchive = (await deleted(node, position, {})).backupDone !== undefined;
  // NOW could compact the trims of others before the archive has their events.
  return awaitDeleted(node, position, { erased: hasArchive, signal }, !hasArchive);
}

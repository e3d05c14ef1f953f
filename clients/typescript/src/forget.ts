/** The commands that delete, and their replies. Each may be sent twice: that ends as if only the second had been carried out. */
import type { Connection } from './connection.js';
import { keyed, type Keyed } from './event.js';
import { checkOptions } from './options.js';

// The names have the type string, so that a program can compare them with those of its own union of events.

/** The name of an event that has lost its content. */
export const ERASED: string = '$erased';

/** The name of the notice that `forget` appends. */
export const FORGOTTEN: string = 'Forgotten';

/** How many of the last events of a stream stay, or the version before which all are deleted. With `erase`, no restore undoes that. */
export type Trim = ({ keep: number; before?: never } | { before: number; keep?: never }) & Keyed & { erase?: boolean | undefined };

/** What `trim` has left of a stream. `count` events were deleted by its last try. `position` is for `deleted`. */
export type Trimmed = { firstVersion: number; count: number; position: string };

/** The event that `erase` has taken the content of. `position` is for `deleted`. */
export type Erased = { stream: string; version: number; position: string };

/**
 * Whether what was deleted has left the files of all nodes. `waiting` has the others. If the server has an archive,
 * `backupDone` says the same of that, and `backupReason` why it is not done. With the option `erased`, `erasedDone` and
 * `erasedReason` say that of the erasures alone. `backupVersions` says that the S3 bucket keeps old versions, which
 * these cover from store format 8 on.
 */
export type Deletion = {
  done: boolean;
  waiting: { node: number; reason: string }[];
  backupDone?: boolean;
  backupReason?: string;
  erasedDone?: boolean;
  erasedReason?: string;
  backupVersions?: boolean;
};

/** What `deleted` asks the nodes to begin at once. */
export type DeletedOptions = { now?: boolean | undefined; erased?: boolean | undefined; backup?: boolean | undefined };

/** With `erased` or `backup`, `awaitDeleted` also waits for the archive. After `signal` it throws. */
export type AwaitDeletedOptions = Omit<DeletedOptions, 'now'> & { signal?: AbortSignal | undefined };

const quietMax = 60_000; // milliseconds after which awaitDeleted says what it waits for

type DeletionReply = {
  done: boolean;
  nodes: { node: number; done: boolean; reason: Buffer }[];
  backup_done?: boolean;
  backup_reason?: Buffer | null;
  erased_done?: boolean;
  erased_reason?: Buffer | null;
  backup_versions?: boolean;
};

export async function trim(node: Connection, stream: string, what: Partial<Trim> = {}): Promise<Trimmed> {
  const { keep, before } = what;
  if ((keep === undefined) === (before === undefined)) throw new TypeError('trim takes either { keep }, how many of the last events stay, or { before }, a version');
  if ((what as { dryRun?: unknown }).dryRun) throw new TypeError('trim has no dry run, and would delete: version and firstVersion say what a stream has');
  checkOptions('trim', what, ['keep', 'before', 'partitionKey', 'erase']);
  const limit = keep === undefined ? ['MINVERSION', before!] : ['MAXLEN', keep];
  const erasing = what.erase ? ['ERASE'] : [];
  const words = ['ETRIM', stream, ...limit, ...keyed(what), ...erasing];
  const target = { stream, partitionKey: what.partitionKey };
  const reply = await node.write<{ first_version: number; trimmed: number; position: Buffer }>({ words }, target);
  return { firstVersion: reply.first_version, count: reply.trimmed, position: reply.position.toString() };
}

export async function erase(node: Connection, id: string): Promise<Erased> {
  const reply = await node.ask<{ stream_id: Buffer; stream_version: number; position: Buffer }>(['EERASE', id]);
  return { stream: reply.stream_id.toString(), version: reply.stream_version, position: reply.position.toString() };
}

export async function awaitDeleted(node: Connection, position: string, options: AwaitDeletedOptions, now = true): Promise<Deletion> {
  checkOptions('awaitDeleted', options, ['erased', 'backup', 'signal']);
  const { erased, backup, signal } = options;
  const began = performance.now();
  for (let pause = 10; ; pause = Math.min(2 * pause, 1000)) {
    signal?.throwIfAborted();
    const state = await deleted(node, position, { now, erased, backup });
    const reasons = state.waiting.map((waiting) => `node ${waiting.node}: ${waiting.reason}`);
    if (erased && !state.erasedDone) reasons.push(`the archive: ${state.erasedReason}`);
    if (backup && !state.backupDone) reasons.push(`the archive: ${state.backupReason}`);
    if (state.done && reasons.length === 0) return state;
    if (performance.now() - began > quietMax) node.mistakes.warn(`awaitDeleted has waited for a minute, and goes on; ${reasons.join(', ')}`);
    await node.pause(pause);
  }
}

export async function deleted(node: Connection, position: string, { now, erased, backup }: DeletedOptions): Promise<Deletion> {
  const words = [...(now ? ['NOW'] : []), ...(erased ? ['ERASED'] : []), ...(backup ? ['BACKUP'] : [])];
  const reply = await node.ask<DeletionReply>(['EDELETED', position, ...words]);
  const deletion: Deletion = { done: reply.done, waiting: reply.nodes.filter((n) => !n.done).map((n) => ({ node: n.node, reason: n.reason.toString() })) };
  if (reply.backup_done !== undefined) deletion.backupDone = reply.backup_done;
  if (reply.backup_reason) deletion.backupReason = reply.backup_reason.toString();
  if (reply.erased_done !== undefined) deletion.erasedDone = reply.erased_done;
  if (reply.erased_reason) deletion.erasedReason = reply.erased_reason.toString();
  if (reply.backup_versions) deletion.backupVersions = true;
  return deletion;
}

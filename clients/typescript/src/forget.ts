/** The commands that delete, and their replies. Each may be sent twice: that ends as if only the second had been carried out. */
import type { Connection } from './connection.js';
import { keyed, type Keyed } from './event.js';
import { checkOptions } from './options.js';

/** The name of an event that has lost its content. */
export const ERASED = '$erased';

/** How many of the last events of a stream stay, or the version before which all are deleted. */
export type Trim = ({ keep: number; before?: never } | { before: number; keep?: never }) & Keyed;

/** What `trim` has left of a stream. `count` events were deleted by its last try. `position` is for `deleted`. */
export type Trimmed = { firstVersion: number; count: number; position: string };

/** The event that `erase` has taken the content of. `position` is for `deleted`. */
export type Erased = { stream: string; version: number; position: string };

/**
 * Whether what was deleted has left the files of all nodes. `waiting` has the others. If the server has an archive,
 * `backupDone` says the same of that, and `backupReason` why it is not done.
 */
export type Deletion = { done: boolean; waiting: { node: number; reason: string }[]; backupDone?: boolean; backupReason?: string };

type DeletionReply = { done: boolean; nodes: { node: number; done: boolean; reason: Buffer }[]; backup_done?: boolean; backup_reason?: Buffer | null };

export async function trim(node: Connection, stream: string, what: Partial<Trim> = {}): Promise<Trimmed> {
  const { keep, before } = what;
  if ((keep === undefined) === (before === undefined)) throw new TypeError('trim takes either { keep }, how many of the last events stay, or { before }, a version');
  if ((what as { dryRun?: unknown }).dryRun) throw new TypeError('trim has no dry run, and would delete: version and firstVersion say what a stream has');
  checkOptions(node.mistakes.strict, 'trim', what, ['keep', 'before', 'partitionKey']);
  const limit = keep === undefined ? ['MINVERSION', before!] : ['MAXLEN', keep];
  const reply = await node.ask<{ first_version: number; trimmed: number; position: Buffer }>(['ETRIM', stream, ...limit, ...keyed(what)]);
  return { firstVersion: reply.first_version, count: reply.trimmed, position: reply.position.toString() };
}

export async function erase(node: Connection, id: string): Promise<Erased> {
  const reply = await node.ask<{ stream_id: Buffer; stream_version: number; position: Buffer }>(['EERASE', id]);
  return { stream: reply.stream_id.toString(), version: reply.stream_version, position: reply.position.toString() };
}

export async function deleted(node: Connection, position: string, now: boolean, backup: boolean): Promise<Deletion> {
  const reply = await node.ask<DeletionReply>(['EDELETED', position, ...(now ? ['NOW'] : []), ...(backup ? ['BACKUP'] : [])]);
  const deletion: Deletion = { done: reply.done, waiting: reply.nodes.filter((n) => !n.done).map((n) => ({ node: n.node, reason: n.reason.toString() })) };
  if (reply.backup_done !== undefined) deletion.backupDone = reply.backup_done;
  if (reply.backup_reason) deletion.backupReason = reply.backup_reason.toString();
  return deletion;
}

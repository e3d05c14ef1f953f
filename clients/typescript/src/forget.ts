/** The commands that delete, and their replies. Each may be sent twice: that ends as if only the second had been carried out. */
import { keyed, type Keyed } from './event.js';
import type { Word } from './link.js';
import { checkOptions } from './options.js';

/** The name of an event that has lost its content. */
export const ERASED = '$erased';

/** How many of the last events of a stream stay, or the version before which all are deleted. */
export type Trim = ({ keep: number; before?: never } | { before: number; keep?: never }) & Keyed;

/** What `trim` has left of a stream. `count` events were deleted by its last try. `position` is for `deleted`. */
export type Trimmed = { firstVersion: number; count: number; position: string };

/** The event that `erase` has taken the content of. `position` is for `deleted`. */
export type Erased = { stream: string; version: number; position: string };

/** How much of a stream is kept: `maxAge` counts milliseconds since an event was stored. */
export type Limits = { maxAge?: number | undefined; maxLength?: number | undefined };

/** What `keep` has set. Unless it is `complete`, only some buckets have it, and that call has to be repeated. */
export type Rule = Limits & { prefix: string; complete: boolean };

/** Whether what was deleted has left the files of all nodes. `waiting` has the others. */
export type Deletion = { done: boolean; waiting: { node: number; reason: string }[] };

type Asker = { ask<Reply>(words: Word[]): Promise<Reply> };

export async function trim(node: Asker, stream: string, what: Partial<Trim> = {}): Promise<Trimmed> {
  const { keep, before } = what;
  if ((keep === undefined) === (before === undefined)) throw new TypeError('trim takes either { keep }, how many of the last events stay, or { before }, a version');
  checkOptions('trim', what, ['keep', 'before', 'partitionKey']);
  const limit = keep === undefined ? ['MINVERSION', before!] : ['MAXLEN', keep];
  const reply = await node.ask<{ first_version: number; trimmed: number; position: Buffer }>(['ETRIM', stream, ...limit, ...keyed(what)]);
  return { firstVersion: reply.first_version, count: reply.trimmed, position: reply.position.toString() };
}

export async function erase(node: Asker, id: string): Promise<Erased> {
  const reply = await node.ask<{ stream_id: Buffer; stream_version: number; position: Buffer }>(['EERASE', id]);
  return { stream: reply.stream_id.toString(), version: reply.stream_version, position: reply.position.toString() };
}

export async function keep(node: Asker, prefix: string, limits: Limits): Promise<void> {
  // Without types, a limit under another name would end the rule.
  if (typeof limits !== 'object' || Object.keys(limits).some((name) => name !== 'maxAge' && name !== 'maxLength')) {
    throw new TypeError(`keep takes { maxAge, maxLength }, got ${JSON.stringify(limits)}`);
  }
  const words: Word[] = ['EKEEP', 'PREFIX', prefix];
  if (limits.maxAge !== undefined) words.push('MAXAGE', limits.maxAge);
  if (limits.maxLength !== undefined) words.push('MAXLEN', limits.maxLength);
  await node.ask(words);
}

export async function rules(node: Asker): Promise<Rule[]> {
  const reply = await node.ask<{ prefix: Buffer; max_age: number | null; max_length: number | null; complete: boolean }[]>(['EKEEP']);
  return reply.map((r) => ({ prefix: r.prefix.toString(), maxAge: r.max_age ?? undefined, maxLength: r.max_length ?? undefined, complete: r.complete }));
}

export async function deleted(node: Asker, position: string, now: boolean): Promise<Deletion> {
  const reply = await node.ask<{ done: boolean; nodes: { node: number; done: boolean; reason: Buffer }[] }>(['EDELETED', position, ...(now ? ['NOW'] : [])]);
  return { done: reply.done, waiting: reply.nodes.filter((n) => !n.done).map((n) => ({ node: n.node, reason: n.reason.toString() })) };
}

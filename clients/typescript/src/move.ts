/** Moves a consumer group to another position. */
import type { Connection } from './connection.js';
import type { Word } from './link.js';
import { checkFlag, checkOptions } from './options.js';
import { checkStart } from './position.js';

/**
 * `from` is a position, `START`, `LATEST`, or `since(time)` for the jobs that became due at that time or later.
 * `again` names a run: the repeated jobs get that `run` and another `idempotencyKey`, so that `once` stores their
 * events anew. Such a move gives up no job. `discard` gives up the parked events, which otherwise stay.
 */
export type Move = { from: string; again?: string | undefined; discard?: boolean | undefined };

/** How many jobs a move would repeat and skip, and how many are parked. With `more`, a bucket has stopped counting. */
export type MovePreview = { repeated: number; skipped: number; parked: number; more: boolean };

export async function move(
  connection: Connection, group: string, what: Move & { dryRun?: boolean | undefined },
): Promise<MovePreview | undefined> {
  checkOptions('moveGroup', what, ['from', 'again', 'discard', 'dryRun']);
  const { from, again, discard, dryRun } = what;
  checkStart(from);
  // A position that is missing must not repeat all jobs.
  if (typeof from !== 'string' || from === '') {
    throw new TypeError('moveGroup needs from: a position, START, LATEST or since(time)');
  }
  checkFlag('discard', discard);
  checkFlag('dryRun', dryRun);
  const words: Word[] = ['EGROUP', 'MOVE', group, 'FROM', ...from.split(' ')];
  if (again !== undefined) words.push('AGAIN', again);
  if (discard) words.push('DISCARD');
  if (dryRun) {
    const { repeated, skipped, parked, more } = await connection.ask<MovePreview>([...words, 'DRYRUN']);
    return { repeated, skipped, parked, more };
  }
  await connection.askRaw(words, false); // a second try would repeat the jobs that were done since the first
  return undefined;
}

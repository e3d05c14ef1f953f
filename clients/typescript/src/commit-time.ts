/** Finds the version that a stream had at a commit time. */
import type { Connection } from './connection.js';
import { IncompleteHistory, SierraError } from './errors.js';
import { keyed, type Stored } from './event.js';
import type { Source } from './history.js';
import type { Word } from './link.js';

const timeMin = 1e11; // a time before 1973 probably counts seconds
const timeMax = 2 ** 48 - 2; // the last one after which a node can search
const roundsMax = 3; // of a search that a trim or a change of commit times disturbs

type Reply = { events: Stored[]; has_more: boolean; position: Buffer; first_version?: number };

export function checkCommitTime(time: Date): void {
  if (time.getTime() >= timeMin && time.getTime() <= timeMax) return;
  throw new SierraError(`INVALIDARG at has got the time ${time.toUTCString()}: pass a Date from 1973 on, and check ` +
    'that it was made from milliseconds');
}

/** The result is -1 if the stream had no event at that time. */
export async function versionAt(connection: Connection, source: Source, time: number): Promise<number> {
  for (let round = 0; round < roundsMax; round++) {
    const version = await search(connection, source, time);
    if (version !== undefined) return version;
  }
  throw withoutCommitTime(`the commit times of the stream "${source.stream}" keep changing`);
}

/**
 * It checks the events on both sides of the time, because a node goes by timestamps where it has no commit times. The
 * result is undefined if the stream has changed between the reads.
 */
async function search(connection: Connection, source: Source, time: number): Promise<number | undefined> {
  const scan = (from: Word, to: Word) =>
    connection.read<Reply>(['ESCAN', source.stream, from, to, 'COUNT', 1, ...keyed(source)], source);
  const { events: [last], first_version: firstVersion = 0 } = await scan('+', '-');
  if (!last && firstVersion > 0) throw trimmed(source, firstVersion);
  if (!last) return -1;
  if (last.commit_time !== undefined && last.commit_time <= time) return last.stream_version;
  const later = await firstAfter(connection, source, time);
  // If the node finds no later event, the last one either lacks a commit time, or has changed.
  if (commitTimeOf(later ?? last) <= time || !later) return undefined;
  const version = later.stream_version - 1;
  if (version < 0) return version;
  const { events: [before] } = await scan(version, version);
  if (!before) throw trimmed(source, later.stream_version);
  return commitTimeOf(before) <= time ? version : undefined;
}

async function firstAfter(connection: Connection, source: Source, time: number): Promise<Stored | undefined> {
  for (let from: Word[] = ['TIME', time + 1]; ; ) {
    const words = ['EREAD', source.stream, 'FROM', ...from, 'COUNT', 1, ...keyed(source)];
    const page: Reply = await connection.read(words, source);
    if (page.events.length > 0 || !page.has_more) return page.events[0];
    from = [page.position];
  }
}

function commitTimeOf(e: Stored): number {
  if (e.commit_time !== undefined) return e.commit_time;
  throw withoutCommitTime(`version ${e.stream_version} of the stream "${e.stream_id.toString()}" has no commit time, ` +
    "usually because it was imported, or is older than the store's commit times");
}

const withoutCommitTime = (what: string): SierraError =>
  new SierraError(`UNAVAILABLE ${what}: load it by version; or, if \`sierradb status\` reports a doubt about the ` +
    'clocks, try again when that has ended');

const trimmed = ({ stream }: Source, firstVersion: number): IncompleteHistory =>
  new IncompleteHistory(`the events of the stream "${stream}" before version ${firstVersion} are trimmed with their ` +
    'commit times', 'load it at a later time, or by version');

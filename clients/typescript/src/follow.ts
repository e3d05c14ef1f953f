/** The loop that reads page after page from a position on. */
import { SierraError } from './errors.js';
import type { Undecoded } from './event.js';
import type { Word } from './link.js';
import { eventsOf, type Reply } from './page.js';
import { SINCE } from './position.js';
import type { Selected, Selection } from './selection.js';

/**
 * What to read in pages. With `untilEnd` the loop ends when it has had all; `signal` ends it, too.
 *
 * With `onLost`, the loop goes on from a position whose events a restore or a recovery has removed. The callback gets the first
 * lost sequence of each affected partition, and must discard what the program has from there on; the loop waits for it.
 * If the program ends before it has stored a later position, the callback runs again at its next start.
 */
export type Paging = Selected & { untilEnd?: boolean; signal?: AbortSignal; onLost?: (from: Map<number, number>) => unknown };

/** What to follow. `onPassed` gets the position if that has moved without an event; the loop waits for it. */
export type Following = Paging & { onPassed?: (position: string) => unknown };

/** A position: before all events. */
export const START = '0';

/** A position: behind all that is there. */
export const LATEST = 'latest';

/** A page whose events are not yet decoded. `passed` says that its position is not that of an event or of the page before. */
export type Batch = { events: Undecoded[]; position: string; more: boolean; passed: boolean };

/** Whether each event of a page has its own position, and its own copy of its bytes. */
export type Form = { positions: boolean; copies: boolean };

type Node = { ask<Answer>(words: Word[]): Promise<Answer> };

const count = 1000; // events that are asked for at once

/** The pages after a position. */
export async function* behind(node: Node, position = '', what: Paging & Selection, { positions, copies }: Form): AsyncGenerator<Batch> {
  const { stream = '', untilEnd = false, command, filter, picks } = what;
  let at = position || '0';
  if (typeof at === 'object' && !Buffer.isBuffer(at)) throw new TypeError('the position comes before the options: follow(undefined, { prefix }) starts at the beginning');
  if (at === LATEST || `${at}`.startsWith(SINCE)) {
    at = await positionAt(node, command, ...at.split(' ')); // a lost connection must not move it
  } else if (stream && Number(at) > 0) {
    at = yield* behindVersion(node, command, Number(at), copies);
  } else if (stream && at === '0') {
    const home = what.partitionKey || `{${stream}}`;
    at = await positionAt(node, ['EPREAD', home.includes(',') ? '*' : `${home},${home}`], '0');
  }
  // With BLOCK, a node answers in time however many trimmed events it has to pass over.
  const options = ['COUNT', count, 'BLOCK', untilEnd ? 1 : 2000];
  const packed = positions ? ['PACKED', 'WITHPOSITIONS'] : ['PACKED'];
  for (let more = false; ; ) {
    let reply: Reply;
    try {
      reply = await node.ask([...command, 'FROM', at, ...options, ...filter, ...packed]);
    } catch (e) {
      if (!(e instanceof SierraError && e.code === 'WRONGPOS' && what.onLost)) throw e;
      const { from, position } = await lostOf(node, [...command, 'FROM', at, ...filter], e);
      await what.onLost(from);
      [at, more] = [position, true];
      yield { events: [], position, more, passed: true };
      continue;
    }
    const all = eventsOf(reply, copies);
    const events = picks ? all.filter(picks) : all;
    const end = reply.position.toString();
    const passed = end !== (events.at(-1)?.position ?? at);
    // A program that goes by the `more` of pages has to learn that the loop has caught up.
    if (events.length > 0 || passed || (more && !reply.has_more)) yield { events, position: end, more: reply.has_more, passed };
    [at, more] = [end, reply.has_more];
    if (untilEnd && !more) return;
  }
}

/** Asks what is lost of the position that a read was refused for, and where to go on. */
async function lostOf(node: Node, read: Word[], refusal: SierraError): Promise<{ from: Map<number, number>; position: string }> {
  type Resumed = { position: Buffer; lost: { partition_id: number; sequence: number }[] };
  const reply = await node.ask<Resumed>([...read, 'COUNT', 0, 'RESUME']);
  if (reply.lost.length === 0) throw refusal;
  return { from: new Map(reply.lost.map((lost) => [lost.partition_id, lost.sequence])), position: reply.position.toString() };
}

const positionAt = async (node: Node, command: Word[], ...from: string[]): Promise<string> =>
  (await node.ask<Reply>([...command, 'FROM', ...from, 'COUNT', 0])).position.toString();

/**
 * The events of a stream from a version on, which is what programs have stored that began without positions. The last event has
 * a position, which is returned, too. `command` is EREAD for the stream.
 */
async function* behindVersion(node: Node, command: Word[], next: number, copies: boolean): AsyncGenerator<Batch, string> {
  const [, stream, ...key] = command;
  for (;;) {
    const reply = await node.ask<Reply>([...command, 'FROM', next, 'COUNT', count, 'PACKED']);
    const position = await positionAt(node, command, LATEST);
    const end = ((await node.ask<number | null>(['ESVER', stream!, ...key])) ?? -1) + 1;
    if (next > end) throw new SierraError(`WRONGPOS version ${next} of stream ${String(stream)} was not there yet, it ends before ${end}: it may have been restored`);
    const events = eventsOf(reply, copies);
    const last = events.at(-1);
    next = Math.max(next, reply.first_version ?? 0, (last?.version ?? -1) + 1);
    const caughtUp = !reply.has_more && next === end;
    for (const e of events) e.position = caughtUp && e === last ? position : `${e.version + 1}`;
    if (last) yield { events, position: last.position, more: !caughtUp, passed: false };
    if (caughtUp) return position;
  }
}

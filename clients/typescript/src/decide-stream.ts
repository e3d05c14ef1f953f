import type { SierraDB } from './client.js';
import type { Connection } from './connection.js';
import type { Decider } from './decide.js';
import { SierraError, WrongVersion } from './errors.js';
import type { Event, Events, Keyed, New } from './event.js';
import type { Strictness } from './mistakes.js';
import { checkCallback, checkOptions } from './options.js';
import { transaction, type Appended } from './transaction.js';

export async function decideStream<E extends Events>(
  db: SierraDB<E>, connection: Connection, patience: number, stream: string, decider: Decider<E>, options: Keyed & Strictness,
): Promise<Appended | undefined> {
  checkCallback('decider', decider ?? false);
  checkOptions(true, 'decideStream', options, ['partitionKey', 'strict']);
  const { partitionKey } = options;
  let version: number | undefined;
  let deadline = Infinity;
  for (let pause = 0; ; pause = Math.min(Math.max(2 * pause, 10), 1000)) {
    const history: Event<E>[] = [];
    for await (const e of db.read(stream, 0, options)) history.push(e);
    version = history.at(-1)?.version ?? version;
    const returned = await decider(history);
    if (returned === undefined) connection.mistakes.report('the decider has returned undefined, so nothing is appended; return its events, or return [] for none', options);
    const decision: New<E>[] = [returned ?? []].flat(); // without types, one event may stand alone
    if (decision.length === 0) return undefined;
    try {
      return await transaction(connection, expecting(stream, partitionKey, version, decision), ['WITHPOSITION'], undefined, undefined, options);
    } catch (e) {
      if (!(e instanceof WrongVersion) || performance.now() > deadline) throw e;
      // A read does not show the version of a stream whose events were all deleted.
      const current = await db.version(stream, { partitionKey });
      if (current === version) throw e; // it is about another stream of the decision
      version = current;
    }
    deadline = Math.min(deadline, performance.now() + patience);
    if (pause > 0) await connection.pause((pause * (1 + Math.random())) / 2); // so that rivals don't meet again
  }
}

/**
 * The decision, with the events of the stream bound to the versions after `version`. Each of them has an expectation, because
 * append.strict_versioning demands that.
 */
function expecting<E extends Events>(stream: string, partitionKey: string | undefined, version: number | undefined, decision: New<E>[]): New<E>[] {
  if (!decision.some((e) => e.stream === stream)) {
    throw new SierraError(`INVALIDARG no event of the decision is of the stream "${stream}", so its version can't be checked: correct the stream of the events`);
  }
  return decision.map((e, i) => {
    if (e.partitionKey && e.partitionKey.toLowerCase() !== partitionKey?.toLowerCase()) {
      throw new SierraError(`INVALIDARG event ${i} has a partition key of its own: give the key to decideStream`);
    }
    if (e.stream !== stream) return { ...e, partitionKey };
    if ('expected' in e && e.expected !== 'any') {
      throw new SierraError(`INVALIDARG event ${i} has an expected version, which decideStream sets itself: leave it out`);
    }
    const expected = version;
    version = (version ?? -1) + 1;
    return { ...e, partitionKey, expected };
  });
}

import { load, type Aggregate, type Loaded } from './aggregate.js';
import { decisionOf, type Decider, type Deciding } from './decide.js';
import { IncompleteHistory, SierraError, WrongVersion } from './errors.js';
import { keyed, type Event, type Events, type Keyed } from './event.js';
import { checkGuarded } from './guards.js';
import { visitHistory, type Source } from './history.js';
import { checkCallback, checkFlag, checkOptions } from './options.js';
import type { Prepared } from './prepare.js';
import { checkStream } from './selection.js';
import { transaction, type Appended, type Writer } from './transaction.js';

/** `Input` is the state of the aggregate if there is one, and otherwise the array of events. */
export async function decideStream<E extends Events, Input>(
  writer: Writer, stream: string, decider: Decider<E, Input>, options: Keyed & Deciding & { aggregate?: Aggregate<Input, E> },
): Promise<Appended | undefined> {
  const { connection, patience } = writer;
  checkCallback('decider', decider ?? false);
  checkOptions('decideStream', options, ['aggregate', 'partitionKey', 'allowDeleted', 'strict']);
  checkFlag('allowDeleted', options.allowDeleted);
  const hasAggregate = 'aggregate' in options;
  if (hasAggregate && options.allowDeleted) {
    throw new TypeError('with an aggregate, allowDeleted is an option of the aggregate, whose snapshots depend on it');
  }
  const how = { strict: options.strict, allowDeleted: options.allowDeleted };
  checkStream(connection.mistakes, stream, how);
  const source = { stream, partitionKey: options.partitionKey };
  let deadline = Infinity;
  for (let pause = 0; ; pause = Math.min(Math.max(2 * pause, 10), 1000)) {
    const { state, version } = await (hasAggregate ? load(writer, source, options.aggregate!, true, how) : historyOf<E>(writer, source, how));
    checkVersion(stream, version, options.aggregate?.version);
    const decision = decisionOf(connection.mistakes, await decider(state as Input), how);
    if (decision.length === 0) return undefined;
    const events = expecting(stream, source.partitionKey, version, decision);
    checkGuarded(events, () => false, how);
    try {
      return await transaction(writer, events, ['WITHPOSITION']);
    } catch (e) {
      if (!(e instanceof WrongVersion) || performance.now() > deadline) throw e;
      const current = await connection.read<number | null>(['ESVER', stream, ...keyed(source)], source);
      if ((current ?? undefined) === version) throw e; // it is about another stream of the decision
    }
    deadline = Math.min(deadline, performance.now() + patience);
    if (pause > 0) await connection.pause((pause * (1 + Math.random())) / 2); // so that rivals don't meet again
  }
}

/** Fails as an append would, if the aggregate is a result of `at` and the stream is elsewhere. */
function checkVersion(stream: string, version: number | undefined, wanted: number | undefined): void {
  if (wanted === undefined || wanted === version) return;
  const error = new WrongVersion(`WRONGVER the stream "${stream}" is ${version === undefined ? 'empty' : `at version ${version}`}, and not at version ${wanted}`);
  throw Object.assign(error, { current: version });
}

async function historyOf<E extends Events>(writer: Writer, source: Source, how: Deciding): Promise<Loaded<Event<E>[]>> {
  const state: Event<E>[] = [];
  const onDeleted = (what: string) => {
    if (!how.allowDeleted) throw new IncompleteHistory(what, 'pass { allowDeleted: true }');
  };
  const version = (await visitHistory<E>(writer.connection, source, { onEvent: (e) => state.push(e), onDeleted }))!;
  return { state, version: version < 0 ? undefined : version };
}

/**
 * Binds the events of the stream in a decision to the versions after `version`. Each of them has an expectation,
 * because append.strict_versioning demands that.
 */
function expecting(
  stream: string, partitionKey: string | undefined, version: number | undefined, decision: Prepared[],
): Prepared[] {
  if (!decision.some((e) => e.stream === stream)) {
    throw new SierraError(`INVALIDARG no event of the decision is of the stream "${stream}", so its version can't be checked: correct the stream of the events`);
  }
  return decision.map((e, i) => {
    if (e.partitionKey && e.partitionKey.toLowerCase() !== partitionKey?.toLowerCase()) {
      throw new SierraError(`INVALIDARG event ${i} has a partition key of its own: give the key to decideStream`);
    }
    if (e.stream !== stream) return Object.assign(e, { partitionKey });
    if ('expected' in e && e.expected !== 'any') {
      throw new SierraError(`INVALIDARG event ${i} has an expected version, which decideStream sets itself: leave it out`);
    }
    const expected = version;
    version = (version ?? -1) + 1;
    return Object.assign(e, { partitionKey, expected });
  });
}

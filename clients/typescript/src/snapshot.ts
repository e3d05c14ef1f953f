/** The snapshots of aggregates. clients/cases/README.md specifies their bytes, which all clients share. */
import { jsonOf, roundTrip, type Codec } from './codec.js';
import type { Connection } from './connection.js';
import { keepsRules } from './difference.js';
import { summaryOf } from './error-text.js';
import { refusal, SierraError, WrongVersion } from './errors.js';
import type { Stored } from './event.js';
import { trim, type Trimmed } from './forget.js';
import type { Anchor, Source } from './history.js';
import type { Word } from './link.js';
import type { Mistakes } from './mistakes.js';
import { appendNotice } from './notice.js';
import { hasHashTag } from './selection.js';
import { checkShape, isCopyOf } from './state.js';
import { appendOne } from './transaction.js';
import { bytesOf, fieldsOf, quoted, valueOf } from './values.js';
import { readWhole } from './whole-read.js';

/** A state, and the last event in it. `inexact` is the part that the writer of a stored snapshot has seen come back changed. */
export type Snapshot = { state: unknown; last: Anchor; inexact?: string };

/**
 * The stream of snapshots as it was read. `snapshot` is the last one of the wanted revision if that is recent and fits, and
 * `expected` the version of the stream. `other` is the revision of a recent snapshot, if none has the wanted one.
 */
export type Snapshots = { snapshot?: Snapshot | undefined; expected: number | 'empty'; other?: string };

/** What decides whether an aggregate can use a snapshot. `ignored` has the names that its evolver ignores. */
type Form = { revision: string; codec: Codec<unknown> | undefined; ignored: string[]; isTrusted: boolean };

type Scanned = { events: Stored[]; first_version?: number };

const name = 'Snapshot';
const recent = 4; // among so many snapshots a load looks for its revision, since two take turns during a deployment
// The user lacks the right, the id of the stream is too long, or the snapshot is corrupt.
const unreadable = ['NOPERM', 'INVALIDARG', 'READERR'];
const streamIdMax = 255; // bytes

const streamOf = ({ stream }: Source): string => (hasHashTag(stream) ? `snapshot-${stream}` : `snapshot-{${stream}}`);

// With one key, no restore leaves a snapshot ahead of its events.
const partitionKeyOf = ({ stream, partitionKey }: Source): string => partitionKey || `{${stream}}`;
const keyWords = (source: Source): Word[] => ['PARTITION_KEY', partitionKeyOf(source)];

/** The revision as it is stored. A state that may lack deleted events must not reach an aggregate that refuses those. */
export const revisionOf = (revision: string, allowDeleted: boolean): string => (allowDeleted ? `${revision}+allow-deleted` : revision);

/** The JSON of a state, and whether it comes back exactly. It throws if the state would not come back equal. */
export function payloadOf(state: unknown, what: string, codec: Codec<unknown> | undefined): { data: Buffer; isExact: () => boolean } {
  const trip = codec && roundTrip(codec, state, what);
  if (trip) return { data: Buffer.from(trip.text), isExact: () => trip.isSame && keepsRules(state, trip.decoded) };
  const payload = Buffer.from(bytesOf(state, what));
  if (state instanceof Uint8Array || !isCopyOf(state, valueOf(payload))) {
    throw refusal(`${what} does not come back from JSON as it is: with snapshots, a state has no Date, small bigint or instance of a class, ` +
      'unless snapshot.codec converts it');
  }
  return { data: payload, isExact: () => true };
}

/** The result is undefined if the snapshots can't be read. They only save time, so that is no error. */
export async function readSnapshots(connection: Connection, source: Source, form: Form): Promise<Snapshots | undefined> {
  let stored: Snapshots | undefined;
  let start: Word = '+';
  try {
    for (let i = 0; i < recent; i++) {
      const words: Word[] = ['ESCAN', streamOf(source), start, '-', 'COUNT', 1, ...keyWords(source)]; // a snapshot may be large
      const { events: [e], first_version: first } = await connection.read<Scanned>(words, source);
      stored ??= { expected: e?.stream_version ?? (first ? first - 1 : 'empty') };
      if (e?.event_name.toString() !== name) break; // Reset and $erased hide older snapshots
      const found = fieldsOf(valueOf(e.metadata))?.revision;
      if (found === form.revision) {
        const snapshot = lacksEvents(connection, e, form) ? undefined : decoded(connection, snapshotOf(e, source), form);
        return { snapshot, expected: stored.expected };
      }
      stored.other = typeof found === 'string' ? found : '';
      if (!stored.other || e.stream_version === 0) break;
      start = e.stream_version - 1;
    }
  } catch (e) {
    if (!(e instanceof SierraError && unreadable.includes(e.code))) throw e;
    connection.mistakes.warn(`a snapshot can't be read, so the whole stream is read; "${streamOf(source)}": ${e.message}`);
  }
  return stored;
}

/** Whether the writer of a snapshot has ignored a type that the reader does not ignore. */
function lacksEvents(connection: Connection, e: Stored, { revision, ignored: own }: Form): boolean {
  const ignored = fieldsOf(valueOf(e.metadata))?.ignored;
  const lacking = Array.isArray(ignored) ? ignored.filter((one: string) => !own.includes(one)) : [];
  if (lacking.length === 0) return false;
  connection.mistakes.warn(`the writer of a snapshot of "${revision}" has ignored ${lacking.join(', ')}, so the whole stream is read; change the revision`);
  return true;
}

function snapshotOf(e: Stored, source: Source): Snapshot | undefined {
  const { stream, version, id, inexact } = fieldsOf(valueOf(e.metadata)) ?? {};
  if (stream !== source.stream) return undefined;
  if (typeof version !== 'number' || !Number.isSafeInteger(version) || version < 0 || typeof id !== 'string') return undefined;
  const state = valueOf(e.payload);
  return state === undefined || Buffer.isBuffer(state) ? undefined : { state, last: { version, id }, inexact: typeof inexact === 'string' ? inexact : '' };
}

function decoded(connection: Connection, snapshot: Snapshot | undefined, { revision, codec }: Form): Snapshot | undefined {
  if (!snapshot || !codec) return snapshot;
  try {
    const fields = new Set(pathsOf(snapshot.state));
    const state = readWhole(codec, snapshot.state, () => false);
    // A default would stand in for the effects of all earlier events.
    if (pathsOf(jsonOf(codec, state, 'state')).some((path) => !fields.has(path))) throw new TypeError('a new field');
    return { ...snapshot, state };
  } catch {
    connection.mistakes.warn(`a snapshot does not fit the codec of its state, so the whole stream is read (revision "${revision}"); change the revision`);
    return undefined;
  }
}

/** The paths of all fields in parsed JSON. */
function pathsOf(json: unknown): string[] {
  if (typeof json !== 'object' || json === null) return [];
  return Object.entries(json).flatMap(([key, value]) => [key, ...pathsOf(value).map((path) => `${key}.${path}`)]);
}

export function warnOfInexact(mistakes: Mistakes, part: string, revision: string): void {
  mistakes.warn(`${part} of "${revision}" does not come back from a snapshot as it is, so loads read all events, and fail if some are ` +
    'deleted; correct the state or its codec: store a Map or a Set as an unsorted array, and keep the text of an ' +
    'object whose copy only its own equals accepts. If no result depends on the change, give the aggregate ' +
    'trustSnapshots: true, at the risk of wrong states without a warning');
}

/** A failure only warns. WRONGVER is none: another client has just written a snapshot. */
export async function writeSnapshot(
  connection: Connection, source: Source, { revision, codec, ignored, isTrusted }: Form, { state, last }: Snapshot, { expected, other }: Snapshots,
): Promise<void> {
  try {
    const payload = payloadOf(state, 'state', codec);
    checkShape(state);
    // An inexact snapshot is stored all the same, because a later release may trust it.
    const isExact = payload.isExact();
    if (!isExact && !isTrusted) warnOfInexact(connection.mistakes, 'state', revision);
    const more = (isExact ? '' : ',"inexact":"state"') + (ignored.length > 0 ? `,"ignored":[${ignored.map((one) => quoted(one)).join()}]` : '');
    const metadata = Buffer.from(`{"stream":${quoted(source.stream)},"revision":${quoted(revision)},"version":${last.version},"id":"${last.id}"${more}}`);
    const snapshot = { stream: streamOf(source), name, payload: payload.data, metadata, expected };
    await appendOne(connection, snapshot, { stream: snapshot.stream, partitionKey: partitionKeyOf(source) });
    if (other) {
      connection.mistakes.warn('the last snapshots were of another revision; that is expected once for each stream after a new revision, ' +
        `and otherwise let retention keep ${recent} snapshots: "${streamOf(source)}" had "${other}", and now has "${revision}"`);
    }
  } catch (e) {
    if (e instanceof WrongVersion || connection.closed) return;
    const { mistakes } = connection;
    mistakes.warn(`a snapshot can't be written, so loads get slower (revision "${revision}"); ` +
      `"${streamOf(source)}": ${summaryOf(e, mistakes.logErrorTexts)}`);
  }
}

/** The append makes the expected version of every decision that is under way wrong. */
export async function eraseSnapshots(connection: Connection, source: Source): Promise<Trimmed> {
  // This deletes nothing, but fails for a wrong stream or key, which would leave the real snapshots.
  const { position } = await trim(connection, source.stream, { before: 0, partitionKey: source.partitionKey });
  const stream = streamOf(source);
  if (Buffer.byteLength(stream) > streamIdMax) return { firstVersion: 0, count: 0, position }; // no snapshot can exist
  await appendNotice(connection, { stream, partitionKey: partitionKeyOf(source) }, 'Reset');
  return trim(connection, stream, { keep: 0, erase: true, partitionKey: partitionKeyOf(source) });
}

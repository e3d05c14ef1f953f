/**
 * Snapshots have streams of their own, so they outlive the events that a policy expires. Whichever of the two comes second causes a
 * warning. The reads for it make no call fail, since the user may lack the rights for them.
 */
import type { Connection } from './connection.js';
import { hasHashTag } from './selection.js';

export const snapshotsOf = (stream: string): string => (hasHashTag(stream) ? `snapshot-${stream}` : `snapshot-{${stream}}`);

const kindsMax = 100;

/** Checks the first snapshot of each kind. That is a revision, and a stream id up to its first hyphen. */
export async function checkNewSnapshot(node: Connection, stream: string, revision: string): Promise<void> {
  const [kind, seen] = [`${stream.split('-', 1)[0]!}-${revision}`, node.mistakes.snapshotKinds];
  if (seen.has(kind) || seen.size === kindsMax) return;
  seen.add(kind);
  await checkSnapshotsExpire(node, [stream]);
}

/** Checks some of the streams of a new policy that have snapshots. */
export async function checkSnapshotsUnder(node: Connection, prefix: string): Promise<void> {
  const streams: string[] = [];
  for (const [before, after] of [['snapshot-{', '}'], ['snapshot-', '']] as const) {
    const page = await node.ask<{ streams: { stream_id: Buffer }[] }>(['ESTREAMS', 'PREFIX', before + prefix, 'COUNT', 100]).catch(() => undefined);
    for (const listed of page?.streams ?? []) {
      const id = listed.stream_id.toString();
      const stream = id.slice(before.length, id.length - after.length);
      if (snapshotsOf(stream) === id) streams.push(stream);
    }
  }
  if (streams.length > 0) await checkSnapshotsExpire(node, streams);
}

/** Takes streams that have snapshots. */
async function checkSnapshotsExpire(node: Connection, streams: string[]): Promise<void> {
  type Listed = { prefix: Buffer | null; stream: Buffer | null; max_age: number | null };
  const policies = await node.ask<Listed[]>(['EKEEP', 'LIST']).catch(() => []);
  const expires = (id: string) => policies.some((p) => p.max_age && (p.stream ? id === String(p.stream) : id.startsWith(String(p.prefix))));
  const stream = streams.find((id) => expires(id) && !expires(snapshotsOf(id)));
  if (stream === undefined) return;
  node.mistakes.warn(`the events of a stream expire, but its snapshots keep their data for ever; give "${snapshotsOf(stream)}" a policy with maxAge, ` +
    'too, by a prefix that covers only the snapshots of streams that expire');
}

/** The state of a cluster, as ECLUSTER STATE reports it. Times are in milliseconds. What is not known is undefined. */
import type { Word } from './link.js';

/** A cluster as the node with the index `node` sees it. `nodes` lacks removed nodes, so go by their `index`. */
export type Cluster = {
  node: number;
  nodes: ClusterNode[];
  buckets: ClusterBucket[];
  /** The target replication factor. */
  factor: number;
  /** No replica is moving or about to move. */
  settled: boolean;
  /** Why moves are blocked. */
  waiting: string[];
};

/** A node of a cluster. */
export type ClusterNode = {
  index: number;
  /** 'up', 'lost', 'stopped' or 'unheard'. */
  state: string;
  /** 'joining', 'active', 'draining' or 'drained'. */
  role: string;
  id: string | undefined;
  /** For clients. */
  address: string | undefined;
  version: string | undefined;
  /** Its uptime at the last contact, and the time since that contact. */
  up: number | undefined;
  heard: number | undefined;
  /** Why it is unreachable. */
  reason: string | undefined;
  /** How many buckets it leads. */
  leads: number;
  /** The number and size of the replicas that it holds or is receiving. */
  copies: number;
  bytes: number;
  freeBytes: number | undefined;
};

/** A bucket, with its leader and its replicas. */
export type ClusterBucket = {
  bucket: number;
  /** 'ok', 'full', 'read_only', 'damaged' or 'unavailable'. */
  state: string;
  leader: number | undefined;
  leaderFor: number | undefined;
  term: number;
  /** For the last change of leader. */
  reason: string | undefined;
  replicas: ClusterReplica[];
  move: ClusterMove | undefined;
};

/** A bucket on one node. It lacks `entriesBehind` committed transactions, none of them older than `behind`. */
export type ClusterReplica = { node: number; state: string; entriesBehind: number | undefined; behind: number | undefined };

/** A replica that is being filled. `from` is undefined for an additional one. */
export type ClusterMove = { from: number | undefined; to: number; reason: string; bytes: number; bytesDone: number };

type Fields = Record<string, unknown>;

const number = (value: unknown) => (value ?? undefined) as number | undefined;
const text = (value: unknown) => (value as Buffer | string | null | undefined)?.toString();

export async function clusterOf(node: { ask<Reply>(words: Word[]): Promise<Reply> }): Promise<Cluster> {
  const s = await node.ask<Fields & { nodes: Fields[]; buckets: Fields[]; waiting: Buffer[] }>(['ECLUSTER', 'STATE']);
  return {
    node: Number(s.node),
    nodes: s.nodes.map(nodeOf),
    buckets: s.buckets.map(bucketOf),
    factor: Number(s.factor),
    settled: Boolean(s.settled),
    waiting: s.waiting.map(String),
  };
}

const nodeOf = (n: Fields): ClusterNode => ({
  index: Number(n.node),
  state: String(n.state),
  role: String(n.role),
  id: text(n.node_id),
  address: text(n.address),
  version: text(n.version),
  up: number(n.up_ms),
  heard: number(n.heard_ms),
  reason: text(n.reason),
  leads: Number(n.leads),
  copies: Number(n.copies),
  bytes: Number(n.bytes),
  freeBytes: number(n.free_bytes),
});

const bucketOf = (b: Fields): ClusterBucket => ({
  bucket: Number(b.bucket),
  state: String(b.state),
  leader: number(b.leader),
  leaderFor: number(b.leader_ms),
  term: Number(b.term),
  reason: text(b.reason),
  replicas: (b.replicas as Fields[]).map(replicaOf),
  move: b.move ? moveOf(b.move as Fields) : undefined,
});

const replicaOf = (r: Fields): ClusterReplica => ({
  node: Number(r.node),
  state: String(r.state),
  entriesBehind: number(r.entries_behind),
  behind: number(r.behind_ms),
});

const moveOf = (m: Fields): ClusterMove => ({
  from: number(m.from),
  to: Number(m.to),
  reason: String(m.reason),
  bytes: Number(m.bytes),
  bytesDone: Number(m.bytes_done),
});

/**
 * Has the streams of the buckets that the usual node lacks read at their leaders. The order needs nothing from the
 * client: a leader refuses with TOONEW to show an event that the usual node may not have heard of.
 */
import { isIP } from 'node:net';
import { ErrorReply } from 'redis';
import { parseAddresses, textOf, type Address } from './addresses.js';
import { uuidOf, type Target } from './call-order.js';
import { clusterOf, type Cluster } from './cluster.js';
import { codeOf, elsewhere } from './lane.js';
import { Limit } from './limit.js';
import { Lost, type Greeting, type Link, type Word } from './link.js';
import type { Nodes } from './nodes.js';
import { clearTimeout, setTimeout } from './timers.js';

// The state of a cluster costs about as much as a call for each bucket, so a client that reads little does not ask.
const readsPerPartition = 4;
const readsDueMax = 4096;
// Milliseconds.
const leaderPatience = 500; // a cluster replaces a silent leader in about that time
const refreshPatience = 2000; // for the state, and for a new link
const idleMax = 10_000;
const pauseMin = 2000; // between refreshes; it doubles while a leader is out of reach
const pauseMax = 64_000;

export class Leaders {
  readonly #nodes: Nodes;
  readonly #usualLink: () => Link;
  readonly #links = new Map<string, Link>(); // by the id of the node
  readonly #opening = new Set<Link>();
  #usual: Greeting | undefined;
  #table: (string | undefined)[] = []; // for each bucket, the id of its leader, unless the usual node has a replica
  #reads = 0;
  #readsDue = Infinity; // before the next look at the clock
  #pause = 0;
  #refreshAt = 0;
  #isClosed = false;

  constructor(nodes: Nodes, usualLink: () => Link) {
    this.#nodes = nodes;
    this.#usualLink = usualLink;
    nodes.onLink = (link) => void link.greeting.then((node) => this.#noteUsual(node), (e: unknown) => {
      if (e instanceof ErrorReply) this.#forget(); // the links must not outlast the login, or use up its limit
    });
  }

  /** The link on which a read should be tried first, if any. It has an old table refreshed in the background. */
  linkFor(words: Word[], target: Target): Link | undefined {
    if (!readsByVersion(words)) return undefined;
    this.#reads++;
    if (this.#reads >= this.#readsDue) void this.#refreshIfDue();
    if (this.#links.size === 0) return undefined;
    const id = this.#table[bucketOf(uuidOf(target), this.#usual!.partitions, this.#table.length)];
    return id === undefined ? undefined : this.#links.get(id);
  }

  /** Makes one try. The result is undefined if the usual node has to be asked. */
  async read(link: Link, words: Word[]): Promise<unknown> {
    try {
      return await askOnce(link, words, leaderPatience);
    } catch (e) {
      if (e instanceof Lost || elsewhere.includes(codeOf(e))) this.#drop((other) => other === link);
      return undefined;
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#forget();
  }

  /** A link keeps the order for one usual node. */
  #noteUsual(node: Greeting): void {
    if (node.id !== this.#usual?.id) this.#forget();
    this.#usual = node;
    const canRoute = node.partitions > 0 && !node.version.startsWith('0.11.');
    this.#readsDue = canRoute ? Math.min(readsPerPartition * node.partitions, readsDueMax) : Infinity;
  }

  #forget(): void {
    this.#table = [];
    this.#drop(() => true);
    this.#opening.forEach((link) => link.close());
  }

  #drop(isUnwanted: (link: Link, id: string) => boolean): void {
    for (const [id, link] of this.#links) {
      if (!isUnwanted(link, id)) continue;
      this.#links.delete(id);
      link.close();
    }
  }

  #lacks(id: string | undefined): boolean {
    return id !== undefined && this.#table.includes(id) && !this.#links.has(id);
  }

  async #refreshIfDue(): Promise<void> {
    this.#reads = 0;
    if (this.#isClosed || performance.now() < this.#refreshAt) return;
    this.#refreshAt = Infinity;
    const outcome = await this.#refresh().catch(() => {
      this.#forget();
      return 'incomplete';
    });
    this.#pause = outcome === 'incomplete' ? Math.min(Math.max(2 * this.#pause, pauseMin), pauseMax) : pauseMin;
    this.#refreshAt = performance.now() + (outcome === 'needless' ? pauseMax : this.#pause);
  }

  async #refresh(): Promise<'needless' | 'complete' | 'incomplete'> {
    const usual = this.#usualLink();
    const cluster = await clusterOf({ ask: (words) => askOnce(usual, words, refreshPatience) });
    const { id } = await usual.greeting;
    if (this.#isClosed || id !== this.#usual?.id) return 'incomplete';
    const isRemote = cluster.buckets.map(({ replicas }) => replicas.every(({ node }) => node !== cluster.node));
    const ids = new Map<number | undefined, string | undefined>(cluster.nodes.map((node) => [node.index, node.id]));
    const table = cluster.buckets.map(({ leader }, bucket) => (isRemote[bucket] ? ids.get(leader) : undefined));
    this.#table = table;
    this.#drop((link, leader) => link.dead || !table.includes(leader));
    await Promise.all(this.#candidates(usual, cluster).map((address) => this.#connect(address, cluster.node)));
    // A new cluster begins with all buckets on its first nodes, and moves them within seconds.
    if (!isRemote.includes(true)) return cluster.settled ? 'needless' : 'incomplete';
    return table.every((leader, bucket) => !isRemote[bucket] || this.#links.has(leader!)) ? 'complete' : 'incomplete';
  }

  /** The program's addresses are among them, because a reported one may be of no use outside its network. */
  #candidates(usual: Link, cluster: Cluster): Address[] {
    const missing = cluster.nodes.filter(({ id }) => this.#lacks(id));
    if (missing.length === 0) return [];
    const way = {
      verified: usual.isVerified,
      dialed: textOf(usual.address),
      remote: textOf(usual.traffic.remote),
      reported: cluster.nodes.find(({ index }) => index === cluster.node)?.address ?? '',
    };
    const safe = missing.map(({ address }) => address ?? '').filter((other) => isSafe(way, other));
    const reported = safe.flatMap(placeOf).map((place) => ({ ...usual.address, ...place }));
    const candidates = new Map([...reported, ...this.#nodes.addresses].map((address) => [textOf(address), address]));
    for (const { address } of [usual, ...this.#links.values()]) candidates.delete(textOf(address));
    return [...candidates.values()];
  }

  async #connect(address: Address, usual: number): Promise<void> {
    const link = this.#nodes.connectRouted(address, idleMax, { usual, isWanted: (id) => this.#lacks(id) });
    const timer = setTimeout(() => link.close(), refreshPatience).unref();
    this.#opening.add(link);
    const node = await link.greeting.catch(() => undefined);
    this.#opening.delete(link);
    clearTimeout(timer);
    if (node && this.#lacks(node.id)) this.#links.set(node.id, link);
    else link.close();
  }
}

const readsByVersion = (words: Word[]): boolean =>
  words[0] === 'EREAD' ? typeof words[3] === 'number' : words[0] === 'ESVER' || words[0] === 'ESCAN';

async function askOnce<Reply>(link: Link, words: Word[], patience: number): Promise<Reply> {
  const limit = new Limit(patience);
  limit.watch(link.traffic);
  try {
    return (await link.send({ words }, limit)) as Reply;
  } finally {
    limit.stop();
  }
}

/** The hash of a partition key is the 16 bits after the variant of its UUID. */
export function bucketOf(key: string, partitions: number, buckets: number): number {
  const hash = (Number.parseInt(key.slice(19, 23) + key.slice(24, 26), 16) >> 6) & 0xffff;
  return (hash % partitions) % buckets;
}

/** How the client has reached its usual node, and the address that this node reports for itself. */
export type Way = { verified: boolean; dialed: string; remote: string; reported: string };

/**
 * Whether a connection to the reported address of another node is as safe as that to the usual node. Without TLS, the
 * program may rely on a tunnel or a proxy in between, which such a connection would bypass.
 */
export function isSafe({ verified, dialed, remote, reported }: Way, other: string): boolean {
  const isDirect = reported === dialed || reported === remote;
  return verified || (isDirect && isLoopback(reported) === isLoopback(other));
}

const isLoopback = (address: string): boolean =>
  placeOf(address).some(({ host }) => isIP(host) !== 0 && /^(::ffff:)?127\.|^::1$/.test(host));

/** The result is empty if the address can't be read. */
function placeOf(address: string): Pick<Address, 'host' | 'port'>[] {
  try {
    return parseAddresses(address).slice(0, 1).map(({ host, port }) => ({ host, port }));
  } catch {
    return [];
  }
}

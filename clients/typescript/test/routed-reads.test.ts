// Reads of a bucket that the usual node lacks go to its leader.
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { readFileSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { test, type TestContext } from 'node:test';
import { SierraDB, type ClientOptions } from 'sierradb';
import { bucketOf, isSafe, type Way } from '../src/leaders.js';
import { keyOf } from '../src/selection.js';
import { list, Server, warningsOf } from './server.js';

const streamIn = (bucket: number) => [...'abcdefgh'].find((stream) => bucketOf(keyOf(stream), 2, 2) === bucket)!;
const [local, remote] = [streamIn(0), streamIn(1)];
const limited = { timeout: 60_000 };

function encoded(value: unknown): string {
  if (typeof value === 'number') return `:${value}\r\n`;
  if (typeof value === 'string') return `$${value.length}\r\n${value}\r\n`;
  if (Array.isArray(value)) return `*${value.length}\r\n${value.map(encoded).join('')}`;
  const entries = Object.entries(value as object);
  return `%${entries.length}\r\n${entries.flat().map(encoded).join('')}`;
}

/** One of two nodes, each with one bucket. Its index is the version of all streams, so a reply shows its origin. */
class Node extends EventEmitter {
  readonly commands: string[] = [];
  readonly sockets: Socket[] = [];
  id: string;
  version = '0.12.0';
  address = '';
  reported = '';
  refusal: string | undefined;
  isSettled = true; // before that, each node has both buckets

  constructor(readonly index: number, readonly pair: Node[]) {
    super();
    this.id = `node-${index}`;
  }

  async listen(t: TestContext): Promise<void> {
    const server = createServer({ noDelay: true }, (socket) => {
      this.sockets.push(socket);
      socket.on('error', () => {}).on('close', () => this.emit('left')).on('data', (data) => {
        for (const command of String(data).split(/^\*\d+\r\n/m).slice(1)) {
          socket.write(this.#reply(command.split('\r\n').filter((_, line) => line % 2 === 1)));
        }
      });
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    t.after(() => server.close());
    this.address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    this.reported = this.address;
  }

  #reply(words: string[]): string {
    const { id, index, pair, version } = this;
    this.commands.push(words.join(' '));
    if (words[0] === 'HELLO') return encoded({ proto: 3, version, peer_id: id, num_partitions: 2 });
    if (words[0] === 'ESVER') return this.refusal ?? encoded(index);
    if (words[0] === 'EAPPEND') return encoded({ stream_version: 0 });
    if (words[0] !== 'ECLUSTER') return encoded(words[1] === 'ROUTED' ? id : 'OK');
    const nodes = pair.map(({ reported }, node) => ({ node, node_id: `node-${node}`, address: reported }));
    const replicasOf = (node: number) => (this.isSettled ? [{ node }] : nodes);
    const buckets = pair.map((_, node) => ({ bucket: node, leader: node, replicas: replicasOf(node) }));
    return encoded({ node: index, nodes, buckets, settled: Number(this.isSettled), waiting: [] });
  }
}

async function startPair(t: TestContext): Promise<[usual: Node, leader: Node]> {
  const pair: Node[] = [];
  pair.push(new Node(0, pair), new Node(1, pair));
  await Promise.all(pair.map((node) => node.listen(t)));
  return pair as [Node, Node];
}

function connect(t: TestContext, url: string, options: ClientOptions = {}): SierraDB {
  const db = new SierraDB(url, options);
  t.after(() => db.close());
  return db;
}

async function routing(db: SierraDB): Promise<SierraDB> {
  while ((await db.version(remote)) === 0);
  return db;
}

async function assertNotRouted(db: SierraDB): Promise<void> {
  for (let i = 0; i < 50; i++) assert.equal(await db.version(remote), 0);
}

test('the shared cases of buckets and reported addresses', () => {
  const cases = <Case>(name: string) => JSON.parse(readFileSync(`../cases/${name}.json`, 'utf8')) as Case[];
  for (const c of cases<{ key: string; partitions: number; buckets: number; bucket: number }>('routes')) {
    assert.equal(bucketOf(c.key, c.partitions, c.buckets), c.bucket, c.key);
  }
  for (const c of cases<Way & { name: string; other: string; allowed: boolean }>('reported-addresses')) {
    assert.equal(isSafe(c, c.other), c.allowed, c.name);
  }
});

test('only remote buckets are read at the leader', limited, async (t) => {
  const [usual, leader] = await startPair(t);
  const db = await routing(connect(t, usual.address, { password: 'secret', name: 'shop' }));
  assert.deepEqual([await db.version(local), await db.version(local, { partitionKey: `{${remote}}` })], [0, 1]);
  assert.equal(await db.execute('ESVER', remote), 0);
  assert.deepEqual(leader.commands.slice(0, 2), ['CLIENT ROUTED 0', 'HELLO 3 AUTH default secret SETNAME shop']);
  db.close();
  await once(leader, 'left');
});

test('no state is asked for with routeReads: false, or of the previous release', async (t) => {
  const [usual] = await startPair(t);
  await assertNotRouted(connect(t, usual.address, { routeReads: false }));
  usual.version = '0.11.0';
  await assertNotRouted(connect(t, usual.address));
  assert.ok(!usual.commands.includes('ECLUSTER STATE'));
});

test('reads are routed soon after a new cluster has moved its buckets', limited, async (t) => {
  const [usual] = await startPair(t);
  let now = performance.now();
  t.mock.method(performance, 'now', () => now);
  usual.isSettled = false;
  const db = connect(t, usual.address);
  await assertNotRouted(db);
  usual.isSettled = true;
  now += 2001;
  await routing(db);
});

const troubles = { TOONEW: '-TOONEW ask node 0\r\n', UNAVAILABLE: '-UNAVAILABLE no quorum\r\n', silence: '' };
for (const [name, refusal] of Object.entries(troubles)) {
  test(`after ${name}, the usual node gets the read before a later append`, limited, async (t) => {
    const [usual, leader] = await startPair(t);
    const db = await routing(connect(t, usual.address));
    leader.refusal = refusal;
    usual.commands.length = 0;
    assert.deepEqual(await Promise.all([db.version(remote), db.append(remote, 'Later', {})]), [0, 0]);
    assert.deepEqual(usual.commands.filter((c) => c.startsWith('E')).map((c) => c.split(' ')[0]), ['ESVER', 'EAPPEND']);
    leader.refusal = undefined;
    assert.equal(await db.version(remote), name === 'TOONEW' ? 1 : 0);
  });
}

test('a read does not overtake an append that is not awaited', limited, async (t) => {
  const [usual] = await startPair(t);
  const db = await routing(connect(t, usual.address));
  const calls = [db.append(remote, 'Earlier', {}), db.version(remote)];
  assert.deepEqual(await Promise.all(calls), [0, 0]);
});

test('another store at the reported address gets no password, and causes no warning', limited, async (t) => {
  const [usual, leader] = await startPair(t);
  const warnings = warningsOf(t);
  leader.id = 'stranger';
  const db = connect(t, usual.address, { password: 'secret' });
  await Promise.all([once(leader, 'left'), assertNotRouted(db)]);
  assert.deepEqual([new Set(leader.commands), warnings], [new Set(['CLIENT ROUTED 0']), []]);
});

test('behind a proxy, only the named addresses are used', limited, async (t) => {
  const [usual, leader] = await startPair(t);
  usual.reported = '127.0.0.1:1';
  await assertNotRouted(connect(t, usual.address));
  assert.ok(usual.commands.includes('ECLUSTER STATE'));
  assert.equal(leader.sockets.length, 0);
  await routing(connect(t, `${usual.address},${leader.address}`));
});

test('the links end with their usual node', limited, async (t) => {
  const [usual, leader] = await startPair(t);
  const db = await routing(connect(t, usual.address));
  usual.id = 'next';
  for (const socket of usual.sockets) socket.destroy();
  await Promise.all([once(leader, 'left'), db.version(local)]);
  assert.equal(await db.version(remote), 0);
});

const sum = (counts: number[]) => counts.reduce((a, b) => a + b, 0);

async function readsAt({ port }: Server): Promise<number> {
  const [response] = (await once(get(`http://127.0.0.1:${port}/metrics`), 'response')) as [IncomingMessage];
  const page = await text(response);
  const counts = page.matchAll(/command_duration_seconds_count\{command="e(?:read|sver)"\} (\d+)/gi);
  return sum([...counts].map(([, count]) => Number(count)));
}

const long = { skip: !process.env.LONG_TESTS && 'starts five nodes: set LONG_TESTS=1', timeout: 240_000 };
test('a client of five nodes reads its own writes, also after a leader is killed', long, async (t) => {
  const nodes = await Server.cluster(t, 5, '--set', 'bucket.count=10');
  const warnings = warningsOf(t);
  const db = connect(t, nodes[0]!.url);
  const writeAndRead = async (cycles: number) => {
    for (let cycle = 0; cycle < cycles; cycle++) {
      const stream = `s-${cycle % 50}`;
      const [earlier, version] = await Promise.all([db.version(stream), db.append(stream, 'Written', {})]);
      assert.equal(earlier ?? -1, version - 1);
      assert.deepEqual((await list(db.read(stream, version))).map((e) => e.version), [version]);
    }
  };
  while (sum(await Promise.all(nodes.slice(1).map(readsAt))) === 0) await writeAndRead(50);
  const before = await Promise.all(nodes.map(readsAt));
  await writeAndRead(300);
  const reads = (await Promise.all(nodes.map(readsAt))).map((count, index) => count - before[index]!);
  const [routed, repeated] = [sum(reads.slice(1)), sum(reads) - 600];
  t.diagnostic(`of 600 reads, ${routed} were routed, and ${repeated} of those repeated; by node: ${reads.join()}`);
  assert.ok(repeated < routed / 2);
  await nodes[reads.indexOf(Math.max(...reads.slice(1)), 1)]!.kill();
  await writeAndRead(300);
  assert.deepEqual(warnings, []);
});

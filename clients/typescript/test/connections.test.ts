// Which node and which connections the client blames for a failure, and what a connection costs.
import assert from 'node:assert/strict';
import dns from 'node:dns';
import { EventEmitter, once } from 'node:events';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { test, type TestContext } from 'node:test';
import { SierraDB, Unknown } from 'sierradb';
import { Connection } from '../src/connection.js';
import { connected, list, Server, wire } from './server.js';

const needsUpgrade = '-UNAVAILABLE bucket 0: the policy needs format 8, and node 1 has not said that it reads that\r\n';

function open(t: TestContext, url: string, patience = 60_000): SierraDB {
  const db = new SierraDB(url, { patience });
  t.after(() => db.close());
  return db;
}

// Other systems have only one loopback address.
test('all addresses of a name are tried', { skip: process.platform !== 'linux' }, async (t) => {
  const { port } = await Server.start(t);
  const broken = createServer((socket) => socket.destroy());
  await once(broken.listen(port, '127.0.0.3'), 'listening');
  t.after(() => broken.close());
  const addresses = ['127.0.0.2', '127.0.0.3', '127.0.0.1'].map((address) => ({ address, family: 4 }));
  t.mock.method(dns, 'lookup', (_name: string, _options: object, done: (error: null, all: object[]) => void) => setImmediate(done, null, addresses));
  const tried = once(broken, 'connection');
  assert.equal(await open(t, `localhost:${port}`).append('a', 'Happened'), 0);
  await tried;
});

test('a loop that is cancelled moves no other call to another node', async (t) => {
  const server = await Server.start(t);
  const reads = new EventEmitter();
  let elsewhere = 0;
  const first = await wire(t, server, (request) => {
    if (!request.includes('BLOCK')) return undefined;
    reads.emit('blocked');
    return 'silent';
  });
  const db = open(t, `${first},${await wire(t, server, () => void elsewhere++)}`);
  const cancel = new AbortController();
  const loop = list(db.follow('', { untilEnd: true, signal: cancel.signal }));
  await once(reads, 'blocked');
  cancel.abort();
  await assert.rejects(loop, { name: 'AbortError' });
  await db.version('a');
  assert.equal(elsewhere, 0);
});

test('each client shortens its pauses by a random part', async (t) => {
  const server = await Server.start(t);
  await open(t, `127.0.0.1:${server.port}`).waitForCluster(60_000);
  let refusals = 3;
  const busy = await wire(t, server, (request) => (request.includes('ESVER') && refusals-- > 0 ? '-BUSY the queue is full\r\n' : undefined));
  const random = t.mock.method(Math, 'random', () => 0);
  const db = open(t, busy);
  random.mock.restore();
  await db.waitForCluster(60_000);
  const pause = t.mock.method(Connection.prototype, 'pause');
  await db.version('a');
  assert.deepEqual(pause.mock.calls.slice(0, 3).map((call) => call.arguments[0]), [5, 10, 20]);
});

test('only waitForCluster waits for a node that has never answered', async (t) => {
  const server = await Server.start(t);
  await server.kill();
  const waiting = open(t, server.url, 0).waitForCluster(60_000);
  const probe = open(t, server.url, Infinity);
  for (let n = 0; n < 2; n++) {
    await assert.rejects(probe.version('a'), { code: 'ECONNREFUSED', message: /check 127.0.0.1:\d+, or call waitForCluster first$/ });
  }
  await assert.rejects(probe.waitForCluster(0), (e: Error) => !e.message.includes('waitForCluster'));
  await assert.rejects(probe.waitForCluster(undefined as never), /patience needs a unit/);
  server.run();
  await waiting;
  assert.equal(await probe.version('a'), undefined);
});

test('LOADING names the remedy', async (t) => {
  const db = open(t, await wire(t, await Server.start(t), (request) => (request.includes('EGET') ? '-LOADING the database is being opened\r\n' : undefined)), 0);
  await connected(db);
  await assert.rejects(db.execute('EGET', 'a'), { code: 'LOADING', message: /call waitForCluster/ });
});

test('the end of the patience does not hide why the node has refused', async (t) => {
  const db = open(t, await wire(t, await Server.start(t), (request) => (request.includes('EKEEP') ? needsUpgrade : undefined)), 2500);
  await connected(db);
  await assert.rejects(db.keep('a', { maxLength: 1 }), { code: 'UNAVAILABLE', message: /needs format 8/ });
});

// During an upgrade, the node that refuses a word may be another than the one that has stored the events.
test('SYNTAX proves nothing about a lost try', async (t) => {
  const server = await Server.start(t);
  let tries = 0;
  const node = () => wire(t, server, (request) => {
    if (!request.includes('EAPPEND')) return undefined;
    tries++;
    return tries === 1 ? 'lost' : '-SYNTAX unknown option TAG\r\n';
  });
  const db = open(t, `${await node()},${await node()}`);
  await assert.rejects(db.append('a', 'Sold', 1, { tags: ['seat'] }), Unknown);
  await assert.rejects(db.append('a', 'Sold', 1, { tags: ['seat'] }), { code: 'SYNTAX' });
  assert.equal(tries, 3);
});

// node-redis serializes its options to look for a class with its commands, and builds a new class if they differ.
test('a connection with other options builds no new class', async (t) => {
  const { url } = await Server.start(t);
  await open(t, url).version('a');
  const stringify = t.mock.method(JSON, 'stringify');
  const db = new SierraDB(url, { name: 'tenant-2' });
  t.after(() => db.close());
  assert.match(String(await db.execute('CLIENT', 'GETNAME')), /tenant-2/);
  assert.deepEqual(stringify.mock.calls.filter((call) => call.result?.includes('"name":"tenant-2"')).length, 0);
});

/** A node that answers the greeting and PING, and shows each command to `serve`. Returns its address. */
async function fakeNode(t: TestContext, serve: (command: string, socket: Socket) => void, version = '0.11.0'): Promise<string> {
  const node = createServer((socket) => socket.on('error', () => {}).on('data', (data) => {
    for (const [, command = ''] of data.toString().matchAll(/\*\d+\r\n\$\d+\r\n(\w+)/g)) {
      if (!command.startsWith('E')) socket.write(command === 'HELLO' ? `%2\r\n+proto\r\n:3\r\n+version\r\n+${version}\r\n` : '+OK\r\n');
      serve(command, socket);
    }
  }));
  await once(node.listen(0, '127.0.0.1'), 'listening');
  t.after(() => node.close());
  return `127.0.0.1:${(node.address() as AddressInfo).port}`;
}

test('a server that is too old gets no command', async (t) => {
  for (const [version, isRefused] of Object.entries({ '0.1.0': true, '0.9.0': true, '0.10.3': true, '0.11.0': false, '0.100.0': false, '1.0.0': false })) {
    let appends = 0;
    const db = open(t, await fakeNode(t, (command, socket) => {
      if (command === 'EAPPEND') socket.write(`%1\r\n+stream_version\r\n:${appends++}\r\n`);
    }, version));
    if (isRefused) await assert.rejects(db.append('a', 'Sold'), { name: 'SierraError', code: 'NOPROTO', message: /upgrade the servers first/ });
    else await db.append('a', 'Sold');
    assert.equal(appends, isRefused ? 0 : 1);
  }
});

test('a server of 0.11 gets no due time, which it could store as an event', async (t) => {
  let appends = 0;
  const db = open(t, await fakeNode(t, (command, socket) => {
    if (command.endsWith('APPEND')) socket.write(`%1\r\n+stream_version\r\n:${appends++}\r\n`);
  }));
  const refusal = { name: 'SierraError', code: 'INVALIDARG', message: /ECLUSTER UPGRADE/ };
  await assert.rejects(db.appendAll([{ stream: 'a', name: 'Opened', due: new Date() }]), refusal);
  assert.equal(await db.append('DUE', 'DUE', Buffer.from('DUE')), 0);
});

test('only a server that knows UNCHECKED gets that word', async (t) => {
  for (const [version, knows] of Object.entries({ '0.11.0': false, '0.12.0': true })) {
    let sent = '';
    const db = open(t, await fakeNode(t, (command, socket) => {
      if (command === 'HELLO') socket.prependListener('data', (data) => (sent += data.toString()));
      if (command === 'ETAPPEND') socket.write('-NOPERM the user may not write\r\n');
    }, version));
    await assert.rejects(db.appendUnless('{s}', {}, [{ stream: '{s}log', name: 'Sold' }], 0, { strict: false }), { code: 'NOPERM' });
    assert.deepEqual([sent.includes('UNLESS'), sent.includes('UNCHECKED')], [true, knows]);
  }
});

test('only a server that knows WITHTRIMMED gets that word', async (t) => {
  for (const [version, knows] of Object.entries({ '0.11.0': false, '0.12.0': true })) {
    let sent = '';
    const db = open(t, await fakeNode(t, (command, socket) => {
      if (command === 'HELLO') socket.prependListener('data', (data) => (sent += data.toString()));
      if (command === 'EPREAD') socket.write('-NOPERM the user may not read\r\n');
    }, version));
    await assert.rejects(db.decide('{s}', {}, () => []), { code: 'NOPERM' });
    assert.deepEqual([sent.includes('PACKED'), sent.includes('WITHTRIMMED')], [true, knows]);
  }
});

test('a worker closes the link of a refused read', { timeout: 20_000 }, async (t) => {
  let closed: Promise<unknown> | undefined;
  const address = await fakeNode(t, (command, socket) => {
    if (command !== 'EGREAD') return;
    if (closed) void closed.then(() => socket.write('-NOTFOUND no such group\r\n'));
    else socket.write('-UNAVAILABLE no leader is known\r\n');
    closed ??= new Promise((resolve) => socket.on('close', resolve));
  });
  await assert.rejects(open(t, address).work('g', () => {}), { code: 'NOTFOUND' });
});

test('a new link to the only address waits for the appends on the old one', async (t) => {
  const appended = '%1\r\n+stream_version\r\n:0\r\n';
  const news = new EventEmitter();
  let old: Socket | undefined;
  let version = 0;
  const address = await fakeNode(t, (command, socket) => {
    old ??= socket;
    if (command === 'EPSEQ') socket.write(socket === old ? '-UNAVAILABLE no leader is known\r\n' : `:${version}\r\n`);
    if (socket === old) return;
    if (command === 'EAPPEND') socket.write(appended.replace(':0', `:${version}`));
    news.emit(command);
  });
  const db = open(t, address);
  const earlier = Promise.all([db.sequence(0), db.append('a', 'First')]); // these two share a link
  await once(news, 'HELLO');
  const second = db.append('a', 'Second');
  const other = open(t, address);
  for (let trip = 0; trip < 5; trip++) await other.sequence(0); // time for the second append to overtake
  version++;
  old?.write(appended);
  await earlier;
  assert.equal(await second, 1);
});

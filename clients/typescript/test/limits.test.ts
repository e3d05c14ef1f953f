// Limits of connections, spreading over the nodes, and raw commands.
import assert from 'node:assert/strict';
import dns from 'node:dns';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { SierraDB, SierraError, Unknown } from 'sierradb';
import { Nodes } from '../src/nodes.js';
import { Host } from '../src/spread.js';
import { folder, Server, tool, wire } from './server.js';

function client(t: TestContext, url: string): SierraDB {
  const db = new SierraDB(url);
  t.after(() => db.close());
  return db;
}

test('loops and workers live with a limit of connections', async (t) => {
  const dir = folder();
  const hash = (await tool('password', join(dir, 'password'))).stdout.trim();
  const login = `//app:${readFileSync(join(dir, 'password'), 'utf8').trim()}@`;
  writeFileSync(join(dir, 'users'), `default read=* write=* admin=yes\napp ${hash} read=* write=* connections=1\n`);
  const server = await Server.start(t, '--users', join(dir, 'users'));
  const admin = client(t, server.url);
  await admin.execute('EGROUP', 'CREATE', 'g', 'FROM', 0);
  const holder = client(t, server.url.replace('//', login));
  await holder.append('s', 'Ordered');
  let greetings = 0;
  let onExtension = () => {};
  const url = await wire(t, server, (request) => {
    if (request.includes('HELLO\r\n$1\r\n3') && ++greetings === 4) holder.close();
    if (request.includes('EGEXTEND')) onExtension();
    return undefined;
  });
  const db = client(t, url.replace('//', login));
  for await (const event of db.follow()) {
    assert.equal(event.name, 'Ordered');
    break;
  }
  const tries: number[] = [];
  await db.work('g', async (job) => {
    tries.push(job.tries);
    await new Promise<void>((done) => (onExtension = done));
  }, { untilEnd: true });
  assert.deepEqual(tries, [1]);
});

test('a node that is full is left', async (t) => {
  const full = await Server.start(t, '--set', 'limits.connections=1');
  await client(t, full.url).append('s', 'Ordered');
  const other = await Server.start(t);
  assert.equal(await client(t, `${full.url},${other.url}`).execute('ESVER', 's'), null);
});

test('raw commands', async (t) => {
  const troubles: ('lost' | `-${string}\r\n`)[] = [];
  const db = client(t, await wire(t, await Server.start(t), (request) => (request.includes('ECHO') ? troubles.shift() : undefined)));
  troubles.push('lost', '-TIMEOUT late\r\n', '-SOLDOUT sorry\r\n');
  await assert.rejects(db.execute('ECHO', 1), (e) => e instanceof Unknown && e.constructor !== Unknown);
  await assert.rejects(db.execute('ECHO', 1), (e) => e instanceof SierraError && e.code === 'TIMEOUT' && e instanceof Unknown);
  await assert.rejects(db.execute('ECHO', 1), (e) => e instanceof SierraError && !(e instanceof Unknown));
  troubles.push('lost', '-DBOPFAILED broken\r\n', 'lost');
  await assert.rejects(db.executeRepeatable('ECHO', 1), (e) => e instanceof SierraError && e instanceof Unknown);
  assert.equal(String(await db.executeRepeatable('ECHO', 7)), '7');
  troubles.push('lost', '-SOLDOUT sorry\r\n');
  await assert.rejects(db.executeRepeatable('ECHO', 1), (e) => e instanceof Unknown && !(e instanceof SierraError));
});

test('the clients of a process agree on a random order', () => {
  const listed = Array.from({ length: 20 }, (_, n) => `db:${n + 1}`);
  const order = (nodes: string[], query: string) => String(new Nodes(nodes.join() + query, {}));
  assert.equal(order(listed, ''), listed.join(', '));
  assert.notEqual(order(listed, '?spread=true'), listed.join(', '));
  assert.equal(order(listed, '?spread=true'), order([...listed].reverse(), '?spread=true'));
});

test('a client stays with one address of a name until that fails', async (t) => {
  const server = await Server.start(t);
  const ips = [1, 2, 3, 4].map((n) => ({ address: `127.0.0.${n}`, family: 4 }));
  t.mock.method(dns, 'lookup', (_name: string, _options: unknown, done: (error: null, all: typeof ips) => void) => {
    ips.push(ips.shift()!);
    process.nextTick(done, null, [...ips]);
  });
  const host = new Host();
  const resolve = ([lookup] = host.route()) => new Promise((done) => lookup('localhost', {}, (_, all) => done(all)));
  const route = host.route();
  const first = await resolve(route);
  assert.deepEqual([await resolve(), await resolve(new Host().route())], [first, first]);
  route[1]();
  assert.notDeepEqual(await resolve(), first);
  assert.equal(await client(t, `localhost:${server.port}?spread=true`).append('s', 'Ordered'), 0);
});

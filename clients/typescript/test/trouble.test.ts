// Nodes that are silent, slow or gone, and what `close` ends.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { connect, createServer, type AddressInfo } from 'node:net';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { SierraDB, SierraError, Unknown } from 'sierradb';
import { Connection } from '../src/connection.js';
import { connected, freePort, list, Server, wire } from './server.js';

// A node hangs while more and more is asked of it: another one answers all, and each event is there once.
test('silence', async (t) => {
  const server = await Server.start(t);
  let hung = false;
  const db = new SierraDB(`${await wire(t, server, () => (hung ? 'silent' : undefined))},${server.url}`);
  t.after(() => db.close());
  await db.append('a', 'Happened');
  hung = true;
  const appends = [db.append('a', 'Happened')];
  const more = setInterval(() => appends.push(db.append('a', 'Happened')), 500);
  await appends[0];
  clearInterval(more);
  await Promise.all(appends);
  assert.equal((await list(db.read('a'))).length, 1 + appends.length);
});

// Patience ends also while a reply is waited for. Who was told that nothing was sent finds nothing later.
test('a server that hangs', async (t) => {
  const server = await Server.start(t);
  const [patient, db, late] = [new SierraDB(server.url), new SierraDB(server.url, { patience: 1500 }), new SierraDB(server.url, { patience: 1500 })];
  t.after(() => [patient, db, late].map((client) => client.close()));
  await patient.append('a', 'Happened');
  await connected(db);
  server.hang();
  const id = '01920000-0000-7000-8000-000000000001';
  await assert.rejects(db.append('a', 'Happened', 1, { id }), (e) => e instanceof Unknown && e.ids[0] === id && /no reply for 1.5 s/.test(e.message));
  await assert.rejects(late.append('b', 'Happened'), { code: 'ETIMEDOUT' });
  server.goOn();
  assert.equal(await patient.append('a', 'Happened', 1, { id }), 1);
  await connected(late);
  assert.equal(await patient.version('b'), undefined);
});

// What kept the program busy is no silence of the server.
test('a busy program', async (t) => {
  const db = new SierraDB((await Server.start(t)).url, { patience: 1000 });
  t.after(() => db.close());
  await connected(db);
  const version = db.version('a');
  await new Promise(setImmediate);
  for (const began = performance.now(); performance.now() - began < 1500; );
  assert.equal(await version, undefined);
});

test('a time-out', async (t) => {
  const server = await Server.start(t);
  let timeouts = 0;
  const slow = await wire(t, server, (request) => (request.includes('EAPPEND') ? (timeouts++, '-TIMEOUT it may be stored later\r\n') : undefined));
  const db = new SierraDB(`${slow},${server.url}`);
  t.after(() => db.close());
  assert.equal(await db.append('a', 'Happened', 1, { expected: 'empty' }), 0);
  assert.equal(timeouts, 1);
});

test('errors keep their code', async (t) => {
  const server = await Server.start(t);
  for (const code of ['READONLY', 'DISKFULL', 'WRONGKEY']) {
    const db = new SierraDB(await wire(t, server, (request) => (request.includes('EAPPEND') ? `-${code} for a reason\r\n` : undefined)));
    t.after(() => db.close());
    await assert.rejects(db.append('a', 'Happened'), (e) => e instanceof SierraError && e.code === code);
  }
});

test('nobody is there', async (t) => {
  const db = new SierraDB(`redis://127.0.0.1:${await freePort()}`);
  t.after(() => db.close());
  await assert.rejects(db.append('a', 'Happened'), { code: 'ECONNREFUSED' });
});

test('the server goes away', async (t) => {
  const server = await Server.start(t);
  const [db, patient] = [new SierraDB(server.url, { patience: 100 }), new SierraDB(server.url)];
  t.after(() => [db, patient].map((client) => client.close()));
  const follower = db.follow();
  await patient.append('a', 'Happened');
  assert.equal((await follower.next()).done, false);
  const next = follower.next();
  await server.kill();
  await assert.rejects(db.append('b', 'Happened')); // this one may have been sent before the connection was seen to be lost
  for (let n = 0; n < 3; n++) await assert.rejects(db.append('b', 'Happened'), (e) => !(e instanceof Unknown));
  server.run();
  await patient.append('a', 'Happened');
  assert.equal(((await next).value as { version: number }).version, 1);
});

test('close', async (t) => {
  const server = await Server.start(t);
  const db = new SierraDB(server.url);
  await db.append('a', 'Happened');
  const waiting = list(db.follow());
  const left = new AbortController();
  const aborted = list(db.follow('', { signal: left.signal }));
  left.abort();
  await aborted;
  const append = db.append('a', 'Happened');
  db.close();
  await assert.rejects(append, /the client is closed/);
  await assert.rejects(db.version('a'), /the client is closed/);
  await assert.rejects(list(db.follow('', { untilEnd: true })), /the client is closed/);
  assert.deepEqual(await list(db.follow()), []);
  assert.ok((await waiting).length <= 1);
});

// Nothing keeps a program alive that has closed its client, whatever it was about to do.
test('the process ends', async (t) => {
  const { url } = await Server.start(t);
  const gone = `redis://127.0.0.1:${await freePort()}`;
  const program = (url: string) => `
    import { SierraDB } from 'sierradb';
    const db = new SierraDB('${url}');
    db.append('a', 'Happened').catch(() => {});
    const loop = db.follow();
    loop.next().catch(() => {});
    setTimeout(() => db.close(), 300);`;
  for (const at of [url, gone]) await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program(at)]);
});

test('appends that are not awaited one by one keep their order while they are retried', async (t) => {
  const server = await Server.start(t);
  const calls: Promise<number>[] = [];
  let refusals = 0;
  // The proxy refuses the first tries itself, and the program makes a further call after each refusal.
  const proxy = createServer((client) => {
    const node = connect(server.port, '127.0.0.1');
    node.pipe(client);
    client.on('data', (data) => {
      if (refusals === 4 || !data.includes('EAPPEND')) return void node.write(data);
      refusals++;
      client.destroy();
    });
    for (const [a, b] of [[client, node], [node, client]] as const) a.on('error', () => {}).on('close', () => b.destroy());
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  t.after(() => proxy.close());
  const db = new SierraDB(`127.0.0.1:${(proxy.address() as AddressInfo).port}`);
  t.after(() => db.close());
  const call = () => calls.push(db.append('a', 'Happened', calls.length));
  const { pause } = Connection.prototype; // eslint-disable-line @typescript-eslint/unbound-method
  t.mock.method(Connection.prototype, 'pause', function (this: Connection, milliseconds: number) {
    setImmediate(call);
    return pause.call(this, milliseconds);
  });
  call();
  await calls[0];
  const versions = await Promise.all(calls);
  assert.ok(versions.length > 1);
  assert.deepEqual(versions, [...versions.keys()]);
});

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { SierraDB, SierraError, WrongVersion } from 'sierradb';
import { list, Server } from './server.js';

type Cart = { ItemAdded: { sku: string }; Emptied: null };

test('append and read', async (t) => {
  const db = new SierraDB<Cart>((await Server.start(t)).url);
  t.after(() => db.close());
  assert.equal(await db.append('cart-a', 'ItemAdded', { sku: 'tea' }, { expected: 'empty' }), 0);
  assert.equal(await db.append('cart-a', 'Emptied', null, { expected: 0, metadata: { by: 'ann' } }), 1);
  await assert.rejects(db.append('cart-a', 'Emptied', null, { expected: 0 }), (e) => e instanceof WrongVersion && e.current === 1);
  const events = await list(db.read('cart-a'));
  assert.deepEqual(events.map((e) => (e.name === 'ItemAdded' ? e.data.sku : (e.metadata as { by: string }).by)), ['tea', 'ann']);
  assert.deepEqual((await list(db.read('cart-a', undefined, { backwards: true }))).map((e) => e.version), [1, 0]);
  assert.equal(await db.version('cart-a'), 1);
  assert.deepEqual(await db.get(events[1]!.id), events[1]);
  assert.equal(await db.get('01920000-0000-7000-8000-000000000000'), undefined);
});

// What was read of a stream that has no events is undefined, and only one of two writers may begin it.
test('expected', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  const writers = await Promise.allSettled(['ann', 'bob'].map(async (by) => {
    const expected = await db.version('order-7');
    return db.append('order-7', 'Placed', { by }, { expected });
  }));
  assert.deepEqual(writers.map((w) => w.status).sort(), ['fulfilled', 'rejected']);
  await assert.rejects(db.appendAll([{ stream: 'order-7', name: 'Paid', expected: undefined }]), WrongVersion);
  assert.equal(await db.append('order-7', 'Paid'), 1);
});

test('time', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  const time = new Date('2019-03-31T01:59:59.999Z');
  await db.append('old', 'Imported', null, { time });
  await db.appendAll([{ stream: 'old', name: 'Imported', time: time.getTime() + 1 }, { stream: 'old', name: 'Noted' }]);
  const times = (await list(db.read('old'))).map((e) => e.time.getTime() - time.getTime());
  assert.deepEqual(times.slice(0, 2), [0, 1]);
  assert.ok(times[2]! > 1e11);
  await assert.rejects(db.append('old', 'Imported', null, { time: new Date('yesterday') }), /time is Invalid Date, expected/);
});

test('append all', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  const [order, invoice] = ['order-{9}', 'invoice-{9}'];
  assert.deepEqual(await db.appendAll([{ stream: order, name: 'Placed' }, { stream: invoice, name: 'Issued' }, { stream: order, name: 'Paid', expected: 0 }]), [0, 0, 1]);
  await assert.rejects(db.appendAll([{ stream: order, name: 'Sent' }, { stream: 'stock', name: 'Sold' }]), (e) => e instanceof SierraError && e.code === 'INVALIDARG');
  assert.deepEqual((await list(db.streams())).map((s) => [s.id, s.version]), [[invoice, 0], [order, 1]]);
});

test('wrong arguments', async (t) => {
  const { url } = await Server.start(t);
  const [db, wrong] = [new SierraDB(url), new SierraDB(url.replace('//', '//bob:x@'))];
  t.after(() => [db, wrong].map((client) => client.close()));
  await assert.rejects(db.append(undefined as unknown as string, 'Stored'), TypeError);
  await assert.rejects(db.append('a', 'Stored', () => {}), TypeError);
  await assert.rejects(db.appendAll({ stream: 'a', name: 'Stored' } as unknown as []), /takes an array of events/);
  await assert.rejects(db.appendAll([]), /at least one event/);
  await assert.rejects(wrong.version('a'), { code: 'WRONGPASS' });
  await assert.rejects(list(db.read(undefined as unknown as string)), TypeError);
  assert.throws(() => new SierraDB('redis://db1:9090,db2:http'), /db2:http.*port/);
});

// The README's lines run as printed, but for the port, and as often as one likes.
test('readme', async (t) => {
  const { port } = await Server.start(t);
  const code = /```js\n(.*?)```/s.exec(readFileSync('README.md', 'utf8'))![1]!;
  assert.ok(code.includes('localhost:9090'));
  for (let run = 0; run < 2; run++) {
    const printed = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', code.replace('localhost:9090', `127.0.0.1:${port}`)]);
    assert.deepEqual(printed, { stdout: "0 { sku: 'tea' }\n", stderr: '' });
  }
});

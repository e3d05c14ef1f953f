// Filters, times, ranges of partitions and positions that compare.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { reached, SierraDB, since } from 'sierradb';
import { list, Server } from './server.js';

const names = ['Placed', 'Shop.Paid, Shop', 'Sent', 'Placed', 'Sent'];
const noon = Date.UTC(2026, 2, 1, 12);

test('filters', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  let last = '';
  for (const [i, name] of names.entries()) {
    const appended = await db.commit(['order-{a,b}', 'cart-{a,b}'].map((stream) => ({ stream, name, time: noon + 60_000 * i })));
    assert.deepEqual([appended.versions, appended.sequence], [[i, i], 2 * i]);
    last = appended.position;
  }
  let passed = '';
  for (const [from, what, versions] of [
    ['', {}, [0, 1, 2, 3, 4]],
    ['', { events: names.slice(0, 2), partition: '{a,b}' }, [0, 1, 3]],
    [since(noon + 1), { events: ['Placed'] }, [0, 3]], // by their commit times
    ['', { events: ['Lost'] }, []],
  ] as const) {
    const events = await list(db.follow(from, { prefix: 'order-', untilEnd: true, onPassed: (position) => (passed = position), ...what }));
    assert.deepEqual(events.map((e) => [e.stream, e.version]), versions.map((v) => ['order-{a,b}', v]));
    assert.ok(events.every((e) => !reached(e.position, last)) && reached(passed, last));
  }
  await assert.rejects(list(db.follow(passed, { untilEnd: true })), /another PREFIX/);
  await assert.rejects(list(db.follow('', { events: [] })), TypeError);
  const sequences = async (...range: Parameters<typeof db.readPartition>) => (await list(db.readPartition(...range))).map((e) => e.sequence);
  assert.deepEqual(await sequences('{a,b}', 2, 5), [2, 3, 4]);
  assert.deepEqual(await sequences('{a,b}', 0, 7, { events: ['Placed'] }), [0, 1, 6]);
  assert.deepEqual(await sequences('{a,b}', 7), [7, 8, 9]);
});

test('a reader reaches an append with its last event', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  const appended = new Map<string, string>();
  for (const stream of 'abcdefghijkl') appended.set(stream, (await db.commit([{ stream, name: 'A' }, { stream, name: 'B' }])).position);
  const whole: string[] = [];
  for await (const e of db.follow('', { untilEnd: true })) {
    if (e.name === 'B') whole.push(e.stream);
    assert.deepEqual([...appended.keys()].filter((stream) => reached(e.position, appended.get(stream)!)), whole.sort());
    for (const wrong of [appended.get('a')!.slice(0, -3), '7', '']) assert.throws(() => reached(e.position, wrong), /expected a position/);
  }
  assert.equal(whole.length, appended.size);
  assert.equal(reached(undefined, appended.get('a')!), false);
});

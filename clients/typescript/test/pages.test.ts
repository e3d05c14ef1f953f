// Packed pages. clients/cases has what all clients share.
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { Aggregate, SierraDB, type Event, type Page } from 'sierradb';
import { eventsOf } from '../src/page.js';
import { list, Server, wire } from './server.js';

const key = '550e8400-e29b-41d4-a716-446655440000';
const many = (count: number, name: string) => Array.from({ length: count }, () => ({ stream: 'a', name }));

function client(t: TestContext, url: string): SierraDB {
  const db = new SierraDB(url);
  t.after(() => db.close());
  return db;
}

test('packed pages have the events that get returns', async (t) => {
  const db = client(t, (await Server.start(t)).url);
  await db.append('Käufe 🍵', 'Größe', { n: 2n ** 70n }, { metadata: { by: 'Zoë' }, tags: ['a', '語'], time: 1500 });
  const bytes = { data: Buffer.from([0, 255]), metadata: Buffer.from([0]), tags: ['b'] };
  await db.appendAll([{ stream: 'a', name: 'Empty' }, { stream: 'a', name: 'Bytes', ...bytes }, { stream: 'a', name: 'Last' }]);
  await db.append('keyed', 'Keyed', 2n ** 60n, { partitionKey: key });
  const followed = await list(db.follow('', { untilEnd: true }));
  const paged = (await list(db.pages('', { untilEnd: true, strict: false }))).flatMap((page) => page.events);
  const stored = await Promise.all(followed.map((e) => db.get(e.id)));
  assert.deepEqual(followed.map((e) => ({ ...e, position: '', more: false })), stored);
  assert.deepEqual(JSON.parse(JSON.stringify(paged)), JSON.parse(JSON.stringify(stored)));
  assert.deepEqual(paged.map((e) => ({ ...e })), stored);
  const placed = (await list(db.pages('', { untilEnd: true }))).flatMap((page) => page.events);
  assert.deepEqual(placed.map((e) => e.position), followed.map((e) => e.position));
});

test('a page parses metadata at its first use, and once', async (t) => {
  const db = client(t, (await Server.start(t)).url);
  await db.append('a', 'One', null, { metadata: { by: 'Ada' } });
  const parse = t.mock.method(JSON, 'parse');
  const parsed = () => parse.mock.calls.filter((call) => call.arguments[0].includes('Ada')).length;
  const [e] = (await list(db.pages('', { untilEnd: true }))).flatMap((page) => page.events);
  assert.equal(parsed(), 0);
  assert.deepEqual([e!.metadata, { ...e }.metadata, parsed()], [{ by: 'Ada' }, { by: 'Ada' }, 1]);
  e!.metadata = undefined;
  assert.equal(e!.metadata, undefined);
});

const history = new Aggregate<Event[]>({ initial: [], evolve: (events, e) => [...events, e] });

test('loads and reads have the events of a scan', async (t) => {
  const db = client(t, (await Server.start(t)).url);
  const options = { partitionKey: key };
  await db.appendAll(['Größe', 'Größe', 'Größer', 'Grö'].map((name) => ({ stream: 'a', name, data: name, tags: [name], ...options })));
  const stored = (await list(db.read('a', undefined, { backwards: true, ...options }))).reverse();
  assert.deepEqual((await db.load('a', history, options)).state, stored);
  assert.deepEqual(await list(db.read('a', 1, options)), stored.slice(1));
  assert.deepEqual(await list(db.read('a', 9, options)), []);
  assert.deepEqual(await list(db.readPartition(key, 1, 3)), stored.slice(1, 3));
  const found = await db.find(key, { items: [{ tags: ['Größe'] }] }, 1, { strict: false });
  assert.deepEqual(found, { events: stored.slice(1, 2), nextSequence: 4 });
});

test('a later call does not overtake a load', async (t) => {
  const sent: string[] = [];
  const db = client(t, await wire(t, await Server.start(t), (request) => {
    sent.push(...(request.toString().match(/EREAD|ESVER/g) ?? []));
    return undefined;
  }));
  for (let n = 0; n < 2; n++) await Promise.all([db.load('a', history), db.version('a')]);
  assert.deepEqual(sent, ['EREAD', 'ESVER', 'EREAD', 'ESVER']);
});

test('data is parsed once, when it is first used', async (t) => {
  const db = client(t, (await Server.start(t)).url);
  await db.append('a', 'Added', { sku: 'tea' });
  const parse = t.mock.method(JSON, 'parse');
  const e = (await list(db.pages('', { untilEnd: true })))[0]!.events[0]!;
  assert.equal(parse.mock.callCount(), 0);
  assert.deepEqual([e.data, e.data], [{ sku: 'tea' }, { sku: 'tea' }]);
  assert.equal(parse.mock.callCount(), 1);
  e.data = { sku: 'coffee' };
  await db.appendAll([{ ...e, stream: 'copy', id: undefined }]);
  assert.deepEqual((await list(db.read('copy')))[0]!.data, { sku: 'coffee' });
});

test('a loop goes on after a restart', async (t) => {
  const server = await Server.start(t);
  const writer = client(t, server.url);
  const pages = client(t, server.url).pages('', { streams: ['a', 'd'] });
  for (const version of [0, 1]) {
    await server.kill();
    server.run();
    await server.ready();
    await writer.append('b', 'SamePartition');
    await writer.append('a', 'Wanted');
    const { events } = (await pages.next()).value as Page;
    assert.deepEqual(events.map((e) => [e.stream, e.version]), [['a', version]]);
  }
  const waiting = pages.next();
  await pages.return(undefined);
  assert.equal((await waiting).done, true);
});

test('pages say when they have caught up', async (t) => {
  const db = client(t, (await Server.start(t)).url);
  for (let n = 0; n < 3; n++) await db.appendAll(many(700, 'Counted'));
  const pages = await list(db.pages(undefined, { untilEnd: true }));
  assert.deepEqual(pages.map((page) => [page.events.length, page.more]), [[1000, true], [1000, true], [100, false]]);
  assert.equal((await list(db.follow(pages[0]!.position, { untilEnd: true })))[0]!.version, 1000);
  assert.deepEqual(await list(db.pages(pages[2]!.position, { untilEnd: true })), []);
  const numbered = await list(db.pages('1050', { stream: 'a', untilEnd: true }));
  assert.deepEqual(numbered.map((page) => [page.events[0]!.version, page.more]), [[1050, true], [2050, false]]);
  assert.match(numbered.map((page) => page.position).join(), /^2050,A/);
});

test('streams may have keys of their own', async (t) => {
  const db = client(t, (await Server.start(t)).url);
  await db.append('order-1', 'Keyed', 1, { partitionKey: key });
  await db.append('order-2', 'Plain');
  const listed = await list(db.follow('', { streams: await list(db.streams()), untilEnd: true }));
  assert.deepEqual(listed.map((e) => [e.name, e.more]), [['Keyed', true], ['Plain', false]]);
  const keyed = await list(db.follow('', { streams: ['order-1'], partitionKey: key.toUpperCase(), untilEnd: true }));
  assert.deepEqual(keyed.map((e) => e.name), ['Keyed']);
  await assert.rejects(db.follow('', { streams: [{ id: 'a', key: 'seven' }] }).next(), { code: 'INVALIDARG' });
});

test('a key in braces is a name', async (t) => {
  const db = client(t, (await Server.start(t)).url);
  for (const partitionKey of [`{${key}}`, '{school}']) {
    await db.append(`order-${partitionKey}`, 'Placed', 1, { partitionKey });
    const followed = await list(db.follow('', { streams: [`order-${partitionKey}`], partitionKey, untilEnd: true }));
    assert.deepEqual(followed.map((e) => e.name), ['Placed']);
  }
});

// A later release may add numbers to a head.
test('heads may grow', () => {
  const heads = Buffer.alloc(2 * 49);
  for (const n of [0, 1]) {
    heads.writeBigUInt64LE(2n ** 40n + BigInt(n), 49 * n);
    heads.writeUInt32LE(1, 49 * n + 28);
  }
  const [texts, none] = [Buffer.from(`${key}\0${key}\0\0s\0N\0`.repeat(2)), Buffer.alloc(0)];
  const data = Buffer.from('12');
  const events = eventsOf({ has_more: false, position: none, data, head_size: 49, heads, texts, tags: none });
  assert.deepEqual(events.map((e) => [e.sequence, e.payload.toString(), e.name]), [[2 ** 40, '1', 'N'], [2 ** 40 + 1, '2', 'N']]);
});

test('the shorter heads of a server of 0.11 have no commit time', () => {
  const [texts, none] = [Buffer.from(`${key}\0${key}\0\0s\0N\0`.repeat(2)), Buffer.alloc(0)];
  const heads = Buffer.alloc(2 * 36).fill(1, 36, 37); // the sequence of the second event
  const events = eventsOf({ has_more: false, position: none, data: none, head_size: 36, heads, texts, tags: none });
  assert.deepEqual(events.map((e) => e.commitTime), [undefined, undefined]);
});

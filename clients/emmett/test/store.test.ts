// Against a real server. Emmett's own suites are not part of its package.
import { CommandHandler, ExpectedVersionConflictError, STREAM_DOES_NOT_EXIST, STREAM_EXISTS, type Event } from '@event-driven-io/emmett';
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { after, test } from 'node:test';
import { IncompleteHistory, reached, SierraDB } from 'sierradb';
import { getSierraDBEventStore, toReadEvent } from '../src/index.js';
import { Server } from './server.js';

const server = await Server.start();
const { address } = server;
const db = new SierraDB(address);
after(async () => {
  db.close();
  await server.close();
});

type Added = Event<'Added', { n: number }>;
const added = (...numbers: number[]): Added[] => numbers.map((n) => ({ type: 'Added', data: { n } }));
const sum = { evolve: (state: number, e: Added) => state + e.data.n, initialState: () => 0 };
const store = getSierraDBEventStore(db);
const allowing = getSierraDBEventStore(db, { allowDeleted: true });

test('versions count from 1', async () => {
  assert.deepEqual(await store.aggregateStream('a', sum), { currentStreamVersion: 0n, state: 0, streamExists: false });
  const first = await store.appendToStream('a', added(1, 2), { expectedStreamVersion: STREAM_DOES_NOT_EXIST });
  const second = await store.appendToStream('a', added(4), { expectedStreamVersion: first.nextExpectedStreamVersion });
  assert.deepEqual([first, second].map((r) => [r.nextExpectedStreamVersion, r.createdNewStream]), [[2n, true], [3n, false]]);
  for (const [read, state, currentStreamVersion] of [[{}, 7, 3n], [{ from: 2n }, 6, 3n], [{ to: 2n }, 3, 2n], [{ from: 2n, maxCount: 1n }, 2, 2n], [{ from: 4n }, 0, 3n]] as const) {
    assert.deepEqual(await store.aggregateStream('a', { ...sum, read }), { currentStreamVersion, state, streamExists: true });
  }
  assert.deepEqual([await store.streamExists('a'), await store.streamExists('none')], [true, false]);
});

test('a forgotten stream leaves no data, and its readers go on', async (t) => {
  const warn = t.mock.method(process, 'emitWarning', () => {});
  type Named = Event<'Named', { name: string }>;
  const evolve = (names: string[], e: Named) => (e.type === 'Named' ? [...names, e.data.name] : (undefined as never));
  const upcast = (e: Named): Named => ({ ...e, data: { name: e.data.name.trim() } });
  const person = { evolve, initialState: (): string[] => [], read: { schema: { versioning: { upcast } } } };
  await store.appendToStream<Named>('person-1', [{ type: 'Named', data: { name: 'Ada Lovelace' } }]);
  assert.equal((await db.forget('person-1')).done, true);
  server.verifyErased(await db.end());
  for await (const e of db.follow(undefined, { untilEnd: true })) assert.ok(!JSON.stringify(toReadEvent(e).data).includes('Lovelace'));
  await assert.rejects(store.aggregateStream('person-1', person), IncompleteHistory);
  assert.deepEqual(await allowing.aggregateStream('person-1', person), { state: [], currentStreamVersion: 2n, streamExists: true });
  const { newState } = await CommandHandler(person)(allowing, 'person-1', () => ({ type: 'Named', data: { name: 'Grace' } }));
  assert.deepEqual([newState, warn.mock.callCount()], [['Grace'], 0]);
});

test('no number is rounded, and no value is lost', async () => {
  await store.appendToStream('values', [...added(123456789012345680000), { type: 'Added', data: { n: 7n } }]);
  await db.append('values', 'Added', { n: 2n ** 62n + 1n });
  const { events } = await store.readStream<Added>('values');
  assert.deepEqual(events.map((e) => e.data.n), [123456789012345680000, '7', 2n ** 62n + 1n]);
  class Money {
    readonly #cents = 5;
    get cents() {
      return this.#cents;
    }
  }
  for (const n of [new Map([[1, 2]]), NaN, new Money(), [Buffer.from('a')]]) {
    await assert.rejects(store.appendToStream('values', [{ type: 'Added', data: { n } }]), /data\.n/);
    await assert.rejects(store.appendToStream('values', [{ type: 'Added', data: {}, metadata: { n } }]), /metadata\.n/);
  }
  assert.equal(await db.version('values'), 2);
});

test('a window beyond the end gives the initial state', async () => {
  await store.appendToStream('short', added(1));
  for (const stream of ['short', 'missing']) {
    for (const read of [{ from: 101n, to: 200n }, { from: 101n, maxCount: 100n }]) {
      assert.equal((await store.aggregateStream(stream, { ...sum, read })).state, 0);
    }
  }
});

test('an open-ended read beyond the end is refused', async () => {
  await store.aggregateStream('missing', { ...sum, read: { from: 1n } });
  for (const from of [2n, 101n]) {
    await assert.rejects(store.aggregateStream('missing', { ...sum, read: { from } }), /discard the snapshot/);
  }
});

test('conflicts', async () => {
  await assert.rejects(store.appendToStream('b', added(1), { expectedStreamVersion: STREAM_EXISTS }), ExpectedVersionConflictError);
  await store.appendToStream('b', added(1), { expectedStreamVersion: 0n });
  for (const expectedStreamVersion of [0n, 2n, STREAM_DOES_NOT_EXIST]) {
    for (const events of [added(1), []]) await assert.rejects(store.appendToStream('b', events, { expectedStreamVersion }), { current: '1' });
    await assert.rejects(store.readStream('b', { expectedStreamVersion }), ExpectedVersionConflictError);
  }
});

test('commands that race decide again', async () => {
  const handle = CommandHandler({ ...sum, retry: { onVersionConflict: { retries: 20, minTimeout: 1, factor: 1 } } });
  await Promise.all(Array.from({ length: 5 }, () => handle(store, 'c', (state) => added(state + 1))));
  assert.deepEqual((await store.readStream<Added>('c')).events.map((e) => e.data.n), [1, 2, 4, 8, 16]);
});

test('hooks, followers and readers see the same events', async () => {
  const seen: unknown[] = [];
  const hooked = getSierraDBEventStore(db, { hooks: { onAfterCommit: (events) => void seen.push(...events) } });
  const { position } = await hooked.appendToStream('d', [{ type: 'Added', data: { n: 1e17 }, metadata: { by: 'till 3' } }]);
  assert.deepEqual((await store.readStream('d')).events, seen);
  for await (const e of db.follow('', { prefix: 'd', untilEnd: true })) assert.deepEqual([[toReadEvent(e)], reached(e.position, position)], [seen.splice(0), true]);
  assert.deepEqual(seen, []);
});

test('events are cast down and up', async () => {
  type Text = Event<'Added', { n: string }>;
  const downcast = (e: Added): Text => ({ ...e, data: { n: `${e.data.n}` } });
  const upcast = (e: Text): Added => ({ ...e, data: { n: Number(e.data.n) } });
  await store.appendToStream('e', added(7), { schema: { versioning: { downcast } } });
  assert.deepEqual((await store.readStream('e')).events[0]!.data, { n: '7' });
  assert.deepEqual((await store.readStream('e', { schema: { versioning: { upcast } } })).events[0]!.data, { n: 7 });
});

test('the README, and require', () => {
  const code = /```js\n(.*?)```/s.exec(readFileSync('README.md', 'utf8'))![1]!.replace('localhost:9090', address);
  assert.equal(execFileSync(process.execPath, ['--input-type=module', '-e', code]).toString(), "[ 'tea' ]\nItemAdded 1n\n");
  assert.equal(execFileSync(process.execPath, ['--input-type=commonjs', '-p', "typeof require('emmett-sierradb').getSierraDBEventStore"]).toString(), 'function\n');
});

test('a trimmed stream keeps its version', async () => {
  await store.appendToStream('trimmed', added(1, 2, 4));
  for (const [keep, state] of [[1, 4], [0, 0]] as const) {
    await db.trim('trimmed', { keep });
    assert.deepEqual(await allowing.aggregateStream('trimmed', sum), { currentStreamVersion: 3n, state, streamExists: true });
  }
  assert.equal((await store.appendToStream('trimmed', added(8), { expectedStreamVersion: 3n })).nextExpectedStreamVersion, 4n);
});

test('a new stream is read with one request', async (t) => {
  const firstVersion = t.mock.method(db, 'firstVersion');
  assert.equal((await store.aggregateStream('new', sum)).currentStreamVersion, 0n);
  assert.equal(firstVersion.mock.callCount(), 0);
});

test('a state that lacks trimmed or erased events is refused', async () => {
  await store.appendToStream('shortened', added(1, 2, 4));
  for (const before of [2, 3]) {
    await db.trim('shortened', { before });
    await store.aggregateStream('shortened', { ...sum, read: { from: BigInt(before + 1) } });
    for (const read of [{}, { from: 2n }, { to: 1n }]) {
      await assert.rejects(store.aggregateStream('shortened', { ...sum, read }), /are trimmed.*allowDeleted/);
    }
  }
  await store.appendToStream('erased', added(1, 2));
  await db.erase((await store.readStream('erased')).events[0]!.metadata.messageId);
  await assert.rejects(CommandHandler(sum)(store, 'erased', () => added(4)), /is erased.*allowDeleted/);
  assert.equal((await store.aggregateStream('erased', { ...sum, read: { from: 2n } })).state, 2);
});

test('options that would be ignored are refused', async () => {
  for (const options of [{ projections: [{}] }, { hooks: { onBeforeCommit() {} } }]) assert.throws(() => getSierraDBEventStore(db, options as never), /no inline projections/);
  getSierraDBEventStore(db, { projections: [] } as never);
  for (const options of [{ expectedVersion: 3n }, 3n, STREAM_EXISTS]) {
    await assert.rejects(store.appendToStream('unchecked', added(1), options as never), /expectedStreamVersion/);
    await assert.rejects(store.readStream('unchecked', options as never), /expectedStreamVersion/);
  }
  assert.equal(await store.streamExists('unchecked'), false);
});

test('a follower whose command meets a conflict loses no event', async () => {
  await store.appendToStream('orders', added(1, 2, 4));
  const handle = CommandHandler({ ...sum, retry: { onVersionConflict: { retries: 1, minTimeout: 1 } } });
  const rivals = added(100);
  for await (const e of db.follow('', { prefix: 'orders', untilEnd: true })) {
    await handle(store, 'invoices', async () => {
      await store.appendToStream('invoices', rivals.splice(0));
      return added(toReadEvent<Added>(e).data.n);
    });
  }
  assert.deepEqual((await store.readStream<Added>('invoices')).events.map((e) => e.data.n), [100, 1, 2, 4]);
});

test('events of another program can be read and appended to', async () => {
  const bytes = Buffer.from([0xff, 0]);
  await db.commit([
    { stream: 'foreign', name: 'Bare' },
    { stream: 'foreign', name: 'Binary', data: bytes, metadata: bytes },
    { stream: 'foreign', name: 'Listed', data: { n: 1 }, metadata: ['a'] },
    { stream: 'foreign', name: 'Copied', data: { n: 2 }, metadata: { streamPosition: '9' } },
  ]);
  const { events, currentStreamVersion } = await store.readStream('foreign');
  assert.deepEqual(events.map((e) => e.data), [{}, bytes, { n: 1 }, { n: 2 }]);
  for (const e of events) assert.deepEqual(Object.keys(e.metadata).sort(), ['messageId', 'streamName', 'streamPosition']);
  const appended = await store.appendToStream('foreign', added(1), { expectedStreamVersion: currentStreamVersion });
  assert.equal(appended.nextExpectedStreamVersion, 5n);
});

test('an outage and a restore are errors', async (t) => {
  const own = await Server.start();
  const client = new SierraDB(own.address);
  const impatient = new SierraDB(own.address, { patience: 0 });
  t.after(async () => {
    client.close();
    impatient.close();
    await own.close();
  });
  const restored = getSierraDBEventStore(client);
  await restored.appendToStream('cart', added(1));
  own.backup();
  await restored.appendToStream('cart', added(2, 4));
  const position = await client.end();
  await own.kill();
  const hooks = { onAfterCommit: t.mock.fn() };
  await assert.rejects(getSierraDBEventStore(impatient, { hooks }).appendToStream('cart', added(8)));
  assert.equal(hooks.onAfterCommit.mock.callCount(), 0);

  own.restore();
  await assert.rejects(restored.aggregateStream('cart', { ...sum, read: { from: 4n } }), /discard the snapshot/);
  await assert.rejects(restored.appendToStream('cart', added(8), { expectedStreamVersion: 3n }), ExpectedVersionConflictError);
  await assert.rejects(client.follow(position, { untilEnd: true }).next(), { code: 'WRONGPOS' });
  assert.equal((await restored.aggregateStream('cart', sum)).state, 1);
});

// Against a real server: SIERRADB names its binary. Emmett's own suites are not part of its package.
import { CommandHandler, ExpectedVersionConflictError, STREAM_DOES_NOT_EXIST, STREAM_EXISTS, type Event } from '@event-driven-io/emmett';
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { reached, SierraDB } from 'sierradb';
import { getSierraDBEventStore, toReadEvent } from '../src/index.js';

const binary = process.env.SIERRADB ?? 'sierradb';

/** A free address whose port neither outgoing connections nor the other test suites take. */
async function freeAddress(): Promise<string> {
  for (;;) {
    const [port, free] = [9100 + Math.floor(Math.random() * 800), createServer()];
    try {
      await once(free.listen(port, '127.0.0.1'), 'listening');
    } catch {
      continue; // taken
    }
    await once(free.close(), 'close');
    return `127.0.0.1:${port}`;
  }
}

const address = await freeAddress();
const dir = mkdtempSync(join(tmpdir(), 'sierradb-'));
const server = spawn(binary, ['--dir', dir, '--client-address', address, '--log', 'error'], { stdio: 'inherit' });
const db = new SierraDB(address);
after(async () => {
  db.close();
  server.kill('SIGKILL');
  await once(server, 'exit');
  rmSync(dir, { recursive: true });
});
execFileSync(binary, ['status', address, '--wait', '60s']);

type Added = Event<'Added', { n: number }>;
const added = (...numbers: number[]): Added[] => numbers.map((n) => ({ type: 'Added', data: { n } }));
const sum = { evolve: (state: number, e: Added) => state + e.data.n, initialState: () => 0 };
const store = getSierraDBEventStore(db);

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
    assert.deepEqual(await store.aggregateStream('trimmed', sum), { currentStreamVersion: 3n, state, streamExists: true });
  }
  assert.equal((await store.appendToStream('trimmed', added(8), { expectedStreamVersion: 3n })).nextExpectedStreamVersion, 4n);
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

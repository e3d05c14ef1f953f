// Deletions, and readers behind them.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ERASED, reached, SierraDB } from 'sierradb';
import { folder, list, Server, wire } from './server.js';

test('deletions in the archive', async (t) => {
  const db = new SierraDB((await Server.start(t, '--set', `backup.to=${folder()}`)).url);
  const plain = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  t.after(() => plain.close());
  await db.commit([{ stream: 'a', name: 'E' }]);
  const deletion = await db.deleted((await db.trim('a', { keep: 0 })).position, { backup: true });
  assert.deepEqual([deletion.backupDone, typeof deletion.backupReason], [false, 'string']);
  assert.deepEqual(await plain.deleted(await plain.end()), { done: true, waiting: [] });
  await assert.rejects(plain.deleted(await plain.end(), { backup: true }), /no backup\.to/);
});

test('forget with strict versioning', async (t) => {
  const db = new SierraDB((await Server.start(t, '--set', 'append.strict_versioning=true')).url);
  t.after(() => db.close());
  await db.append('s', 'Registered', null, { expected: 'empty' });
  assert.equal((await db.eraseSnapshots('s')).count, 1);
  assert.equal((await db.forget('s')).done, true);
  assert.deepEqual((await list(db.read('s'))).map((e) => [e.version, e.name]), [[1, 'Forgotten']]);
});

test('deletions', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  const last = await db.commit([0, 1, 2, 3, 4].flatMap((data) => ['a{1}', 'b{1}'].map((stream) => ({ stream, name: 'E', data }))));
  assert.equal((await db.trim('a{1}', { before: 2 })).count, 2);
  assert.deepEqual([(await db.trim('b{1}', { keep: 0 })).firstVersion, await db.firstVersion('b{1}')], [5, 5]);
  const erased = await db.erase((await list(db.read('a{1}', 3)))[0]!.id);
  assert.deepEqual([erased.stream, erased.version], ['a{1}', 3]);

  let passed = '';
  for (const events of [
    db.read('a{1}'),
    db.readPartition('{1}'),
    db.follow('', { untilEnd: true, onPassed: (position) => (passed = position) }),
    db.follow('', { stream: 'a{1}', untilEnd: true }),
    db.follow('1', { stream: 'a{1}', untilEnd: true }),
  ]) {
    const got = await list(events);
    assert.deepEqual(got.map((e): unknown[] => [e.version, e.name, e.data]), [[2, 'E', 2], [3, ERASED, undefined], [4, 'E', 4]]);
    assert.equal(got.at(-1)!.more, false);
  }
  assert.ok(reached(passed, last.position));
  assert.deepEqual((await list(db.readPartition('{1}', 0, 7))).map((e) => e.sequence), [4, 6]);
  for (const start of ['', '3']) assert.deepEqual(await list(db.follow(start, { stream: 'b{1}', untilEnd: true })), []);

  assert.deepEqual((await db.deleted(erased.position)).waiting.map((n) => n.node), [0]);
  for (const end = Date.now() + 30_000; !(await db.deleted(erased.position, { now: true })).done; ) assert.ok(Date.now() < end);

  await db.keep('sensor-', { maxLength: 3 });
  assert.deepEqual(await db.policies(), [{ prefix: 'sensor-', maxAge: undefined, maxLength: 3, complete: true, overruledBy: [] }]);
  await assert.rejects(db.keep('sensor-', { maxLen: 3 } as never), /keep takes/);
  await assert.rejects(db.trim('a{1}', 3 as never), /trim takes/);
  await db.keep('sensor-');
  assert.deepEqual(await db.policies(), []);
});

test('the erasure of snapshots that cannot exist covers the erasure before it', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  const [stream, id] = ['a'.repeat(250), '01920000-0000-7000-8000-000000000001'];
  await db.append(stream, 'Registered', null, { id });
  const { position } = await db.erase(id);
  assert.ok(reached((await db.eraseSnapshots(stream)).position, position));
});

test('forget erases the snapshots that an older server leaves', async (t) => {
  const server = await Server.start(t);
  const oldReply = '%3\r\n+first_version\r\n:1\r\n+trimmed\r\n:1\r\n+position\r\n$1\r\np\r\n';
  const erasesEvents = (request: Buffer): boolean => request.includes('MINVERSION\r\n$1\r\n1\r\n');
  const db = new SierraDB(await wire(t, server, (request) => (erasesEvents(request) ? (oldReply as never) : undefined)));
  t.after(() => db.close());
  await db.commit([{ stream: 's', name: 'E' }]);
  await db.forget('s');
  assert.equal(await db.firstVersion('snapshot-{s}'), 1);
});

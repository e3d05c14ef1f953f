import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { LATEST, SierraDB, SierraError } from 'sierradb';
import { connected, folder, list, Server, tool } from './server.js';

const versions = async (events: AsyncIterable<{ version: number }>) => (await list(events)).map((e) => e.version);

test('until the end', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  assert.deepEqual(await list(db.follow(undefined, { untilEnd: true })), []);
  for (let n = 0; n < 2500; n += 100) await Promise.all(Array.from({ length: 100 }, () => db.append(`s${n % 300}`, 'Counted')));
  const all = await list(db.follow('', { untilEnd: true }));
  assert.equal(new Set(all.map((e) => e.id)).size, 2500);
  assert.deepEqual(all.flatMap((e, i) => (e.more ? [] : [i])), [999, 1999, 2499]); // behind a page, only trimmed events may follow
  assert.deepEqual(await list(db.follow(all[2499]!.position, { untilEnd: true })), []);
  assert.deepEqual(await versions(db.follow(undefined, { stream: 's0', untilEnd: true })), [...Array(900).keys()]);
  const mine = all.filter((e) => e.stream === 's0');
  assert.deepEqual(await versions(db.follow(mine[880]!.position, { stream: 's0', untilEnd: true })), [...Array(900).keys()].slice(881));
  assert.equal((await list(db.follow('', { partition: mine[0]!.partition, untilEnd: true }))).length, 900);
});

test('streams with odd names', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  for (const stream of ['a}b', '{', '{}', '{x', 'a,b', 'x y', 'a{b}c', '{a}}', '*', '0', 'LATEST']) {
    await db.append(stream, 'Begun');
    await db.appendAll([{ stream, name: 'Ended' }]);
    const events = await list(db.follow('', { stream, untilEnd: true, strict: false }));
    assert.deepEqual(events.map((e) => [e.stream, e.version]), [[stream, 0], [stream, 1]]);
    assert.match(events[0]!.position, /^A/);
  }
});

test('latest', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  for (const what of [{}, { stream: 'a,b' }]) {
    const before = (await db.version('a,b')) ?? -1;
    const follower = db.follow(LATEST, what);
    let done = false;
    const later = follower.next().then((next) => ((done = true), next));
    let last = before;
    while (!done) last = await db.append('a,b', 'Happened');
    const { version } = (await later).value as { version: number };
    assert.ok(version > before && version <= last);
    await follower.return(undefined);
  }
});

// Programs of an earlier version have stored the next version of the stream.
test('from a number', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  for (let n = 0; n < 5; n++) await db.append('a', 'Happened');
  const events = await list(db.follow('3', { stream: 'a', untilEnd: true }));
  assert.deepEqual(events.map((e) => [e.version, e.more]), [[3, true], [4, false]]);
  assert.equal(events[0]!.position, '4');
  const follower = db.follow('5', { stream: 'a' });
  const next = follower.next();
  await db.append('a', 'Happened');
  const { value } = (await next) as { value: { version: number; position: string } };
  assert.equal(value.version, 5);
  for (const { position } of [value, events[1]!]) {
    assert.match(position, /^A/);
    assert.equal((await list(db.follow(position, { stream: 'a', untilEnd: true }))).length, position === value.position ? 0 : 1);
  }
  await follower.return(undefined);
  await assert.rejects(db.follow('7', { stream: 'a' }).next(), (e) => e instanceof SierraError && e.code === 'WRONGPOS');
});

// A store that lacks events before the position says so, and skips none.
test('after a restore', async (t) => {
  const [server, dir] = [await Server.start(t), folder()];
  const db = new SierraDB(server.url);
  t.after(() => db.close());
  const append = async () => {
    for (let n = 0; n < 5; n++) await db.append('account', 'Moved');
  };
  await append();
  await tool('backup', '--dir', server.dir, join(dir, 'backup'));
  await append();
  const all = await list(db.follow(undefined, { stream: 'account', untilEnd: true }));
  await server.kill();
  await tool('restore', join(dir, 'backup'), join(dir, 'data'));
  const restored = await Server.start(t, '--dir', join(dir, 'data'));
  const other = new SierraDB(restored.url);
  t.after(() => other.close());
  for (let n = 0; n < 7; n++) await other.append('account', 'Moved');
  for (const position of [all[9]!.position, all[5]!.position]) {
    await assert.rejects(other.follow(position, { stream: 'account' }).next(), (e) => e instanceof SierraError && e.code === 'WRONGPOS');
  }
  assert.deepEqual(await versions(other.follow(all[3]!.position, { stream: 'account', untilEnd: true })), [4, 5, 6, 7, 8, 9, 10, 11]);
});

test('until the end, without a server', async (t) => {
  const server = await Server.start(t);
  const db = new SierraDB(server.url, { patience: 1000 });
  t.after(() => db.close());
  await connected(db);
  await server.kill();
  await assert.rejects(list(db.follow(undefined, { untilEnd: true })), { code: /^(ECONNREFUSED|ETIMEDOUT)$/ });
});

// What the shared cases can't say about commit times.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Aggregate, SierraDB, START } from 'sierradb';
import { versionAt } from '../src/commit-time.js';
import type { Connection } from '../src/connection.js';
import { list, Server } from './server.js';

test('each way to read an event gives its commit time, and the event can be appended again', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  await db.createGroup('g', { from: START });
  await db.append('a', 'Placed', {}, { time: new Date('2001-01-01T00:00:00Z') });
  const [stored] = await list(db.read('a'));
  const { commitTime, time } = stored!;
  const others = [await db.get(stored!.id), (await list(db.pages(START, { untilEnd: true })))[0]!.events[0]];
  await db.work('g', (job) => void others.push(job), { untilEnd: true });
  assert.ok(commitTime! > time);
  assert.deepEqual(others.map((e) => e?.commitTime), [commitTime, commitTime, commitTime]);
  assert.deepEqual(await db.appendAll([{ ...stored!, id: undefined, stream: 'b' }]), [0]);
});

test('at takes a valid Date, and keeps a copy', () => {
  const count = new Aggregate({ initial: 0, evolve: (n) => n + 1 });
  for (const time of [NaN, 1_700_000_000, 2 ** 48]) {
    assert.throws(() => count.at(new Date(time)), { code: 'INVALIDARG' });
  }
  assert.throws(() => count.at('2026-01-01' as never), /or a Date/);
  const date = new Date(2e12);
  const then = count.at(date);
  date.setTime(3e12);
  assert.deepEqual([then.time, then.at(3).time], [new Date(2e12), undefined]);
});

test('the search for a time trusts only commit times on both sides of it', async () => {
  const page = (version: number, time?: number) =>
    ({ events: [{ stream_id: Buffer.from('s'), stream_version: version, commit_time: time }] });
  const search = (...replies: object[]) =>
    versionAt({ read: () => Promise.resolve(replies.shift()) } as unknown as Connection, { stream: 's' }, 50);
  const [last, later, before] = [page(9, 90), page(5, 51), page(4, 50)];
  const moved = [last, later, page(4, 51)];
  assert.equal(await search(last, { events: [], has_more: true }, later, before), 4);
  assert.equal(await search(...moved, last, { events: [] }, last, later, before), 4);
  await assert.rejects(search(...moved, ...moved, ...moved), /keep changing/);
  assert.equal(await search(page(9), later, before), 4);
  await assert.rejects(search(page(9), { events: [] }), /version 9 .* no commit time, .*imported.*: load it by/);
  await assert.rejects(search(last, page(5)), /version 5 /);
  await assert.rejects(search(last, later, page(4)), /version 4 /);
});

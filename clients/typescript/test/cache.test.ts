// `last` and `Cache` in the ways that the shared cases can't use them.
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { Cache, SierraDB } from 'sierradb';
import { Server } from './server.js';

const seats = { prefixes: ['{s}'], items: [{ tags: ['seat'] }] };
const take = [{ stream: '{s}log', name: 'Taken', tags: ['seat'] }];

function open(t: TestContext, url: string): SierraDB {
  const db = new SierraDB(url);
  t.after(() => db.close());
  return db;
}

test('rivals share a cache, and a failed event is not counted twice', async (t) => {
  const db = open(t, (await Server.start(t)).url);
  let failsAt = 2;
  const cache = new Cache((): number[] => [], (sequences, e) => {
    sequences.push(e.sequence);
    if (e.sequence !== failsAt) return sequences;
    failsAt = -1;
    throw new Error('no such event is known');
  });
  const rivals = Array.from({ length: 8 }, () => db.decide('{s}', seats, (taken) => (taken.length < 5 ? take : []), { cache }));
  assert.equal((await Promise.allSettled(rivals)).filter((rival) => rival.status === 'rejected').length, 1);
  assert.deepEqual(cache.snapshot().state, [0, 1, 2, 3, 4]);
});

test('last takes a start', async (t) => {
  const db = open(t, (await Server.start(t)).url);
  await db.appendAll([...take, ...take, ...take]);
  for (const [start, last, sequences] of [[0, 2, [1, 2]], [2, 5, [2]], [7, 1, []]] as const) {
    const found = await db.find('{s}', seats, start, { last });
    assert.deepEqual([found.events.map((e) => e.sequence), found.nextSequence], [sequences, Math.max(start, 3)]);
  }
  await assert.rejects(db.find('{s}', seats, { last: 1 } as never), /the sequence comes before the options/);
});

// `decide` under trouble that the shared cases can't make.
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { Matched, SierraDB, Unknown, type Query } from 'sierradb';
import { connected, list, Server, wire } from './server.js';

const seats = { prefixes: ['{s}'], items: [{ tags: ['seat'] }] };
const take = [{ stream: '{s}log', name: 'Taken', tags: ['seat'] }];

function open(t: TestContext, url: string, patience?: number): SierraDB {
  const db = new SierraDB(url, { patience });
  t.after(() => db.close());
  return db;
}

test('rivals get only the seats that there are', async (t) => {
  const db = open(t, (await Server.start(t)).url);
  const rivals = Array.from({ length: 30 }, () => db.decide('{s}', seats, (taken) => (taken.length < 10 ? take : [])));
  assert.equal((await Promise.all(rivals)).filter(Boolean).length, 10);
  assert.equal((await db.find('{s}', seats)).events.length, 10);
});

test('decide gives up after its patience', async (t) => {
  const db = open(t, (await Server.start(t)).url, 0);
  await connected(db);
  await assert.rejects(db.decide('{s}', seats, async () => (await db.appendAll(take)) && take), Matched);
});

test('a decision stands after TOOLARGE, but is not sent for ever', async (t) => {
  let [appends, calls] = [0, 0];
  const db = open(t, await wire(t, await Server.start(t), (request) => {
    return request.includes('ETAPPEND') && ++appends ? '-TOOLARGE read first\r\n' : undefined;
  }));
  const unseen = [{ stream: '{s}log', name: 'Untagged' }]; // the server behind the wire stores them
  await assert.rejects(db.decide('{s}', seats, () => (++calls ? unseen : []), { strict: false }), { code: 'TOOLARGE' });
  assert.deepEqual([appends, calls], [3, 1]);
});

test('TOOLARGE says nothing of an earlier try with a condition', async (t) => {
  const replies = ['-TIMEOUT no quorum\r\n', '-TOOLARGE read first\r\n'] as const;
  let appends = 0;
  const server = await Server.start(t);
  const db = open(t, await wire(t, server, (request) => (request.includes('ETAPPEND') ? replies[appends++] : undefined)));
  await assert.rejects(db.appendUnless('{s}', seats, take), Unknown);
});

test('a query with a wrong shape is refused, and does not match everything', async (t) => {
  const db = open(t, (await Server.start(t)).url);
  for (const query of [{ tags: ['seat'] }, [{ tags: ['seat'] }], { items: [{ types: ['A'] }] }, { items: [{ tags: [7] }] }]) {
    await assert.rejects(db.find('{s}', query as Query), TypeError);
  }
  await assert.rejects(db.appendUnless('{s}', seats, take, { start: 3 } as never), TypeError);
  await assert.rejects(list(db.follow('', { tags: ['seat'] } as never)), /it is called query/);
  await assert.rejects(db.createGroup('g', { tags: ['seat'] } as never), /in its query/);
  await assert.rejects(db.updateGroup('g', { tags: ['seat'], tries: 3 } as never), /in its query/);
  assert.equal(await db.version('{s}log'), undefined);
});

test('a prefix of a query must not end with a star', async (t) => {
  const db = open(t, (await Server.start(t)).url);
  await assert.rejects(db.find('{s}', { prefixes: ['{s}a', '{s}*'] }), { code: 'INVALIDARG', message: /no wildcard/ });
});

// Likely mistakes, and strict calls. clients/cases has what all clients share.
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { SierraDB, START, type Strictness } from 'sierradb';
import { list, Server, wire } from './server.js';

const seat = { prefixes: ['{s}'], items: [{ tags: ['seat'] }] };

function open(t: TestContext, url: string): SierraDB {
  const db = new SierraDB(url, { patience: 60_000 });
  t.after(() => db.close());
  return db;
}

test('a dry run names streams and policies', async (t) => {
  const db = open(t, (await Server.start(t)).url);
  await db.appendAll([0, 1, 2].map(() => ({ stream: 'cart-10', name: 'Added' })));
  await db.keep({ stream: 'cart-1' }, { maxAge: { days: 1 } });
  assert.deepEqual(await db.policies(), [{ stream: 'cart-1', maxAge: { milliseconds: 86_400_000 }, maxLength: undefined, complete: true, overruledBy: [] }]);
  assert.deepEqual(await db.dryRun({ prefix: 'cart-' }, { maxLength: 1 }), { streams: 1, events: 2, matched: 1, examples: ['cart-10'], overrules: ['cart-1'], overruledBy: [], complete: true });
  await db.keep({ prefix: 'log-' }, { maxLength: 1 });
  assert.deepEqual((await db.dryRun({ prefix: 'log-audit-' }, { maxLength: 5 })).overruledBy, ['log-']);
  await db.createGroup('expire', { from: START, prefix: 'trial-', after: { days: 30 } });
  assert.deepEqual((await db.dryRun({ prefix: 'trial-' }, { maxAge: { days: 14 } })).missedBy, ['expire']);
});

test('an age needs its unit', async (t) => {
  const strict = open(t, (await Server.start(t)).url);
  const likeTemporal = Object.create({ months: 1, days: 2 }) as object;
  for (const maxAge of [86_400, '30d', { day: 30 }, { months: 1 }, likeTemporal, {}, new Date(), null]) {
    await assert.rejects(strict.keep('a-', { maxAge } as never), /maxAge needs a unit/);
  }
  await assert.rejects(strict.keep('a-', { maxAge: { days: NaN, hours: 1 } }), /maxAge.days must be a number/);
  await assert.rejects(strict.keep('a-', { maxAge: 86_400 as never, strict: false }), /maxAge needs a unit/);
  await strict.keep({ prefix: 'a-' }, { maxAge: { days: 1, hours: 0.5 } });
  for (const target of [{ prefix: 'a-', maxLength: 1 }, { prefix: 'a-', stream: 'a-1' }, { stream: undefined }, undefined]) {
    await assert.rejects(strict.keep(target as never), /either \{ prefix \} or \{ stream \}/);
  }
  await assert.rejects(strict.keep('a-', new Date() as never), /keep takes/);
  assert.deepEqual((await strict.policies()).map((policy) => policy.maxAge?.milliseconds), [88_200_000]);
});

test('a likely mistake is refused', async (t) => {
  const { url } = await Server.start(t);
  const strict = open(t, url);
  const mistakes: [(db: SierraDB) => Promise<unknown>, RegExp][] = [
    [(db) => db.append('a', 'Sold', 1, { unless: seat } as never), /unless is not known: append takes/],
    [(db) => db.appendAll([{ stream: 'a', name: 'Sold', version: 3 } as never]), /events\[0\].version is not known/],
    [(db) => list(db.readPartition(0, 0, 9, { stream: 'a' } as never)), /stream is not known/],
    [(db) => db.append('a', 'Sold', { expected: 3 }), /the options are the fourth argument/],
    [(db) => db.append('a', 'Sold', 1, { time: 1_790_000_000 }), /pass a Date/],
    [(db) => list(db.follow('', { prefix: 'order-*', untilEnd: true })), /no wildcard/],
    [(db) => list(db.follow('', { stream: undefined, untilEnd: true })), /selects all streams/],
    [(db) => list(db.read('a', 0, { stop: NaN })), /stop is no number/],
    [(db) => list(db.read('a', 5, { stop: 9, backwards: true })), /a backward read goes down/],
    [(db) => db.append('a', 'Sold', { tags: ['seat'] }), /stores \{ tags \} as data/],
  ];
  for (const [mistake, message] of mistakes) await assert.rejects(mistake(strict), message);
  await assert.rejects(strict.work('g', () => {}, { signal: new AbortController() as never }), /pass its signal/);
  await assert.rejects(list(strict.readPartition(0, 0, 9, { prefix: 'a*' })), /no wildcard/);
  await assert.rejects(list(strict.streams('a*')), /no wildcard/);
  await assert.rejects(strict.append('a', 'Sold', 1, { time: new Date(1.79e9) }), /lies in 1970/);
  assert.throws(() => open(t, `${url}?tls=true`), /pass them after the URL/);
  assert.equal(await strict.version('a'), undefined);
  await strict.append('a', 'Counted', { expected: 3 }, {});
  await assert.rejects(strict.createGroup('g', { from: START, timeout: 30 }), /timeout is less than a second/);
  await strict.createGroup('g', { from: START, timeout: { milliseconds: 30 } });
  await assert.rejects(strict.work('g', () => {}, { delay: 5 }), /delay is so short/);
});

test('a call can say that a likely mistake is intended', async (t) => {
  const { url } = await Server.start(t);
  const strict = open(t, url);
  const mistakes: [(db: SierraDB, how: Strictness) => Promise<unknown>, RegExp][] = [
    [(db, how) => db.keep('a-', { maxLength: 9 }).then(() => db.keep('a-', { maxLength: undefined, ...how })), /its limits are undefined/],
    [(db, how) => db.find('{s}', { prefixes: ['log-{t}'] }, 0, how), /another key in braces/],
    [(db, how) => list(db.follow('', { prefix: undefined as never, events: ['A'], untilEnd: true, ...how })), /give prefix a value/],
    [(db, how) => db.append('a', 'Sold', 1, { time: 20260101, ...how }), /is no date/],
    [(db, how) => db.appendAll([{ stream: 'a', name: 'Sold', tags: ['seat '], ...how }]), /white space/],
    [(db, how) => db.createGroup('both', { from: START, prefix: 'a,b', ...how }), /does not separate prefixes/],
    [(db, how) => db.decide('{s}', { prefixes: ['s'] }, () => [], how), /lacks the braces/],
    [(db, how) => db.decide('{s}', seat, () => undefined, how), /return \[\]/],
    [(db, how) => list(db.follow('', { events: ['A,B'], untilEnd: true, ...how })), /a comma does not separate/],
    [(db, how) => db.find('{s}', { items: [{ names: ['A', 'Order*'] }] }, 0, how), /event name is no wildcard/],
    [(db, how) => list(db.read('order-*', 0, how)), /stream id is no wildcard/],
  ];
  for (const [mistake, message] of mistakes) {
    await assert.rejects(mistake(strict, {}), message);
    await mistake(strict, { strict: false });
  }
  await assert.rejects(list(strict.pages('', { streams: ['a', 'order-*'], untilEnd: true })), /stream id is no wildcard/);
  await assert.rejects(strict.createGroup('g', { from: START, events: ['A,B'] }), /a comma does not separate/);
  await assert.rejects(list(strict.pages('', { partition: '{s}', prefix: 'log-{t}', untilEnd: true })), /another key in braces/);
  await assert.rejects(list(strict.readPartition('{s}', 0, 9, { query: { prefixes: ['{t}'] } })), /another key in braces/);
  await assert.rejects(list(strict.readPartition(0, 0, 9, { query: undefined })), /give query a value/);
  await assert.rejects(strict.createGroup('g', { prefix: undefined as never }), /give prefix a value/);
  for (const partition of ['{t}', 3]) await list(strict.readPartition(partition, 0, 9, { prefix: 'log-{t}', query: undefined }));
  await strict.find('{order-{9}}', { prefixes: ['invoice-{9}', 'order-', '{'] });
  await assert.rejects(strict.keep('', { allStreams: true } as never), /as in keep\(\{ allStreams: true \}, /);
  await strict.keep({ allStreams: true }, { maxLength: 5, maxAge: undefined });
  assert.deepEqual((await strict.policies()).map((p) => [p.prefix, p.maxLength]), [['', 5]]);
  await strict.keep({ allStreams: true });
});

test('a new group takes 0 and an empty position for the start', async (t) => {
  const db = open(t, (await Server.start(t)).url);
  await db.append('order-1', 'Placed', {});
  await assert.rejects(db.createGroup('none', {}), /LATEST or START/);
  for (const from of [0, '']) {
    await db.createGroup(`g${from}`, { from: from as never });
    assert.equal((await db.groupState(`g${from}`)).lag, 1);
  }
});

test('a destructive call refuses further arguments', async (t) => {
  const db = open(t, (await Server.start(t)).url);
  await db.createGroup('g', { from: START });
  const untyped = db as unknown as Record<string, (...values: unknown[]) => Promise<unknown>>;
  const dry = { dryRun: true };
  const calls = { keep: ['a', { maxLength: 1 }, dry], trim: ['a', { keep: 0 }, dry], erase: ['id', dry], replayAll: ['g', 'r'], discardAll: ['g', ['r']], dropGroup: ['g', 'h'] };
  for (const [name, values] of Object.entries(calls)) await assert.rejects(untyped[name]!(...values), new RegExp(`^TypeError: ${name} takes`));
  assert.deepEqual(await Promise.all(['g'].map(db.replayAll.bind(db))), [0]);
});

test('a policy says when its reply was lost, and does not wait for an operator', async (t) => {
  const needsOperator = '-UNAVAILABLE bucket 0: a policy for one stream needs format 8: send ECLUSTER UPGRADE\r\n';
  const replies = [needsOperator, 'lost', needsOperator] as const;
  let tries = 0;
  const db = open(t, await wire(t, await Server.start(t), (request) => (request.includes('EKEEP') ? replies[tries++] : undefined)));
  await assert.rejects(db.keep({ stream: 'a' }, { maxLength: 1 }), { code: 'UNAVAILABLE', message: /UPGRADE$/ });
  await assert.rejects(db.keep({ stream: 'a' }, { maxLength: 1 }), { name: 'SierraError', code: 'UNAVAILABLE', message: /may have been set/ });
});

test('a version may be a bigint', async (t) => {
  const db = open(t, (await Server.start(t)).url);
  await db.append('a', 'Sold');
  assert.equal(await db.append('a', 'Sold', 1, { expected: 0n as never }), 1);
  await assert.rejects(db.append('a', 'Sold', 1, { expected: 7n as never }), { code: 'WRONGVER', current: 1 });
  assert.deepEqual((await list(db.read('a', 1n as never, { limit: 1n as never }))).map((e) => e.version), [1]);
});

// Event types with a server, and the mistakes that only this language allows. event-type-cases.test.ts has the shared rules.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import type { Database } from 'node-sqlite3-wasm';
import { Aggregate, batched, Cache, eventType, evolver, Forgotten, ignore, IGNORE, ignoreOthers, json, on, projection, SierraDB, sqlite, Unreadable, worker, START } from 'sierradb';
import type { Case } from 'sierradb';
import { given } from 'sierradb/testing';
import { z } from 'zod';
import { list, migrated, Server, warningsOf } from './server.js';

const Paid = eventType('Paid', z.object({ cents: z.int() }), { schema: 2, upcasters: { 1: (old: { euros: number }) => ({ cents: old.euros * 100 }) } });
const Noted = eventType('Noted', json<{ n?: number }>());
const sum = evolver<number>(on(Paid, (cents, e) => cents + e.data.cents), ignore(Noted));
const aggregate = new Aggregate({ initial: 0, evolve: sum });

test('a batched projection keeps a replaced handler of forgotten streams', () => {
  const cases = projection<string[]>([], on(Noted, (rows) => { rows.push('noted'); }), ignore(Forgotten));
  const saved: string[] = [];
  const { applyBatch } = batched({ ...cases, onForgotten: (rows: string[]) => rows.push('forgotten') }, (): string[] => [], (_, rows) => saved.push(...rows));
  applyBatch(undefined, given({ stream: 's', name: 'Noted', data: {} }, { stream: 's', name: Forgotten.name }));
  assert.deepEqual(saved, ['noted', 'forgotten']);
});

test('wrong declarations and data are refused', () => {
  const quoting = { decode: (): string => assert.fail('secret') };
  const mistakes: [() => unknown, RegExp][] = [
    [() => Noted.new('s', { n: 1e20 }), /too large/],
    [() => Noted.new('s', { n: NaN }), /data.n is NaN/],
    [() => eventType('A', z.object({ at: z.date() })).new('s', { at: new Date() }), /expected date/],
    [() => eventType('A', { decode: (data) => data }).new('s', { at: [new Date()] }), /data.at.0 does not come back/],
    [() => Paid.new('s', { cents: 1, note: 'dropped' } as never), /data.note does not come back/],
    [() => eventType('A', quoting).new('s', ''), /codecError has the details secret/],
    [() => eventType('A', json<null>()).new('s', null), /data is null/],
    [() => eventType('A', json as never), /must be json\(\)/],
    [() => eventType('A', json<object>(), { upcasters: { 1: () => ({}) } }), /raise schema/],
    [() => eventType('A', json<object>(), { version: 2 } as never), /version is not known/],
    [() => eventType('A', json<object>(), { schema: 0 }), /whole number from 1/],
    [() => eventType('A', json<object>(), { skippable: '*' as never }), /can't be '\*'/],
    [() => eventType('A', json<object>(), { skippable: ['a', '*'] }), /can't be '\*'/],
    [() => evolver<number>(ignoreOthers()), /only for a projection/],
    [() => worker(ignore(Paid)), /selects all events/],
    [() => on('Paid' as never, () => 0), /on takes a result of eventType/],
    [() => worker(Paid as never), /a case must be a result of on or ignore/],
    [() => worker(on(Paid, () => 0), ignore(Paid)), /Paid has two cases/],
    [() => projection(on(Paid, () => 0) as never, ignore(Forgotten)), /prefixes of a projection must be an array of strings/],
    [() => aggregate.at(Number('"3"')), /at takes the version/],
  ];
  for (const [mistake, text] of mistakes) {
    assert.throws(mistake, (e: TypeError) => e instanceof TypeError && !e.message.includes('secret') && text.test(`${e.message} ${(e as { codecError?: Error }).codecError?.message}`));
  }
  assert.deepEqual([Noted.new('s', { n: undefined }).data, Noted.new('s', { n: -0 }).data], [{}, { n: 0 }]);
});

test('with a server', async (suite) => {
  const server = await Server.start(suite);
  const db = new SierraDB(server.url);
  suite.after(() => db.close());

  function model(prefix: string, file: Database, ...more: Case<Database, unknown>[]) {
    file.exec('CREATE TABLE IF NOT EXISTS paid (stream TEXT, cents INTEGER)');
    const cases = projection<Database>([prefix], ignoreOthers(), ...more,
      on(Paid, (sql, e) => sql.run('INSERT INTO paid VALUES (?, ?)', [e.stream, e.data.cents])),
      on(Forgotten, (sql, e) => sql.run('DELETE FROM paid WHERE stream = ?', [e.stream])));
    return db.readModel(prefix, sqlite(file), { ...cases, strict: false }); // it stands for several releases
  }

  await suite.test('each append stores the schema', async () => {
    const paid = { ...Paid.new('a', { cents: 5 }), metadata: { by: 'desk' } };
    await db.commit([paid]);
    await db.once(randomUUID()).decideStream('a', () => [paid], { aggregate });
    assert.equal((await db.load('a', aggregate)).state, 10);
    assert.match((await list(db.read('a', 1)))[0]!.rawMetadata.toString(), /^{"by":"desk","schema":2,"\$correlationId"/);
  });

  await suite.test('each reader fails on data that does not fit, and no reason quotes it', async (t) => {
    warningsOf(t);
    const Picky = eventType('Paid', { decode: (data) => assert.fail(JSON.stringify(data)) }, { schema: 2 });
    await db.append('b', 'Paid', { cents: 'secret' }, { metadata: { schema: 2 } });
    await assert.rejects(db.decideStream('b', () => [Noted.new('b', {})], { aggregate }), Unreadable);
    assert.equal(await db.version('b'), 0);
    await assert.rejects(model('b', migrated()).catchUp(), { code: 'STUCK', message: /this reader and deploy it. Only as a last resort.*Correct a wrong event/ });
    await db.createGroup('b', { from: START, prefix: 'b', tries: 1 });
    await db.work('b', worker(on(Picky, () => {})), { untilEnd: true, onError() {} });
    const [{ reason = '' } = {}] = await list(db.parked('b'));
    assert.match(reason, /^Unreadable at \S+:\d+$/);
  });

  await suite.test('a repeat is recognized before an event that is unreadable', async () => {
    const pay = (request: string) => db.once(request).decideStream('repeat', () => [Paid.new('repeat', { cents: 5 })], { aggregate });
    const request = randomUUID();
    await pay(request);
    await db.append('repeat', 'Frozen', {});
    assert.deepEqual(await pay(request), { repeated: true });
    await assert.rejects(pay(randomUUID()), Unreadable);
  });

  await suite.test('readers go on after forget', async (t) => {
    warningsOf(t);
    const file = migrated();
    const paid = model('c', file);
    await db.commit([Paid.new('c', { cents: 1 }), Noted.new('c', {})]);
    await paid.catchUp();
    assert.deepEqual(file.all('SELECT * FROM paid'), [{ stream: 'c', cents: 1 }]);
    await db.forget('c');
    await paid.catchUp();
    assert.deepEqual(file.all('SELECT * FROM paid'), []);
    assert.equal((await db.load('c', new Aggregate({ initial: 0, evolve: sum, allowDeleted: true }))).state, 0);
    await db.createGroup('c', { from: START, prefix: 'c', tries: 1 });
    await db.work('c', worker(on(Paid, () => assert.fail())), { untilEnd: true });
    assert.equal((await db.groupState('c')).parked, 0);
  });

  await suite.test('the handlers under one name are compared by their code', async (t) => {
    warningsOf(t);
    const database = sqlite(migrated());
    const build = (handle: () => unknown) =>
      batched(projection(['batched-'], ignore(Forgotten), on(Noted, handle)), () => ({}), () => {});
    for (let i = 0; i < 2; i++) await db.readModel('batched', database, build(() => 1)).catchUp();
    await assert.rejects(db.readModel('batched', database, build(() => 2)).catchUp(), /two handlers run as/);
    await db.readModel('batched', database, { ...build(() => 2), strict: false }).catchUp();
  });

  await suite.test('a projection stays exhaustive behind a wrapper, and in a loop', async (t) => {
    warningsOf(t);
    const cases = projection<Database>(['wrapped'], on(Noted, () => {}), ignore(Forgotten));
    await db.append('wrapped', 'Refunded', {});
    const wrapped = db.readModel('wrapped', sqlite(migrated()), { ...cases, apply: (sql, e) => cases.apply(sql, e) });
    await assert.rejects(wrapped.catchUp(), /STUCK .*Refunded.*has no case/);
    assert.equal((await list(db.follow('', { query: cases.query, untilEnd: true }))).length, 1);
  });

  await suite.test('a request is a repeat if its type reads the stored events as the new ones', async () => {
    const before = eventType('Used', z.object({ count: z.int() }));
    const after = eventType('Used', z.object({ units: z.int(), plan: z.string().default('basic') }), {
      schema: 2,
      upcasters: { 1: (old: { count: number }) => ({ units: old.count, plan: 'basic' }) },
    });
    const request = randomUUID();
    await db.once(request).commit([1, 2].map((count) => before.new('used', { count })));
    const repeat = (...all: number[]) =>
      db.once(request).commit(all.map((units) => ({ ...after.new('used', { units, plan: 'basic' }) })));
    assert.deepEqual(await repeat(1, 2), { repeated: true });
    for (const other of [[1, 3], [1], [1, 2, 3]]) await assert.rejects(repeat(...other), { code: 'IDCONFLICT' });
    assert.equal(await db.version('used'), 1);
  });

  await suite.test('only a new handler changes the filter of a read model, and the error names it', async (t) => {
    warningsOf(t);
    const file = migrated();
    await db.commit([Paid.new('d', { cents: 1 })]);
    await db.readModel('d', sqlite(file), { prefix: 'd', events: ['Paid'], apply() {}, onForgotten: IGNORE }).catchUp();
    await model('d', file, ignore(Noted)).catchUp();
    const seen: unknown[] = [];
    const wider = model('d', file, on(Noted, (_, e) => seen.push(e.data.n)));
    await db.commit([Noted.new('d', { n: 1 })]);
    const refusal = { code: 'INVALIDARG', message: /has gained Noted, and its checkpoint has passed no such event/ };
    await assert.rejects(wider.wait(), refusal);
    file.run(await wider.catchUp().then(() => '', (e: Error) => e.message.split('run: ')[1]!));
    await wider.catchUp();
    assert.deepEqual(seen, [1]);
  });

  await suite.test('a read model must be rebuilt once an old instance has passed an event of a new type', async (t) => {
    warningsOf(t);
    const file = migrated();
    const release = (...cases: Case<Database, unknown>[]) => db.readModel('j', sqlite(file), {
      ...projection(['j'], on(Paid, () => {}), ignore(Forgotten), ignoreOthers(), ...cases),
      strict: false,
    });
    const [older, newer] = [release(), release(on(Noted, () => {}), on(eventType('Billed', json<object>()), () => {}))];
    await db.commit([Paid.new('j', { cents: 1 })]);
    await older.catchUp();
    const statement = await newer.catchUp().then(() => '', (e: Error) => e.message.split('run: ')[1]!);
    await db.commit([Noted.new('j', {}), Paid.new('j', { cents: 1 })]);
    await older.catchUp();
    assert.equal(file.run(statement).changes, 0);
    await assert.rejects(newer.catchUp(), /has gained Billed, Noted, and its checkpoint has passed the event .*: rebuild/);
  });

  await suite.test('decide by tags, on events and on a cache', async () => {
    const Joined = eventType('Joined', json<{ course: string }>(), { tags: (data) => [`course:${data.course}`] });
    const taken = evolver<number>(on(Joined, (n) => n + 1));
    const query = { prefixes: ['{school}'], items: [{ tags: ['course:1'] }] };
    const join = (n: number) => (n < 3 ? [Joined.new('{school}log', { course: '1' })] : []);
    const cache = new Cache(() => 0, taken);
    await Promise.all([1, 2, 3].flatMap(() => [
      db.once(randomUUID()).decide('{school}', query, (events) => join(events.reduce(taken, 0))),
      db.decide('{school}', query, join, { cache }),
    ]));
    assert.equal(await db.version('{school}log'), 2);
  });

  await suite.test('a snapshot has a codec, and is ignored if it does not fit', async (t) => {
    const warnings = warningsOf(t);
    const codec = z.object({ cents: z.coerce.bigint(), first: z.coerce.date(), last: z.coerce.date() });
    const at = new Date(1000);
    let calls = 0;
    const evolve = evolver<z.output<typeof codec>>(on(Paid, ({ cents }, e) => {
      calls++;
      return { cents: cents + BigInt(e.data.cents), first: at, last: at };
    }));
    const initial = { cents: 0n, first: at, last: at };
    const rich = new Aggregate({ initial, evolve, snapshot: { revision: 'rich-1', every: 2, codec } });
    for (let i = 0; i < 3; i++) await db.decideStream('e', () => [Paid.new('e', { cents: 5 })], { aggregate: rich });
    calls = 0;
    assert.deepEqual([(await db.load('e', rich)).state, calls, warnings], [{ ...initial, cents: 15n }, 1, []]);
    const picky = codec.refine(({ cents }) => cents !== 10n);
    const { state } = await db.load('e', new Aggregate({ initial, evolve, snapshot: { revision: 'rich-1', every: 2, codec: picky } }));
    assert.deepEqual([state.cents, calls], [15n, 4]);
    assert.match(warnings.join(), /^a snapshot does not fit the codec/);
  });

  await suite.test('a snapshot is ignored if the codec would add a field to it', async (t) => {
    warningsOf(t);
    const later = new SierraDB(server.url);
    t.after(() => later.close());
    const snapshot = { revision: 'total-1', every: 1 };
    await db.commit([Paid.new('i', { cents: 5 })]);
    await db.decideStream('i', () => [], { aggregate: new Aggregate({ initial: {}, evolve: (state) => state, snapshot }) });
    const codec = z.object({ count: z.int().default(0) });
    const newer = new Aggregate({ initial: { count: 0 }, evolve: ({ count }) => ({ count: count + 1 }), snapshot: { ...snapshot, codec } });
    assert.deepEqual((await later.load('i', newer)).state, { count: 1 });
  });

  await suite.test('a snapshot that lacks a field of the initial state is not used', async (t) => {
    const warnings = warningsOf(t);
    const later = new SierraDB(server.url);
    t.after(() => later.close());
    const snapshot = { revision: 'last-1', every: 1 };
    await db.commit([Paid.new('k', { cents: 5 }), Paid.new('k', { cents: 5 })]);
    await db.decideStream('k', () => [], { aggregate: new Aggregate({ initial: { last: {} }, evolve: (state) => state, snapshot }) });
    const newer = new Aggregate({ initial: { last: { count: 0 } }, evolve: ({ last }) => ({ last: { count: last.count + 1 } }), snapshot });
    assert.deepEqual((await later.load('k', newer)).state, { last: { count: 2 } });
    assert.match(warnings.join(), /^a snapshot lacks a field/);
    await db.trim('k', { keep: 1 });
    await assert.rejects(later.load('k', newer), { code: 'INCOMPLETE', message: /lacks a field.*trustSnapshots/ });
    const trusting = new Aggregate({ initial: newer.initial(), evolve: newer.evolve, snapshot, trustSnapshots: true });
    assert.deepEqual(await later.load('k', trusting), { state: { last: {} }, version: 1 });
    assert.match(warnings.join(), /uses a snapshot that lacks a field/);
  });

  await suite.test('a field that evolve sets to undefined counts as removed', async (t) => {
    const warnings = warningsOf(t);
    let calls = 0;
    const evolve = () => ({ n: ++calls, coupon: undefined });
    const cart = new Aggregate<object>({ initial: { n: 0, coupon: null }, evolve, snapshot: { revision: 'cart-1', every: 1 } });
    await db.commit([Paid.new('cart', { cents: 5 })]);
    for (let i = 0; i < 4; i++) await db.decideStream('cart', () => [], { aggregate: cart });
    assert.deepEqual([calls, warnings], [2, []]);
  });

  await suite.test('a field that evolve removes costs one read of the stream, and no warning', async (t) => {
    const warnings = warningsOf(t);
    let calls = 0;
    const closing = new Aggregate<object>({ initial: { open: true }, evolve: () => ({ closed: ++calls }), snapshot: { revision: 'closing-1', every: 1 } });
    await db.commit([Paid.new('l', { cents: 5 })]);
    for (let i = 0; i < 4; i++) await db.decideStream('l', () => [], { aggregate: closing });
    assert.deepEqual([calls, warnings], [2, []]);
  });

  await suite.test('the snapshot of an evolver that ignores a type hides no event from one that handles it', async (t) => {
    const warnings = warningsOf(t);
    const later = new SierraDB(server.url);
    t.after(() => later.close());
    const snapshot = { revision: 'sum-1', every: 1 };
    let calls = 0;
    const paid = on(Paid, (cents: number, e) => {
      calls++;
      return cents + e.data.cents;
    });
    const older = new Aggregate({ initial: 0, evolve: evolver<number>(paid, ignore(Noted)), snapshot });
    const newer = new Aggregate({ initial: 0, evolve: evolver<number>(paid, on(Noted, (cents) => cents - 1)), snapshot });
    await db.commit([Paid.new('g', { cents: 5 }), Noted.new('g', {})]);
    await db.decideStream('g', () => [], { aggregate: older });
    assert.deepEqual([(await db.load('g', older)).state, calls], [5, 1]);
    assert.equal((await later.load('g', newer)).state, 4);
    assert.match(warnings.join(), /has ignored Noted/);
    assert.match((await list(db.read('snapshot-{g}')))[0]!.rawMetadata.toString(), /,"ignored":\["Noted"]}$/);
  });

  await suite.test('a worker warns of a case that its group does not select', async (t) => {
    const warnings = warningsOf(t);
    const handle = worker(on(Paid, () => {}), on(Noted, () => {}));
    await db.createGroup('all', { from: START, prefix: 'h' });
    await db.createGroup('both', { from: START, prefix: 'h', events: handle.names });
    await db.createGroup('old', { from: START, prefix: 'h', events: ['Paid'] });
    for (const group of ['all', 'both', 'old']) await db.work(group, handle, { untilEnd: true });
    assert.equal(warnings.length, 1);
    assert.match(warnings.join(), /^the group "old" skips .* add Noted to/);
  });

  await suite.test('the second of two evolvers that share a revision is refused', async () => {
    const snapshot = { revision: 'v1', every: 5 };
    await db.load('f', new Aggregate({ initial: 0, evolve: sum, snapshot }));
    const other = new Aggregate({ initial: 0, evolve: evolver<number>(on(Paid, (n) => n + 1)), snapshot });
    await assert.rejects(db.load('f', other), /two different aggregates share a revision/);
  });

  await suite.test('a snapshot that its codec does not read whole is passed over', async (t) => {
    warningsOf(t);
    const codec = {
      encode: ({ count }: { count: number }) => ({ total: count }),
      decode: (state: unknown) => ({ count: (state as { count?: number }).count ?? 0 }),
    };
    const snapshot = { revision: 'whole-1', every: 1 };
    await db.commit([Paid.new('whole', { cents: 5 })]);
    const older = new Aggregate({ initial: { total: 0 }, evolve: () => ({ total: 1 }), snapshot });
    await db.decideStream('whole', () => [], { aggregate: older });
    const newer =
      new Aggregate({ initial: { count: 0 }, evolve: () => ({ count: 1 }), snapshot: { ...snapshot, codec } });
    assert.deepEqual((await db.load('whole', newer, { strict: false })).state, { count: 1 });
  });
});

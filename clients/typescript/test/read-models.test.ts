// The mistakes with read models that only JavaScript allows. clients/cases/read-models.json has what all clients share.
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { test, type TestContext } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { Database } from 'node-sqlite3-wasm';
import { postgres, SierraDB, sqlite, type ReadModel } from 'sierradb';
import { Server, warningsOf } from './server.js';

async function withOneEvent(t: TestContext): Promise<SierraDB> {
  const db = new SierraDB((await Server.start(t)).url, { strict: true });
  t.after(() => db.close());
  await db.append('a', 'One');
  return db;
}

test('a statement that a handler does not await is not committed', async (t) => {
  const sent: string[] = [];
  const query = (text: string) => {
    sent.push(text);
    return setImmediate({ rowCount: 1, rows: [] });
  };
  const pool = { totalCount: 0, query, connect: () => Promise.resolve(Object.assign(new EventEmitter(), { query, release() {} })) };
  const model = (await withOneEvent(t)).readModel('m', postgres(pool), {
    apply: (sql) => void sql.query('first').then(() => sql.query('second')).catch(() => sent.push('refused')),
  });
  await assert.rejects(model.catchUp(), /STUCK .*await each statement/);
  assert.deepEqual(['first', 'refused', 'second', 'COMMIT'].filter((text) => sent.includes(text)), ['first', 'refused']);
  assert.throws(() => postgres({ query } as typeof pool), /takes a Pool/);
});

test('waits share a probe, but none that began before them', async (t) => {
  const db = await withOneEvent(t);
  const later: Promise<void>[] = [];
  let probes = 0;
  const all = () => {
    probes++;
    if (probes === 1) queueMicrotask(() => later.push(...Array.from({ length: 16 }, () => model.wait())));
    return [];
  };
  const model: ReadModel = db.readModel('m', sqlite({ exec() {}, prepare: () => ({ all }) }), { prefix: 'other-', apply() {} });
  await model.wait();
  await setImmediate();
  assert.equal(probes, 2);
  await Promise.all(later);
});

test('a handler for SQLite must not be async', async (t) => {
  const db = await withOneEvent(t);
  const sent: string[] = [];
  const file = sqlite({ exec: (text: string) => sent.push(text), prepare: () => ({ all: () => [{ count: 1 }] }) });
  assert.throws(() => db.readModel('m', file, { apply: async () => await setImmediate() }), /must not be async/);
  await assert.rejects(db.readModel('m', file, { apply: () => setImmediate() }).run(), /must not be async/);
  assert.equal(sent.at(-1), 'ROLLBACK');
});

test("the log of a stuck model has the database's own error", async (t) => {
  const db = await withOneEvent(t);
  const warnings = warningsOf(t);
  const apply = () => {
    throw new Error('Failed query: insert', { cause: new Error('invalid byte sequence') });
  };
  await assert.rejects(db.readModel('m', sqlite(new Database()), { apply }).catchUp(), { code: 'STUCK' });
  assert.equal(warnings.length, 1);
  assert.match(warnings[0]!, /Failed query: insert.*caused by Error: invalid byte sequence/s);
});

test('an outage of the database logs one line', async (t) => {
  const db = await withOneEvent(t);
  const warnings = warningsOf(t);
  const refused = Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' });
  const errors = [Object.assign(new AggregateError([refused]), { code: refused.code }), new Error('Connection terminated unexpectedly', { cause: refused }), refused];
  const pool = { totalCount: 0, query() {}, connect: () => Promise.reject(errors.shift()!) };
  await assert.rejects(db.readModel('m', postgres(pool), { apply() {} }).catchUp(), refused);
  assert.deepEqual(warnings, ['the read model m will try again: Error: connect ECONNREFUSED']);
});

test('each wait for a full pool keeps its timeout, and then names the remedy', async (t) => {
  const db = await withOneEvent(t);
  const query = () => Promise.resolve({ rows: [] });
  const pool = Object.assign(new EventEmitter(), { totalCount: 1, options: { max: 1 }, query });
  const [asked, released] = [once(pool, 'ask'), once(pool, 'release')];
  const connect = async () => {
    pool.emit('ask');
    await released;
    return Object.assign(new EventEmitter(), { query, release() {} });
  };
  const model = db.readModel('m', postgres(Object.assign(pool, { connect })), { prefix: 'other-', apply() {} });
  const first = model.wait({ minutes: 1 });
  await asked;
  const now = performance.now.bind(performance);
  t.mock.method(performance, 'now', () => now() + 2000);
  const hasty = model.wait({ seconds: 0.5 }).finally(() => pool.emit('release'));
  const last = model.wait({ minutes: 1 });
  await Promise.all([first, assert.rejects(hasty, /BEHIND .*give the model a small pool of its own/), last]);
});

// The mistakes with read models that only JavaScript allows. clients/cases/read-models.json has what all clients share.
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { test, type TestContext } from 'node:test';
import { setImmediate, setTimeout } from 'node:timers/promises';
import { eventType, Forgotten, ignore, IGNORE, json, on, postgres, projection, queued, SierraDB } from 'sierradb';
import { sqlite, START, type Queue, type ReadModel } from 'sierradb';
import { Connection } from '../src/connection.js';
import { PgSender } from '../src/pg-sender.js';
import { connected, list, migrated, Server, warningsOf } from './server.js';

const onForgotten = IGNORE;

async function withOneEvent(t: TestContext): Promise<SierraDB> {
  const db = new SierraDB((await Server.start(t)).url);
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
    onForgotten,
    apply: (sql) => void sql.query('first').then(() => sql.query('second')).catch(() => sent.push('refused')),
  });
  await assert.rejects(model.catchUp(), /STUCK .*await each statement/);
  assert.deepEqual(['first', 'refused', 'second', 'COMMIT'].filter((text) => sent.some((one) => one.endsWith(text))),
    ['first', 'refused']);
  assert.throws(() => postgres({ query } as typeof pool), /takes a Pool/);
});

for (const pipeline of [undefined, false, true]) {
  test(`a queue keeps its values, and uses a pipeline if the driver has one: ${pipeline}`, async (t) => {
    warningsOf(t);
    const sent: unknown[] = [];
    let [open, mostOpen] = [0, 0];
    const query = async (statement: string | { values: unknown[] }): Promise<object> => {
      if (typeof statement !== 'string') sent.push(statement.values);
      assert.ok(open === 0 || client.pipeline);
      open++;
      mostOpen = Math.max(mostOpen, open);
      await setImmediate();
      open--;
      return { rowCount: 1, rows: [] };
    };
    const client = Object.assign(new EventEmitter(), { query, pipeline, connection: {}, release() {} });
    const pool = { totalCount: 0, query, connect: () => Promise.resolve(client) };
    let kept: Queue<unknown> | undefined;
    const cases = projection<Queue<unknown>>(['a'], ignore(Forgotten), on(eventType('One', json<object>()), (sql) => {
      const [time, bytes, list, object] = [new Date(0), Buffer.from('a'), [[1]], { n: 1 }];
      sql.queue('first', [time, bytes, list, object, { toPostgres: () => object.n }]);
      time.setTime(1);
      bytes.fill(0);
      list[0]!.push(2);
      object.n++;
      sql.queue({ name: 'second', text: 'second' });
      assert.throws(() => sql.queue('third', 'value' as never), /one array/);
      kept = sql;
    }));
    await (await withOneEvent(t)).readModel('m', postgres(pool), queued(cases)).catchUp();
    assert.deepEqual(sent, [[new Date(0), Buffer.from('a'), [[1]], '{"n":1}', 1], []]);
    assert.deepEqual([mostOpen, client.pipeline], [pipeline === undefined ? 1 : 2, pipeline]);
    assert.throws(() => kept!.queue('late'), /has ended/);
  });
}

test('a pipeline fails with the error of its first failed statement', async () => {
  const client = Object.assign(new EventEmitter(), { query: () => assert.fail(), pipeline: false, connection: {}, release() {} });
  const sender = new PgSender(client, (statement) => {
    const { text } = statement as { text: string };
    return text === 'correct' ? Promise.resolve() : Promise.reject(new Error(text));
  });
  for (const text of ['correct', 'wrong', 'aborted']) sender.add({ text }, []);
  await assert.rejects(sender.send(), /wrong/);
  assert.equal(client.pipeline, false);
});

test('a query on a kept connection runs after the statements that were queued before it', async (t) => {
  warningsOf(t);
  const sent: string[] = [];
  const query = (statement: string | { text: string }) => {
    sent.push(typeof statement === 'string' ? statement : statement.text);
    return setImmediate({ rowCount: 1, rows: [] });
  };
  const client = Object.assign(new EventEmitter(), { query, release() {} });
  const pool = { totalCount: 0, query, connect: () => Promise.resolve(client) };
  const One = eventType('One', json<object>());
  const cases = projection<Queue<Pick<typeof pool, 'query'>>>(['a'], ignore(Forgotten), on(One, async (sql) => {
    const connection = await sql.connection();
    sql.queue('step 1');
    await Promise.all([connection.query('step 2'), connection.query('step 3')]);
    sql.queue('step 4');
  }));
  await (await withOneEvent(t)).readModel('m', postgres(pool), queued(cases)).catchUp();
  assert.deepEqual(sent.filter((text) => text.startsWith('step')), ['step 1', 'step 2', 'step 3', 'step 4']);
});

test('the queue of slow handlers is sent while they run', async (t) => {
  warningsOf(t);
  const db = await withOneEvent(t);
  await db.append('a', 'One');
  const steps: string[] = [];
  const query = (statement: unknown) => {
    if (typeof statement !== 'string') steps.push('sent');
    return setImmediate({ rowCount: 1, rows: [] });
  };
  const client = Object.assign(new EventEmitter(), { query, release() {} });
  let now = performance.now();
  t.mock.method(performance, 'now', () => now);
  const cases = projection<Queue<unknown>>(['a'], ignore(Forgotten), on(eventType('One', json<object>()), (sql) => {
    now += 500;
    steps.push('queued');
    sql.queue('statement');
  }));
  const pool = { totalCount: 0, query, connect: () => Promise.resolve(client) };
  await db.readModel('m', postgres(pool), queued(cases)).catchUp();
  assert.deepEqual(steps, ['queued', 'sent', 'queued', 'sent']);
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
  const model: ReadModel = db.readModel('m', sqlite({ exec() {}, prepare: () => ({ all }) }), { prefix: 'other-', apply() {}, onForgotten });
  await model.wait();
  await setImmediate();
  assert.equal(probes, 2);
  await Promise.all(later);
});

test('a runner of the same process ends a wait without a poll', { timeout: 20_000 }, async (t) => {
  warningsOf(t);
  const db = await withOneEvent(t);
  const model = db.readModel('m', sqlite(migrated()), { apply() {}, onForgotten });
  const news = new EventEmitter();
  t.mock.method(Connection.prototype, 'pause', () => {
    news.emit('pause');
    return new Promise(() => {});
  });
  const waiting = model.wait({ minutes: 1 });
  await once(news, 'pause');
  model.start();
  await waiting;
  await model.stop();
});

test('a handler for SQLite must not be async', async (t) => {
  const db = await withOneEvent(t);
  const sent: string[] = [];
  const file = sqlite({ exec: (text: string) => sent.push(text), prepare: () => ({ all: () => [{ count: 1 }] }) });
  assert.throws(() => db.readModel('m', file, { onForgotten, apply: async () => await setImmediate() }), /must not be async/);
  await assert.rejects(db.readModel('m', file, { onForgotten, apply: () => setImmediate() }).run(), /must not be async/);
  assert.equal(sent.at(-1), 'ROLLBACK');
});

test("the log of a stuck model has the code of the database's error, and its text only on request", async (t) => {
  const { url } = await Server.start(t);
  const warnings = warningsOf(t);
  const apply = () => {
    throw new Error('Failed query: secret', { cause: Object.assign(new RangeError('secret'), { code: '23505' }) });
  };
  for (const logErrorTexts of [false, true]) {
    const db = new SierraDB(url, { logErrorTexts });
    t.after(() => db.close());
    await db.append('a', 'One');
    const isStuck = (e: Error) => /^STUCK .*23505/.test(e.message) && !e.message.includes('secret');
    await assert.rejects(db.readModel('m', sqlite(migrated()), { apply, onForgotten }).catchUp(), isStuck);
    const [line = '', ...more] = warnings.splice(0);
    assert.match(line, /Error at read-models\.test\.js:\d+, caused by RangeError at \S+ \(23505\)/);
    assert.deepEqual([line.includes('secret'), line.includes('logErrorTexts'), more],
      [logErrorTexts, !logErrorTexts, []]);
  }
});

test('the place of an error is never in a library', async (t) => {
  const db = await withOneEvent(t);
  warningsOf(t);
  const driver = 'Error\n    at /app/node_modules/pg/lib/client.js:694:17\n    at run (node:internal/queues:9:5)';
  const places = { '': 'while applying One', '\n    at async add (/app/orders.js:7:3)': 'at orders.js:7' };
  for (const [frame, place] of Object.entries(places)) {
    const apply = () => {
      throw Object.assign(new Error(), { code: '23505', stack: driver + frame });
    };
    const model = db.readModel('m', sqlite(migrated()), { apply, onForgotten });
    await assert.rejects(model.catchUp(), (e: Error) => e.message.includes(`: Error ${place} (23505)`));
  }
});

test('a model without its table applies nothing', async (t) => {
  warningsOf(t);
  const file = migrated();
  file.exec('DROP TABLE sierradb_checkpoints');
  const model = (await withOneEvent(t)).readModel('m', sqlite(file), { apply: () => assert.fail(), onForgotten });
  await assert.rejects(model.catchUp(), /NOCHECKPOINT .*rebuild.*CREATE TABLE/);
});

test('a model and its waiters fail at a trim, even behind many events', async (t) => {
  warningsOf(t);
  const db = await withOneEvent(t);
  await db.appendAll([...Array<string>(150).fill('b{a}'), 'c{a}'].map((stream) => ({ stream, name: 'Two' })));
  await db.trim('c{a}', { keep: 0 });
  const database = sqlite(migrated());
  let count = 0;
  const counting = { apply: () => count++, onForgotten };
  const model = db.readModel('m', database, counting);
  for (const call of [() => model.catchUp(), () => model.run(), () => model.lag(), () => model.wait({ minutes: 1 })]) {
    await assert.rejects(call, { name: 'IncompleteHistory', message: /"c\{a\}".*allowDeleted/ });
  }
  assert.equal(count, 0);
  await db.readModel('m', database, { ...counting, allowDeleted: true }).catchUp();
  assert.equal(count, 151);
});

test('a trim of events that another instance has just applied stops nobody', async (t) => {
  warningsOf(t);
  const db = await withOneEvent(t);
  const file = migrated();
  const projection = { apply() {}, onForgotten };
  await db.readModel('m', sqlite(file), projection).catchUp();
  await db.trim('a', { keep: 0 });
  let staleReads = 0;
  const prepare = (query: string) => ({
    all: () => (query.includes('MAX(position)') && staleReads-- > 0 ? [{ position: null }] : file.all(query)),
  });
  const late = db.readModel('m', sqlite({ exec: (text: string) => file.exec(text), prepare }), projection);
  for (const [reads, call] of [[1, () => late.wait()], [1, () => late.lag()], [2, () => late.catchUp()]] as const) {
    staleReads = reads;
    await call();
    assert.ok(staleReads < 0);
  }
});

test('an outage of the database logs one line', async (t) => {
  const db = await withOneEvent(t);
  const warnings = warningsOf(t);
  const refused = Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' });
  const errors = [Object.assign(new AggregateError([refused]), { code: refused.code }), new Error('Connection terminated unexpectedly', { cause: refused }), refused];
  const pool = { totalCount: 0, query() {}, connect: () => Promise.reject(errors.shift()!) };
  await assert.rejects(db.readModel('m', postgres(pool), { apply() {}, onForgotten }).catchUp(), refused);
  assert.deepEqual(warnings, ['the read model m will try again: Error: connect ECONNREFUSED']);
});

test('a read model, a worker and a subscription log an outage of the server, and its end', async (t) => {
  const server = await Server.start(t);
  const warnings = warningsOf(t);
  const count = (part: string) => warnings.filter((text) => text.includes(part)).length;
  const clients = [0, 1, 2].map(() => new SierraDB(server.url, { patience: 500 })) as [SierraDB, SierraDB, SierraDB];
  t.after(() => clients.forEach((db) => db.close()));
  await Promise.all(clients.map(connected));
  await clients[1].createGroup('g', { from: START });
  void Promise.allSettled([
    clients[0].readModel('m', sqlite(migrated()), { apply() {}, onForgotten }).run(),
    clients[1].work('g', () => {}),
    list(clients[2].follow()),
  ]);
  await server.kill();
  const until = async (part: string) => {
    for (const end = performance.now() + 30_000; count(part) < clients.length; await setTimeout(10)) {
      assert.ok(performance.now() < end, warnings.join('\n'));
    }
  };
  await until('still waiting');
  server.run();
  await until('answers again');
  assert.equal(count('still waiting'), clients.length);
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
  const model = db.readModel('m', postgres(Object.assign(pool, { connect })), { prefix: 'other-', apply() {}, onForgotten });
  const first = model.wait({ minutes: 1 });
  await asked;
  const now = performance.now.bind(performance);
  t.mock.method(performance, 'now', () => now() + 2000);
  const hasty = model.wait({ seconds: 0.5 }).finally(() => pool.emit('release'));
  const last = model.wait({ minutes: 1 });
  await Promise.all([first, assert.rejects(hasty, /BEHIND .*give the model a small pool of its own/), last]);
});

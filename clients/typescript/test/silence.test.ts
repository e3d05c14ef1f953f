// A read model whose connections to PostgreSQL get neither a reply nor a reset, as after a failover.
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { test, type TestContext } from 'node:test';
import { IGNORE, SierraDB } from 'sierradb';
import { databaseOf } from '../src/postgres.js';
import { Server, warningsOf } from './server.js';

const never = new Promise<never>(() => {});

/** Imitates a pool of node-postgres. It emits `probe` when a connection outside the pool asks about a transaction. */
class Pool extends EventEmitter {
  totalCount = 0;
  options = {};
  sent: string[] = [];
  /** The statement at which all present connections fall silent. */
  failsAt: string | undefined;
  /** What the server answers to a probe. */
  probed: () => object[] = () => [];
  #era = 0;
  readonly #idle: object[] = [];

  get idleCount(): number {
    return this.#idle.length;
  }

  readonly Client = ((pool: Pool) => class extends EventEmitter {
    connect = () => Promise.resolve();
    end = () => Promise.resolve();
    query = () => Promise.resolve().then(() => {
      pool.emit('probe');
      return { rowCount: 0, rows: pool.probed() };
    });
  })(this);

  connect(): Promise<object> {
    const era = this.#era;
    const query = async (text: string) => {
      if (this.failsAt !== undefined && text.includes(this.failsAt)) {
        this.failsAt = undefined;
        this.#era++;
      }
      if (era !== this.#era) return never;
      this.sent.push(text);
      if (text === 'slow') for (let i = 0; i < 3; i++) await once(this, 'probe');
      return { rowCount: 1, rows: [{ id: '7' }] };
    };
    const release = (destroy: boolean) => destroy || this.#idle.push(client);
    const client: object = Object.assign(new EventEmitter(), { query, release });
    return Promise.resolve(this.#idle.pop() ?? client);
  }
}

async function modelOn(t: TestContext, pool: Pool, statement: string) {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  await db.append('a', 'One');
  const clients = await Promise.all(Array.from({ length: 5 }, () => pool.connect()));
  for (const client of clients) (client as { release(): void }).release();
  const database = databaseOf(pool, (query) => query, 50);
  return db.readModel('m', database, { apply: (query) => query(statement), onForgotten: IGNORE });
}

for (const failsAt of ['MAX(position)', 'BEGIN', 'UPDATE', 'handler', 'COMMIT']) {
  test(`a model goes on after silence at ${failsAt}, and drops all old connections at once`, async (t) => {
    const warnings = warningsOf(t);
    const pool = Object.assign(new Pool(), { failsAt });
    await (await modelOn(t, pool, 'handler')).catchUp();
    assert.deepEqual(pool.sent.filter((text) => text.endsWith('COMMIT')),
      ['SET LOCAL enable_seqscan TO DEFAULT; COMMIT']);
    assert.equal(warnings.filter((text) => /will try again: .*has not answered/.test(text)).length, 1);
  });
}

test('lag goes on after silence', async (t) => {
  warningsOf(t);
  const pool = new Pool();
  const model = await modelOn(t, pool, 'handler');
  pool.failsAt = 'MAX(position)';
  assert.ok((await model.lag()) > 0);
  assert.equal(pool.failsAt, undefined);
});

test('a slow statement is not cut off, even if the probe fails', async (t) => {
  const warnings = warningsOf(t);
  for (const probed of [() => [{}], () => assert.fail('too many connections')]) {
    const pool = Object.assign(new Pool(), { probed });
    await (await modelOn(t, pool, 'slow')).catchUp();
    assert.equal(pool.sent.filter((text) => text === 'slow').length, 1);
  }
  assert.doesNotMatch(warnings.join(), /try again/);
});

test('a model asks again for a connection that the pool does not make', async (t) => {
  warningsOf(t);
  const pool = new Pool();
  const model = await modelOn(t, pool, 'handler');
  t.mock.method(pool, 'connect', () => never, { times: 1 });
  await model.catchUp();
  assert.ok(pool.sent.includes('handler'));
});

// The pool that an ORM gets. The recipes of README.md test it with real ORMs and PostgreSQL.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { postgres } from 'sierradb';

type Connection = { query(statement: string | { text: string }): Promise<unknown> };

/** Returns the statements that reach the database while a handler works with the pool of its ORM. */
async function sent(handle: (pool: Connection & { connect(): Promise<Connection> }) => Promise<unknown>): Promise<unknown[]> {
  const statements: unknown[] = [];
  const query = (statement: unknown): Promise<unknown> => Promise.resolve(statements.push(statement));
  const client = { query, release() {}, on() {}, off() {} };
  const pool = { totalCount: 0, connect: () => Promise.resolve(client), query: (): Promise<unknown> => assert.fail('the real pool is used') };
  await postgres(pool, (lent) => lent).use(function* (session) {
    yield handle(session.sql);
  });
  return statements;
}

test("an ORM's transactions become savepoints", async () => {
  const statements = await sent(async (pool) => {
    for (const end of ['commit', 'ROLLBACK']) {
      const connection = await pool.connect();
      for (const text of ['begin', 'rollback to savepoint sp1', end]) await connection.query(text === 'begin' ? { text } : text);
    }
    await pool.query('select 1');
  });
  const [begin, inner, release] = ['SAVEPOINT sierradb_handler', 'rollback to savepoint sp1', 'RELEASE SAVEPOINT sierradb_handler'];
  assert.deepEqual(statements, [begin, inner, release, begin, inner, `ROLLBACK TO ${begin}`, release, 'select 1']);
});

test("what a savepoint can't provide is refused", async () => {
  const statements = await sent(async (pool) => {
    const [first, second] = [await pool.connect(), await pool.connect()];
    await assert.rejects(first.query('begin isolation level serializable'), /can't set options/);
    await first.query('begin');
    for (const other of [second, pool]) await assert.rejects(other.query('select 1'), /through that transaction/);
    for (const any of [first, second]) await assert.rejects(any.query('begin'), /through that transaction/);
  });
  assert.deepEqual(statements, ['SAVEPOINT sierradb_handler']);
});

test('an ORM is of no use after its handler', async () => {
  const kept: Connection[] = [];
  await sent((pool) => Promise.resolve(kept.push(pool)));
  await assert.rejects(kept[0]!.query('select 1'), /has ended/);
});

/**
 * The two SQL databases. An application that has only one of them calls Drizzle directly.
 *
 * Only a new database gets the table of checkpoints. If that is lost later, it must not come back empty beside full
 * tables, or the model would apply all events again.
 */
import Sqlite from 'better-sqlite3';
import type { Query, SQLWrapper } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/better-sqlite3';
import pg from 'pg';
import { CHECKPOINT_TABLE_SQL, postgres, sqlite, type Database } from 'sierradb';

type Statement = SQLWrapper & { toSQL(): Query };

export type Storage<Tx> = {
  database: Database<Tx>;
  run: (tx: Tx, statement: Statement) => unknown;
  rows: (query: Statement) => Promise<unknown[]>;
  close: () => unknown;
};

export function openSqlite(path: string, migrations: string[]): Storage<Sqlite.Database> {
  const file = new Sqlite(path);
  file.pragma('journal_mode = WAL');
  file.pragma('secure_delete = ON'); // the row of a forgotten customer must not stay in a free page
  file.transaction(() => {
    if (!file.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'courses'").get()) file.exec(CHECKPOINT_TABLE_SQL);
    for (const migration of migrations) file.exec(migration);
  }).immediate();
  const orm = drizzle(file); // the handlers get this same connection
  return {
    database: sqlite(file),
    run: (_, statement) => orm.run(statement.getSQL()),
    rows: (query) => Promise.resolve(orm.all(query.getSQL())),
    close: () => file.close(),
  };
}

export async function openPostgres(connectionString: string, migrations: string[]): Promise<Storage<Pick<pg.Pool, 'query'>>> {
  // Without a listener, a restart of PostgreSQL would end the process.
  const poolOf = (config: pg.PoolConfig) =>
    new pg.Pool({ connectionString, ...config }).on('error', (e) => console.error(`PostgreSQL: ${e.message}`));
  // The model has a pool of its own, so that no number of requests can keep it from its work.
  const ofModel = poolOf({ max: 3 });
  // The model notices by itself that a failover has left a connection silent, but a request needs a time limit.
  const ofRequests = poolOf({ max: 10, query_timeout: 30_000 });
  const checkpoints = `DO $$ BEGIN IF to_regclass('courses') IS NULL THEN ${CHECKPOINT_TABLE_SQL}; END IF; END $$`;
  // These statements are one transaction, whose lock lets several instances start at once.
  await ofRequests.query(['SELECT pg_advisory_xact_lock(1)', checkpoints, ...migrations].join(';'));
  const run = (tx: Pick<pg.Pool, 'query'>, statement: Statement) => {
    const { sql, params } = statement.toSQL();
    return tx.query<object>(sql, params);
  };
  return {
    database: postgres(ofModel),
    run,
    rows: async (query) => (await run(ofRequests, query)).rows,
    close: () => Promise.all([ofRequests.end(), ofModel.end()]),
  };
}

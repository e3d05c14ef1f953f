/** The SQL databases of read models. This package imports no driver: the types describe what it calls. */
import { SierraError } from './errors.js';
import { PoolWatch } from './pool-watch.js';
import { transactionPool, type Query } from './transaction-pool.js';

/** Yields what a driver or a handler has returned, and gets the result. So one text serves blocking drivers and others. */
export type Steps<Result> = Generator<unknown, Result, unknown>;

/** One connection. Its methods may return promises. */
export type Session<Sql> = {
  /** What the handlers get. */
  sql: Sql;
  /** Gives the number of changed rows. */
  execute(statement: string): unknown;
  /** Gives the rows of a query. */
  rows(query: string): unknown;
  /** Throws if a handler has returned before its statements have ended. */
  endWork?(): void;
};

/** Where a read model has its tables and its checkpoint. Its handlers get an `Sql`. Get it from `postgres` or `sqlite`. */
export type Database<Sql> = {
  readonly dialect: 'postgres' | 'sqlite';
  use<Result>(steps: (session: Session<Sql>) => Steps<Result>): Result | Promise<Result>;
  /** Whether the model waits for a pool that is full and lends nothing. */
  isStalled?(): boolean;
};

type PgClient = {
  query(...args: unknown[]): Promise<{ rowCount: number | null; rows: unknown[] }>;
  release(destroy: boolean): void;
  on(event: 'error', listener: () => void): unknown;
  off(event: 'error', listener: () => void): unknown;
};

export const isThenable = (value: unknown): value is PromiseLike<unknown> => typeof (value as PromiseLike<unknown> | undefined)?.then === 'function';

type AnyPool = { connect(): Promise<unknown>; query: unknown; totalCount: number };

const ignore = (): void => {};

/**
 * A `Pool` of node-postgres. Handlers get the `query` of the connection that has the transaction. Give the model a small pool of its
 * own, because requests that call `wait` could hold all connections of a shared one.
 */
export function postgres<Pool extends AnyPool>(pool: Pool): Database<Pick<Pool, 'query'>>;
/**
 * The same for an ORM. Handlers get what `makeOrm` makes of a pool whose connections are all the one that has the transaction. It is
 * called for each batch. A transaction of the ORM becomes a savepoint.
 */
export function postgres<Pool extends AnyPool, Orm>(pool: Pool, makeOrm: (pool: Pool) => Orm): Database<Orm>;
export function postgres<Pool extends AnyPool>(pool: Pool, makeOrm?: (pool: Pool) => unknown): Database<unknown> {
  if (typeof pool?.totalCount !== 'number') throw new TypeError('postgres takes a Pool of node-postgres, because a Client can neither be shared nor reconnect');
  const watch = new PoolWatch(pool);
  return {
    dialect: 'postgres',
    isStalled: () => watch.isStalled(),
    async use(make) {
      const client = (await watch.connect()) as PgClient;
      const session = new PgSession(client, (query) => (makeOrm ? makeOrm(transactionPool(pool, query)) : { query }));
      client.on('error', ignore); // the next statement reports a lost connection, which would otherwise end the process
      try {
        return await awaiting(make(session));
      } finally {
        session.isOver = true;
        client.release(session.hasFailed);
        client.off('error', ignore);
      }
    },
  };
}

class PgSession {
  readonly #client: PgClient;
  readonly #makeSql: (query: Query) => unknown;
  #sql: unknown;
  #running = 0; // statements of handlers
  isOver = false; // for handlers
  hasFailed = false; // the last statement, so the connection may still be in a transaction

  constructor(client: PgClient, makeSql: (query: Query) => unknown) {
    this.#client = client;
    this.#makeSql = makeSql;
  }

  /** Most sessions only read the checkpoint, and need no ORM. */
  get sql(): unknown {
    return (this.#sql ??= this.#makeSql(this.#query));
  }

  readonly #query = (...args: unknown[]): unknown => {
    if (this.isOver) throw new Error('the transaction of this handler has ended: await each statement before the handler returns');
    const result = this.#client.query(...args);
    if (isThenable(result)) {
      const ended = () => this.#running--;
      this.#running++;
      result.then(ended, ended);
    }
    return result;
  };

  async execute(statement: string): Promise<number | null> {
    if (statement === 'ROLLBACK') this.isOver = true; // a statement that is queued behind it would commit by itself
    this.hasFailed = true;
    const { rowCount } = await this.#client.query(statement);
    this.hasFailed = false;
    return rowCount;
  }

  async rows(query: string): Promise<unknown[]> {
    this.hasFailed = true;
    const { rows } = await this.#client.query(query);
    this.hasFailed = false;
    return rows;
  }

  endWork(): void {
    this.isOver = true;
    if (this.#running > 0) throw new TypeError('a handler has returned while its statement was running: await each statement');
  }
}

async function awaiting<Result>(steps: Steps<Result>): Promise<Result> {
  let step = steps.next();
  while (!step.done) step = await Promise.resolve(step.value).then((result) => steps.next(result), (e) => steps.throw(e));
  return step.value;
}

export const mustBlock = 'a handler for SQLite must not be async, since other code could use the connection inside its transaction';

/** A database of node:sqlite or better-sqlite3. Handlers get the same object, and must not be async. */
export function sqlite<Db extends { exec(sql: string): unknown; prepare(sql: string): { all(): unknown[] } }>(db: Db): Database<Db> {
  if (typeof db?.prepare !== 'function' || 'parallelize' in db) throw new TypeError('sqlite takes a database of node:sqlite or better-sqlite3');
  const prepared = new Map<string, { all(): unknown[] }>();
  const rows = (query: string): unknown[] => {
    const statement = prepared.get(query) ?? db.prepare(query);
    prepared.delete(query); // a statement that has failed may be of no further use
    const result = statement.all();
    prepared.set(query, statement);
    return result;
  };
  const execute = (statement: string): number => {
    db.exec(statement);
    return Number((rows('SELECT changes() AS count')[0] as { count: number | bigint }).count);
  };
  return {
    dialect: 'sqlite',
    use(make) {
      const steps = make({ sql: db, execute, rows });
      let step = steps.next();
      while (!step.done) step = isThenable(step.value) ? steps.throw(new SierraError(`INVALIDARG ${mustBlock}`)) : steps.next(step.value);
      return step.value;
    },
  };
}

/** PostgreSQL as the database of read models. The package imports no driver: the types describe what it calls. */
import { isThenable, type Database, type Session, type Steps } from './database.js';
import { refusal } from './errors.js';
import { PgSender } from './pg-sender.js';
import { PoolWatch, type PgClient, type PgPool } from './pool-watch.js';
import type { Sender } from './queue.js';
import { SilenceWatch } from './silence-watch.js';
import { transactionPool, type Query } from './transaction-pool.js';

type AnyPool = { connect(): Promise<unknown>; query: unknown; totalCount: number };

const ignore = (): void => {};

/**
 * A `Pool` of node-postgres. Handlers get the `query` of the connection that has the transaction. Give the model a
 * small pool of its own, because requests that call `wait` could hold all connections of a shared one. The model
 * notices a connection that has fallen silent, as after a failover, so the pool needs no time limits. From
 * node-postgres 8.23 on, the statements of a `queued` projection share their round trips.
 *
 * Let the pool open at least two connections, because the model may need a second one to tell a slow statement from a
 * lost connection.
 */
export function postgres<Pool extends AnyPool>(pool: Pool): Database<Pick<Pool, 'query'>>;
/**
 * The same for an ORM. Handlers get what `makeOrm` makes of a pool whose connections are all the one that has the
 * transaction. It is called for each batch. A transaction of the ORM becomes a savepoint.
 */
export function postgres<Pool extends AnyPool, Orm>(pool: Pool, makeOrm: (pool: Pool) => Orm): Database<Orm>;
export function postgres<Pool extends AnyPool>(pool: Pool, makeOrm?: (pool: Pool) => unknown): Database<unknown> {
  if (typeof pool?.totalCount !== 'number') {
    throw new TypeError('postgres takes a Pool of node-postgres, because a Client can neither be shared nor reconnect');
  }
  return databaseOf(pool, (query) => (makeOrm ? makeOrm(transactionPool(pool, query)) : { query }), 10_000);
}

/** A connection is in doubt once it has owed a reply for `patience` milliseconds. */
export function databaseOf<Sql>(pool: PgPool, makeSql: (query: Query) => Sql, patience: number): Database<Sql> {
  const lender = new PoolWatch(pool, patience);
  return {
    dialect: 'postgres',
    isStalled: () => lender.isStalled(),
    async use(make) {
      const client = await lender.connect();
      const watch = new SilenceWatch(pool, client, patience);
      const session = new PgSession(client, watch, makeSql);
      client.on('error', ignore); // the next statement reports a lost connection, which would otherwise end the process
      try {
        return await Promise.race([awaiting(make(session)), watch.silence]);
      } finally {
        watch.stop();
        session.isOver = true;
        if (watch.isSilent) await lender.dropWithIdle(client);
        else client.release(session.hasFailed);
        client.off('error', ignore);
      }
    },
  };
}

class PgSession<Sql> implements Session<Sql> {
  readonly #client: PgClient;
  readonly #watch: SilenceWatch;
  readonly #makeSql: (query: Query) => Sql;
  #sql: Sql | undefined;
  #sender: PgSender | undefined;
  isOver = false; // for handlers
  hasFailed = false; // the last statement, so the connection may still be in a transaction

  constructor(client: PgClient, watch: SilenceWatch, makeSql: (query: Query) => Sql) {
    this.#client = client;
    this.#watch = watch;
    this.#makeSql = makeSql;
  }

  /** Most sessions only read the checkpoint, and need no ORM. */
  get sql(): Sql {
    return (this.#sql ??= this.#makeSql(this.#query));
  }

  /** A handler may keep the connection, and queue further statements. These must run before its next query. */
  readonly #query = (...args: unknown[]): unknown => {
    if (!this.#sender || !givesPromise(args)) return this.#run(args);
    return this.#watch.expect(this.#sender.send().then(() => this.#run(args)));
  };

  #run(args: unknown[]): unknown {
    if (this.isOver) {
      throw refusal('the transaction of this handler has ended: await each statement before the handler returns');
    }
    const result = this.#client.query(...args);
    return isThenable(result) ? this.#watch.expect(result) : result;
  }

  makeSender(): Sender {
    this.#sender = new PgSender(this.#client, (statement) => this.#run([statement]));
    return this.#sender;
  }

  async execute(statement: string): Promise<number | null> {
    if (statement === 'ROLLBACK') this.isOver = true; // a statement that is queued behind it would commit by itself
    return (await this.#send(statement)).rowCount;
  }

  async rows(query: string): Promise<unknown[]> {
    return (await this.#send(query)).rows;
  }

  async #send(statement: string): ReturnType<PgClient['query']> {
    this.hasFailed = true;
    const result = await this.#watch.expect(this.#client.query(statement));
    this.hasFailed = false;
    return result;
  }

  noteTransaction(id: string): void {
    this.#watch.transaction = id;
  }

  endWork(): void {
    this.isOver = true;
    if (this.#watch.owed > 0) {
      throw refusal('a handler has returned while its statement was running: await each statement');
    }
  }
}

/** The driver returns no promise for a callback, or for an object that sends itself, such as a cursor. */
const givesPromise = (args: unknown[]): boolean =>
  typeof args.at(-1) !== 'function' && (args[0] as { submit?: unknown } | undefined)?.submit === undefined;

async function awaiting<Result>(steps: Steps<Result>): Promise<Result> {
  let step = steps.next();
  while (!step.done) {
    step = await Promise.resolve(step.value).then((result) => steps.next(result), (e) => steps.throw(e));
  }
  return step.value;
}

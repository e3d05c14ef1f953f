/** The SQL databases of read models. This package imports no driver: the types describe what it calls. */
import { SierraError } from './errors.js';
import type { Sender } from './queue.js';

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
  /** Makes the queue of a batch. */
  makeSender(): Sender;
  /** Gets the id of the transaction, by which another connection can ask about it. */
  noteTransaction?(id: string): void;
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

export const isThenable = (value: unknown): value is PromiseLike<unknown> => typeof (value as PromiseLike<unknown> | undefined)?.then === 'function';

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
      const steps = make({ sql: db, execute, rows, makeSender: () => senderOf(db) });
      let step = steps.next();
      while (!step.done) step = isThenable(step.value) ? steps.throw(new SierraError(`INVALIDARG ${mustBlock}`)) : steps.next(step.value);
      return step.value;
    },
  };
}

type Prepared = { run(...values: unknown[]): unknown };

/** SQLite has no round trips to save, so it runs each statement at once. */
function senderOf(db: { prepare(sql: string): unknown }): Sender {
  const prepared = new Map<string, Prepared>();
  const failures: unknown[] = [];
  const send = () => {
    if (failures.length > 0) throw failures[0];
  };
  return {
    add({ text }, values) {
      send();
      try {
        if (!prepared.has(text)) prepared.set(text, db.prepare(text) as Prepared);
        prepared.get(text)!.run(...values);
      } catch (e) {
        failures.push(e);
        throw e;
      }
    },
    send,
  };
}

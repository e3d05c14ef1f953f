/** Lets an ORM, which wants a pool, work inside the transaction of a read model. */
import { refusal } from './errors.js';

export type Query = (...args: unknown[]) => unknown;

const savepoint = 'SAVEPOINT sierradb_handler';

const textOf = (statement: unknown): string => String((statement as { text?: unknown } | undefined)?.text ?? statement).trim().toLowerCase();

/**
 * Returns a view of `pool` whose connections all send their statements to `query`. A transaction on one of them becomes a savepoint,
 * because its commit would store the handler's rows without the checkpoint.
 */
export function transactionPool<Pool extends object>(pool: Pool, query: Query): Pool {
  let owner: object | undefined; // the connection that has the savepoint

  async function send(connection: object, statement: unknown, values: unknown[]): Promise<unknown> {
    const text = textOf(statement);
    const begins = /^(begin|start transaction)\b/.test(text);
    if (owner && (owner !== connection || begins)) { // a rollback to the savepoint would undo this statement, too
      throw refusal('a handler has one connection: while a transaction of its ORM is open, send each statement through that transaction');
    }
    if (begins) {
      if (!/^(begin|start transaction);?$/.test(text)) throw refusal("a handler is already in a transaction, so it can't set options");
      owner = connection;
      return query(savepoint);
    }
    if (!owner || !/^(commit|rollback);?$/.test(text)) return query(statement, ...values);
    if (text.startsWith('rollback')) await query(`ROLLBACK TO ${savepoint}`);
    const result = await query(`RELEASE ${savepoint}`);
    owner = undefined;
    return result;
  }

  function connect() {
    const connection = {
      query: (statement: unknown, ...values: unknown[]): Promise<unknown> => send(connection, statement, values),
      release: (): void => {},
    };
    return connection;
  }

  // The prototype is the real pool, since ORMs tell a pool from a connection by its class.
  return Object.assign(Object.create(pool) as Pool, { query: connect().query, connect: () => Promise.resolve(connect()), end: () => Promise.resolve() });
}

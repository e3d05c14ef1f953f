/** The statements that the handlers of a read model queue during one batch. */
import { types } from 'node:util';
import { refusal } from './errors.js';
import { kindOf } from './options.js';

/** The text of a statement. With a `name`, PostgreSQL prepares it once for each connection. */
export type Statement = string | { name?: string | undefined; text: string };

/** What the handlers of a result of `queued` get in place of the connection. */
export type Queue<Sql> = {
  /** Adds a statement, which runs after those before it, and before the batch commits. It keeps its present values. */
  queue(statement: Statement, values?: readonly unknown[]): void;
  /** Runs the queued statements, and then gives the connection: for SQLite at once, and otherwise in a promise. */
  connection(): Sql extends { prepare: unknown } ? Sql : Promise<Sql>;
};

/** The queue of one batch. After a statement has failed, each call of `send` fails, so no handler can hide that. */
export type Sender = {
  add(statement: Exclude<Statement, string>, values: readonly unknown[]): void;
  /** Runs the statements that were added. It may return a promise. */
  send(): unknown;
};

/** Marks a handler that takes a `Queue`. */
export const takesQueue = Symbol.for('sierradb.takesQueue');

/** `end` makes the queue refuse further statements, which would be lost or run outside the transaction. */
export function queueOf(sender: Sender, sql: () => unknown): { queue: object; end: () => void } {
  let isOver = false;
  const checkOpen = () => {
    if (isOver) throw refusal('the batch of this handler has ended: use the queue only until the handler returns');
  };
  const queue = {
    queue(statement: Statement, values: readonly unknown[] = []): void {
      checkOpen();
      const { name, text } = typeof statement === 'string' ? { name: undefined, text: statement } : { ...statement };
      if (typeof text !== 'string') throw refusal(`queue takes the text of a statement, got ${kindOf(statement)}`);
      if (!Array.isArray(values)) throw refusal(`queue takes the values as one array, got ${kindOf(values)}`);
      sender.add({ name, text }, values);
    },
    connection(): unknown {
      checkOpen();
      const sent = sender.send();
      return sent instanceof Promise ? sent.then(sql) : sql();
    },
  };
  return { queue, end: () => void (isOver = true) };
}

/** A copy that node-postgres sends as it would send the value now. */
export function fixedForPostgres(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (types.isDate(value)) return new Date(value);
  if (Array.isArray(value)) return value.map(fixedForPostgres);
  if (ArrayBuffer.isView(value)) return Buffer.from(new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
  const { toPostgres } = value as { toPostgres?: unknown };
  if (typeof toPostgres !== 'function') return JSON.stringify(value);
  return fixedForPostgres(toPostgres.call(value, () => {
    throw refusal('the toPostgres of a queued value needs the driver: queue its text, or use connection()');
  }));
}

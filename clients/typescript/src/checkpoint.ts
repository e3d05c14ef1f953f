/**
 * The checkpoint of a read model, in the SQL database of that model. The statements have no parameters, whose form differs
 * between drivers: the characters of names and positions are checked instead.
 */
import type { Database, Session, Steps } from './database.js';
import { SierraError } from './errors.js';

const create = 'CREATE TABLE IF NOT EXISTS sierradb_checkpoints (name VARCHAR(64) PRIMARY KEY, position TEXT NOT NULL)';
const applying = 'applying '; // before the old position while the handler runs, so that a handler's commit shows
// At SERIALIZABLE, a sequential scan of the small table would put all read models in conflict with each other.
const byIndex = 'SET LOCAL enable_seqscan = off';
const asUsual = 'SET LOCAL enable_seqscan TO DEFAULT';

type Work = (sql: unknown) => Steps<void>;

export class Checkpoint {
  readonly #database: Database<unknown>;
  readonly #idleTimeout: number;

  constructor(readonly name: string, database: Database<unknown>, idleTimeout: number) {
    if (typeof name !== 'string' || !/^[\w.-]{1,64}$/.test(name)) {
      throw new SierraError(`INVALIDARG a read model's name has 1 to 64 letters, digits, _, . and -, got ${JSON.stringify(name)}`);
    }
    if (typeof database?.use !== 'function') throw new TypeError('a read model takes its database as postgres(pool) or sqlite(db)');
    if (idleTimeout < 1 || idleTimeout > 86_400_000) throw new TypeError('idleTimeout must be between a millisecond and a day');
    this.#database = database;
    this.#idleTimeout = idleTimeout;
  }

  /** The stored position, or '' for a new read model. */
  async load(): Promise<string> {
    const rows = await this.#database.use((session) => this.#select(session));
    return this.#checked((rows as { position: string }[])[0]?.position ?? '');
  }

  /** Does the work and moves the checkpoint in one transaction, unless another instance has moved it. */
  async swap(from: string, to: string, work: Work): Promise<boolean> {
    return this.#database.use((session) => this.#swap(session, from, this.#checked(to), work));
  }

  /** Waits for the transaction of another instance. Only `load` tells what has come of it. */
  async awaitLock(at: string): Promise<void> {
    if (at) await this.swap(at, at, function* () {}).catch(() => {});
  }

  *#select(session: Session<unknown>): Steps<unknown> {
    const query = `SELECT position FROM sierradb_checkpoints WHERE name = '${this.name}'`;
    try {
      return yield session.rows(query);
    } catch {
      const refusal = yield* errorOf(session, create); // another instance may be faster
      try {
        return yield session.rows(query);
      } catch (e) {
        throw refusal ?? e;
      }
    }
  }

  *#swap(session: Session<unknown>, from: string, to: string, work: Work): Steps<boolean> {
    const mark = applying + from;
    const claim = from ? this.#update(from, mark) : `INSERT INTO sierradb_checkpoints (name, position) VALUES ('${this.name}', '${mark}')`;
    const inPostgres = (settings: string) => (this.#database.dialect === 'postgres' ? `; ${settings}` : '');
    let committed = false;
    yield session.execute('BEGIN' + inPostgres(`SET LOCAL idle_in_transaction_session_timeout = ${this.#idleTimeout}; ${byIndex}`));
    try {
      if ((yield session.execute(claim)) !== 1) return false;
      yield session.execute('SAVEPOINT sierradb' + inPostgres(asUsual));
      yield* work(session.sql);
      session.endWork?.();
      try {
        yield session.execute('RELEASE SAVEPOINT sierradb' + inPostgres(byIndex));
      } catch (e) {
        // Without the savepoint, a handler has ended the transaction, or the connection is lost.
        if (yield* errorOf(session, 'ROLLBACK TO SAVEPOINT sierradb')) {
          for (const statement of ['ROLLBACK', claim]) yield* errorOf(session, statement);
        }
        throw e;
      }
      if ((yield session.execute(this.#update(mark, to))) !== 1) throw new Error('the handler has changed the checkpoint');
      yield session.execute('COMMIT');
      committed = true;
      return true;
    } finally {
      if (!committed) yield* errorOf(session, 'ROLLBACK');
    }
  }

  #update(from: string, to: string): string {
    return `UPDATE sierradb_checkpoints SET position = '${to}' WHERE name = '${this.name}' AND position = '${from}'`;
  }

  #checked(position: string): string {
    if (position.startsWith(applying)) {
      throw new SierraError(`INCONSISTENT a handler of the read model ${this.name} has ended its transaction, so the tables may have part of a batch: `
        + 'remove its commit or rollback, and rebuild the model under a new name');
    }
    if (!/^(A[\w-]+)?$/.test(position)) throw new SierraError(`INVALIDARG the checkpoint of the read model ${this.name} is no position: "${position}"`);
    return position;
  }
}

/** Executes a statement that may fail. */
function* errorOf(session: Session<unknown>, statement: string): Steps<unknown> {
  try {
    yield session.execute(statement);
    return undefined;
  } catch (e) {
    return e;
  }
}

/**
 * The checkpoint of a read model, in the SQL database of that model. The statements have no parameters, whose form differs
 * between drivers: the characters of names and positions are checked instead.
 */
import { mustBlock, type Database, type Session, type Steps } from './database.js';
import { asOwn, refusal, SierraError, Silence } from './errors.js';
import { WriteCheck } from './write-check.js';

const plainTable = 'sierradb_checkpoints';

/**
 * The statement that creates the table of checkpoints, for migrations and tests. No read model runs it.
 *
 * If the table was dropped, create it and insert the name and the position of each model in the same transaction. Each
 * running instance logs its last position in the error NOCHECKPOINT, so take the furthest one. A model without a
 * position needs a rebuild.
 */
export const CHECKPOINT_TABLE_SQL =
  `CREATE TABLE IF NOT EXISTS ${plainTable} (name VARCHAR(64) PRIMARY KEY, position TEXT NOT NULL)`;

const selectSchema = `SELECT relnamespace::regnamespace::text AS schema FROM pg_class WHERE oid = to_regclass('${plainTable}')`;
const applying = 'applying '; // before the old position while the handler runs, so that a handler's commit shows
// At SERIALIZABLE, a sequential scan of the small table would put all read models in conflict with each other.
const selectTransaction = "SELECT txid_current()::text AS id FROM set_config('enable_seqscan', 'off', true) AS by_index";
const asUsual = 'SET LOCAL enable_seqscan TO DEFAULT';
// With these errors, SQLite may roll a transaction back by itself.
const ownRollback = /disk is full|disk I\/O|out of memory|interrupted|is locked/;

type Work = (session: Session<unknown>) => Steps<void>;

/** `position` is empty without a row, and `tableId` undefined without a table. PostgreSQL gives each new table another id. */
type Stored = { position: string; tableId: string | undefined };

export class Checkpoint {
  readonly isPostgres: boolean;
  table = plainTable; // as the last run has resolved it

  constructor(readonly name: string, readonly database: Database<unknown>, readonly idleTimeout: number) {
    if (typeof name !== 'string' || !/^[\w.-]{1,64}$/.test(name)) {
      throw new SierraError(`INVALIDARG a read model's name has 1 to 64 letters, digits, _, . and -, got ${JSON.stringify(name)}`);
    }
    if (typeof database?.use !== 'function') throw new TypeError('a read model takes its database as postgres(pool) or sqlite(db)');
    if (idleTimeout < 1 || idleTimeout > 86_400_000) throw new TypeError('idleTimeout must be between a millisecond and a day');
    this.isPostgres = database.dialect === 'postgres';
  }

  async read(table = this.table): Promise<Stored> {
    const id = this.isPostgres ? `, to_regclass('${table.replaceAll("'", "''")}')::oid::text AS id` : '';
    const query = `SELECT MAX(position) AS position${id} FROM ${table} WHERE name = '${this.name}'`;
    const ask = async () => this.database.use((session) => rowOf(session, query));
    try {
      const row = await ask().catch((e: unknown) => {
        if (!(e instanceof Silence)) throw e;
        process.emitWarning(`the read model ${this.name} will try again: ${e.message}`, 'SierraDBWarning');
        return ask();
      });
      return { position: this.checked(row.position ?? ''), tableId: row.id ?? '' };
    } catch (e) {
      if (isMissingTable(e)) return { position: '', tableId: undefined };
      throw e;
    }
  }

  checked(position: string): string {
    if (position.startsWith(applying)) throw this.inconsistent();
    if (!/^((types [0-9a-f,]* )?A[\w-]+)?$/.test(position)) throw new SierraError(`INVALIDARG the checkpoint of the read model ${this.name} is no position: "${position}"`);
    return position;
  }

  inconsistent(): SierraError {
    return new SierraError(`INCONSISTENT a handler of the read model ${this.name} has ended its transaction, so the tables may have part of a batch: `
      + 'remove its commit or rollback, and rebuild the model under a new name');
  }
}

/** The checkpoint as one run knows it. Its first load resolves the schema of the table. */
export class RunCheckpoint {
  readonly writes = new WriteCheck();
  readonly #row: Checkpoint;
  #table: string | undefined;
  #last: Stored = { position: '', tableId: undefined }; // keeps its position when the table vanishes

  constructor(row: Checkpoint) {
    this.#row = row;
  }

  /** The stored position, or '' for a read model that is new or was reset. */
  async load(): Promise<string> {
    this.#table ??= await this.#open();
    const stored = await this.#row.read(this.#table);
    const isSameTable = stored.tableId !== undefined && stored.tableId === this.#last.tableId;
    if (!isSameTable && !stored.position && this.#last.position) {
      this.#last.tableId = undefined;
      throw new SierraError(`NOCHECKPOINT the table ${this.#table} was dropped, so the read model ${this.#row.name} applies nothing until its row is back: `
        + `the last position that this instance has seen is ${this.#last.position}`);
    }
    if (stored.tableId === undefined) throw this.#noTable();
    this.#last = stored;
    return stored.position;
  }

  /** Does the work and moves the checkpoint in one transaction, unless another instance has moved it. `watched` is the number of events for `writes`. */
  async swap(from: string, to: string, work: Work, watched = 0): Promise<boolean> {
    const won = await this.#row.database.use((session) => this.#swap(session, from, this.#row.checked(to), work, watched));
    if (won) this.#last.position = to;
    return won;
  }

  /** The statement with which an operator does what `swap` does without any work. */
  statement(from: string, to: string): string {
    if (from) return this.#replace(from, to);
    // A model at the start may have a row or none.
    return `DELETE FROM ${this.#table} WHERE name = '${this.#row.name}' AND position = ''; ${this.#insert(to)}`;
  }

  /** Waits for the transaction of another instance. Only `load` tells what has come of it. */
  async awaitLock(at: string): Promise<void> {
    if (at) await this.swap(at, at, function* () {}).catch(() => {});
  }

  async #open(): Promise<string> {
    const { database, isPostgres } = this.#row;
    if ((await this.#row.read(plainTable)).tableId === undefined) throw this.#noTable();
    await database.use((session) => this.writes.begin(session, isPostgres));
    const schema = isPostgres && (await database.use((session) => rowOf(session, selectSchema))).schema;
    this.#row.table = schema ? `${schema}.${plainTable}` : plainTable;
    return this.#row.table;
  }

  #noTable(): SierraError {
    return new SierraError(`NOCHECKPOINT the read model ${this.#row.name} finds no table ${this.#table ?? plainTable}: `
      + 'if that was dropped, give the model its position back, or rebuild it, because it would apply all events '
      + `again. For a new database, let a migration run ${CHECKPOINT_TABLE_SQL}`);
  }

  *#swap(session: Session<unknown>, from: string, to: string, work: Work, watched: number): Steps<boolean> {
    const { isPostgres, idleTimeout } = this.#row;
    const mark = applying + from;
    let committed = false;
    yield session.execute(isPostgres ? `BEGIN; SET LOCAL idle_in_transaction_session_timeout = ${idleTimeout}` : 'BEGIN');
    try {
      const identity = isPostgres ? yield* this.#identify(session) : mark;
      if (isPostgres) session.noteTransaction?.(String(identity));
      if ((yield session.execute(this.#replace(from, mark))) !== 1) {
        if (from) return false;
        yield session.execute(this.#insert(mark));
      }
      yield session.execute(isPostgres ? asUsual : 'SAVEPOINT sierradb');
      if (!(yield* this.writes.watch(session, watched, this.#work(session, work, identity)))) {
        yield* this.#storeMark(session, mark);
        throw this.#row.inconsistent();
      }
      // This fails after a handler's commit, and the next load then finds the mark.
      if (!isPostgres) yield session.execute('RELEASE SAVEPOINT sierradb');
      if ((yield session.execute(this.#replace(mark, to))) !== 1) throw refusal('the handler has changed the checkpoint');
      // Deferred constraints are checked at the commit, and may need a sequential scan.
      yield session.execute(isPostgres ? `${asUsual}; COMMIT` : 'COMMIT');
      committed = true;
      return true;
    } finally {
      if (!committed) yield* errorOf(session, 'ROLLBACK');
    }
  }

  /** Gives false if a handler has ended the transaction. Only a successful query proves that. */
  *#work(session: Session<unknown>, work: Work, identity: unknown): Steps<boolean> {
    const failures: unknown[] = [];
    try {
      yield* work(session);
    } catch (e) {
      if (!this.#row.isPostgres && (ownRollback.test(String(e)) || String(e).endsWith(mustBlock))) throw e;
      failures.push(e);
    }
    try {
      session.endWork?.();
    } catch (e) {
      failures.push(e);
    }
    try {
      if ((yield* this.#identify(session)) !== identity) return false;
    } catch (cause) {
      const text = 'the transaction has failed, perhaps by an SQL error that a handler has hidden';
      failures.push(asOwn(new Error(text, { cause })));
    }
    if (failures.length > 0) throw failures[0];
    return true;
  }

  /** Gives the same value for as long as the transaction lasts. */
  *#identify(session: Session<unknown>): Steps<unknown> {
    const query = this.#row.isPostgres ? selectTransaction : `SELECT position AS id FROM ${plainTable} WHERE name = '${this.#row.name}'`;
    return (yield* rowOf(session, query)).id;
  }

  /** Stops all instances, wherever they have moved the checkpoint meanwhile. A try may conflict with them. */
  *#storeMark(session: Session<unknown>, mark: string): Steps<void> {
    yield* errorOf(session, 'ROLLBACK');
    for (let tries = 0; tries < 10; tries++) {
      if (!(yield* errorOf(session, `${this.#insert(mark)} ON CONFLICT (name) DO UPDATE SET position = excluded.position`))) return;
    }
  }

  #insert(position: string): string {
    return `INSERT INTO ${this.#table} (name, position) VALUES ('${this.#row.name}', '${position}')`;
  }

  #replace(from: string, to: string): string {
    return `UPDATE ${this.#table} SET position = '${to}' WHERE name = '${this.#row.name}' AND position = '${from}'`;
  }
}

const isMissingTable = (e: unknown): boolean => (e as { code?: unknown } | undefined)?.code === '42P01' || String(e).includes('no such table');

type Row = Record<string, string | null>;

function* rowOf(session: Session<unknown>, query: string): Steps<Row> {
  return ((yield session.rows(query)) as Row[])[0] ?? {};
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

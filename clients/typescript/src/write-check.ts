/** Warns of handlers that seem to write outside the runner's transaction. */
import type { Session, Steps } from './database.js';

// Within a transaction, these numbers grow with the first write to another table.
const ofPostgres = "SELECT count(*) AS count FROM pg_locks WHERE pid = pg_backend_pid() AND mode IN ('RowExclusiveLock', 'AccessExclusiveLock')";
const ofSqlite = 'SELECT total_changes() AS count';
const eventsMax = 10_000;

/** It ends at the first write of a handler in the runner's transaction, or with its warning. */
export class WriteCheck {
  #query = ''; // empty once the check has ended
  #events = 0; // that the handlers have got without a write
  hasRetried = false;

  get isActive(): boolean {
    return this.#query !== '';
  }

  /** Tries the query outside a batch, which a refusal would abort. */
  *begin(session: Session<unknown>, isPostgres: boolean): Steps<void> {
    const query = isPostgres ? ofPostgres : ofSqlite;
    try {
      yield session.rows(query);
      this.#query = query;
    } catch {
      this.#query = '';
    }
  }

  /** Does the work of a batch, in which the handlers get so many events. The work gives whether the transaction lasts. */
  *watch(session: Session<unknown>, events: number, work: Steps<boolean>): Steps<boolean> {
    const before = this.isActive && events > 0 ? yield* this.#count(session) : 0;
    const lasts = yield* work;
    if (!lasts || before === 0) return lasts;
    if ((yield* this.#count(session)) === before) this.#events += events;
    else this.#query = '';
    return true;
  }

  /** Ends the check after an error, or if the database does not even show the write to the checkpoint. */
  *#count(session: Session<unknown>): Steps<number> {
    const query = this.#query;
    this.#query = '';
    const count = Number(((yield session.rows(query)) as { count: unknown }[])[0]?.count);
    if (count > 0) this.#query = query;
    return count || 0;
  }

  report(name: string): void {
    if (!this.isActive || this.#events < (this.hasRetried ? 1 : eventsMax)) return;
    this.#query = '';
    const occasion = this.hasRetried ? 'retried a batch' : `handled ${this.#events} events`;
    process.emitWarning(`the read model ${name} has ${occasion}, but its handlers have written nothing in its transaction; writes through another `
      + 'connection or pool take effect twice after a failure, so use only the connection that a handler gets, and then rebuild the model', 'SierraDBWarning');
  }
}

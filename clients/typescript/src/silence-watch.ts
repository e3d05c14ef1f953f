/**
 * Notices that a connection to PostgreSQL gets neither a reply nor a reset, as after a failover. Node.js can't set
 * TCP_USER_TIMEOUT, and keepalive does not help while bytes are unacknowledged.
 */
import { Silence } from './errors.js';
import type { PgClient, PgPool } from './pool-watch.js';
import { clearInterval, setInterval } from './timers.js';

const looksMax = 5; // the patience passes in parts, so that a time in which the program was busy counts only once

export class SilenceWatch {
  /** Fails once the connection counts as lost. */
  readonly silence: Promise<never>;
  isSilent = false;
  /** The replies that have not come yet. */
  owed = 0;
  /** Statements before the transaction has an id are short. Later ones may be slow, or wait for a lock. */
  transaction: string | undefined;
  readonly #pool: PgPool;
  readonly #client: PgClient;
  readonly #patience: number;
  #timer: NodeJS.Timeout | undefined;
  #replies = 0;
  #seen = 0; // the progress at the last look
  #looks = 0; // without progress

  constructor(pool: PgPool, client: PgClient, patience: number) {
    this.#pool = pool;
    this.#client = client;
    this.#patience = patience;
    this.#seen = this.#progress;
    this.silence = new Promise((_, reject) => {
      const look = async () => {
        if (!(await this.#isLost()) || !this.#timer) return;
        this.isSilent = true;
        reject(new Silence(`a connection to PostgreSQL has not answered for ${patience / 1000} s, and is dropped`));
      };
      this.#timer = setInterval(() => void look(), patience / looksMax);
    });
  }

  expect<Reply extends PromiseLike<unknown>>(reply: Reply): Reply {
    const ended = () => {
      this.owed--;
      this.#replies++;
    };
    this.owed++;
    reply.then(ended, ended);
    return reply;
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  get #progress(): number {
    return this.#replies + (this.#client.connection?.stream?.bytesRead ?? 0);
  }

  async #isLost(): Promise<boolean> {
    const progress = this.#progress;
    this.#looks = this.owed > 0 && progress === this.#seen ? this.#looks + 1 : 0;
    this.#seen = progress;
    if (this.#looks < looksMax) return false;
    this.#looks = 0;
    if (this.transaction === undefined) return true;
    // A probe that fails, as at the limit of connections, proves nothing.
    return !(await this.#isAtWork(this.transaction).catch(() => true)) && this.#progress === progress;
  }

  /** Asks through a new connection, since those of the pool may be lost, too. A pooler hides the id of the process. */
  async #isAtWork(transaction: string): Promise<boolean> {
    const { Client, options } = this.#pool;
    if (!Client) return true;
    const limits = { connectionTimeoutMillis: this.#patience, query_timeout: this.#patience };
    const probe = new Client({ ...options, password: options?.password, ...limits }); // the pool hides its password
    probe.on('error', () => {}); // the calls report it
    try {
      await probe.connect();
      const { rows } = await probe.query(`SELECT 1 FROM pg_stat_activity
        WHERE backend_xid::text = '${BigInt(transaction) % 2n ** 32n}'
        AND coalesce(state, '') NOT LIKE 'idle%' AND wait_event IS DISTINCT FROM 'ClientWrite'`);
      return rows.length > 0;
    } finally {
      probe.end().catch(() => {});
    }
  }
}

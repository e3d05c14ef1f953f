/** Notices that the pool of a read model lends no connection, as when requests hold all of them while they wait for the model. */
import { Silence } from './errors.js';
import { clearTimeout, setTimeout } from './timers.js';

const stalledAfter = 2000; // milliseconds

export const poolRemedy = 'its pool has no free connection, as when requests hold them all while they wait: give the model a small pool of its own';

/** What is used of a `Client` of node-postgres. */
export type PgClient = {
  query(...args: unknown[]): Promise<{ rowCount: number | null; rows: unknown[] }>;
  release(destroy: boolean): void;
  on(event: 'error', listener: () => void): unknown;
  off(event: 'error', listener: () => void): unknown;
  /** Whether it sends a statement before the earlier ones are answered. */
  pipeline?: boolean;
  connection?: { stream?: { bytesRead?: number; destroy(): void; cork?(): void; uncork?(): void } };
};

type Unpooled = Pick<PgClient, 'query' | 'on'> & { connect(): Promise<unknown>; end(): Promise<unknown> };

/** What is used of a `Pool` of node-postgres. */
export type PgPool = {
  connect(): Promise<unknown>;
  totalCount: number;
  idleCount?: number;
  options?: { max?: number | undefined; password?: unknown };
  Client?: new (options: object) => Unpooled;
  on?(event: 'acquire', listener: () => void): unknown;
  off?(event: 'acquire', listener: () => void): unknown;
};

export class PoolWatch {
  readonly #pool: PgPool;
  readonly #patience: number;
  #asking = 0; // requests of the model for a connection
  #since = 0; // when the pool has last lent a connection to anybody, or else when the first of those requests began

  constructor(pool: PgPool, patience: number) {
    this.#pool = pool;
    this.#patience = patience;
  }

  async connect(): Promise<PgClient> {
    if (this.#asking++ === 0) {
      this.#noteLoan();
      this.#pool.on?.('acquire', this.#noteLoan);
    }
    try {
      return await this.#connectInTime();
    } finally {
      if (--this.#asking === 0) this.#pool.off?.('acquire', this.#noteLoan);
    }
  }

  /** A new connection may fall silent before it is ready, and a pool has no time limit by default. */
  #connectInTime(): Promise<PgClient> {
    const lent = this.#pool.connect() as Promise<PgClient>;
    return new Promise((resolve, reject) => {
      const limit = 2 * this.#patience;
      const timer = setTimeout(() => {
        lent.then((late) => late.release(false), () => {});
        const cause = this.isStalled() ? `: ${poolRemedy}` : '';
        reject(new Silence(`the read model has got no connection to PostgreSQL for ${limit / 1000} s${cause}`));
      }, limit);
      lent.finally(() => clearTimeout(timer)).then(resolve, reject);
    });
  }

  /** Drops a silent connection, and the idle ones, each of which would take as long to notice. */
  async dropWithIdle(silent: PgClient): Promise<void> {
    const drop = (client: PgClient) => {
      client.release(true);
      client.connection?.stream?.destroy(); // the pool would wait for the server to close it
    };
    drop(silent);
    const idle = Array.from({ length: this.#pool.idleCount ?? 0 }, () => this.connect().then(drop));
    await Promise.allSettled(idle);
  }

  /** Whether the pool is full, and has lent nothing for a while. That proves no deadlock: a batch may only be slow. */
  isStalled(): boolean {
    const { totalCount, options } = this.#pool;
    return this.#asking > 0 && totalCount >= (options?.max ?? Infinity) && performance.now() - this.#since >= stalledAfter;
  }

  readonly #noteLoan = (): void => {
    this.#since = performance.now();
  };
}

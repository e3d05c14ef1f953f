/** Notices that the pool of a read model lends no connection, as when requests hold all of them while they wait for the model. */

const stalledAfter = 2000; // milliseconds

export const poolRemedy = 'its pool has no free connection, as when requests hold them all while they wait: give the model a small pool of its own';

/** What is used of a `Pool` of node-postgres. */
export type PgPool = {
  connect(): Promise<unknown>;
  totalCount: number;
  options?: { max?: number | undefined };
  on?(event: 'acquire', listener: () => void): unknown;
  off?(event: 'acquire', listener: () => void): unknown;
};

export class PoolWatch {
  readonly #pool: PgPool;
  #asking = 0; // requests of the model for a connection
  #since = 0; // when the pool has last lent a connection to anybody, or else when the first of those requests began

  constructor(pool: PgPool) {
    this.#pool = pool;
  }

  async connect(): Promise<unknown> {
    if (this.#asking++ === 0) {
      this.#noteLoan();
      this.#pool.on?.('acquire', this.#noteLoan);
    }
    try {
      return await this.#pool.connect();
    } finally {
      if (--this.#asking === 0) this.#pool.off?.('acquire', this.#noteLoan);
    }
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

/** Sends the queue of a batch to PostgreSQL. */
import type { PgClient } from './pool-watch.js';
import { fixedForPostgres, type Sender, type Statement } from './queue.js';

export class PgSender implements Sender {
  readonly #client: PgClient;
  readonly #run: (statement: object) => unknown;
  readonly #waiting: object[] = [];
  #sent = Promise.resolve();

  /** `run` passes a statement to `client`. */
  constructor(client: PgClient, run: (statement: object) => unknown) {
    this.#client = client;
    this.#run = run;
  }

  add({ name, text }: Exclude<Statement, string>, values: readonly unknown[]): void {
    this.#waiting.push({ name, text, values: values.map(fixedForPostgres) });
  }

  send(): Promise<void> {
    const statements = this.#waiting.splice(0);
    this.#sent = this.#sent.then(() => this.#sendAll(statements));
    return this.#sent;
  }

  /** The pipeline is on only for these statements, because the driver refuses cursors and COPY while it is. */
  async #sendAll(statements: object[]): Promise<void> {
    const client = this.#client;
    const { pipeline } = client;
    // Before 8.23, the driver has no pipeline. The native one, which has no `connection`, chooses when it connects.
    if (statements.length < 2 || !(pipeline || (pipeline === false && client.connection))) {
      for (const statement of statements) await this.#run(statement);
      return;
    }
    client.pipeline = true;
    try {
      const results = await Promise.allSettled(this.#writeAll(statements));
      // The statements after one that fails only say that the transaction is aborted.
      const failure = results.find((result) => result.status === 'rejected');
      if (failure) throw failure.reason;
    } finally {
      client.pipeline = pipeline;
    }
  }

  #writeAll(statements: object[]): unknown[] {
    const stream = this.#client.connection?.stream;
    stream?.cork?.(); // for one write
    try {
      return statements.map((statement) => this.#run(statement));
    } finally {
      stream?.uncork?.();
    }
  }
}

/** What both sides of the benchmark's harness share. dev/bench/harness.go describes its input and output. */
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import { Pool } from 'pg';
import { z } from 'zod';

export type Request = {
  workload: string; baseline: boolean; address: string; name: string; prefix: string;
  calls: number; callers: number; streams: number; repeats: number; pause: number;
};

/** A client of one store, with its workloads. */
export type Side = { run(r: Request): Promise<void>; close(): void };

export const input = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
export const say = (line: string | number): void => void process.stdout.write(`${line}\n`);

const SmallOrder = z.object({ cents: z.int(), pad: z.string() });
const Item = z.object({ sku: z.string(), quantity: z.int() });
const FullOrder = SmallOrder.extend({ customer: z.string(), currency: z.string(), items: z.array(Item) });

export type Order = z.infer<typeof SmallOrder>;
export const order = JSON.parse(process.env.BENCH_ORDER!) as Order;
export const Order: z.ZodType<Order, Order> = 'items' in order ? FullOrder : SmallOrder;
export const transactionEvents = 100;

export const streamOf = (r: Request, call: number): string => `${r.prefix}${Math.floor(call / r.repeats) % r.streams}`;
export const range = (length: number): number[] => Array.from({ length }, (_, i) => i);

/** Runs the part of a workload that is measured. */
export async function timed(work: () => Promise<number>): Promise<void> {
  say('ready');
  await input.next();
  say(await work());
}

/** Times the calls, each of which gets its stream. The result is the sum of theirs. */
export function measure(r: Request, call: (stream: string) => Promise<number>): Promise<void> {
  let sum = 0;
  async function caller(first: number): Promise<void> {
    for (let i = first; i < r.calls; i += r.callers) {
      const result = await call(streamOf(r, i));
      sum += result;
    }
  }
  return timed(() => Promise.all(range(r.callers).map(caller)).then(() => sum));
}

export async function sumOf<T>(values: AsyncIterable<T>, valueOf: (value: T) => number): Promise<number> {
  let sum = 0;
  for await (const value of values) sum += valueOf(value);
  return sum;
}

/** The workers of one measurement. */
export class Crew {
  readonly finished: Promise<number>;
  readonly #request: Request;
  #finish!: (jobs: number) => void;
  #jobs = 0;

  constructor(r: Request) {
    this.#request = r;
    this.finished = new Promise((resolve) => (this.#finish = resolve));
  }

  /** Takes the time of a handler, and counts its job. */
  async finishJob(): Promise<void> {
    if (this.#request.pause > 0) await pause(this.#request.pause);
    this.#jobs++;
    if (this.#jobs === this.#request.calls) this.#finish(this.#jobs);
  }

  start(work: (name: string) => Promise<void>): Promise<unknown> {
    return Promise.all(range(this.#request.callers).map((i) => work(`worker-${i}`)));
  }

  /** Times workers until their last job, and then lets them end. */
  async measure(work: (name: string) => Promise<void>): Promise<void> {
    let running: Promise<unknown> = Promise.resolve();
    await timed(() => {
      running = this.start(work);
      return this.finished;
    });
    await running;
  }
}

export type Sql = Pick<Pool, 'query'>;
/** The cents of some orders. */
export type Rows = Map<string, number>;

const poolOptions = { connectionString: process.env.BENCH_POSTGRES, idleTimeoutMillis: 0, pipeline: true };
export const pool = new Pool(poolOptions);
export const upsert =
  'INSERT INTO orders VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET cents = orders.cents + excluded.cents';

/** Times calls that fill the empty table of orders. The result is the sum of its cents. */
export async function measureTable(r: Request, call: (i: number) => Promise<unknown>): Promise<void> {
  await pool.query('TRUNCATE orders');
  await timed(async () => {
    for (let i = 0; i < r.calls; i++) await call(i);
    const { rows } = await pool.query<{ sum: string }>('SELECT sum(cents) FROM orders');
    return Number(rows[0]?.sum);
  });
}

export async function loadRows(sql: Sql, events: { stream: string }[]): Promise<Rows> {
  const load = 'SELECT id, cents FROM orders WHERE id = ANY($1)';
  const { rows } = await sql.query<{ id: string; cents: number }>(load, [events.map((e) => e.stream)]);
  return new Map(rows.map((row) => [row.id, row.cents]));
}

export async function saveRows(sql: Sql, rows: Rows): Promise<void> {
  const save = `INSERT INTO orders SELECT * FROM unnest($1::text[], $2::int[])
    ON CONFLICT (id) DO UPDATE SET cents = excluded.cents`;
  await sql.query(save, [[...rows.keys()], [...rows.values()]]);
}

export function addToRow(rows: Rows, stream: string, cents: number): void {
  rows.set(stream, (rows.get(stream) ?? 0) + cents);
}

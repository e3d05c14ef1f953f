/** The same workloads, written by hand for Redis Streams and PostgreSQL, with node-redis and node-postgres. */
import { createClient, ErrorReply } from 'redis';
import {
  addToRow, Crew, loadRows, measure, measureTable, Order, order, pool, saveRows, streamOf, sumOf, transactionEvents,
  upsert, type Request, type Side, type Sql,
} from './harness.js';

const connect = (address: string) => createClient({ url: `redis://${address}` }).connect();

type Redis = Awaited<ReturnType<typeof connect>>;
type Entry = { id: string; message: { stream: string; data: string } };
/** The state of a stream at a version, which counts from 1 and is the id of an entry. */
type Loaded = { state: number; version: number };

const pageEntries = 1000;
const tagged = 'SELECT position, id, stream, version, name, time, payload FROM events WHERE tag = $1 ORDER BY position';

const centsOf = (entry: Entry): number => Order.parse(JSON.parse(entry.message.data)).cents;
const plainFields = () => ({ name: 'Ordered', data: JSON.stringify(order) });
const typedFields = () => ({ name: 'Ordered', data: JSON.stringify(Order.parse(order)) });

async function add(redis: Redis, key: string, fields: Record<string, string>): Promise<number> {
  await redis.xAdd(key, '*', fields);
  return 1;
}

async function transaction(redis: Redis, key: string): Promise<number> {
  const multi = redis.multi();
  for (let i = 0; i < transactionEvents; i++) multi.xAdd(key, '*', typedFields());
  return (await multi.exec()).length;
}

/** The entries that follow a version. */
async function* pages(redis: Redis, key: string, version = 0): AsyncGenerator<Entry[]> {
  let start = `${version + 1}`;
  for (;;) {
    const page = (await redis.xRange(key, start, '+', { COUNT: pageEntries })) as unknown as Entry[];
    if (page.length > 0) yield page;
    if (page.length < pageEntries) return;
    start = `(${page.at(-1)!.id}`;
  }
}

async function load(redis: Redis, key: string, snapshot?: string | null): Promise<Loaded> {
  const loaded = snapshot ? (JSON.parse(snapshot) as Loaded) : { state: 0, version: 0 };
  for await (const page of pages(redis, key, loaded.version)) {
    for (const entry of page) loaded.state += centsOf(entry);
    loaded.version += page.length;
  }
  return loaded;
}

async function decide(redis: Redis, key: string): Promise<number> {
  for (;;) {
    const { version } = await load(redis, key);
    try {
      await redis.xAdd(key, `${version + 1}-0`, typedFields());
      return 1;
    } catch (error) {
      if (!(error instanceof ErrorReply)) throw error;
    }
  }
}

function plainCents(page: Entry[]): number {
  return page.reduce((sum, entry) => sum + (JSON.parse(entry.message.data) as Order).cents, 0);
}

function catchUp(redis: Redis, r: Request, apply: (sql: Sql, page: Entry[]) => Promise<void>): Promise<void> {
  return measureTable(r, async () => {
    const sql = await pool.connect();
    for await (const page of pages(redis, r.prefix)) {
      await sql.query('BEGIN');
      await apply(sql, page);
      await sql.query('COMMIT');
    }
    sql.release();
  });
}

/** The statement is prepared, and each call waits for the previous one, as is usual with node-postgres. */
/** The statements of a page share the driver's pipeline. */
async function upsertEach(sql: Sql, page: Entry[]): Promise<void> {
  await Promise.all(page.map((entry) =>
    sql.query({ name: 'upsert', text: upsert, values: [entry.message.stream, centsOf(entry)] })));
}

async function changeRows(sql: Sql, page: Entry[]): Promise<void> {
  const rows = await loadRows(sql, page.map((entry) => entry.message));
  for (const entry of page) addToRow(rows, entry.message.stream, centsOf(entry));
  await saveRows(sql, rows);
}

function work(redis: Redis, r: Request, appends: boolean): Promise<void> {
  const crew = new Crew(r);
  return crew.measure(async (name) => {
    for (;;) {
      const reply: unknown = await redis.xReadGroup(r.name, name, { key: r.prefix, id: '>' }, { COUNT: 10 });
      if (!reply) return;
      const [{ messages }] = reply as [{ messages: Entry[] }];
      for (const entry of messages) {
        centsOf(entry);
        if (appends) await add(redis, `done-${entry.message.stream}`, typedFields());
        await crew.finishJob();
      }
      await redis.xAck(r.prefix, r.name, messages.map((entry) => entry.id));
    }
  });
}

const workloads: Record<string, (redis: Redis, r: Request) => Promise<void>> = {
  'append': (redis, r) => measure(r, (key) => add(redis, key, plainFields())),
  'append-typed': (redis, r) => measure(r, (key) => add(redis, key, typedFields())),
  'transaction': (redis, r) => measure(r, (key) => transaction(redis, key)),
  'load': (redis, r) => measure(r, async (key) => (await load(redis, key)).state),
  'load-snapshots': (redis, r) => measure(r, async (key) => {
    const snapshot = await redis.get(`snapshot-{${key}}`);
    return (await load(redis, key, snapshot)).state;
  }),
  'decide': (redis, r) => measure(r, (key) => decide(redis, key)),
  'pages': (redis, r) => measure(r, () => sumOf(pages(redis, r.prefix), (page) => page.length)),
  'follow': (redis, r) => measure(r, () => sumOf(pages(redis, r.prefix), plainCents)),
  'tags': (_, r) => measure(r, async (tag) => {
    const { rows } = await pool.query({ name: 'tagged', text: tagged, values: [tag] });
    return rows.length;
  }),
  'model-simple': (redis, r) => catchUp(redis, r, upsertEach),
  'model-queued': (redis, r) => catchUp(redis, r, upsertEach),
  'model-batched': (redis, r) => catchUp(redis, r, changeRows),
  'model-wait': (redis, r) => measureTable(r, async (i) => {
    await add(redis, streamOf(r, i), typedFields());
    await pool.query(upsert, [streamOf(r, i), order.cents]);
  }),
  'worker': (redis, r) => work(redis, r, false),
  'worker-once': (redis, r) => work(redis, r, true),
};

export async function connectBaseline(address: string): Promise<Side> {
  const redis = await connect(address);
  return { run: (r) => workloads[r.workload]!(redis, r), close: () => redis.destroy() };
}

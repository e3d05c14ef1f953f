/** The workloads of SierraDB's client. */
import { randomUUID } from 'node:crypto';
import * as sierradb from 'sierradb';
import {
  Aggregate, batched, eventType, evolver, Forgotten, ignore, on, postgres, projection, SierraDB, worker,
  type Projection, type Typed,
} from 'sierradb';
import {
  addToRow, Crew, loadRows, measure, measureTable, Order, order, pool, range, saveRows, streamOf, sumOf, timed,
  transactionEvents, upsert, type Request, type Rows, type Side, type Sql,
} from './harness.js';

const Ordered = eventType('Ordered', Order);
const evolve = evolver<number>(on(Ordered, (cents, e) => cents + e.data.cents));
const total = new Aggregate({ initial: 0, evolve });
const totalWithSnapshots = new Aggregate({ initial: 0, evolve, snapshot: { revision: 'total-1', every: 100 } });

function cases<Target>(r: Request, handle: (target: Target, e: Typed<Order>) => unknown) {
  return projection<Target>([r.prefix], on(Ordered, handle), ignore(Forgotten));
}

const simple = (r: Request) => cases<Sql>(r, (sql, e) => sql.query(upsert, [e.stream, e.data.cents]));

async function commit(db: SierraDB, stream: string, events: number): Promise<number> {
  await db.commit(range(events).map(() => Ordered.new(stream, order)));
  return events;
}

function catchUp(db: SierraDB, r: Request, model: Projection<Sql>): Promise<void> {
  return measureTable(r, (i) => db.readModel(`${r.name}${i}`, postgres(pool), model).catchUp());
}

async function appendAndWait(db: SierraDB, r: Request): Promise<void> {
  const model = db.readModel(r.name, postgres(pool), simple(r));
  model.start();
  await model.wait();
  await measureTable(r, async (i) => {
    await commit(db, streamOf(r, i), 1);
    await model.wait();
  });
  await model.stop();
}

function work(db: SierraDB, r: Request, appends: boolean): Promise<void> {
  const crew = new Crew(r);
  const handle = worker(on(Ordered, async (job, e) => {
    if (appends) await db.once(job).commit([Ordered.new(`done-${e.stream}`, e.data)]);
    await crew.finishJob();
  }));
  return crew.measure((name) => db.work(r.name, handle, { name, untilEnd: true }));
}

async function burst(db: SierraDB, r: Request): Promise<void> {
  const crew = new Crew(r);
  const handle = worker(on(Ordered, () => crew.finishJob()));
  const stops: AbortController[] = [];
  const running = crew.start((name) => {
    const stop = new AbortController();
    stops.push(stop);
    return db.work(r.name, handle, { name, signal: stop.signal });
  });
  await timed(() => crew.finished);
  for (const stop of stops) stop.abort();
  await running;
}

const workloads: Record<string, (db: SierraDB, r: Request) => Promise<void>> = {
  'append': (db, r) => measure(r, async (stream) => {
    await db.append(stream, 'Ordered', order);
    return 1;
  }),
  'append-typed': (db, r) => measure(r, (stream) => commit(db, stream, 1)),
  'transaction': (db, r) => measure(r, (stream) => commit(db, stream, transactionEvents)),
  'load': (db, r) => measure(r, async (stream) => (await db.load(stream, total)).state),
  'load-snapshots': (db, r) => measure(r, async (stream) => (await db.load(stream, totalWithSnapshots)).state),
  'decide': (db, r) => measure(r, async (stream) => {
    await db.once(randomUUID()).decideStream(stream, () => [Ordered.new(stream, order)], { aggregate: total });
    return 1;
  }),
  'pages': (db, r) => measure(r, () => sumOf(db.pages(undefined, { untilEnd: true }), (page) => page.events.length)),
  'follow': (db, r) =>
    measure(r, () => sumOf(db.follow(undefined, { untilEnd: true }), (e) => (e.data as Order).cents)),
  'tags': (db, r) => measure(r, async (tag) => {
    const { events } = await db.find('{school}', { prefixes: ['{school}'], items: [{ tags: [tag] }] });
    return events.length;
  }),
  'model-simple': (db, r) => catchUp(db, r, simple(r)),
  'model-batched': (db, r) => {
    const inMemory = cases<Rows>(r, (rows, e) => addToRow(rows, e.stream, e.data.cents));
    return catchUp(db, r, batched(inMemory, loadRows, saveRows));
  },
  'model-wait': appendAndWait,
  'worker': (db, r) => work(db, r, false),
  'worker-once': (db, r) => work(db, r, true),
  'burst': burst,
};

type Queue = { queue(statement: { name: string; text: string }, values: unknown[]): void };
const { queued } = sierradb as object as { queued?: (model: Projection<Queue>) => Projection<Sql> };
if (queued) { // an older client lacks it
  const prepared = { name: 'upsert', text: upsert };
  const queue = (sql: Queue, e: Typed<Order>) => sql.queue(prepared, [e.stream, e.data.cents]);
  workloads['model-queued'] = (db, r) => catchUp(db, r, queued(cases(r, queue)));
}

export const workloadNames = Object.keys(workloads);

export function connectSierra(address: string): Side {
  const db = new SierraDB(address);
  return { run: (r) => workloads[r.workload]!(db, r), close: () => db.close() };
}

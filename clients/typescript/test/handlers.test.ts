// `once`, aggregates and workers: mistakes of this language. clients/cases has what all clients share.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test, type TestContext } from 'node:test';
import { Aggregate, Later, reached, SierraDB, Unknown, START, type Job } from 'sierradb';
import { stateOf, type Ask } from '../src/groups.js';
import { list, Server, warningsOf, wire } from './server.js';

function open(t: TestContext, url: string): SierraDB {
  const db = new SierraDB(url);
  t.after(() => db.close());
  return db;
}

const evolve = <State>(state: State) => state;
const snapshot = { revision: 'test-1', every: 1 };

test('wrong arguments are refused before anything is sent', async (t) => {
  const db = open(t, '127.0.0.1:1');
  const aggregate = new Aggregate({ initial: 0, evolve });
  const mistakes: [() => unknown, RegExp][] = [
    [() => db.once('order-7'), /is no UUID/],
    [() => db.once({ id: randomUUID() } as never), /no copy of it/],
    [() => db.once(randomUUID(), 1 as never), /a step must be a text/],
    [() => db.once(randomUUID()).decideStream('a', () => [], aggregate as never), /decideStream takes \{ aggregate/],
    [() => db.decideStream('a', () => [], { aggregate: undefined as never }), /must be a new Aggregate/],
    [() => db.createGroup('g', { after: 600 as never }), /after needs a unit/],
    [() => db.createGroup('g', { after: undefined }), /after needs a unit/],
    [() => db.once(randomUUID()).withContent(undefined as never), /content must be a text/],
    [() => reached('AnfTyzEfAVYSugL1', 7 as never), /append returns a version/],
    [() => new Later(5000), /Later takes a Date/],
    [() => new Later(new Date(NaN)), /Later takes a Date/],
    [() => new Later('120' as never), /Later needs a unit/],
    [() => new Later({}), /Later needs a unit/],
    [() => new Aggregate({ initial: () => undefined, evolve }), /initial must be the state/],
    [() => new Aggregate({ initial: () => Promise.resolve(0), evolve }), /initial must be the state/],
    [() => new Aggregate({ initial: 0, evolve, trustSnapshots: 'false' as never }), /trustSnapshots must be true or false/],
    [() => new Aggregate({ initial: { cart: new (class Cart {})() }, evolve }), /instance of a class/],
    [() => new Aggregate({ initial: { at: new Date() }, evolve, snapshot }), /does not come back from JSON/],
    [() => new Aggregate({ initial: { seen: new Set() }, evolve, snapshot }), /initial.seen is a Set/],
    [() => new Aggregate({ initial: 0, evolve, snapshot: { revision: 1 as never, every: 1 } }), /revision must be a text/],
    [() => new SierraDB('a', { tracing: true as never }), /sierradb\/otel/],
  ];
  for (const [mistake, message] of mistakes) await assert.rejects(async () => await mistake(), message);
});

test('an aggregate shares no state, and writes no snapshot that would change it', async (t) => {
  const warnings = warningsOf(t);
  const db = open(t, (await Server.start(t)).url);
  const initial: { times: Date[]; note?: string } = { times: [], note: undefined };
  const aggregate = new Aggregate({ initial, snapshot, evolve: (state, e) => Object.assign(state, { times: [...state.times, e.time] }) });
  await db.append('a', 'Made');
  for (const count of [1, 2]) {
    await db.decideStream('a', (state) => [{ stream: 'a', name: `Saw${state.times.splice(0).length}` }], { aggregate });
    assert.equal((await list(db.read('a'))).at(-1)!.name, `Saw${count}`);
  }
  assert.deepEqual([initial.times, await db.version('snapshot-{a}')], [[], undefined]);
  assert.match(warnings.join(), /^a snapshot can't be written.*does not come back from JSON/);
});

test('a state gets no snapshot if its copy would behave differently', async (t) => {
  const warnings = warningsOf(t);
  const { url } = await Server.start(t);
  const invoice = { cents: 0 };
  const shared = { open: invoice, all: [invoice] };
  const states: [state: (data: unknown) => unknown, warning?: RegExp][] = [
    [() => shared, /holds one object twice/],
    [() => Object.assign([], { 2: 'sold' }), /array with holes/],
    [() => ({ get total() { return invoice.cents; } }), /has total as a getter/],
    [() => ({ [Symbol('seen')]: 1 }), /has Symbol\(seen\)/],
    [(data) => ({ open: invoice, all: [{ ...invoice }], data })],
  ];
  for (const [state, warning] of states) {
    const db = open(t, url);
    const stream = randomUUID();
    await db.append(stream, 'Made', { id: 2n ** 60n });
    await db.decideStream(stream, () => [], { aggregate: new Aggregate<unknown>({ initial: shared, snapshot, evolve: (_, e) => state(e.data) }) });
    assert.match(warnings.splice(0).join(), warning ?? /^$/);
    assert.equal(await db.version(`snapshot-{${stream}}`), warning ? undefined : 0);
  }
});

test('a snapshot that changes the order of a Map is inexact', async (t) => {
  const warnings = warningsOf(t);
  const db = open(t, (await Server.start(t)).url);
  type Queue = Map<string, string[]>;
  const asEntries = { encode: (queue: Queue) => [...queue], decode: (json: unknown): Queue => new Map(json as [string, string[]][]) };
  const asObject = {
    encode: (queue: Queue) => Object.fromEntries(queue),
    decode: (json: unknown): Queue => new Map(Object.entries(json as Record<string, string[]>)),
  };
  for (const codec of [asEntries, asObject]) {
    const stream = randomUUID();
    const aggregate = new Aggregate<Queue>({ initial: new Map(), snapshot: { ...snapshot, codec }, evolve: (queue, e) => queue.set(e.name, []) });
    for (const name of ['42', '7', '1']) await db.decideStream(stream, () => [{ stream, name }], { aggregate });
    assert.deepEqual([...(await db.load(stream, aggregate)).state.keys()], ['42', '7', '1']);
    assert.equal(await db.version(`snapshot-{${stream}}`), 1);
    assert.match(warnings.splice(0).join(), codec === asObject ? /^state of "test-1" does not come back from a snapshot/ : /^$/);
  }
});

test('a handler is warned of results and causes that do not mean what they seem to', async (t) => {
  const warnings = warningsOf(t);
  const db = open(t, (await Server.start(t)).url);
  await db.createGroup('g', { from: START, prefix: 'a' });
  await db.appendAll([0, 1, 2, 3].map(() => ({ stream: 'a', name: 'Placed' })));
  const events = [{ stream: 'b', name: 'Billed' }];
  await db.work('g', (job) => [() => false, () => events, () => db.once(job.id), () => void db.once(job).commit(events)][job.version]!(), { untilEnd: true });
  assert.match(warnings.join('\n'), /^.*returned false.*\n.*returned events.*\n.*the id of a job.*\n.*await it$/);
  await assert.rejects(db.work('g', () => {}, { untilEnd: true, signal: AbortSignal.abort() }), { name: 'AbortError' });
});

test('another worker gets the streams that wait behind a slow event', async (t) => {
  const db = open(t, (await Server.start(t, '--set', 'bucket.count=1')).url);
  await db.createGroup('g', { from: START, tries: 1 });
  for (const stream of ['slow', 'slow', 'b', 'c']) await db.append(stream, 'Placed');
  const stop = new AbortController();
  const done: string[] = [];
  const help = (job: Job) => {
    if (done.push(job.stream) === 2) stop.abort();
  };
  await db.work('g', async (job) => {
    if (done.length === 0) await db.work('g', help, { name: 'second', signal: stop.signal });
    done.push(`${job.stream}/${job.version}/${job.tries}/${job.signal.aborted}`);
  }, { untilEnd: true });
  assert.deepEqual([done.slice(0, 2).sort(), done.slice(2)], [['b', 'c'], ['slow/0/1/false', 'slow/1/1/false']]);
});

test('the state of a group shows full buckets', async () => {
  const ask = (() => Promise.resolve({ lag: 1, lag_ms: 2, pending: 0, delayed: 3, parked: 0, missed: 0, full_buckets: 4 })) as Ask;
  assert.deepEqual(await stateOf(ask, 'g'), { lag: 1, behind: 2, pending: 0, delayed: 3, parked: 0, missed: 0, fullBuckets: 4 });
});

test('Later takes a duration that has run out', () => {
  for (const seconds of [0, -5]) assert.ok(new Later({ seconds }).time.getTime() <= Date.now() + seconds * 1000);
});

test('a tracing hook gets no failed event acknowledged', async (t) => {
  const hooks: ((handle: () => Promise<void>) => unknown)[] = [(handle) => handle().catch(() => {}), (handle) => void handle(), () => {}];
  const db = new SierraDB((await Server.start(t)).url, {
    tracing: { current: () => undefined, wrap: async (_group, job, _parent, handle) => void (await hooks[job.version]!(handle)) },
  });
  t.after(() => db.close());
  await db.createGroup('g', { from: START, tries: 1 });
  await db.commit(hooks.map(() => ({ stream: 'a', name: 'Placed' })));
  const errors: unknown[] = [];
  await db.work('g', async () => {
    await db.version('a');
    throw new Error('no funds');
  }, { untilEnd: true, onError: (error) => errors.push(error) });
  assert.match(errors.join('\n'), /^Error: no funds\nError: no funds\n.*without calling the handler/);
});

test('a step stays taken after an unknown outcome', async (t) => {
  const url = await wire(t, await Server.start(t), (request) => (request.includes('Placed') ? '-TIMEOUT no majority\r\n' : undefined));
  const db = new SierraDB(url, { patience: 1 });
  t.after(() => db.close());
  const once = db.once(randomUUID());
  await assert.rejects(once.commit([{ stream: 'a', name: 'Placed' }]), Unknown);
  await assert.rejects(once.commit([{ stream: 'a', name: 'Rejected' }]), /is taken by an earlier call/);
});

test('a state that an older shape has made NaN gets a warning', async (t) => {
  const [node] = await Server.cluster(t, 1);
  const [db, warnings] = [open(t, node!.url), warningsOf(t)];
  const aggregate = new Aggregate({ initial: { sums: [0] }, evolve: ({ sums }, e) => ({ sums: [sums[0]! + (e.data as { cents: number }).cents] }) });
  await db.append('account-1', 'Paid', { cents: 5 });
  await db.load('account-1', aggregate);
  assert.equal(warnings.length, 0);
  await db.append('account-1', 'Paid', { euros: 5 });
  await db.load('account-1', aggregate);
  assert.match(warnings.join(), /a state has NaN.*account-1/);
});

test('content that was built from a parsed body gets a warning', (t) => {
  const warnings = warningsOf(t);
  const once = open(t, '127.0.0.1:1').once(randomUUID());
  once.withContent(`/pay${JSON.stringify({ cents: 1 })}`);
  assert.deepEqual(warnings, []);
  once.withContent('/pay[object Object]');
  assert.match(warnings.join(), /different requests look like repeats; .*raw body/);
});

test('two aggregates that share a revision get a warning, and equal ones get none', async (t) => {
  const db = open(t, (await Server.start(t)).url);
  const warnings = warningsOf(t);
  const count = () => new Aggregate({ initial: 0, evolve: (n) => n + 1, snapshot });
  const other = new Aggregate({ initial: 0, evolve: (n) => n + 100, snapshot });
  for (const [stream, aggregate] of [['a', count()], ['a', count()], ['b', other]] as const) await db.load(stream, aggregate);
  assert.deepEqual(warnings, []);
  for (const aggregate of [other, other]) await db.load('a', aggregate);
  assert.equal(warnings.length, 1);
  assert.match(warnings.join(), /both have "test-1" on the stream "a": give each a new revision/);
});

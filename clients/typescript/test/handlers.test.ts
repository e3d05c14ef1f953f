// `once`, aggregates and workers: mistakes of this language. clients/cases has what all clients share.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test, type TestContext } from 'node:test';
import { Aggregate, eventType, json, Later, on, reached, SierraDB, Unknown, START, worker, type Job } from 'sierradb';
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

test('a result that the worker would not act on is a failed try', async (t) => {
  const warnings = warningsOf(t);
  const db = open(t, (await Server.start(t)).url);
  for (const group of ['g', 'lenient']) await db.createGroup(group, { from: START, prefix: 'a', tries: 1 });
  await db.appendAll([0, 1, 2, 3].map((n) => ({ stream: `a${n}{a}`, name: 'Placed' })));
  const events = [{ stream: 'b', name: 'Billed' }];
  const handle = (job: Job) =>
    [() => false, () => events, () => db.once(job.id), () => void db.once(job).commit(events)][job.sequence]!();
  await db.work('g', handle, { untilEnd: true, onError() {} });
  const reasons = (await list(db.parked('g'))).map((job) => job.reason).sort();
  assert.match(reasons.join('\n'), /^.*returned events.*\n.*returned false.*$/);
  assert.deepEqual([await db.version('b'), warnings.length], [0, 1]);
  assert.match(warnings.join(), /the id of a job/);
  await db.work('lenient', handle, { untilEnd: true, strict: false });
  assert.equal((await db.groupState('lenient')).parked, 0);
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
  assert.deepEqual(await stateOf(ask, 'g'), {
    lag: 1, behind: 2, pending: 0, delayed: 3, parked: 0, missed: 0, fullBuckets: 4,
    held: 0, delayedBehind: 0, onPark: 'overtake', paused: false,
  });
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
  await db.createGroup('g', { from: START, tries: 1, onPark: 'overtake' });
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

test('a state that an older shape has made NaN is refused', async (t) => {
  const [node] = await Server.cluster(t, 1);
  const db = open(t, node!.url);
  const aggregate = new Aggregate({ initial: { sums: [0] }, evolve: ({ sums }, e) => ({ sums: [sums[0]! + (e.data as { cents: number }).cents] }) });
  await db.append('account-1', 'Paid', { cents: 5 });
  await db.load('account-1', aggregate);
  await db.append('account-1', 'Paid', { euros: 5 });
  await assert.rejects(db.load('account-1', aggregate), /a state has NaN.*account-1/);
  assert.deepEqual((await db.load('account-1', aggregate, { strict: false })).state, { sums: [NaN] });
});

test('content that was built from a parsed body is refused', (t) => {
  const once = open(t, '127.0.0.1:1').once(randomUUID());
  once.withContent(`/pay${JSON.stringify({ cents: 1 })}`);
  once.withContent(Buffer.from('/pay[object Object]'));
  assert.throws(() => once.withContent('/pay[object Object]'), /different requests look like repeats; .*raw body/);
});

test('an aggregate does not load the snapshot of another, but that of an equal one', async (t) => {
  const db = open(t, (await Server.start(t)).url);
  const count = () => new Aggregate({ initial: () => ({ n: 0, id: randomUUID() }), evolve, snapshot });
  const other = new Aggregate({ initial: 0, evolve: (n) => n + 100, snapshot });
  await db.append('a', 'Added');
  await db.decideStream('a', () => [], { aggregate: count() });
  for (const aggregate of [count(), count().at(0)]) await db.load('a', aggregate);
  await db.load('b', other);
  await assert.rejects(db.load('a', other), /both have "test-1" on the stream "a": give each a new revision/);
});

test('each duration takes a unit', async (t) => {
  const db = new SierraDB((await Server.start(t)).url, { patience: { minutes: 1 } });
  t.after(() => db.close());
  await db.waitForCluster({ minutes: 1 });
  await db.createGroup('g', { from: START, timeout: { seconds: 20 } });
  assert.equal((await db.groups())[0]!.timeout, 20_000);
  await db.updateGroup('g', { timeout: { minutes: 1 } });
  assert.equal((await db.groups())[0]!.timeout, 60_000);
  await db.append('a', 'Placed');
  const stop = new AbortController();
  const how = { delay: { hours: 2 }, maxLease: { minutes: 5 }, signal: stop.signal, onError: () => stop.abort() };
  await db.work('g', () => new Error(), how);
  assert.equal(Math.round((await list(db.pending('g')))[0]!.dueIn / 3_600_000), 2);
});

test('another request is no repeat, although its data compares equal', async (t) => {
  class Price {
    readonly #cents: number;
    constructor(cents: number) {
      this.#cents = cents;
    }
    format(): string {
      return String(this.#cents);
    }
  }
  const db = open(t, (await Server.start(t)).url);
  const Paid = eventType('Paid', {
    encode: (price: Price) => price.format(),
    decode: (text) => new Price(Number(text)),
  });
  const request = randomUUID();
  await db.once(request).commit([Paid.new('s', new Price(1))]);
  await assert.rejects(db.once(request).commit([Paid.new('s', new Price(900))]), { code: 'IDCONFLICT' });
});

test('an error with only frames of libraries gets the place where its handler was registered', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  const logged = t.mock.method(console, 'error', () => {});
  await db.append('a', 'Sold', {});
  class DatabaseError extends Error {}
  const stack = 'Error\n    at Parser.parse (/app/node_modules/pg-protocol/dist/parser.js:285:98)';
  const fail = () => Promise.reject(Object.assign(new DatabaseError(), { stack }));
  const here = () => /handlers\.test\.js:\d+/.exec(new Error().stack!.split('\n')[2]!)![0];
  const [cases, ofCase] = [worker(on(eventType('Sold', json<object>()), fail)), here()];
  for (const group of ['cases', 'plain']) await db.createGroup(group, { from: START, tries: 1 });
  await db.work('cases', cases, { untilEnd: true });
  const [, ofWork] = [await db.work('plain', fail, { untilEnd: true }), here()];
  const expected = [ofCase, ofWork].map((place) => `DatabaseError at ${place}`);
  const parked = [...await list(db.parked('cases')), ...await list(db.parked('plain'))];
  assert.deepEqual(parked.map((job) => job.reason), expected);
  assert.doesNotMatch(logged.mock.calls.map((call) => String(call.arguments[0])).join(), /at unknown/);
});

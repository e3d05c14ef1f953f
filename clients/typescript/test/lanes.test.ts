// Concurrent calls of one client: unrelated ones don't wait for each other, and related ones keep their order.
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { test, type TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Aggregate, SierraDB, Unknown } from 'sierradb';
import type { Lane } from '../src/lane.js';
import { Lanes } from '../src/lanes.js';
import { keyOf } from '../src/selection.js';
import { list, randomOf, Server } from './server.js';

/** Gets the bytes of one connection in their order, and passes them on when it likes. */
type Pass = (data: Buffer, to: Socket, isRequest: boolean) => unknown;

/** A client whose `addresses` all lead through a proxy, which calls `accept` for each connection. */
async function through(t: TestContext, { port }: Server, accept: () => Pass, addresses = 1): Promise<SierraDB> {
  const listen = async () => {
    const proxy = createServer({ noDelay: true }, (client) => {
      const node = connect({ port, host: '127.0.0.1', noDelay: true });
      const pass = accept();
      for (const [from, to] of [[client, node], [node, client]] as const) {
        let passed: Promise<unknown> = Promise.resolve();
        from.on('data', (data) => void (passed = passed.then(() => pass(data, to, from === client))));
        from.on('error', () => {}).on('close', () => to.destroy());
      }
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    t.after(() => proxy.close());
    return `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  };
  const db = new SierraDB((await Promise.all(Array.from({ length: addresses }, listen))).join());
  t.after(() => db.close());
  return db;
}

const count = new Aggregate({ initial: 0, evolve: (n) => n + 1 });
// A load of this one takes two requests.
const withSnapshots = new Aggregate({ initial: 0, evolve: (n) => n + 1, snapshot: { revision: 'n-1', every: 5 } });

/** Delays and splits bytes, and breaks the connection before or after a request has reached the node. */
const faults = (random: (limit: number) => number): Pass => async (data, to) => {
  const cut = random(data.length);
  for (let turns = random(4) === 0 ? random(50) : 0; turns > 0; turns--) await nextTurn();
  to.write(data.subarray(0, cut));
  await nextTurn();
  if (random(40) === 0) to.destroy();
  else to.write(data.subarray(cut));
};

/** Makes calls without awaiting them, and checks that each has the result that it would have had alone. */
async function runCalls(db: SierraDB, seed: number, random: (limit: number) => number): Promise<void> {
  const lengths = new Map<string, number>();
  const calls: Promise<unknown>[] = [];
  const stored: [stream: string, version: number, call: number][] = [];
  const raw = { stream: `raw-${seed}`, sure: [] as number[] };
  for (let call = 0; call < 120; call++) {
    const stream = `{${seed}-${random(3)}}${random(2)}`;
    const options = random(8) === 0 ? { partitionKey: keyOf(stream) } : {};
    const length = lengths.get(stream) ?? 0;
    const sees = (read: Promise<number>) => read.then((n) => assert.equal(n, length, `seed ${seed}, call ${call}`));
    const stores = (events: number, append: Promise<number>) => {
      lengths.set(stream, length + events);
      return append.then((version) => stored.push([stream, version, call]));
    };
    const event = { stream, name: 'Happened', data: { call, fill: 'x'.repeat(random(10) === 0 ? 70_000 : 0) } };
    const choices = [
      () => stores(1, db.append(stream, event.name, event.data, options)),
      () => stores(5, db.appendAll(Array.from({ length: 5 }, () => event)).then((versions) => versions[4]!)),
      () => sees(db.load(stream, random(2) ? count : withSnapshots, options).then(({ state }) => state)),
      () => sees(db.version(stream, options).then((version) => (version ?? -1) + 1)),
      () => sees(db.find(stream.slice(0, -1), { prefixes: [stream] }).then(({ events }) => events.length)),
      () => db.execute('EAPPEND', raw.stream, 'Raw', 'PAYLOAD', call).then(() => raw.sure.push(call), (e: unknown) => {
        assert.ok(e instanceof Unknown, String(e));
      }),
    ];
    calls.push(choices[random(choices.length)]!());
    calls.at(-1)!.catch(() => {}); // it is awaited below
    if (random(10) === 0) await calls[random(calls.length)];
  }
  await Promise.all(calls);
  for (const [stream, length] of lengths) {
    const events = await list(db.read(stream));
    assert.equal(events.length, length, `seed ${seed}`);
    for (const [, version, call] of stored.filter(([other]) => other === stream)) {
      assert.equal((events[version]!.data as { call: number }).call, call, `seed ${seed}`);
    }
  }
  const rawCalls = (await list(db.read(raw.stream))).map((e) => e.data as number);
  assert.equal(new Set(rawCalls).size, rawCalls.length, `seed ${seed}`);
  assert.deepEqual(raw.sure.filter((call) => !rawCalls.includes(call)), [], `seed ${seed}`);
}

test('concurrent calls', { timeout: 120_000 }, async (t) => {
  const server = await Server.start(t);

  await t.test('calls that are awaited one by one share a connection', async (t) => {
    let connections = 0;
    const db = await through(t, server, () => {
      connections++;
      return (data, to) => to.write(data);
    });
    for (let n = 0; n < 3; n++) await db.decideStream('single', () => [{ stream: 'single', name: 'Happened' }]);
    assert.equal(connections, 1);
  });

  for (const slowCall of ['append', 'load'] as const) {
    await t.test(`a slow ${slowCall} holds up only the calls of the other kind with its key`, async (t) => {
      const news = new EventEmitter();
      const slow = `slow-${slowCall}`;
      const db = await through(t, server, () => async (data, to, isRequest) => {
        if (isRequest && data.includes(slow) && news.emit('held')) await once(news, 'released');
        to.write(data);
      });
      const load = async (stream: string) => (await db.load(stream, count)).state;
      const append = (stream: string) => db.append(stream, 'Happened');
      const [first, second] = slowCall === 'append' ? [append, load] : [load, append];
      const earlier = first(slow);
      await once(news, 'held');
      const later = second(slow);
      for (let n = 0; n < 5; n++) await second(`other-${slowCall}`);
      news.emit('released');
      assert.deepEqual([await earlier, await later], slowCall === 'append' ? [0, 1] : [0, 0]);
    });
  }

  await t.test('all calls share a connection if a second one fails', async (t) => {
    for (const refusal of ['-ERR max number of clients reached\r\n', '-WRONGPASS the password has changed\r\n', '']) {
      let connections = 0;
      const db = await through(t, server, () => {
        connections++;
        return connections === 1 ? (data, to) => to.write(data) : (_, to, isRequest) =>
          (isRequest ? to.write('PING\r\n') : to.end(refusal));
      });
      await db.version('a');
      const stream = `shared-${refusal.length}`;
      for (let n = 0; n < 3; n++) {
        const calls = [db.version('a'), db.append(stream, 'One'), db.execute('EAPPEND', stream, 'Two')];
        assert.equal((await Promise.all(calls))[1], 2 * n);
      }
      assert.equal(connections, 2);
    }
  });

  await t.test('each call gets its own result, in the order of its key, through lost connections', async (t) => {
    await Promise.all([1, 2, 3, 4].map(async (seed) => {
      const random = randomOf(seed);
      const ofProxy = randomOf(seed + 100);
      await runCalls(await through(t, server, () => faults(ofProxy), 1 + (seed % 2)), seed, random);
    }));
  });
});

test('a second lane ends when it is idle, and not while it has a call', async (t) => {
  const alive = setInterval(() => {}, 1000); // the timer of the lanes keeps no program alive
  t.after(() => clearInterval(alive));
  const news = new EventEmitter();
  const makeLane = () => {
    const lane = { close: () => news.emit('closed', lane) } as unknown as Lane;
    return lane;
  };
  const lanes = new Lanes(makeLane, 1);
  lanes.enter('read');
  lanes.enter('change');
  const [reads, changes] = [lanes.of('read'), lanes.of('change')];
  assert.notEqual(reads, changes);
  lanes.leave('change');
  assert.equal((await once(news, 'closed'))[0], changes);
  assert.equal(lanes.of('change'), reads);
});

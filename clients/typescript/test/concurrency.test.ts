// Workers that run several jobs at once.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { test, type TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { SierraDB, START, type Group, type Job } from 'sierradb';
import { Pace } from '../src/pace.js';
import { list, randomOf, Server, wire } from './server.js';

function open(t: TestContext, url: string): SierraDB {
  const db = new SierraDB(url);
  t.after(() => db.close());
  return db;
}

/** Creates a group with the streams `NAME-0`, `NAME-1` and so on, which have these numbers of events. */
async function fill(db: SierraDB, name: string, lengths: number[], settings: Group = {}): Promise<void> {
  await db.createGroup(name, { from: START, prefix: `${name}-`, ...settings });
  const eventsOf = (length: number, n: number) => singles(length).map(() => ({ stream: `${name}-${n}`, name: 'Job' }));
  await Promise.all(lengths.map((length, n) => db.appendAll(eventsOf(length, n))));
}

const singles = (length: number): number[] => Array.from({ length }, () => 1);

/** Returns a function whose calls all wait until there are `count` of them. */
function meeting(count: number): () => Promise<unknown> {
  const news = new EventEmitter();
  const complete = once(news, 'complete');
  let missing = count;
  return () => {
    missing--;
    if (missing === 0) news.emit('complete');
    return complete;
  };
}

test('several jobs at once', { timeout: 120_000 }, async (t) => {
  const server = await Server.start(t);
  const db = open(t, server.url);

  await t.test('quick jobs of different streams share their acknowledgements', async (t) => {
    await fill(db, 'quick', singles(200), { tries: 3 });
    let requests = '';
    const counted = open(t, await wire(t, server, (request) => void (requests += request.toString('latin1'))));
    const began = performance.now();
    await counted.work('quick', ({ stream }) => db.version(stream), { untilEnd: true });
    const countOf = (command: string) => requests.split(command).length - 1;
    // One may follow each read, and the others are about 10 ms apart.
    assert.ok(countOf('EGACK') <= 2 * countOf('EGREAD') + (performance.now() - began) / 8, `${countOf('EGACK')}`);
  });

  await t.test('each job is done once and in order, through failures and a stop', async () => {
    for (let seed = 1; seed <= 6; seed++) {
      const random = randomOf(seed);
      const [group, concurrency] = [`seed${seed}`, [1, 2, 7, 50][seed % 4]!];
      const lengths = [150, ...Array.from({ length: 60 }, () => 1 + random(4))];
      await fill(db, group, lengths, { tries: 3 });
      const [done, failed, running] = [new Map<string, number>(), new Map<string, number>(), new Set<string>()];
      const faults: string[] = [];
      const stop = new AbortController();
      let untilStop = 1 + random(200);
      const handle = async ({ id, stream, version, tries }: Job) => {
        const failures = failed.get(id) ?? 0;
        const isInOrder = !running.has(stream) && version === (done.get(stream) ?? 0);
        if (!isInOrder || running.size >= concurrency || tries !== failures + 1) faults.push(`${stream}/${version}`);
        running.add(stream);
        untilStop--;
        if (untilStop === 0) stop.abort();
        for (let turns = random(5); turns > 0; turns--) await nextTurn();
        running.delete(stream);
        if (failures < 2 && random(20) === 0) {
          failed.set(id, failures + 1);
          throw new Error('bad luck');
        }
        done.set(stream, version + 1);
      };
      const how = { concurrency, delay: 0, untilEnd: true, onError() {} };
      await assert.rejects(db.work(group, handle, { ...how, signal: stop.signal }), { name: 'AbortError' });
      assert.deepEqual([running.size, (await db.groupState(group)).pending], [0, 0], `seed ${seed}`);
      await db.work(group, handle, how);
      assert.deepEqual([faults, lengths.map((_, n) => done.get(`${group}-${n}`))], [[], lengths], `seed ${seed}`);
    }
  });

  await t.test('a hot stream leaves the other slots to cold ones, over two connections', async (t) => {
    await fill(db, 'hot', [300]);
    await db.appendAll(singles(19).map((_, n) => ({ stream: `hot-{cold}${n}`, name: 'Job' })));
    let connections = 0;
    const url = await wire(t, server, (request) => void (request.includes('HELLO\r\n$1\r\n3') && connections++));
    const meet = meeting(20);
    const handle = (job: Job) => (job.version === 0 ? meet() : undefined);
    await open(t, url).work('hot', handle, { concurrency: 20, untilEnd: true });
    assert.equal(connections, 2);
  });

  await t.test('leases outlast reads from another node', async (t) => {
    await fill(db, 'moving', [1], { tries: 1 });
    let isRefusing = false;
    let parked: number | undefined;
    const refusing = await wire(t, server, (request) =>
      (isRefusing && request.includes('EGREAD') ? '-UNAVAILABLE no leader is known\r\n' : undefined));
    const news = new EventEmitter();
    const other = await wire(t, server, (request) => void (request.includes('EGREAD') && news.emit('read')));
    await open(t, `${refusing},${other}`).work('moving', async () => {
      isRefusing = true;
      for (let reads = 0; reads < 3; reads++) await once(news, 'read');
      parked = (await db.groupState('moving')).parked;
    }, { concurrency: 2, untilEnd: true });
    assert.equal(parked, 0);
  });

  await t.test('a job that kills its process gets no other job parked', async () => {
    await fill(db, 'crash', singles(12), { tries: 3 });
    // The other handlers are still running when the process ends, unless they have it to themselves.
    const program = `new (require('sierradb').SierraDB)('${server.url}').work('crash', async (job) => {
      await require('node:timers/promises').setTimeout(job.stream === 'crash-5' ? 5 : 20);
      if (job.stream === 'crash-5') process.kill(process.pid, 'SIGKILL');
      console.log(job.tries);
    }, { concurrency: 20, untilEnd: true }).then(() => process.exit(0));`;
    let tries = '';
    const ends: unknown[] = [];
    while (ends.length < 4) {
      const child = spawn(process.execPath, ['-e', program], { stdio: ['ignore', 'pipe', 'inherit'] });
      child.stdout.on('data', (data: Buffer) => (tries += data.toString()));
      ends.push((await once(child, 'close'))[0]);
    }
    assert.deepEqual(ends, [null, null, null, 0]);
    assert.match(tries, /^([12]\n){11,}$/);
    assert.deepEqual((await list(db.parked('crash'))).map((job) => job.stream), ['crash-5']);
  });

  await t.test('a handler that outlasts maxLease does not stop the other streams', async () => {
    await fill(db, 'hung', [1], { timeout: { milliseconds: 100 }, tries: 100 });
    const news = new EventEmitter();
    let isFirst = true;
    await db.work('hung', async (job) => {
      if (job.stream === 'hung-1') news.emit('passed');
      if (!isFirst) return;
      isFirst = false;
      let tries = 1; // 2 when the worker has the job again, as a suspect one
      while (tries < 2) tries = (await list(db.pending('hung')))[0]?.tries ?? 1;
      await Promise.all([once(news, 'passed'), db.append('hung-1', 'Job')]);
    }, { concurrency: 2, maxLease: { milliseconds: 1 }, untilEnd: true });
    assert.equal((await db.groupState('hung')).parked, 0);
  });

  await t.test('a fatal error ends the worker after its running handlers', async (t) => {
    await fill(db, 'dropped', singles(2));
    const meet = meeting(2);
    let ended = 0;
    await assert.rejects(open(t, server.url).work('dropped', async (job) => {
      await meet();
      if (job.stream === 'dropped-0') await db.dropGroup('dropped');
      else while ((await db.groups()).some(({ name }) => name === 'dropped'));
      for (let trips = 0; trips < 20; trips++) await db.version('a');
      ended++;
    }, { concurrency: 3, untilEnd: true }), { code: 'NOTFOUND' });
    assert.equal(ended, 2);
  });

  await t.test('a wrong concurrency or count is refused', async () => {
    for (const concurrency of [0, 1001, 1.5, NaN, '5' as never]) {
      await assert.rejects(db.work('g', () => {}, { concurrency }), /concurrency must be .* from 1 to 1000/);
    }
    await assert.rejects(db.work('g', () => {}, { count: 0 }), /count must be at least 1/);
  });
});

test('a worker takes what it will finish soon', () => {
  // The concurrency, the milliseconds of a job, the free slots, the waiting jobs, and the COUNT.
  for (const [concurrency, taken, free, waiting, count] of [
    [1, undefined, 1, 0, 1], [50, undefined, 50, 0, 50], [1, 500, 1, 0, 1], [1, 10, 1, 0, 11], [1, 0, 1, 0, 100],
    [50, 0, 50, 0, 1000], [100, 20, 0, 251, 0], [100, 20, 0, 250, 250], [10, 5000, 0, 0, 0], [10, 5000, 9, 30, 9],
    [10, 0, 9, 1000, 1],
  ] as const) {
    const pace = new Pace(concurrency);
    if (taken !== undefined) pace.note(taken);
    assert.equal(pace.count(free, waiting), count, String([concurrency, taken, free, waiting]));
  }
});

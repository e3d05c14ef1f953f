// Workers of a group.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Park, SierraDB, START } from 'sierradb';
import { list, Server, wire } from './server.js';

test('groups', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  for (const name of ['Placed', 'Placed', 'Placed', 'Sent', 'Placed']) await db.append('order-1', name, { n: 1 });
  await db.append('cart-1', 'Placed');
  await db.createGroup('billing', { from: START, prefix: 'order-', events: ['Placed'], tries: 2, onPark: 'overtake' });

  const seen: string[] = [];
  const enough = new AbortController();
  let errors = 0;
  const how = { delay: { milliseconds: 1 }, signal: enough.signal, onError: () => errors++ };
  await db.work('billing', (job) => {
    seen.push(`${job.version}/${job.tries}`);
    if (job.version === 1) throw new Error('no such customer');
    if (job.version === 2) throw new Park();
    if (job.version === 4) enough.abort();
  }, how);
  assert.deepEqual([seen, errors], [['0/1', '1/1', '1/2', '2/1', '4/1'], 3]);
  assert.deepEqual((await list(db.parked('billing'))).map((job) => [job.version, job.tries, job.payload.toString()]), [[1, 2, '{"n":1}'], [2, 1, '{"n":1}']]);
  assert.deepEqual(await db.groupState('billing'), {
    lag: 0, behind: 0, pending: 0, delayed: 0, parked: 2, missed: 0, held: 0, delayedBehind: 0,
    onPark: 'overtake', paused: false,
  });
  assert.deepEqual(await list(db.follow(await db.groupPosition('billing'), { prefix: 'order-', events: ['Placed'], untilEnd: true })), []);
  await db.updateGroup('billing', { tries: 3 });
  await db.createGroup('billing', { from: START, prefix: 'order-', events: ['Placed'], tries: 3 });
  assert.equal(await db.replayAll('billing'), 2);

  await db.dropGroup('billing');
  await assert.rejects(db.work('billing', () => {}), { code: 'NOTFOUND' });
});

test('leases outlast a change of nodes', async (t) => {
  const server = await Server.start(t);
  const refusing = await wire(t, server, (request) => (request.includes('invoice') ? '-UNAVAILABLE no leader is known\r\n' : undefined));
  const [db, direct] = [new SierraDB(`${refusing},${server.url}`), new SierraDB(server.url)];
  t.after(() => [db, direct].forEach((client) => client.close()));
  for (const i of [1, 2, 3]) await direct.append(`order-${i}`, 'Placed');
  await direct.createGroup('billing', { from: START, prefix: 'order-', tries: 1 });
  const parked: number[] = [];
  const enough = new AbortController();
  await db.work('billing', async () => {
    await db.append('invoice', 'Made'); // makes the client leave the first node
    const state = await direct.groupState('billing');
    if (parked.push(state.parked) === 3 || state.lag === 0) enough.abort();
    throw new Park(); // which is told at once, through the other node
  }, { signal: enough.signal, onError: () => {} });
  assert.deepEqual(parked, [0, 1, 2]);
});

test('a stopped worker starts no further job, and the others lose no try', async (t) => {
  const server = await Server.start(t);
  const db = new SierraDB(server.url);
  t.after(() => db.close());
  for (const stream of ['a', 'a', 'b', 'c', 'c']) await db.append(stream, 'Placed');
  for (const [group, started] of [['in-a-job', 1], ['in-a-read', 0]] as const) {
    await db.createGroup(group, { from: START, tries: 1 });
    const stop = new AbortController();
    const worker = new SierraDB(await wire(t, server, (request) => void (started === 0 && request.includes('EGREAD') && stop.abort())));
    t.after(() => worker.close());
    const tries: number[] = [];
    await worker.work(group, (job) => void stop.abort(tries.push(job.tries)), { signal: stop.signal });
    assert.equal(tries.length, started);
    await db.work(group, (job) => void tries.push(job.tries), { untilEnd: true });
    assert.deepEqual(tries, [1, 1, 1, 1, 1]);
  }
});

test('a worker ends when its group is dropped', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  await db.append('a', 'Placed');
  await db.createGroup('g', { from: START });
  await assert.rejects(db.work('g', async () => void (await db.dropGroup('g'))), { code: 'NOTFOUND' });
});

test('a worker ends on its signal while no node answers', async (t) => {
  for (const trouble of ['lost', 'silent'] as const) {
    const stop = new AbortController();
    const db = new SierraDB(await wire(t, await Server.start(t), (request) => {
      if (request.includes('EGREAD')) stop.abort();
      return stop.signal.aborted ? trouble : undefined;
    }));
    t.after(() => db.close());
    await db.createGroup('g', { from: START });
    await db.work('g', () => assert.fail('there is no event'), { signal: stop.signal });
    assert.ok(stop.signal.aborted);
  }
});

test('a Park that the handler returns parks the event', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  await db.append('a', 'Placed');
  await db.createGroup('g', { from: START });
  const stop = new AbortController();
  await db.work('g', () => {
    stop.abort();
    return new Park('no address');
  }, { signal: stop.signal, onError: () => {} });
  assert.deepEqual((await list(db.parked('g'))).map((job) => job.reason), ['Park: no address']);
});

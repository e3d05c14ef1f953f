// What the shared cases can't say about pauses, due times and moves.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { eventType, json, Later, SierraDB, START, Unknown } from 'sierradb';
import { given } from 'sierradb/testing';
import { list, Server, warningsOf, wire } from './server.js';

const Opened = eventType('Opened', json<{ plan: string }>());
const due = new Date('2100-01-01T00:00:00Z');

test('a typed event has its due time, which is rounded up and tells two requests apart', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  const opened = (when: Date | number) => Opened.new('account-1', { plan: 'basic' }, { due: when });
  assert.deepEqual(given(opened(due.getTime() - 0.9))[0]!.due, due);
  const reused = new Date(due);
  const e = opened(reused);
  reused.setFullYear(2101);
  const request = randomUUID();
  await db.once(request).commit([e]);
  await assert.rejects(db.once(request).commit([opened(reused)]), { code: 'IDCONFLICT' });
  await assert.rejects(db.commit([opened(new Date('soon'))]), /events\[0\]\.due is Invalid Date/);
  assert.deepEqual((await list(db.read('account-1'))).map((stored) => stored.due), [due]);
});

test('an end of a pause in a wrong form pauses nothing', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  await db.createGroup('g', { from: START });
  for (const options of [{ until: 30 }, { until: {} }, { until: null }, { seconds: 30 }, due]) {
    await assert.rejects(db.pauseGroup('g', options as never), /INVALIDARG|until/);
  }
  assert.equal((await db.groupState('g')).paused, false);
});

test('a job waits alone if the server refuses to pause its group', async (t) => {
  const server = await Server.start(t);
  const refusal = '-UNAVAILABLE a pause needs format 8: send ECLUSTER UPGRADE\r\n';
  const db = new SierraDB(await wire(t, server, (request) => (request.includes('PAUSE') ? refusal : undefined)));
  t.after(() => db.close());
  const warnings = warningsOf(t);
  await db.append('a', 'Placed');
  await db.createGroup('g', { from: START, tries: 1 });
  const enough = new AbortController();
  await db.work('g', () => {
    enough.abort();
    throw new Later({ hours: 1 }, { group: true });
  }, { signal: enough.signal });
  assert.deepEqual((await list(db.pending('g'))).map((e) => e.state), ['delayed']);
  assert.match(warnings.join(), /could not pause the group "g".*ECLUSTER UPGRADE/);
});

test('a move needs a position, and is not repeated after its reply is lost', async (t) => {
  let moves = 0;
  const losing = (request: Buffer) => (request.includes('MOVE') && moves++ < 2 ? 'lost' : undefined);
  const db = new SierraDB(await wire(t, await Server.start(t), losing));
  t.after(() => db.close());
  await db.createGroup('g', { from: START });
  for (const what of [{}, { from: '' }, { from: due }, { from: START, dry_run: true }, { from: START, dryRun: 0 }]) {
    await assert.rejects(db.moveGroup('g', what as never), TypeError);
  }
  await assert.rejects(db.moveGroup('g', { from: START }), Unknown);
  assert.equal(moves, 1);
  assert.equal((await db.moveGroup('g', { from: START, dryRun: true })).repeated, 0);
  assert.equal(moves, 3);
});

test('the state of a delayed job has its run, and the fields of its pending event', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  await db.append('order-1', 'Placed');
  await db.createGroup('g', { from: START, prefix: 'cart-' });
  await assert.rejects(db.updateGroup('g', { prefix: 'order-' }), /would skip streams with the prefix "cart-"/);
  await db.updateGroup('g', { prefix: '' });
  await db.moveGroup('g', { from: START });
  await db.work('g', () => {}, { untilEnd: true });
  await db.moveGroup('g', { from: START, again: 'fix-1' });
  const enough = new AbortController();
  await db.work('g', () => {
    enough.abort();
    throw new Error('the provider is down');
  }, { signal: enough.signal, delay: { hours: 1 }, onError: () => {} });
  const { id, receipt, tries, cause, reason } = (await list(db.pending('g')))[0]!;
  const { dueIn, ...state } = await db.jobState('g', id);
  assert.deepEqual(state, { state: 'waiting', why: 'delay', run: 'fix-1', receipt, tries, cause, reason });
  assert.equal(Math.round(dueIn! / 3_600_000), 1);
});

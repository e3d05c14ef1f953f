// What the shared cases can't say about pauses and due times.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { eventType, json, Later, SierraDB, START } from 'sierradb';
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

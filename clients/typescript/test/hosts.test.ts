// The client in the processes of its hosts: after a hot reload, and in an imitation of a browser.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import { test } from 'node:test';
import * as first from 'sierradb';
import { list, Server } from './server.js';

/** Evaluates the package again, as a hot reload does. */
function reloaded(): typeof first {
  const load = createRequire(__filename);
  const folder = dirname(load.resolve('sierradb'));
  for (const file of Object.keys(load.cache).filter((name) => name.startsWith(folder))) delete load.cache[file];
  return load('sierradb') as typeof first;
}

const second = reloaded();

test('each exported class takes the instances of another copy, and no others', () => {
  const classesOf = (copy: object) => Object.values(copy).filter((value) => String(value).startsWith('class ')) as (new () => object)[];
  const [ours, theirs] = [classesOf(first), classesOf(second)];
  assert.ok(ours.length >= 10 && ours[0] !== theirs[0]);
  for (const [i, type] of ours.entries()) {
    const instance = Object.create(theirs[i]!.prototype as object) as object;
    const wanted = ours.filter((other) => other === type || Object.prototype.isPrototypeOf.call(other, type));
    assert.deepEqual(ours.filter((other) => instance instanceof other), wanted, type.name);
    assert.ok(!(instance instanceof class extends type {}), type.name);
  }
});

test('a client serves the program of another copy', async (t) => {
  const db = new first.SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  await db.append('{a}1', 'Placed', { id: 2n ** 62n + 1n });
  await assert.rejects(db.append('{a}1', 'Placed', null, { expected: 'empty' }), second.WrongVersion);
  const aggregate = new second.Aggregate({ initial: 0, evolve: (n) => n + 1, snapshot: { revision: 'count-1', every: 9 } });
  assert.equal((await db.load('{a}1', aggregate)).state, 1);
  const cache = new second.Cache(() => 0, (n) => n + 1);
  assert.equal(await db.decide('{a}', { prefixes: ['{a}'] }, () => [], { cache }), undefined);
  assert.equal(cache.snapshot().state, 1);
  const read: unknown = (await list(db.read('{a}1')))[0]!.data;
  assert.deepEqual(second.eventType('Copied', { decode: (data) => data }).new('b', read).data, read);

  const outcomes = [new second.Later({ seconds: 0 }), new second.Park('no address')];
  await db.createGroup('g', { from: first.START, tries: 2 });
  await db.work('g', () => outcomes.shift(), { untilEnd: true, onError() {} });
  assert.deepEqual((await list(db.parked('g'))).map((job) => job.tries), [1]);
});

test('an imitation of a browser gets the remedy', (t) => {
  t.mock.getter(AbortController.prototype, 'signal', () => ({}));
  assert.throws(() => new first.SierraDB(), /give the test the environment 'node'/);
});

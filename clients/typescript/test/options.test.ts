// What a program without types can get wrong. Nothing of it may be sent, so no server is needed.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { IGNORE, SierraDB, since, sqlite } from '../src/index.js';
import { migrated } from './server.js';

const url = 'redis://127.0.0.1:1';

test('mistakes in options are refused', async () => {
  const db = new SierraDB(url);
  db.close(); // what passes the checks fails in another way
  const model = (more: object) => db.readModel('m', sqlite(migrated()), { apply() {}, onForgotten: IGNORE, ...more });
  const mistakes: [() => unknown, RegExp][] = [
    [() => new SierraDB(url, { ssl: true } as never), /^ssl is not known: it is called tls$/],
    [() => new SierraDB(url, { username: 'app' } as never), /it is called user$/],
    [() => new SierraDB(url, 'secret' as never), /^SierraDB takes .* got a value of type string$/],
    [() => new SierraDB({ url } as never), /^SierraDB takes the addresses as one string/],
    [() => new SierraDB(url, { strict: 'false' } as never), /^strict must be true or false/],
    [() => new SierraDB(url, { strict: false }), /^strict can't be false: .* to the call/],
    [() => new SierraDB(url, { url } as never), /^url is not known: SierraDB takes/],
    [() => db.updateGroup('mail', { tries: 3, from: '0' } as never), /^from is not known/],
    [() => model({ exhaustive: false }), /ignoreOthers\(\)$/],
    [() => model({ createTable: true }), /CHECKPOINT_TABLE_SQL$/],
    [() => model({ onForgotten: undefined }), /onForgotten, as a function or as IGNORE$/],
    [() => new SierraDB(url, { patience: '30s' } as never), /^patience needs a unit/],
    [() => new SierraDB(url, { ssl: false } as never), /it is called tls$/],
    [() => db.append('a', 'Stored', 1, { expected: Promise.resolve(1) as never }), /EXPECTED_VERSION is a Promise.*await it/],
    [() => db.read('a', { backwards: true } as never).next(), /^the version comes before the options/],
    [() => db.follow({ prefix: 'a' } as never, { untilEnd: true }).next(), /^the position comes before the options/],
    [() => db.follow('', { prefix: ['a', 'b'] as never, untilEnd: true }).next(), /the value of PREFIX is an array/],
    [() => db.decide('{s}', {}, () => [], { lenient: true } as never), /decide takes \{ cache, last, allowDeleted, strict \}/],
    [() => db.createGroup('mail', { from: new Date() as never }), /pass since\(date\)/],
    [() => db.follow('', { signal: new AbortController() as never }).next(), /pass its signal/],
    [() => db.trim('a', { keep: 1, dryRun: true } as never), /^trim has no dry run/],
    [() => db.append('a', 'Stored', 1, 7 as never), /^append takes .* got a value of type number$/],
    [() => db.append('a', 'Stored', 1, { time: '' as never }), /expected a Date/],
    [() => since(null as never), /expected a Date/],
    [() => db.read('a', undefined, { reverse: true } as never).next(), /it is called backwards$/],
    [() => db.read('a', undefined, true as never).next(), /^read takes/],
    [() => db.readPartition(3, { prefix: 'a' } as never).next(), /^start and stop must be numbers/],
    [() => db.readPartition(3, 0, { prefix: 'a' } as never).next(), /^start and stop must be numbers/],
    [() => db.readPartition(3, 0, 9, { event: 'Stored' } as never).next(), /it is called events$/],
    [() => db.follow('', { streamId: 'a' } as never).next(), /it is called stream$/],
    [() => db.follow('', { stream: 'a', streams: ['b'] }).next(), /stream or streams/],
    [() => db.pages('', { streams: [7] as never }).next(), /^streams must be/],
    [() => db.pages('', { until_end: true } as never).next(), /it is called untilEnd$/],
    [() => db.follow('', { until_end: true } as never).next(), /it is called untilEnd$/],
    [() => db.follow('', 'a' as never).next(), /^follow takes/],
    [() => db.follow('', { stream: 'a', partition: 3 }).next(), /a stream or a partition/],
    [() => db.follow('', { onPassed: 'store' as never }).next(), /^onPassed must be a function/],
    [() => db.follow('', { *onPassed() {} }).next(), /^onPassed would return without having run/],
    [() => db.work('mail', function* () {}), /^handle would return without having run/],
    [() => db.work('mail', () => {}, { max_lease: 5 } as never), /it is called maxLease$/],
    [() => db.deleted('position', true as never), /^deleted takes/],
    [() => db.createGroup('mail', { start: 'latest' } as never), /it is called from$/],
    [() => db.createGroup('mail', 'order-' as never), /^createGroup takes/],
  ];
  for (const [call, message] of mistakes) await assert.rejects(Promise.resolve().then(call), { name: 'TypeError', message });
});

test('the options that were the safe choice are still accepted', (t) => {
  const db = new SierraDB(url, { strict: true });
  t.after(() => db.close());
  const safe = { exhaustive: true, createTable: false };
  assert.ok(db.readModel('m', sqlite(migrated()), { apply() {}, onForgotten: IGNORE, ...safe }));
});

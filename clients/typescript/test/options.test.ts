// What a program without types can get wrong. Nothing of it may be sent, so no server is needed.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SierraDB, since } from '../src/index.js';

const url = 'redis://127.0.0.1:1';

test('mistakes in options are refused', async () => {
  const db = new SierraDB(url);
  db.close(); // what passes the checks fails in another way
  const mistakes: [() => unknown, RegExp][] = [
    [() => new SierraDB(url, { ssl: true } as never), /^ssl is not known: it is called tls$/],
    [() => new SierraDB(url, { username: 'app' } as never), /it is called user$/],
    [() => new SierraDB(url, 'secret' as never), /^SierraDB takes .* got a value of type string$/],
    [() => new SierraDB({ url } as never), /^SierraDB takes the addresses as one string/],
    [() => new SierraDB(url, { strict: 'false' } as never), /^strict must be true or false/],
    [() => new SierraDB(url, { patience: '30s' } as never), /^patience must be a number of milliseconds/],
    [() => new SierraDB(url, { strict: true, ssl: false } as never), /it is called tls$/],
    [() => db.append('a', 'Stored', 1, { expected: Promise.resolve(1) as never }), /EXPECTED_VERSION is a Promise.*await it/],
    [() => db.read('a', { backwards: true } as never).next(), /^the version comes before the options/],
    [() => db.follow({ prefix: 'a' } as never, { untilEnd: true }).next(), /^the position comes before the options/],
    [() => db.follow('', { prefix: ['a', 'b'] as never, untilEnd: true }).next(), /the value of PREFIX is an array/],
    [() => db.decide('{s}', {}, () => [], { lenient: true } as never), /decide takes \{ cache, last, strict \}/],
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

test('other names get one warning, and the call goes on', async (t) => {
  const warn = t.mock.method(process, 'emitWarning', () => {});
  const settings = { url, patience: 1000 };
  new SierraDB(url, settings).close();
  const db = new SierraDB(url, settings);
  db.close();
  await assert.rejects(db.updateGroup('mail', { tries: 3, prefix: 'order-' } as never), { code: 'CLOSED' });
  await assert.rejects(db.append('a', 'Stored', 1, { version: 3 } as never), { code: 'CLOSED' });
  assert.deepEqual(
    warn.mock.calls.map((call) => String(call.arguments[0]).split(':')[0]),
    ['SierraDB ignores url', 'updateGroup ignores prefix', 'append ignores version'],
  );
});

test('a wrong name that asks for nothing gets only a warning', async (t) => {
  const warn = t.mock.method(process, 'emitWarning', () => {});
  const db = new SierraDB(url, { ssl: false, username: undefined, tls_ca: null } as never);
  db.close();
  await assert.rejects(db.read('a', undefined, { reverse: false } as never).next(), { code: 'CLOSED' });
  await assert.rejects(db.createGroup('mail', { start: 0 } as never), /it is called from$/);
  assert.deepEqual(
    warn.mock.calls.map((call) => String(call.arguments[0]).split(':')[0]),
    ['SierraDB ignores ssl', 'SierraDB ignores username', 'SierraDB ignores tls_ca', 'read ignores reverse'],
  );
});

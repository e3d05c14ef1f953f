import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { Decimal } from 'decimal.js';
import { eventType, json, SierraDB, since } from 'sierradb';
import { given } from 'sierradb/testing';
import { bytesOf, valueOf } from '../src/values.js';
import { list, Server } from './server.js';

test('data', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  for (const data of [Buffer.from('17'), new Uint8Array([1, 255]), 'text', null, 2n ** 64n]) await db.append('a', 'Stored', data);
  const events = await list(db.read('a'));
  assert.deepEqual(events.map((e) => e.data as unknown), [17, Buffer.from([1, 255]), 'text', null, 2n ** 64n]);
  assert.deepEqual(events.map((e) => e.payload.toString('latin1')), ['17', '\x01\xff', '"text"', 'null', '18446744073709551616']);
  assert.equal((JSON.parse(JSON.stringify(events[4])) as { data: unknown }).data, '18446744073709551616');
});

type Table = {
  times: { text: string; milliseconds?: number }[];
  times_without_zone: { text: string }[];
  numbers: { json: string; whole?: string; float?: string }[];
  payloads: { name: string; before: string; repeat?: string; times?: number; after?: string; is_json: boolean }[];
};

test('the table of times and numbers', async (t) => {
  const table = JSON.parse(readFileSync('../cases/values.json', 'utf8')) as Table;
  const { url } = await Server.start(t);
  const db = new SierraDB(url);
  t.after(() => db.close());
  const last = async () => (await list(db.read('a', undefined, { backwards: true, limit: 1 })))[0]!;
  for (const { text, milliseconds } of table.times) {
    for (const time of [new Date(text), Date.parse(text) + 0.9]) {
      const append = db.append('a', 'Timed', null, { time, strict: false });
      if (milliseconds === undefined) {
        await assert.rejects(append, text);
        continue;
      }
      await append;
      const stored = (await last()).time;
      assert.deepEqual([stored.getTime(), since(time), since(stored)], [milliseconds, `time ${milliseconds}`, `time ${milliseconds}`]);
    }
  }
  for (const { text } of table.times_without_zone) await assert.rejects(db.append('a', 'Timed', null, { time: text as never }), /expected a Date/);
  for (const { json, whole, float } of table.numbers) {
    const payload = Buffer.from(`{"n":${json}}`);
    await db.append('a', 'Counted', payload);
    const read = await last();
    assert.deepEqual(read.payload, payload);
    const { n } = read.data as { n: number | bigint };
    assert.equal(whole === undefined ? n : String(n), whole ?? Number(float), json);
    const isRefused = await db.append('a', 'Counted', { n }).then(() => false, () => true);
    assert.equal(isRefused, typeof n === 'number' && /^\d{16,}$/.test(String(n)) && !Number.isSafeInteger(n), json);
    assert.equal(((await last()).data as { n: unknown }).n, n, json);
  }
  for (const { name, before, repeat = '', times = 0, after = '', is_json } of table.payloads) {
    assert.equal(Buffer.isBuffer(valueOf(Buffer.from(before + repeat.repeat(times) + after))), !is_json, name);
  }
  assert.ok(Array.isArray(valueOf(Buffer.from(`${'['.repeat(20_000)}9007199254740993${']'.repeat(20_000)}`))));
});

test('data and metadata that JSON would change are refused', () => {
  const masked = { name: 'Ada', password: 'secret', toJSON: () => ({ name: 'Ada' }) };
  const failure = Object.assign(new Error('secret'), { code: 'E' });
  const starred = { toJSON: () => '***' };
  for (const part of [Buffer.from('a'), new Uint8Array(1), failure, () => 1, Symbol(), 1e18, masked, starred]) {
    for (const fields of [{ data: { part } }, { metadata: { part } }]) {
      assert.throws(() => given({ stream: 's', name: 'N', ...fields }), /STRICT: events\[0\]\.(meta)?data\.part /);
      given({ stream: 's', name: 'N', ...fields, strict: false });
    }
    assert.throws(() => eventType('N', json<object>()).new('s', {}, { metadata: { part } }), /STRICT: metadata\.part /);
  }
  const page = new URL('https://a.example/');
  const data = { at: new Date(0), id: 7n, net: new Decimal('1.5'), page, mark: new (class {})() };
  const stored = { at: '1970-01-01T00:00:00.000Z', id: 7, net: '1.5', page: 'https://a.example/', mark: {} };
  assert.deepEqual(given({ stream: 's', name: 'N', data })[0]!.data, stored);
});

test('a call stores the values that it has got, whatever the program changes afterwards', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  const Noted = eventType('Noted', json<object>());
  const [bytes, data, tags, time] = [Buffer.alloc(1), { n: 0 }, [''], new Date()];
  const batch = [{ stream: '', name: 'N', data }];
  const made = [];
  const calls = [];
  for (const n of [0, 1, 2]) {
    bytes.write(`${n}`);
    data.n = n;
    tags[0] = `${n}`;
    time.setTime(n);
    batch[0] = { stream: 'once', name: 'N', data };
    made.push(Noted.new('new', {}, { metadata: data, tags, time }));
    calls.push(
      db.once(randomUUID()).withContent('body').commit(batch),
      db.append('append', 'N', bytes),
      db.commit([{ stream: 'commit', name: 'N', data: bytes }]),
      db.execute('EAPPEND', 'execute', 'N', 'PAYLOAD', bytes),
    );
  }
  batch.length = 0;
  await Promise.all([...calls, db.commit(made)]);
  for (const stream of ['once', 'append', 'commit', 'execute']) {
    assert.deepEqual((await list(db.read(stream))).map((e) => /\d/.exec(String(e.payload))?.[0]).sort(),
      ['0', '1', '2']);
  }
  const stored = (await list(db.read('new'))).map((e): unknown[] => [e.metadata, e.tags, e.time.getTime()]);
  assert.deepEqual(stored, [0, 1, 2].map((n) => [{ n }, [`${n}`], n]));
});

// What is read and stored again has the same digits. The type of a number follows from its size, not from its digits.
test('numbers', () => {
  const same = (text: string, value: unknown) => {
    const read = valueOf(Buffer.from(text));
    assert.deepEqual(read, value, text);
    assert.equal(bytesOf(read), text);
  };
  same('1524831183200260097', 1524831183200260097n);
  same('-9223372036854775808', -9223372036854775808n);
  same('{"id":1524831183200260097,"n":[9007199254740993,1.5,"1524831183200260097"]}', { id: 1524831183200260097n, n: [9007199254740993n, 1.5, '1524831183200260097'] });
  same('{"toJSON":1,"a\\"1524831183200260097":9007199254740991}', { toJSON: 1, 'a"1524831183200260097': 9007199254740991 });
  for (const n of [6.02214076e23, 1e21, Number.MAX_SAFE_INTEGER, Number.MIN_SAFE_INTEGER, 0.1 + 0.2, -1e-7]) same(JSON.stringify({ n }), { n });
  for (const n of [2n ** 53n, -(2n ** 53n), 2n ** 60n, 1524831183200260000n, 1524831183200260096n, 10n ** 21n]) same(`{"n":${n}}`, { n });
  const { ids } = valueOf(Buffer.from('{"ids":[1,1524831183200260097]}')) as { ids: unknown[] };
  assert.equal(JSON.stringify({ ids }), '{"ids":[1,"1524831183200260097"]}');
});

// JSON.stringify makes null or {} of all this.
test('what JSON has no place for', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  const shared = { sum: -Infinity };
  class Price {
    currency = 'EUR';
    readonly #cents = 500;
    get cents() {
      return this.#cents;
    }
  }
  for (const [data, fault] of [
    [{ items: new Map([['tea', 2]]), price: 1 }, 'data.items is a Map'],
    [{ price: NaN }, 'data.price is NaN'],
    [NaN, 'data is NaN'],
    [new Set([1]), 'data is a Set'],
    [{ skus: new Set(['tea']).values() }, 'data.skus is a Set Iterator'],
    [{ lines: [{ price: 1 }, { 'net price': Infinity }] }, 'data.lines[1].? is Infinity'],
    [{ first: { sum: 1 }, then: [shared] }, 'data.then[0].sum is -Infinity'],
    [{ at: new Date('yesterday') }, 'data.at is an invalid Date'],
    [{ total: Promise.resolve(1) }, 'data.total is a Promise'],
    [{ price: new Price() }, 'data.price is an instance with private fields and no toJSON'],
    [() => {}, 'data is a function'],
  ] as [unknown, string][]) {
    const message = `${fault}, which JSON can't hold`;
    await assert.rejects(db.append('a', 'Stored', data), { name: 'TypeError', message });
    await assert.rejects(db.appendAll([{ stream: 'a', name: 'Stored' }, { stream: 'a', name: 'Stored', metadata: data }]), { message: `events[1].meta${message}` });
  }
  assert.equal(await db.version('a'), undefined);
  class Money { constructor(readonly sum: number, readonly currency?: string) {} }
  const held = { money: new Money(1), none: undefined, list: [], object: {}, bare: Object.create(null) as unknown, at: new Date(0), by: Object.assign(new Error('no'), { code: 'E' }), boxed: Object(1) as unknown };
  assert.equal(bytesOf(held), JSON.stringify(held));
});

// Each is an event like others for who reads.
test('what is no JSON', () => {
  for (const bytes of ['"caf\xe9"', '\x00', '{', '{1524831183200260097:1}', '01524831183200260097', '['.repeat(1e6)].map((s) => Buffer.from(s, 'latin1'))) {
    assert.equal(valueOf(bytes), bytes);
  }
  assert.equal(valueOf(Buffer.alloc(0)), undefined);
});

// Programs without types have these habits from other clients.
test('names that are not known', async (t) => {
  const db = new SierraDB((await Server.start(t)).url);
  t.after(() => db.close());
  await assert.rejects(db.append('a', 'Stored', 1, { expectedVersion: 7 } as never), { message: 'expectedVersion is not known: it is called expected' });
  await assert.rejects(db.appendAll([{ stream: 'a', name: 'Stored', payload: 1 } as never]), { message: 'events[0].payload is not known: it is called data' });
  await assert.rejects(db.appendAll([{ stream: 'a', name: 'Stored' }], { expected: 7 } as never), /takes no options/);
  assert.equal(await db.append('a', 'Stored', 1, { time: null } as never), 0);
  const [e] = await list(db.read('a'));
  assert.ok(e!.time.getFullYear() > 2000);
  assert.deepEqual(await db.appendAll([{ ...e!, stream: 'b', id: randomUUID() }]), [0]);
});

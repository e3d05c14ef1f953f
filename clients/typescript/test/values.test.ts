import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { SierraDB } from 'sierradb';
import { bytesOf, valueOf } from '../src/values.js';
import { list, Server } from './server.js';

test('data', async (t) => {
  const db = new SierraDB((await Server.start(t)).url, { strict: true });
  t.after(() => db.close());
  for (const data of [Buffer.from('17'), new Uint8Array([1, 255]), 'text', null, 2n ** 64n]) await db.append('a', 'Stored', data);
  const events = await list(db.read('a'));
  assert.deepEqual(events.map((e) => e.data as unknown), [17, Buffer.from([1, 255]), 'text', null, 2n ** 64n]);
  assert.deepEqual(events.map((e) => e.payload.toString('latin1')), ['17', '\x01\xff', '"text"', 'null', '18446744073709551616']);
  assert.equal((JSON.parse(JSON.stringify(events[4])) as { data: unknown }).data, '18446744073709551616');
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
  const db = new SierraDB((await Server.start(t)).url, { strict: true });
  t.after(() => db.close());
  const shared = { sum: -Infinity };
  for (const [data, fault] of [
    [{ items: new Map([['tea', 2]]), price: 1 }, 'data.items is a Map'],
    [{ price: NaN }, 'data.price is NaN'],
    [NaN, 'data is NaN'],
    [new Set([1]), 'data is a Set'],
    [{ lines: [{ price: 1 }, { 'net price': Infinity }] }, 'data.lines[1]["net price"] is Infinity'],
    [{ first: { sum: 1 }, then: [shared] }, 'data.then[0].sum is -Infinity'],
    [{ at: new Date('yesterday') }, 'data.at is an invalid Date'],
    [{ total: Promise.resolve(1) }, 'data.total is a Promise'],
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
  const db = new SierraDB((await Server.start(t)).url, { strict: true });
  t.after(() => db.close());
  await assert.rejects(db.append('a', 'Stored', 1, { expectedVersion: 7 } as never), { message: 'expectedVersion is not known: it is called expected' });
  await assert.rejects(db.appendAll([{ stream: 'a', name: 'Stored', payload: 1 } as never]), { message: 'events[0].payload is not known: it is called data' });
  await assert.rejects(db.appendAll([{ stream: 'a', name: 'Stored' }], { expected: 7 } as never), /takes no options/);
  assert.equal(await db.append('a', 'Stored', 1, { time: null } as never), 0);
  const [e] = await list(db.read('a'));
  assert.ok(e!.time.getFullYear() > 2000);
  assert.deepEqual(await db.appendAll([{ ...e!, stream: 'b', id: randomUUID() }]), [0]);
});

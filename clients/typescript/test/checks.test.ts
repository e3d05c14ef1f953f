// The checks of event types and snapshots: what they accept, and how a correct program gets rid of their cost.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { Decimal } from 'decimal.js';
import { Aggregate, eventType, SierraDB, type Codec } from 'sierradb';
import { temporaryClient } from 'sierradb/testing';
import { z } from 'zod';
import { list, Server, warningsOf } from './server.js';

process.env.SIERRA_SERVER = process.env.SIERRADB ?? 'sierradb';

const decimal = z.codec(z.string(), z.instanceof(Decimal), { decode: (s) => new Decimal(s), encode: (d) => d.toFixed() });
const negativeZero = new Decimal('-0.33').times(0);

class Money {
  constructor(readonly amount: Decimal, readonly note = '') {}
}

test('an event may come back equal by its own equals, wherever the value is', () => {
  const made = <T>(codec: Codec<T>, data: T): unknown => eventType('Issued', codec).new('s', data).data;
  const around = <T>(wrap: (amount: Decimal) => T): Codec<T> => ({ encode: () => '0', decode: (text) => wrap(new Decimal(text as string)) });
  assert.deepEqual(made(z.object({ credit: decimal }), { credit: negativeZero }), { credit: '0' });
  const wrappers: ((amount: Decimal) => unknown)[] = [(d) => [d], (d) => new Map([['net', d]]), (d) => new Set([d]), (d) => new Money(d)];
  for (const wrap of wrappers) {
    assert.equal(made(around(wrap), wrap(negativeZero)), '0');
    assert.throws(() => made(around(wrap), wrap(new Decimal('0.001'))), TypeError);
  }
  assert.throws(() => made(around((d) => new Money(d)), new Money(negativeZero, 'lost')), TypeError);
  assert.throws(() => made(around(() => new Date(0)), new Date(1)), TypeError);
  assert.throws(() => made<unknown>({ decode: (text) => text }, new Decimal(5)), TypeError); // which equals the text '5'
});

test('the comparison of two Sets takes no quadratic time', () => {
  let looks = 0;
  const counting: ProxyHandler<{ n: number }> = {
    get(fields, key): unknown {
      looks += Number(key === 'n');
      return Reflect.get(fields, key);
    },
  };
  const seat = (n: number) => new Proxy({ n }, counting);
  const numbers = Array.from({ length: 500 }, (_, n) => n);
  const reversing = eventType('Issued', { encode: () => numbers, decode: () => new Set(numbers.map(seat).reverse()) });
  reversing.new('s', new Set(numbers.map(seat)));
  assert.ok(looks > 500 && looks < 20 * 500, `${looks}`);
  assert.throws(() => reversing.new('s', new Set(numbers.map((n) => seat(n + 1)))), TypeError);
});

test('the test client notices a function initial that shares its state', async (t) => {
  const db = await temporaryClient(t);
  const shared: string[] = [];
  await db.append('a', 'Added');
  const aggregate = new Aggregate({ initial: () => ({ names: shared }), evolve: ({ names }, e) => ({ names: Object.assign(names, [e.name]) }) });
  await assert.rejects(db.load('a', aggregate), /let initial make a new one/);
});

test('snapshots', async (suite) => {
  const db = new SierraDB((await Server.start(suite)).url);
  suite.after(() => db.close());
  const codec = z.object({ billed: decimal });
  let calls = 0;
  const billing = (revision: string, billed: Decimal, trustSnapshots = false) => new Aggregate({
    initial: () => ({ billed: new Decimal(0) }),
    evolve() {
      calls++;
      return { billed };
    },
    snapshot: { revision, every: 1, codec },
    trustSnapshots,
  });

  /** Returns the marks of the snapshots that three decisions store. */
  async function marksOf<State>(stream: string, aggregate: Aggregate<State>): Promise<unknown[]> {
    calls = 0;
    for (let i = 0; i < 3; i++) await db.decideStream(stream, () => [{ stream, name: 'Billed' }], { aggregate });
    return (await list(db.read(`snapshot-{${stream}}`))).map((e) => (e.metadata as { inexact?: string }).inexact);
  }

  await suite.test('a state begins with a decimal', async (t) => {
    const warnings = warningsOf(t);
    const aggregate = billing('exact-1', new Decimal('12.30'));
    assert.deepEqual([await marksOf('a', aggregate), calls, warnings], [[undefined, undefined], 2, []]);
    assert.equal((await db.load('a', aggregate.at(1))).state.billed.toFixed(2), '12.30');
    assert.throws(() => new Aggregate({ initial: { billed: new Decimal(0) }, evolve: (state) => state }), /^TypeError: .*let initial be a function/);
  });

  await suite.test('a copy that only its equals accepts is inexact, and each aggregate gets its warning', async (t) => {
    const warnings = warningsOf(t);
    for (const revision of ['cart-1', 'stock-1']) assert.deepEqual(await marksOf(randomUUID(), billing(revision, negativeZero)), ['state', 'state']);
    const pattern = /^state of "(.*)" does not come back.*correct the state.*trustSnapshots: true, at the risk/;
    assert.deepEqual(warnings.map((text) => pattern.exec(text)?.[1]), ['cart-1', 'stock-1']);
  });

  await suite.test('a trusted snapshot is used, and keeps its mark', async (t) => {
    const warnings = warningsOf(t);
    const trusting = billing('trusted-1', negativeZero, true);
    assert.deepEqual(await marksOf('b', trusting), ['state', 'state']);
    await db.load('b', trusting.at(2));
    assert.deepEqual([calls, warnings], [3, []]);
    await db.load('b', billing('trusted-1', negativeZero));
    assert.deepEqual([calls, warnings.length], [6, 1]);
  });

  await suite.test('trust overrides only the mark', async (t) => {
    const warnings = warningsOf(t);
    const trusting = <State>(initial: State, state: State, fit?: Codec<State>) =>
      new Aggregate({ initial, evolve: () => state, snapshot: { revision: 'only-1', every: 1, codec: fit }, trustSnapshots: true });
    assert.deepEqual(await marksOf('c', trusting<object>({}, { at: new Date() })), []);
    await db.decideStream('c', () => [], { aggregate: trusting({}, {}) });
    for (const fit of [undefined, z.object({ n: z.int() })]) assert.deepEqual((await db.load('c', trusting({ n: 0 }, { n: 1 }, fit), { strict: false })).state, { n: 1 });
    assert.match(warnings.join('\n'), /can't be written.*lacks a field.*does not fit/s);
  });
});

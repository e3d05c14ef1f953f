// Event types as programs have them. Each is written and read without an option, and notices a further field.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { createRequire } from 'node:module';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { Decimal } from 'decimal.js';
import { eventType, json, Unreadable, type Codec } from 'sierradb';
import { given } from 'sierradb/testing';
import { z } from 'zod';

type Zoned = { toISO(): string };
type Luxon = { DateTime: { fromISO(text: string, options: object): Zoned } };
const { DateTime } = createRequire(__filename)('luxon') as Luxon;

/** `isOpen` says that the type keeps every field, so that an unknown one must reach the data. */
type Sample = { codec: Codec<unknown>; data: unknown; isOpen: boolean };
const closed = <T>(codec: Codec<T>, data: NoInfer<T>): Sample => ({ codec, data, isOpen: false });
const open = <T>(codec: Codec<T>, data: NoInfer<T>): Sample => ({ codec, data, isOpen: true });

const at = '2026-03-31T23:30:00.000-04:00';
const isoTime = z.iso.datetime({ offset: true });
const date = z.codec(isoTime, z.date(), { decode: (text) => new Date(text), encode: (d) => d.toISOString() });
const long = z.codec(z.union([z.int(), z.bigint()]), z.bigint(), { decode: BigInt, encode: (n) => n });
const decimal = z.codec(z.string(), z.instanceof(Decimal), {
  decode: (text) => new Decimal(text),
  encode: (d) => d.toFixed(2),
});
const zoned = z.codec(isoTime, z.custom<Zoned>(), {
  decode: (text) => DateTime.fromISO(text, { setZone: true }),
  encode: (time) => time.toISO(),
});
const line = z.object({ sku: z.string(), cents: z.int() });
const tea = { sku: 'tea', cents: 0 };
const card = z.object({ kind: z.literal('card'), last4: z.string() });
const cash = z.object({ kind: z.literal('cash'), change: z.int() });
const category = z.object({
  name: z.string(),
  get children() {
    return z.array(category);
  },
});
type Term = number | { sum: Term[] };
const term: z.ZodType<Term, Term> = z.lazy(() => z.union([z.number(), z.object({ sum: z.array(term) })]));

enum Size { Small = 'small', Large = 'large' }
enum Level { Low, High }

class Money {
  constructor(readonly cents: number, readonly currency: string) {}

  get euros(): number {
    return this.cents / 100;
  }
}

class Refund extends Money {
  readonly isRefund = true;
}

class Weight {
  readonly #grams: number;

  constructor(grams: number) {
    this.#grams = grams;
  }

  toJSON(): { grams: number } {
    return { grams: this.#grams };
  }
}

const moneyOf = (stored: unknown) => new Money((stored as Money).cents, (stored as Money).currency);
const money = z.codec(z.object({ cents: z.int(), currency: z.string() }), z.instanceof(Money), {
  decode: moneyOf,
  encode: ({ cents, currency }) => ({ cents, currency }),
});

const renamed = (fields: unknown, rename: (key: string) => string) =>
  Object.fromEntries(Object.entries(fields as object).map(([key, value]) => [rename(key), value as unknown]));
const hold = z.object({ graceMillis: z.int(), isPaid: z.boolean().default(false) });

const corpus: Record<string, Sample> = {
  'no fields': closed(z.object({}), {}),
  'plain fields':
    closed(z.object({ name: z.string(), n: z.number(), ok: z.boolean() }), { name: '', n: 0.1, ok: false }),
  'optional fields':
    closed(z.object({ a: z.string().optional(), b: z.int().nullable(), c: z.int().nullish() }), { b: null }),
  'a partial object': closed(line.partial(), { cents: 1 }),
  'a strict object': closed(z.strictObject({ line: z.strictObject(line.shape) }), { line: tea }),
  'a loose object': open(z.looseObject({ sku: z.string() }), tea),
  'a catchall': open(z.object({ sku: z.string() }).catchall(z.int()), { sku: 'tea', cents: 1 } as never),
  'an extended object': closed(line.extend({ gift: z.object({ to: z.string() }) }), { ...tea, gift: { to: 'Ada' } }),
  'an intersection': closed(z.intersection(line, z.object({ count: z.int() })), { ...tea, count: 2 }),
  'a frozen object': closed(z.object({ lines: z.array(line.readonly()).readonly() }).readonly(), { lines: [tea] }),
  'enums': closed(z.object({ size: z.enum(Size), level: z.enum(Level) }), { size: Size.Large, level: Level.Low }),
  'a tolerant enum': closed(z.object({ plan: z.enum(['basic', 'other']).catch('other') }), { plan: 'basic' }),
  'a branded id': closed(z.object({ id: z.uuid().brand<'Id'>() }), { id: randomUUID() as never }),
  'a decimal as text': closed(z.object({ net: z.string() }), { net: '1.10' }),
  'a decimal': closed(z.object({ net: decimal }), { net: new Decimal('1.10') }),
  'a 64-bit integer': closed(z.object({ small: long, large: long }), { small: 1n, large: 2n ** 62n + 1n }),
  'a time as text': closed(z.object({ at: isoTime, day: z.iso.date() }), { at, day: '2026-03-31' }),
  'a Date': closed(z.object({ at: date, until: date.optional() }), { at: new Date(at) }),
  'a coerced Date': closed(z.object({ at: z.coerce.date() }), { at: new Date() }),
  'a zoned time': closed(z.object({ at: zoned }), { at: zoned.decode(at) }),
  'constant defaults':
    closed(z.object({ n: z.int().default(0), tags: z.array(z.string()).default([]) }), { n: 0, tags: [] }),
  'a generated id': closed(z.object({ id: z.uuid().default(randomUUID) }), { id: randomUUID() }),
  'a generated time': closed(z.object({ at: date.default(() => new Date()) }), { at: new Date() }),
  'validators that normalize':
    closed(z.object({ email: z.string().trim().toLowerCase() }), { email: 'ada@example.com' }),
  'a refinement': closed(line.refine(({ cents }) => cents >= 0), tea),
  'nested lists': closed(z.object({ rows: z.array(z.array(line)) }), { rows: [[tea, tea], []] }),
  'a list at the top': closed(z.array(line), [tea]),
  'a tuple': closed(z.object({ pair: z.tuple([z.int(), line]) }), { pair: [1, tea] }),
  'a record of objects': closed(z.object({ by: z.record(z.string(), line) }), { by: { 'ada@example.com': tea } }),
  'a record of times': open(z.record(z.string(), z.coerce.date()), { sent: new Date(at) }),
  'a record with fixed keys': closed(z.record(z.enum(['net', 'tax']), z.int()), { net: 1, tax: 0 }),
  'a Map as an object': closed(z.codec(z.record(z.string(), line), z.map(z.string(), line), {
    decode: (stored) => new Map(Object.entries(stored)),
    encode: (map) => Object.fromEntries(map),
  }), new Map([['a', tea]])),
  'a Map as entries': open<Map<number, object>>({
    decode: (entries) => new Map(entries as [number, object][]),
    encode: (map) => [...map],
  }, new Map([[2, tea], [1, tea]])),
  'a Set': closed(z.object({
    labels: z.codec(z.array(z.string()), z.set(z.string()), {
      decode: (all) => new Set(all),
      encode: (set) => [...set].sort(),
    }),
  }), { labels: new Set(['b', 'a']) }),
  'bytes': closed(z.object({
    photo: z.codec(z.base64(), z.instanceof(Buffer), {
      decode: (text) => Buffer.from(text, 'base64'),
      encode: (bytes) => bytes.toString('base64'),
    }),
  }), { photo: Buffer.from([0, 255]) }),
  'a URL': closed(z.object({
    page: z.codec(z.url(), z.instanceof(URL), { decode: (s) => new URL(s), encode: (url) => url.href }),
  }), { page: new URL('https://example.com/a') }),
  'a union': closed(z.object({ by: z.union([card, cash]) }), { by: { kind: 'cash', change: 0 } }),
  'a discriminated union': closed(z.discriminatedUnion('kind', [card, cash]), { kind: 'card', last4: '1234' }),
  'a union beside a class': closed(z.object({ by: z.union([card, cash]), paid: money, at: date }), {
    by: { kind: 'cash', change: 0 },
    paid: new Money(0, 'EUR'),
    at: new Date(at),
  }),
  'a recursive type': closed(category, { name: 'a', children: [{ name: 'b', children: [] }] }),
  'a lazy type': closed(term, { sum: [1, { sum: [2] }] }),
  'any JSON': open(z.json(), { a: [{ b: null }] }),
  'aliases': closed(z.codec(z.object({ unit_price: z.int() }), z.object({ price: z.int().default(0) }), {
    decode: (stored) => ({ price: stored.unit_price }),
    encode: ({ price = 0 }) => ({ unit_price: price }),
  }), { price: 0 }),
  'aliases by a rule': closed<z.output<typeof hold>>({
    decode: (stored) => hold.parse(renamed(stored, (key) => key.replace(/_(.)/g, (_, c: string) => c.toUpperCase()))),
    encode: (data) => renamed(data, (key) => key.replace(/[A-Z]/g, (c) => `_${c.toLowerCase()}`)),
  }, { graceMillis: 5, isPaid: false }),
  'a class with a getter': closed({ decode: moneyOf }, new Money(500, 'EUR')),
  'a subclass': closed({ decode: (m) => new Refund((m as Money).cents, (m as Money).currency) }, new Refund(5, 'EUR')),
  'a class with a private field': closed({ decode: (w) => new Weight((w as { grams: number }).grams) }, new Weight(5)),
  'classes in a list':
    closed(z.object({ parts: z.array(money) }), { parts: [new Money(1, 'EUR'), new Money(2, 'USD')] }),
  'a field that the encoder computes': closed<Money>({
    decode: moneyOf,
    encode: (m) => ({ ...m, shown: `${m.euros} ${m.currency}` }),
  }, new Money(110, 'EUR')),
  'a field that the decoder computes': closed({
    decode: (stored) => ({ ...line.parse(stored), isFree: (stored as typeof tea).cents === 0 }),
    encode: ({ sku, cents }: typeof tea & { isFree: boolean }) => ({ sku, cents }),
  }, { ...tea, isFree: true }),
  'a decoder with spread syntax': open({
    decode: (stored) => ({ ...(stored as object), at: new Date((stored as { at: string }).at) }),
  }, { at: new Date(at) }),
  'no codec': open(json<{ lines: (typeof tea)[] }>(), { lines: [tea] }),
};

function objectsIn(value: unknown): Record<string, unknown>[] {
  if (typeof value !== 'object' || value === null) return [];
  const inner = Object.values(value).flatMap(objectsIn);
  return Array.isArray(value) ? inner : [value as Record<string, unknown>, ...inner];
}

for (const [name, { codec, data, isOpen }] of Object.entries(corpus)) {
  test(name, () => {
    const type = eventType('Sampled', codec);
    const e = given(type.new('s', data))[0]!;
    assert.deepEqual(given(type.new('s', type.read(e)))[0]!.payload, e.payload);
    for (const owner of objectsIn(e.data)) {
      for (const value of isOpen ? [7] : [7, 0, '', false, [], {}]) {
        owner.surplus = value;
        if (isOpen) assert.match(inspect(type.read(e), { depth: null }), /surplus/);
        else assert.throws(() => type.read(e), Unreadable, inspect(e.data, { depth: null }));
      }
      delete owner.surplus;
    }
  });
}

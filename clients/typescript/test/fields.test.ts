// Which stored fields count as read, and which values as stored, where a codec or an upcaster is code of the program.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { eventType, json, Unreadable, type Codec, type EventTypeOptions } from 'sierradb';
import { given } from 'sierradb/testing';
import { z } from 'zod';

type Fields = Record<string, number>;

const stored = (data: unknown, metadata?: unknown) => given({ stream: 's', name: 'Paid', data, metadata })[0]!;

/** The field that makes an event unreadable. */
function faultOf<T>(codec: Codec<T>, data: unknown, options: EventTypeOptions<T> = {}, metadata?: unknown): string {
  try {
    eventType('Paid', codec, options as never).read(stored(data, metadata));
    return '';
  } catch (e) {
    assert.ok(e instanceof Unreadable);
    return /(has|new value in) the field [\w?]+/.exec(e.message)?.[0] ?? e.message;
  }
}

test('a stored value does not become its default, however many events were right', () => {
  const values = [
    [0, 500], [1, 0], [true, false], ['EUR', 'USD'], [null, 500], [[], ['a']], [['a'], []], [null, { net: 1 }],
  ];
  for (const [usual, other] of values) {
    const type = eventType('Paid', {
      encode: (all: unknown[]) => all.map((credit) => ({ creditCents: credit })),
      decode: (lines) => (lines as { credit?: unknown }[]).map((line) => line.credit ?? usual),
    });
    for (let i = 0; i < 300; i++) type.read(stored([{ creditCents: usual }]));
    assert.throws(() => type.read(stored([{ creditCents: other }])), /has the field creditCents,/);
  }
});

test('an upcaster reads what it asks for, and what its result depends on', () => {
  const known = z.object({ cents: z.int() });
  const upcasters: [(old: Fields) => object, boolean][] = [
    [(old) => ({ cents: old.cents, fee: 0 }), false],
    [(old) => ({ ...old, fee: 0 }), false],
    [(old) => known.parse({ ...old }), false],
    [(old) => known.parse(structuredClone(old)), false],
    [(old) => ({ fee: 0, ...old }), true],
    [(old) => ({ nested: structuredClone(old) }), true],
    [(old) => ({ ...old, fee: old.fee! * 100 }), true],
    [(old) => ({ cents: old.cents, isHigh: old.fee === 99 }), true],
    [(old) => ({ highest: Math.max(...Object.values(old)) }), true],
    [(old) => Object.entries(old).map(([kind, cents]) => ({ kind, cents })), true],
  ];
  for (const [upcast, reads] of upcasters) {
    const fault = faultOf(json<object>(), { cents: 100, fee: 10 }, { schema: 2, upcasters: { 1: upcast } });
    assert.equal(fault, reads ? '' : 'has the field fee', String(upcast));
  }
});

test('a field that an upcaster passes on must be known, skippable or null', () => {
  const codec = z.object({ cents: z.int(), fee: z.int() });
  const options = { schema: 2, upcasters: { 1: (old: { cents: number }) => ({ ...old, fee: 0 }) } };
  assert.equal(faultOf(codec, { cents: 1, note: 'a' }, options), 'has the field note');
  assert.equal(faultOf(codec, { cents: 1, note: 'a' }, options, { $skippable: ['note'] }), '');
  assert.equal(faultOf(codec, { cents: 1, note: null }, options), '');
});

test('code that changes its input changes neither the event nor the check', () => {
  const upcast = (old: Fields) => {
    old.cents = old.euros! * 100;
    delete old.euros;
    return old;
  };
  const type = eventType('Paid', json<Fields>(), { schema: 2, upcasters: { 1: upcast } });
  const e = stored({ euros: 5 });
  assert.deepEqual([type.read(e), type.read(e), e.data], [{ cents: 500 }, { cents: 500 }, { euros: 5 }]);
});

test('a field of another option of a union is not read', () => {
  const union = z.union([z.object({ kind: z.literal('card'), fee: z.int() }), z.object({ kind: z.literal('cash') })]);
  for (const codec of [union, union.transform((paid) => ({ paid }))] as Codec<unknown>[]) {
    assert.equal(faultOf(codec, { kind: 'card', fee: 1 }), '');
    assert.equal(faultOf(codec, { kind: 'cash', fee: 1 }), 'has the field fee');
  }
});

test('a strict object passes over a skippable field', () => {
  const codec = z.object({ lines: z.array(z.strictObject({ cents: z.int() })) });
  assert.equal(faultOf(codec, { lines: [{ cents: 1, note: 'a' }] }), 'has the field note');
  assert.equal(faultOf(codec, { lines: [{ cents: 1, note: 'a' }] }, {}, { $skippable: ['note'] }), '');
});

test('a strict object passes over a skippable field behind code of the program, which runs on the stored JSON', () => {
  const strict = z.strictObject({ cents: z.int().default(0) });
  const inPlace = (old: Fields) => Object.assign(old, { cents: old.cents! * 100 });
  const renaming = (old: Fields) => ({ ...old, cents: old.note });
  const types = [
    eventType('Paid', { decode: (old) => strict.parse(inPlace(old as Fields)) }),
    eventType('Paid', z.preprocess(renaming, strict)),
    eventType('Paid', strict, { schema: 2, upcasters: { 1: inPlace } }),
    eventType('Paid', strict, { schema: 2, upcasters: { 1: (old) => inPlace(strict.parse(old)) } }),
  ];
  for (const type of types) {
    assert.deepEqual(type.read(stored({ cents: 1, note: 100 }, { $skippable: ['note'] })), { cents: 100 });
    assert.throws(() => type.read(stored({ cents: 1, note: 100 })), /has the field note/);
  }
});

test('a decoder that converts a time is called once, also behind an upcaster', () => {
  let calls = 0;
  const decode = (data: unknown) => {
    calls++;
    return { at: new Date((data as { at: string }).at) };
  };
  const at = '2026-03-31T23:30:00-04:00';
  assert.deepEqual([faultOf({ decode }, { at }), calls], ['', 1]);
  const upcasters = { 1: (old: { time: string }) => ({ at: new Date(old.time) }) };
  assert.deepEqual([faultOf({ decode }, { time: at }, { schema: 2, upcasters }), calls], ['', 2]);
});

test('a name that every object inherits is no known field', () => {
  for (const key of ['constructor', 'toString', '__proto__']) {
    assert.equal(faultOf(z.object({}), Buffer.from(`{"${key}":{}}`)), `has the field ${key}`);
  }
});

test('an object that the code never looks at is not read, although it reads another with the same keys', () => {
  const first = { decode: (lines: unknown) => ({ total: (lines as Fields[])[0]!.cents }) };
  assert.equal(faultOf(first, [{ cents: 1 }]), '');
  assert.equal(faultOf(first, [{ cents: 1 }, { cents: 2 }]), 'has the field cents');
  assert.equal(faultOf({ decode: (seats) => Object.keys(seats as object).length }, { a: 1, b: 2 }), '');
  assert.equal(faultOf({ decode: (paid) => 'card' in (paid as object) }, { card: 1 }), '');
});

test('a codec may sort a long list, with few further calls', () => {
  let calls = 0;
  const lines = Array.from({ length: 500 }, (_, n) => ({ n }));
  const decode = (all: unknown) => {
    calls++;
    return (all as Fields[]).map((line) => ({ ...line })).map(({ n }) => ({ seat: n })).reverse();
  };
  assert.deepEqual([faultOf({ decode }, lines), calls < 5], ['', true]);
});

test('a default that differs between reads makes the events unreadable that lack the field', () => {
  const generated: [z.ZodType, unknown][] = [
    [z.string().default(randomUUID), 'a'],
    [z.coerce.date().default(() => new Date()), 5],
    [z.number().default(Date.now), Date.now()],
    [z.string().prefault(() => new Date().toISOString()), 'a'],
    [z.string().nullish().transform((id) => id ?? randomUUID()), 'a'],
    [z.string().default('').transform((id) => id || randomUUID()), 'a'],
    [z.string().prefault('').transform((id) => id || randomUUID()), 'a'],
    [z.string().transform((id) => id || randomUUID()).prefault(''), 'a'],
    [z.string().default('').overwrite((id) => id || randomUUID()), 'a'],
    [z.string().overwrite((id) => id || randomUUID()).prefault(''), 'a'],
  ];
  for (const [extra, value] of generated) {
    const codec = z.object({ lines: z.array(z.object({ extra })) });
    assert.equal(faultOf(codec, { lines: [{ extra: value }] }), '');
    for (let i = 0; i < 20; i++) {
      assert.equal(faultOf(codec, { lines: [{}] }, { unread: '*' }), 'new value in the field extra');
    }
  }
  assert.equal(faultOf(z.object({ tags: z.array(z.string()).default(() => ['none']) }), {}), '');
  const upcasters = { 1: (old: { id?: string }) => ({ id: old.id ?? randomUUID() }) };
  assert.equal(faultOf(z.object({ id: z.string() }), { id: 'a' }, { schema: 2, upcasters }), '');
  assert.equal(faultOf(z.object({ id: z.string() }), {}, { schema: 2, upcasters }), 'new value in the field id');
});

test('a catch replaces no stored value, unless the field is unread or skippable', () => {
  const plan = z.enum(['basic', 'other']).catch('other');
  const replaced: [z.ZodType, unknown][] = [
    [plan, 'secret'],
    [plan.transform((name) => name.length), 'secret'],
    [z.array(plan), ['basic', 'secret']],
    [z.record(z.string(), plan), { secret: 'new' }],
    [z.object({}).catchall(z.array(plan)), { secret: ['new'] }],
    [z.int().optional().catch(undefined), 'secret'],
    [z.coerce.number().catch(() => 0), 'secret'],
    [z.object({ cents: z.int() }).catch({ cents: 0 }), { cents: 'secret' }],
    [z.array(z.object({ cents: z.int() })).catch([]), [{ cents: 1 }, { cents: 1.5 }]],
  ];
  for (const [extra, value] of replaced) {
    const plain = z.object({ lines: z.array(z.object({ extra })) });
    const data = { lines: [{ extra: value }] };
    for (const codec of [plain, plain.transform(({ lines }) => ({ all: lines }))] as Codec<unknown>[]) {
      assert.match(faultOf(codec, data), /has a value in the field extra that a catch of its schema would replace/);
      assert.doesNotMatch(faultOf(codec, data), /secret/);
      assert.equal(faultOf(codec, data, { unread: ['extra'] }), '');
      assert.equal(faultOf(codec, data, {}, { $skippable: ['extra'] }), '');
    }
  }
  assert.match(faultOf(z.object({ plan }), { plan: 'new', data: 1 }, { unread: ['data'] }), /field plan that a catch/);
  assert.equal(plan.parse('secret'), 'other');
});

test('a catch behind a conversion replaces no stored value, but may fill a gap', () => {
  const schemas = [
    z.string().trim().max(3).catch(''),
    z.string().toUpperCase().pipe(z.enum(['BASIC']).catch('BASIC')),
    z.preprocess(Number, z.number().catch(0)),
    z.preprocess(Number, z.number().catch(0)).transform((euros) => euros * 100),
    z.string().trim().max(3).catch('').transform((text) => text.toUpperCase()),
  ];
  for (const extra of schemas) {
    const plain = z.object({ lines: z.array(z.object({ extra })) });
    const data = { lines: [{ extra: ' secret' }] };
    for (const codec of [plain, plain.transform(({ lines }) => ({ all: lines }))] as Codec<unknown>[]) {
      assert.match(faultOf(codec, data), /has a value in the field extra that a catch of its schema would replace/);
      assert.equal(faultOf(codec, data, { unread: ['extra'] }), '');
    }
  }
  const euros = z.preprocess(Number, z.number().catch(0));
  for (const cents of [euros, euros.transform((n) => n * 100)]) {
    const line = z.object({ cents, fee: cents });
    for (const codec of [line, z.union([z.string(), line])]) assert.equal(faultOf(codec, { fee: '5' }), '');
  }
});

test('a catch between two conversions counts in the option of a union that fits, and in no other', () => {
  const cents = z.preprocess(Number, z.number().catch(0)).transform((euros) => euros * 100);
  const line = z.object({ cents });
  const checked = z.union([z.nan(), z.int()]).refine(Number.isInteger);
  const asText = z.object({ cents: z.string() });
  const tree: z.ZodType = z.union([z.string(), z.object({ cents, parts: z.array(z.lazy(() => tree)).optional() })]);
  const codecs = [
    z.union([z.string(), line]),
    z.union([line, asText]),
    z.union([z.union([line, z.null()]), asText]),
    z.union([line, asText]).catch({ cents: 0 }),
    z.xor([z.string(), line]),
    z.object({ cents: z.union([cents, z.string()]) }),
    z.object({ cents: z.union([cents]) }),
    z.object({ cents: z.preprocess(Number, checked.catch(0)).transform(String) }),
    tree,
  ] as Codec<unknown>[];
  for (const codec of codecs) {
    assert.match(faultOf(codec, { cents: 'secret' }), /field cents that a catch/);
    assert.equal(faultOf(codec, { cents: 'secret' }, { unread: ['cents'] }), '');
    assert.equal(faultOf(codec, { cents: '5' }), '');
  }
  assert.match(faultOf(tree, { cents: '5', parts: ['a', { cents: 'secret' }] }), /field cents that a catch/);
  const upper = z.object({ cents: z.string().toUpperCase(), v: z.int() });
  const versions = z.union([z.object({ cents, v: z.int().max(1) }), upper]);
  assert.equal(faultOf(versions, { cents: 'free', v: 2 }), '');
  assert.match(faultOf(versions, { cents: 'free', v: 1 }), /field cents that a catch/);
});

test('a check of the whole object does not count against the catch of an unread field', () => {
  const user = z.object({ id: z.string(), mail: z.email().catch('') }).refine(({ mail }) => mail !== 'n/a');
  for (const codec of [user, user.catch({ id: '', mail: '' })]) {
    assert.equal(faultOf(codec, { id: '1', mail: 'n/a' }, { unread: ['mail'] }), '');
    assert.match(faultOf(codec, { id: '1', mail: 'n/a' }), /field mail that a catch/);
  }
});

test('the catch of an unread field does not count against another field with the same value', () => {
  const rank = z.int().positive().catch(1);
  const renaming = (fee: z.ZodType) => z.object({ rank, fee }).transform((old) => ({ rank: old.rank, cents: old.fee }));
  assert.equal(faultOf(renaming(z.int()), { rank: 0, fee: 0 }, { unread: ['rank'] }), '');
  assert.match(faultOf(renaming(rank), { rank: 0, fee: 0 }, { unread: ['rank'] }), /field fee that a catch/);
  const required = z.object({ note: z.string(), rank });
  assert.match(faultOf(required, { note: '', rank: 0 }, { unread: ['note'] }), /field rank that a catch/);
  const whole = z.object({ line: z.object({ note: z.int().optional(), fee: z.int() }).catch({ fee: 0 }) });
  assert.match(faultOf(whole, { line: { note: '', fee: 5 } }, { unread: ['note'] }), /field line that a catch/);
});

test('a catch may fill a gap, keep the value, or belong to another option of a union', () => {
  const plan = z.enum(['basic', 'other']).catch('other');
  const codec = z.object({ plan, at: z.coerce.date() });
  for (const value of ['basic', 'other', null, undefined]) assert.equal(faultOf(codec, { plan: value, at: 5 }), '');
  assert.equal(faultOf(z.object({ plan: z.string().catch(({ input }) => String(input)) }), { plan: 5 }), '');
  const union = z.union([z.object({ plan, v: z.literal(1) }), z.object({ plan: z.int(), at: z.coerce.date() })]);
  assert.equal(faultOf(union, { plan: 7, at: 5 }), '');
});

test('a derived time is no default, even if it is the present millisecond', (t) => {
  const now = Date.UTC(2026, 2, 31, 21, 30);
  t.mock.method(Date, 'now', () => now);
  assert.equal(faultOf({ decode: (data) => ({ ...(data as object), end: new Date(now) }) }, { minutes: 30 }), '');
});

test('an omission or a change is refused, unless the type declares it', () => {
  class Login {
    constructor(readonly user: string, readonly token?: string) {}
  }
  const masking = {
    encode: (all: Login[]) => all.map(({ user }) => user),
    decode: (all: unknown) => (all as string[]).map((user) => new Login(user)),
  };
  const lowering = z.object({ logins: z.array(z.object({ token: z.string().toLowerCase() })) });
  const cases: [Codec<unknown>, unknown][] = [
    [masking, [new Login('ada', 'secret')]],
    [z.object({ user: z.string() }), { user: 'ada', token: 'secret' }],
    [lowering, { logins: [{ token: 'SECRET' }] }],
  ];
  for (const [codec, data] of cases) {
    assert.throws(() => eventType('Paid', codec).new('s', data), /token does not come back.*unstored$/);
    assert.doesNotThrow(() => eventType('Paid', codec, { unstored: ['token'] }).new('s', data));
  }
});

test('a codec that loses a private field is refused', () => {
  class Money {
    readonly #cents: number;
    constructor(cents: number) {
      this.#cents = cents;
    }
    get cents(): number {
      return this.#cents;
    }
  }
  const type = eventType('Paid', {
    encode: (money: Money) => Math.floor(money.cents / 100),
    decode: (euros) => new Money(Number(euros) * 100),
  });
  assert.equal(type.new('s', new Money(500)).data, 5);
  assert.throws(() => type.new('s', new Money(550)), /would not be stored whole/);
});

test('a codec that loses a private field is refused if only toJSON shows that field', () => {
  class Weight {
    readonly #grams: number;
    constructor(grams: number) {
      this.#grams = grams;
    }
    toJSON(): number {
      return this.#grams;
    }
  }
  const type = eventType('Paid', {
    encode: (weight: Weight) => Math.round(weight.toJSON()),
    decode: (grams) => new Weight(Number(grams)),
  });
  assert.equal(type.new('s', new Weight(5)).data, 5);
  assert.throws(() => type.new('s', new Weight(5.5)), /would not be stored whole/);
});

test("a logger does not print a codec's error", () => {
  const type = eventType('Paid', { decode: (data) => assert.fail(JSON.stringify(data)) });
  const isHidden = (e: Error & { codecError: Error }) =>
    !inspect(e, { showHidden: true, depth: null }).includes('secret') && e.codecError.message.includes('secret');
  assert.throws(() => type.read(stored('secret')), isHidden);
  assert.throws(() => type.new('s', 'secret' as never), isHidden);
});

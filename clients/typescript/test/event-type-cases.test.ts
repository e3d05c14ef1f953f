// clients/cases/event-types.json, which clients/cases/README.md explains.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { eventType, evolver, Forgotten, ignore, ignoreOthers, on, projection, Unreadable, worker } from 'sierradb';
import type { Case, Event, EventType, Leased, New } from 'sierradb';
import { given } from 'sierradb/testing';
import { z } from 'zod';
import { warningsOf } from './server.js';

const int64 = z.codec(z.union([z.int(), z.bigint()]), z.bigint(), { decode: BigInt, encode: (n) => n }); // as in the README

type Stored = { event?: string; payload: string; metadata?: string };
type Notice = 'on' | 'ignore' | 'none';
type Cases = {
  read: (Stored & { name: string; type: string; gives?: string })[];
  unknown: (Stored & { name: string; unread?: string[]; field?: string })[];
  new: { name: string; type: string; value: string; payloads?: string[]; metadata?: string; stored?: string; tags?: string[]; refused?: boolean }[];
  readers: (Stored & { name: string; forgotten: Notice; evolver: string; worker: string; projection: string })[];
  names: { forgotten: Notice; names: string[]; filter: string[] }[];
};

const cases = JSON.parse(readFileSync('../cases/event-types.json', 'utf8')) as Cases;

const time = z.codec(z.iso.datetime({ offset: true }), z.date(), { decode: (text) => new Date(text), encode: (date) => date.toISOString() });
const Paid = eventType('Paid', z.object({ cents: z.int() }), {
  schema: 2,
  upcasters: { 1: (old: { euros: number }) => ({ cents: old.euros * 100 }), 3: (next: { mills: number }) => ({ cents: next.mills / 10 }) },
});
const note = z.object({ note: z.string().nullish() });
const Noted = eventType('Noted', note);
const Tipped = eventType('Tipped', z.object({ cents: z.int(), tip: z.int(), fee: z.int() }), {
  schema: 2,
  skippable: ['tip', 'fee'],
});

/** A type whose data is written as a text. */
const asText = <T>(type: EventType<T>, parse: (text: string) => T, print: (data: T) => unknown) => ({
  make: (text: string): New => type.new('s', parse(text)),
  read: (e: Event): string => String(print(type.read(e))),
});

const types: Record<string, ReturnType<typeof asText>> = {
  Paid: asText(Paid, (text) => ({ cents: Number(text) }), (data) => data.cents),
  Noted: asText(Noted, (note) => ({ note: note === 'none' ? undefined : note }), (data) => data.note ?? 'none'),
  Remarked: asText(
    eventType('Remarked', note, { skippable: ['note'] }),
    (text) => ({ note: text }),
    (data) => data.note ?? 'none',
  ),
  Tipped: asText(Tipped, (text) => {
    const [cents = 0, tip = 0, fee = 0] = text.split('+').map(Number);
    return { cents, tip, fee };
  }, ({ cents, tip, fee }) => [cents, tip, fee].join('+')),
  Billed: asText(
    eventType('Billed', z.object({ lines: z.array(z.object({ cents: z.int() })) })),
    (text) => ({ lines: text.split('+').filter(Boolean).map((cents) => ({ cents: Number(cents) })) }),
    (data) => data.lines.map((line) => line.cents).join('+'),
  ),
  Timed: asText(eventType('Timed', z.object({ at: time })), (text) => ({ at: new Date(Number(text)) }), (data) => data.at.getTime()),
  Priced: asText(eventType('Priced', z.object({ amount: z.string().regex(/^-?\d+(\.\d+)?$/) })), (amount) => ({ amount }), (data) => data.amount),
  Counted: asText(eventType('Counted', z.object({ count: int64 })), (text) => ({ count: BigInt(text) }), (data) => data.count),
  Joined: asText(
    eventType('Joined', z.object({ id: z.uuid() }), { tags: (data) => [`member:${data.id}`] }),
    (id) => ({ id }),
    (data) => data.id.toLowerCase(),
  ),
};

const stored = (name: string, { event = name, payload, metadata = '' }: Stored): Event =>
  given({ stream: 's', name: event, data: Buffer.from(payload), metadata: Buffer.from(metadata) })[0]!;

function outcomeOf(read: () => unknown): unknown {
  try {
    return read() ?? 'skipped';
  } catch (e) {
    assert.ok(!inspect(e, { showHidden: true }).includes('secret'), String(e));
    if (e instanceof Unreadable) return 'unreadable';
    if (e instanceof TypeError && e.message.includes('ignore(Forgotten)')) return 'refused';
    throw e;
  }
}

function casesOf<Context>(notice: Notice): Case<Context, string>[] {
  const notices = { on: [on(Forgotten, () => 'forgotten')], ignore: [ignore(Forgotten)], none: [] };
  return [on(Paid, (_, e) => String(e.data.cents)), ignore(Noted), ...notices[notice]];
}

test('read', () => {
  for (const c of cases.read) assert.equal(outcomeOf(() => types[c.type]!.read(stored(c.type, c))), c.gives ?? 'unreadable', c.name);
});

test('unknown', (t) => {
  const warnings = warningsOf(t);
  const line = z.object({ cents: z.int() });
  for (const c of cases.unknown) {
    const offer = z.object({ lines: z.array(line), prices: z.record(z.string(), line), note: z.string().nullish() });
    for (const later of [{}, { schema: 2, upcasters: { 1: (old: unknown) => offer.parse(old) } }]) {
      const type = eventType('Offered', offer, { unread: c.unread?.includes('*') ? '*' : c.unread, ...later });
      const read = (event: Stored) => () => type.read(stored('Offered', event));
      read({ payload: '{"lines":[],"prices":{}}' })();
      const refusal = (e: Error) => e instanceof Unreadable && !e.message.includes('secret') &&
        e.message.includes(`has the field ${c.field},`) && /unread.*skippable/.test(e.message);
      for (let i = 0; i < 2; i++) {
        if (c.field) assert.throws(read(c), refusal, c.name);
        else assert.doesNotThrow(read(c), c.name);
      }
      if (!c.field && c.metadata?.includes('"$skippable":[')) {
        assert.throws(read({ payload: c.payload }), Unreadable, c.name);
      }
    }
  }
  assert.deepEqual(warnings, []);
});

test('new', () => {
  const parsed = (text = ''): unknown => text && JSON.parse(text);
  for (const c of cases.new) {
    const type = types[c.type]!;
    const store = () => given({ ...type.make(c.value), ...(c.metadata && { metadata: parsed(c.metadata) }) })[0]!;
    if (c.refused) {
      assert.throws(store, (e) => e instanceof TypeError && !e.message.includes('secret'), c.name);
      continue;
    }
    const e = store();
    assert.ok(c.payloads!.includes(e.payload.toString()), `${c.name}: ${e.payload.toString()}`);
    assert.deepEqual([parsed(e.rawMetadata.toString()), e.tags], [parsed(c.stored), c.tags], c.name);
    for (const payload of c.payloads!) assert.equal(type.read(stored(c.type, { payload, metadata: c.stored })), c.value, c.name);
  }
});

test('readers', () => {
  for (const c of cases.readers) {
    const e = stored('', c);
    assert.deepEqual([
      outcomeOf(() => evolver<string>(...casesOf(c.forgotten))('skipped', e)),
      outcomeOf(() => worker(...casesOf(c.forgotten))(e as Leased)),
      outcomeOf(() => projection([], ...casesOf(c.forgotten)).apply('a transaction', e)),
    ], [c.evolver, c.worker, c.projection], c.name);
  }
});

test('names', () => {
  for (const { forgotten, names, filter } of cases.names) {
    assert.deepEqual(worker(...casesOf(forgotten)).names, names);
    const { query } = projection([], ignoreOthers(), ...casesOf(forgotten));
    assert.deepEqual(query.items!.flatMap((item) => item.names).sort(), filter);
  }
});

// Ordinary event types and states in JavaScript. README.md describes the arguments and the output. The client's folder
// comes before the other arguments.
const { Decimal } = require('decimal.js');
const { DateTime } = require('luxon');
const { z } = require('zod');
const { Aggregate, SierraDB, eventType, json } = require(process.argv[2]);

const at = '2026-03-31T23:30:00.000-04:00';
const time = z.iso.datetime({ offset: true });
const date = z.codec(time, z.date(), { decode: (s) => new Date(s), encode: (d) => d.toISOString() });
const long = z.codec(z.union([z.int(), z.bigint()]), z.bigint(), { decode: BigInt, encode: (n) => n });
const decimal = z.codec(z.string(), z.instanceof(Decimal), { decode: (s) => new Decimal(s), encode: (d) => d.toFixed() });
const zoned = { decode: (s) => DateTime.fromISO(s, { setZone: true }), encode: (t) => t.toISO() };
const asEntries = { decode: (entries) => new Map(entries), encode: (map) => [...map] };
const sorted = { decode: (names) => new Set(names), encode: (set) => [...set].sort() };

class Money {
  constructor(cents, currency) {
    this.cents = cents;
    this.currency = currency;
  }
}

const line = z.object({ sku: z.string(), size: z.enum(['small', 'large']), note: z.string().nullish() });
const events = {
  Plain: [json(), { names: ['tea é'], note: undefined, zero: -0 }],
  Ordered: [z.object({ at: date, count: long, lines: z.array(line) }), { at: new Date(at), count: 2n ** 62n, lines: [{ sku: 'tea', size: 'small' }] }],
  Priced: [z.object({ net: decimal }), { net: new Decimal('12.30') }],
  Zoned: [zoned, zoned.decode(at)],
  WithClass: [{ decode: (m) => new Money(m.cents, m.currency) }, new Money(500, 'EUR')],
  Mapped: [asEntries, new Map([[2, { seat: 'a' }], [1, { seat: 'b' }]])],
  Sorted: [sorted, new Set(['b', 'a'])],
  WithoutCodec: [json(), { at: new Date(at) }],
};
const states = {
  JsonState: [{ names: [] }, undefined, ({ names }) => ({ names: [...names, 'tea'] })],
  TimeState: [{ sum: 0n, last: new Date(0) }, z.object({ sum: long, last: date }), ({ sum }) => ({ sum: sum + 5n, last: new Date(at) })],
  DecimalState: [{ billed: null }, z.object({ billed: decimal.nullable() }), ({ billed }) => ({ billed: new Decimal('1.10').plus(billed ?? 0) })],
  MapState: [new Map(), asEntries, (map) => map.set(9 - map.size, [])],
  SetState: [new Set(), sorted, (set) => set.add(`name-${9 - set.size}`)],
};
let evolved = 0;

function aggregateOf(name) {
  const [initial, codec, step] = states[name];
  const evolve = (state) => {
    evolved++;
    return step(state);
  };
  return new Aggregate({ initial, evolve, snapshot: { revision: `${name}-1`, every: 2, codec } });
}

/** A text with the classes and the values, but not with the order of a Set. */
function shown(value) {
  if (typeof value !== 'object' || value === null) return String(value);
  if (value instanceof Set) return `Set(${[...value].sort().join()})`;
  const parts = value.toJSON ? value.toJSON() : [...(value instanceof Map ? value : Object.entries(value))].map(([key, part]) => `${key}=${shown(part)}`);
  return `${value.constructor.name}(${String(parts)})`;
}

async function write(db) {
  for (const [name, [codec, data]] of Object.entries(events)) {
    try {
      await db.commit([eventType(name, codec).new(name, data)]);
    } catch (error) {
      if (!(error instanceof TypeError)) throw error;
      console.log('refused', name);
    }
  }
  for (const stream of Object.keys(states)) {
    for (let i = 0; i < 3; i++) await db.decideStream(stream, () => [{ stream, name: 'Added' }], { aggregate: aggregateOf(stream) });
  }
}

async function read(db) {
  for (const [name, [codec]] of Object.entries(events)) {
    for await (const e of db.read(name)) console.log('value', name, shown(eventType(name, codec).read(e)));
  }
  for (const name of Object.keys(states)) {
    evolved = 0;
    console.log('value', name, shown((await db.load(name, aggregateOf(name))).state));
    console.log('evolved', name, evolved);
  }
}

const client = new SierraDB(process.argv[3]);
void { write, read }[process.argv[4]](client).finally(() => client.close());

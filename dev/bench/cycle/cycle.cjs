// The application of main.go for the TypeScript client. Without BENCH_URL, it only loads its packages.
const { randomUUID } = require('node:crypto');
const { createInterface } = require('node:readline');
const { Client } = require('pg');
const { Aggregate, eventType, evolver, on, SierraDB } = require('sierradb');
const { z } = require('zod');

const load = 'SELECT position, id, stream, version, name, time, payload FROM events WHERE stream = $1 ORDER BY version';
const insert = 'INSERT INTO events (id, stream, version, name, payload) VALUES ($1, $2, $3, $4, $5)';
const order = { currency: 'EUR', note: 'x'.repeat(200) };

/** @typedef {(stream: string) => Promise<number>} Cycle */

/** @typedef {{ aggregate: import('sierradb').Aggregate<number>, record: (stream: string) => import('sierradb').New }} Domain */

/** @type {() => Domain} */
const untyped = () => ({
  aggregate: new Aggregate({ initial: 0, evolve: (count, e) => count + Number(e.data.currency === 'EUR') }),
  record: (stream) => ({ stream, name: 'Recorded', data: order }),
});

/** @type {() => Domain} */
function typed() {
  const unread = ['correlation_id', 'customer', 'items', 'channel', 'version'];
  const Recorded = eventType('Recorded', z.object({ currency: z.string(), note: z.string() }), { unread });
  return {
    aggregate: new Aggregate({ initial: 0, evolve: evolver(on(Recorded, (count, e) => count + Number(e.data.currency === 'EUR'))) }),
    record: (stream) => Recorded.new(stream, order),
  };
}

/** @type {(url: string) => Cycle} */
function withSierra(url) {
  const db = new SierraDB(url);
  const { aggregate, record } = process.env.BENCH_TYPED ? typed() : untyped();
  return async (stream) => {
    let count = 0;
    await db.decideStream(stream, (state) => {
      count = state;
      return [record(stream)];
    }, { aggregate });
    return count;
  };
}

/** @type {(url: string) => Promise<Cycle>} */
async function withPostgres(url) {
  const db = new Client(url);
  await db.connect();
  return async (stream) => {
    const { rows } = await db.query({ name: 'load', text: load, values: [stream] });
    const count = rows.reduce((sum, row) => sum + Number(row.payload.currency === 'EUR'), 0);
    await db.query({ name: 'insert', text: insert, values: [randomUUID(), stream, rows.length, 'Recorded', order] });
    return count;
  };
}

/** @param {string} url */
async function main(url) {
  const cycle = url.startsWith('postgres') ? await withPostgres(url) : withSierra(url);
  for await (const line of createInterface({ input: process.stdin })) {
    let sum = 0;
    for (const stream of line.split(' ')) sum += await cycle(stream);
    process.stdout.write(`${sum}\n`);
  }
  process.exit();
}

if (process.env.BENCH_URL) void main(process.env.BENCH_URL);

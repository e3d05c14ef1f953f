// The application of main.go for the TypeScript client. Without BENCH_URL, it only loads its packages.
const { randomUUID } = require('node:crypto');
const { createInterface } = require('node:readline');
const { Client } = require('pg');
const { Aggregate, SierraDB } = require('sierradb');

const load = 'SELECT position, id, stream, version, name, time, payload FROM events WHERE stream = $1 ORDER BY version';
const insert = 'INSERT INTO events (id, stream, version, name, payload) VALUES ($1, $2, $3, $4, $5)';
const order = { currency: 'EUR', note: 'x'.repeat(200) };

/** @typedef {(stream: string) => Promise<number>} Cycle */

/** @type {(url: string) => Cycle} */
function withSierra(url) {
  const db = new SierraDB(url, { strict: true });
  const aggregate = new Aggregate({ initial: 0, evolve: (count, e) => count + Number(e.data.currency === 'EUR') });
  return async (stream) => {
    let count = 0;
    await db.decideStream(stream, (state) => {
      count = state;
      return [{ stream, name: 'Recorded', data: order }];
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

// main.mjs ORM [nested | ADDRESS]: runs the read model of a recipe, and serves requests if it gets an address.
import { createServer } from 'node:http';
import pg from 'pg';
import { IGNORE } from 'sierradb';
import { database, sales } from './sales.js';
import { db } from './shop.js';

const [name, argument] = process.argv.slice(2);

const request = 'INSERT INTO requests DEFAULT VALUES';
const inTransaction = {
  drizzle: (orm, then) => orm.transaction((tx) => tx.execute(request).then(then)),
  kysely: (orm, then) => orm.transaction().execute((tx) => tx.insertInto('requests').defaultValues().execute().then(then)),
}[name];

if (argument === 'nested') { // adds one row for each event
  const refusal = new Error('refused');
  async function apply(orm) {
    await inTransaction(orm, () => {});
    await inTransaction(orm, () => Promise.reject(refusal)).catch((e) => e === refusal || Promise.reject(new Error(e)));
  }
  await db.readModel('nested', database, { events: ['Paid'], apply, onForgotten: IGNORE }).catchUp();
  process.exit();
}
if (argument) {
  const pool = new pg.Pool();
  const [host, port] = argument.split(':');
  async function pay(stream) {
    await pool.query(request);
    await db.append(stream, 'Paid', { cents: 1 });
    await sales.wait({ seconds: 60 });
    return (await pool.query('SELECT cents FROM totals WHERE stream = $1', [stream])).rows[0].cents;
  }
  createServer(({ url }, reply) => void pay(url.slice(1)).then((cents) => reply.end(String(cents)))).listen(Number(port), host);
}
await sales.run();

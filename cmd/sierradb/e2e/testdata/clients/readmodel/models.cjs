// Runs read models for the tests. clients/cases/README.md has the contract. The last argument is the client's folder.
const { createInterface } = require('node:readline');

const [driver, folder] = process.argv.slice(2);
const {
  SierraDB, batched, eventType, Forgotten, ignore, IGNORE, ignoreOthers, on, postgres, projection, queued, sqlite,
} = require(folder);
const blocks = driver === 'sqlite';
const [databases, models] = [new Map(), new Map()];
let db;

function open(url) {
  const options = { connectionString: url, max: 3 };
  if (!blocks) return new (require('pg').Pool)(options).on('error', console.error);
  const file = new (require('node-sqlite3-wasm').Database)(url); // it needs no compiler, and runs on Node.js 20
  file.exec('PRAGMA busy_timeout = 60000');
  // The statements of node:sqlite take their values one by one, and those of this driver as an array.
  const prepare = file.prepare.bind(file);
  file.prepare = (text) => {
    const statement = prepare(text);
    const run = statement.run.bind(statement);
    return Object.assign(statement, { run: (...values) => run(values.flat()) });
  };
  return file;
}

const execute = (sql, statement) => (blocks ? sql.exec(statement) : sql.query(statement));
const ordersIn = (events) => events.filter((e) => e.name === 'Execute').map((e) => e.payload.toString());

function insert(r, sql, events) {
  for (const { payload } of events.filter((e) => e.name === 'Change')) {
    payload[1]++;
    r.tries = (r.tries ?? 0) + 1;
    if (r.tries === 1 || payload.toString() !== '[2]') throw new Error('the first try, or changed data');
  }
  const rows = r.handler === 'count' ? [`('', ${events.length}, '')`]
    : events.filter((e) => e.name !== 'Execute').map((e) => `('${e.stream}', ${e.version}, '${e.name}')`);
  return rows.length > 0 && execute(sql, `INSERT INTO ${r.model} VALUES ${rows.join()}`);
}

function applyBlocking(r, sql, events) {
  try {
    for (const statement of ordersIn(events)) sql.exec(statement);
  } catch (e) {
    console.error(e);
  }
  insert(r, sql, events);
}

async function applyAsync(r, sql, events) {
  for (const statement of ordersIn(events)) await sql.query(statement).catch(console.error);
  await insert(r, sql, events);
}

function queuedHandler(r) {
  const queue = (sql, text, ...values) => {
    let n = 0;
    sql.queue(blocks ? text : text.replaceAll('?', () => `$${++n}`), values);
    values[values.length - 1] = 'Poison';
  };
  const withConnection = (sql, use) => (blocks ? use(sql.connection()) : sql.connection().then(use));
  const insertRow = `INSERT INTO ${r.model} VALUES (?, ?, ?)`;
  const handlers = {
    Rename: (sql, e) => queue(sql, `UPDATE ${r.model} SET name = name || '+' WHERE stream = ?`, e.stream),
    Count: (sql) => withConnection(sql, (connection) =>
      execute(connection, `INSERT INTO ${r.model} SELECT 'a', 0, 'Saw' || count(*) FROM ${r.model}`)),
    Hide(sql) {
      try {
        return blocks ? sql.connection() : sql.connection().catch(() => {});
      } catch {
        return undefined;
      }
    },
    Refused: (sql) => queue(sql, insertRow, 'secret', 0, 'Poison'),
    Forgotten: (sql, e) => queue(sql, `DELETE FROM ${r.model} WHERE stream = ?`, e.stream),
  };
  return (sql, e) => (handlers[e.name] ? handlers[e.name](sql, e) : queue(sql, insertRow, e.stream, e.version, e.name));
}

function typed(r, applyBatch) {
  const typeOf = (name) => eventType(name, { decode: () => ({}) });
  const isQueued = r.handler === 'queued';
  const collect = r.handler ? (rows, e) => rows.push(e) : (sql, e) => applyBatch(sql, [e]);
  const handle = isQueued ? queuedHandler(r) : collect;
  const notice = isQueued && r.notices ? on(Forgotten, handle) : ignore(Forgotten);
  const ignored = [ignore(...(r.ignored ?? []).map(typeOf)), ...(r.ignore_others ? [ignoreOthers()] : [])];
  const cases = projection([r.prefix], notice, ...ignored, ...r.cases.map((name) => on(typeOf(name), handle)));
  if (isQueued) return queued(cases);
  return r.handler ? batched(cases, () => (blocks ? [] : Promise.resolve([])), (sql, rows) => applyBatch(sql, rows)) : cases;
}

function defineOrders(r, database) {
  const { orders, simpleOrders, ItemAdded, Placed, Viewed } = require(`${folder}/dist/examples/orders.js`);
  if (r.handler === 'orders') return orders(db, database);
  if (r.handler === 'simple') return simpleOrders(db, database);
  const run = (sql, name, text, ...values) => sql.query({ name, text, values }); // a prepared statement, as in the other drivers
  return db.readModel('orders', database, projection(['order-'], ignore(Viewed, Forgotten),
    on(Placed, (sql, e) => run(sql, 'insert', 'INSERT INTO orders VALUES ($1, $2, 0)', e.stream, e.data.customer)),
    on(ItemAdded, (sql, e) =>
      run(sql, 'update', 'UPDATE orders SET cents = cents + $1 WHERE id = $2', e.data.cents, e.stream))));
}

function define(r, database) {
  if (r.model === 'orders') return void models.set(r.model, defineOrders(r, postgres(database)));
  const applyBatch = (sql, events) => (blocks ? applyBlocking : applyAsync)(r, r.stray ? database : sql, events);
  const untyped = {
    ...(r.handler ? { applyBatch } : { apply: (sql, e) => applyBatch(sql, [e]) }),
    ...(!r.without_on_forgotten && { onForgotten: IGNORE }),
    ...(r.notices && { onForgotten: (sql, e) => execute(sql, `DELETE FROM ${r.model} WHERE stream = '${e.stream}'`) }),
    ...(r.tags ? { query: { prefixes: [r.prefix], items: [{ tags: r.tags }] } } : r.prefix && { prefix: r.prefix, events: r.names }),
  };
  models.set(r.model, db.readModel(r.model, (blocks ? sqlite : postgres)(database), {
    ...(r.cases ? typed(r, applyBatch) : untyped),
    erased: r.erased,
    allowDeleted: r.allow_deleted,
    idleTimeout: { milliseconds: r.millis },
  }));
}

async function loop(r, pool) {
  const sql = await pool.connect();
  for await (const { events, position } of db.pages(undefined, { untilEnd: true })) {
    await sql.query('BEGIN');
    await applyAsync(r, sql, events);
    await sql.query(`UPDATE by_hand SET position = '${position}'`);
    await sql.query('COMMIT');
  }
  sql.release();
}

const requests = {
  connect(r) {
    db = new SierraDB(r.address);
  },
  close: () => db.close(),
  define,
  start: (r) => models.get(r.model).start(),
  stop: (r) => models.get(r.model).stop(),
  run: (r) => models.get(r.model).start().done(),
  catch_up: (r) => models.get(r.model).catchUp(),
  wait: (r) => models.get(r.model).wait({ milliseconds: r.millis }, { stream: r.stream, partitionKey: r.key }),
  skip: (r) => models.get(r.model).skip(r.id),
  lag: async (r) => (await models.get(r.model).lag()) / 1000,
  forget: (r) => db.forget(r.stream, { partitionKey: r.key }),
  forget_all: (r) => db.forgetAll(r.streams),
  execute: async (r, database) => void (await execute(database, r.sql)),
  query: async (r, database) => Object.values((blocks ? database.all(r.sql) : (await database.query(r.sql)).rows)[0])[0],
  loop,
};

async function main() {
  for await (const line of createInterface({ input: process.stdin })) {
    const r = JSON.parse(line);
    if (r.database && !databases.has(r.database)) databases.set(r.database, open(r.database));
    try {
      console.log(JSON.stringify({ gives: await requests[r.do](r, databases.get(r.database)) }));
    } catch (e) {
      console.log(JSON.stringify({ error: e.message || String(e) }));
    }
  }
  process.exit();
}

void main();

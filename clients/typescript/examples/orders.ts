/** A read model with one row for each order, in PostgreSQL with node-postgres. docs/guides/read-models.md explains it. */
import { batched, eventType, Forgotten, ignore, on, projection, queued } from 'sierradb';
import type { Database, Event, Queue, SierraDB } from 'sierradb';
import { z } from 'zod';

export const Placed = eventType('Placed', z.object({ customer: z.string() }));
export const ItemAdded = eventType('ItemAdded', z.object({ cents: z.int() }));
export const Viewed = eventType('Viewed', z.object({}));

/** What `postgres(pool)` gives to a handler. */
type Sql = { query<Row>(text: string, values: unknown[]): Promise<{ rows: Row[] }> };

export function simpleOrders(db: SierraDB, database: Database<Sql>) {
  const insert = 'INSERT INTO orders (id, customer, cents) VALUES ($1, $2, 0)';
  const add = 'UPDATE orders SET cents = cents + $1, last_item_at = $2 WHERE id = $3';
  const cases = projection<Queue<Sql>>(['order-'],
    on(Placed, (sql, e) => sql.queue(insert, [e.stream, e.data.customer])),
    on(ItemAdded, (sql, e) => sql.queue(add, [e.data.cents, e.time, e.stream])),
    on(Forgotten, (sql, e) => sql.queue('DELETE FROM orders WHERE id = $1', [e.stream])),
    ignore(Viewed),
  );
  return db.readModel('orders', database, queued(cases));
}

type Order = { id: string; customer: string; cents: number; lastItemAt: Date | null };

const cases = projection<Map<string, Order>>(['order-'],
  on(Placed, (rows, { stream, data }) =>
    rows.set(stream, { id: stream, customer: data.customer, cents: 0, lastItemAt: null })),
  on(ItemAdded, (rows, e) => {
    const order = rows.get(e.stream);
    if (!order) return;
    order.cents += e.data.cents;
    order.lastItemAt = e.time;
  }),
  on(Forgotten, (rows, e) => rows.delete(e.stream)),
  ignore(Viewed),
);

async function load(sql: Sql, events: Event[]) {
  const get = `
    SELECT id, customer, cents, last_item_at AS "lastItemAt" FROM orders WHERE id = ANY($1)`;
  const { rows } = await sql.query<Order>(get, [events.map((e) => e.stream)]);
  // node-postgres returns a BIGINT or a NUMERIC as a string, to which += would append digits.
  return new Map(rows.map((row) => [row.id, { ...row, cents: Number(row.cents) }]));
}

async function save(sql: Sql, rows: Map<string, Order>, events: Event[]) {
  const gone = events.map((e) => e.stream).filter((id) => !rows.has(id));
  await sql.query('DELETE FROM orders WHERE id = ANY($1)', [gone]);
  const left = [...rows.values()].map((o) => [o.id, o.customer, o.cents, o.lastItemAt]);
  while (left.length > 0) {
    const some = left.splice(0, 100); // a statement takes only so many parameters
    let n = 0;
    const lists = some.map((values) => `(${values.map(() => `$${++n}`).join()})`);
    const put = `
      INSERT INTO orders (id, customer, cents, last_item_at) VALUES ${lists.join()}
      ON CONFLICT (id) DO UPDATE SET customer = excluded.customer, cents = excluded.cents,
        last_item_at = excluded.last_item_at`;
    await sql.query(put, some.flat());
  }
}

export const orders = (db: SierraDB, database: Database<Sql>) =>
  db.readModel('orders', database, batched(cases, load, save));

/** A read model with one row for each order, in PostgreSQL with node-postgres. docs/guides/read-models.md explains it. */
import { batched, eventType, Forgotten, ignore, on, projection, type Database, type Event, type SierraDB } from 'sierradb';
import { z } from 'zod';

export const Placed = eventType('Placed', z.object({ customer: z.string() }));
export const ItemAdded = eventType('ItemAdded', z.object({ cents: z.int() }));
export const Viewed = eventType('Viewed', z.object({}));

/** What `postgres(pool)` gives to a handler. */
type Sql = { query<Row>(text: string, values: unknown[]): Promise<{ rows: Row[] }> };

type Order = { id: string; customer: string; cents: number };

const cases = projection<Map<string, Order>>(['order-'],
  on(Placed, (rows, { stream, data }) =>
    rows.set(stream, { id: stream, customer: data.customer, cents: 0 })),
  on(ItemAdded, (rows, e) => {
    const order = rows.get(e.stream);
    if (order) order.cents += e.data.cents;
  }),
  on(Forgotten, (rows, e) => rows.delete(e.stream)),
  ignore(Viewed),
);

async function load(sql: Sql, events: Event[]) {
  const take = 'DELETE FROM orders WHERE id = ANY($1) RETURNING id, customer, cents';
  const { rows } = await sql.query<Order>(take, [events.map((e) => e.stream)]);
  return new Map(rows.map((row) => [row.id, row]));
}

async function save(sql: Sql, rows: Map<string, Order>) {
  const put = 'INSERT INTO orders SELECT * FROM json_populate_recordset(NULL::orders, $1)';
  await sql.query(put, [JSON.stringify([...rows.values()])]);
}

export const orders = (db: SierraDB, database: Database<Sql>) =>
  db.readModel('orders', database, { exhaustive: true, ...batched(cases, load, save) });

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
  const get = 'SELECT id, customer, cents FROM orders WHERE id = ANY($1)';
  const { rows } = await sql.query<Order>(get, [events.map((e) => e.stream)]);
  // node-postgres returns a BIGINT or a NUMERIC as a string, to which += would append digits.
  return new Map(rows.map((row) => [row.id, { ...row, cents: Number(row.cents) }]));
}

async function save(sql: Sql, rows: Map<string, Order>, events: Event[]) {
  const put = `
    WITH gone AS (DELETE FROM orders WHERE id = ANY($1))
    INSERT INTO orders (id, customer, cents)
    SELECT * FROM unnest($2::text[], $3::text[], $4::bigint[])
    ON CONFLICT (id) DO UPDATE SET customer = excluded.customer, cents = excluded.cents`;
  const gone = events.map((e) => e.stream).filter((id) => !rows.has(id));
  const column = (name: keyof Order) => [...rows.values()].map((row) => row[name]);
  await sql.query(put, [gone, column('id'), column('customer'), column('cents')]);
}

export const orders = (db: SierraDB, database: Database<Sql>) =>
  db.readModel('orders', database, { exhaustive: true, ...batched(cases, load, save) });

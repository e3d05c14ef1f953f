/** The read model. Drizzle builds each statement once, and the functions of storage.ts run it in PostgreSQL or SQLite. */
import { eq, sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { integer, pgTable, text } from 'drizzle-orm/pg-core';
import { Forgotten, ignore, on, projection, type ReadModel, type SierraDB } from 'sierradb';
import { CourseOpened, CourseResized, CustomerRegistered, customersKey, idOf, prefixes, SeatPaid, SeatReleased, SeatReserved } from './events.js';
import type { Storage } from './storage.js';

export const migrations = [
  'CREATE TABLE IF NOT EXISTS courses (id text PRIMARY KEY, title text, seats integer, cents integer, taken integer)',
  'CREATE TABLE IF NOT EXISTS customers (id text PRIMARY KEY, name text, email text)',
];

const courses = pgTable('courses', { id: text().primaryKey(), title: text(), seats: integer(), cents: integer(), taken: integer() });
const customers = pgTable('customers', { id: text().primaryKey(), name: text(), email: text() });
const builder = drizzle.mock();

const isCourseOf = (e: { stream: string }) => eq(courses.id, idOf(e.stream));
const take = (e: { stream: string }, seats: number) => builder.update(courses).set({ taken: sql`${courses.taken} + ${seats}` }).where(isCourseOf(e));

export type Catalog = { model: ReadModel; courses(): Promise<unknown[]>; customer(id: string): Promise<unknown> };

export function catalogOf<Tx>(db: SierraDB, { database, run, rows }: Storage<Tx>): Catalog {
  // The runner passes on each event once, in the transaction that moves the checkpoint.
  const cases = projection<Tx>([prefixes.course, customersKey],
    on(CourseOpened, (tx, e) => run(tx, builder.insert(courses).values({ id: idOf(e.stream), ...e.data, taken: 0 }))),
    on(CourseResized, (tx, e) => run(tx, builder.update(courses).set(e.data).where(isCourseOf(e)))),
    on(SeatReserved, (tx, e) => run(tx, take(e, 1))),
    on(SeatReleased, (tx, e) => run(tx, take(e, -1))),
    on(CustomerRegistered, (tx, e) => run(tx, builder.insert(customers).values({ id: idOf(e.stream), ...e.data }))),
    on(Forgotten, (tx, e) => run(tx, builder.delete(customers).where(eq(customers.id, idOf(e.stream))))),
    ignore(SeatPaid),
  );
  const model = db.readModel('catalog', database, cases);
  // Each query first waits for the model, so that a caller sees its own writes.
  return {
    model,
    async courses() {
      await model.wait();
      return rows(builder.select().from(courses).orderBy(courses.title, courses.id).limit(100));
    },
    async customer(id) {
      await model.wait();
      return (await rows(builder.select().from(customers).where(eq(customers.id, id))))[0];
    },
  };
}

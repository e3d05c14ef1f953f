// This file compiles only if the types are inferred as promised, and if no marked line compiles. Nothing calls it.
/* eslint-disable @typescript-eslint/no-unsafe-argument, @typescript-eslint/no-unsafe-call, @typescript-eslint/no-unsafe-return -- the marked lines have no types */
import { Aggregate, Cache, eventType, evolver, Forgotten, ignore, json, on, projection, worker } from 'sierradb';
import type { Database, SierraDB, Snapshotting } from 'sierradb';
import { z } from 'zod';

type Same<A, B> = (<X>() => X extends A ? 1 : 2) extends (<X>() => X extends B ? 1 : 2) ? true : false;
declare function is<Wanted>(): <Got>(value: Got, ...same: Same<Got, Wanted> extends true ? [] : [never]) => void;
declare const db: SierraDB;
declare const database: Database<{ query(text: string, values: unknown[]): Promise<unknown> }>;
declare const snapshot: Snapshotting;

interface Seat { seat: string; rows: number[]; note?: string }
const Reserved = eventType('Reserved', json<Seat>());
const Issued = eventType('Issued', z.object({ until: z.coerce.date(), customer: z.coerce.bigint() }));
const Parsed = eventType('Parsed', { decode: (j) => ({ at: new Date((j as { at: string }).at) }) }, { tags: (d) => [d.at.toISOString()] });

worker(on(Issued, (job, e) => [is<Date>()(e.data.until), is<bigint>()(e.data.customer), is<number>()(job.tries), db.once(job)]));
worker(on(Parsed, (_, e) => is<Date>()(e.data.at)));
const status = evolver<'free' | 'taken'>(on(Reserved, () => 'taken'), ignore(Issued, Parsed));
new Cache<'free' | 'taken'>(() => 'free', status);
is<number>()(new Aggregate({ initial: 0, evolve: (n) => n + 1, snapshot }).initial());
db.readModel('seats', database, projection(['seat-'], ignore(Forgotten), on(Reserved, (sql, e) => sql.query('', [e.data.seat]))));
void db.decide('{hall}', { items: [{ tags: ['seat:1'] }] }, (events) =>
  (events.reduce(status, 'free') === 'free' ? [Reserved.new('{hall}1', { seat: '1', rows: [] })] : []));

// @ts-expect-error a Date needs a codec
json<{ until: Date }>();
// @ts-expect-error so does a bigint, at any depth
json<{ lines: { id: bigint }[] }>();
// @ts-expect-error and a Map
json<{ seats: Map<string, number> }>();
// @ts-expect-error a misspelt type
on(Reserverd, () => 0);
// @ts-expect-error a name in place of a type
on('Reserved', () => 0);
// @ts-expect-error a missing field
Reserved.new('s', { seat: '1' });
// @ts-expect-error a misspelt field
Reserved.new('s', { seat: '1', rows: [], nots: '' });
// @ts-expect-error a text in place of a Date
Issued.new('s', { until: '2020-01-01', customer: 7n });
// @ts-expect-error the field of another type
worker(on(Reserved, (_, e) => e.data.until));
// @ts-expect-error the event in place of its job
worker(on(Reserved, (_, e) => db.once(e)));
// @ts-expect-error no state is returned
evolver<number>(on(Reserved, () => {}));
// @ts-expect-error a promise in place of a state
evolver<number>(on(Reserved, (n) => Promise.resolve(n + 1)));
// @ts-expect-error the evolver of another state
new Aggregate({ initial: 0, evolve: status });
// @ts-expect-error the codec of another state
new Aggregate({ initial: 0, evolve: (n: number) => n + 1, snapshot: { ...snapshot, codec: json<string>() } });
// @ts-expect-error an upcaster that lacks a field
eventType('Reserved', json<Seat>(), { schema: 2, upcasters: { 1: (old: { id: string }) => ({ seat: old.id }) } });
// @ts-expect-error a tag from a field that is not there
eventType('Reserved', json<Seat>(), { tags: (d) => [d.course] });
// @ts-expect-error a method that the transaction lacks
db.readModel('seats', database, projection(['seat-'], on(Reserved, (sql) => sql.run('')), ignore(Forgotten)));

/**
 * The service of the benchmark's table of services, on SierraDB or on Emmett's store for PostgreSQL.
 * dev/bench/harness.go describes its input and output.
 */
import { CommandHandler, type Event, type EventStore } from '@event-driven-io/emmett';
import { getPostgreSQLEventStore } from '@event-driven-io/emmett-postgresql';
import { randomUUID } from 'node:crypto';
import { createInterface } from 'node:readline';
import { SierraDB } from 'sierradb';
import { getSierraDBEventStore } from '../src/index.js';

type Request = { baseline: boolean; address: string; calls: number; streams: number };
type ItemAdded = Event<'ItemAdded', { sku: string; cents: number; note: string }>;

const history = 10; // events that a cart has before the measurement
const added = (): ItemAdded => ({ type: 'ItemAdded', data: { sku: 'tea', cents: 450, note: 'x'.repeat(200) } });
const handle = CommandHandler<number, ItemAdded>({ initialState: () => 0, evolve: (items) => items + 1 });

const input = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const say = (line: string | number): void => void process.stdout.write(`${line}\n`);

function connect({ baseline, address }: Request): EventStore {
  return baseline ? getPostgreSQLEventStore(address) : getSierraDBEventStore(new SierraDB(address));
}

async function measure(store: EventStore, r: Request): Promise<void> {
  const carts = Array.from({ length: r.streams }, () => `cart-${randomUUID()}`);
  for (const cart of carts) await store.appendToStream(cart, Array.from({ length: history }, added));
  say('ready');
  await input.next();
  let correct = 0;
  for (let i = 0; i < r.calls; i++) {
    const { newState } = await handle(store, carts[i % r.streams]!, added);
    correct += Number(newState === history + 1 + Math.floor(i / r.streams));
  }
  say(correct);
}

say('service');
const stores = new Map<string, EventStore>();
for (let line = await input.next(); !line.done; line = await input.next()) {
  const r = JSON.parse(line.value) as Request;
  const store = stores.get(r.address) ?? connect(r);
  stores.set(r.address, store);
  await measure(store, r);
  say('done');
}
process.exit();

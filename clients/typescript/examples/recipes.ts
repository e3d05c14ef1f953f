/** The code of aggregates.md and recipes.md in docs/guides. Run it on an empty store: node recipes.js localhost:9090 */
import { createHmac, randomUUID } from 'node:crypto';
import { Aggregate, eventType, evolver, on, SierraDB, type Event } from 'sierradb';
import { z } from 'zod';

const secret = 'a secret of the application';

const Moved = eventType('Moved', z.object({ amount: z.int() }));

const Registered = eventType('Registered', z.object({ first: z.string(), last: z.string() }), {
  schema: 2,
  upcasters: { 1: (old: { name: string }) => splitName(old.name) },
});

const Sold = eventType('Sold', z.object({}));
const TrialStarted = eventType('TrialStarted', z.object({}));
const ContactGiven = eventType('ContactGiven', z.object({ email: z.string() }));

const aggregate = new Aggregate({
  initial: 0,
  evolve: evolver<number>(on(Moved, (balance, e) => balance + e.data.amount)),
  snapshot: { revision: 'balance-1', every: 100 },
});

async function withdraw(db: SierraDB, account: string, amount: number, request: string): Promise<void> {
  await db.once(request).decideStream(account, (balance) => {
    if (balance < amount) throw new Error('the balance is too low');
    return [Moved.new(account, { amount: -amount })];
  }, { aggregate });
}

function splitName(name: string): { first: string; last: string } {
  const [first = '', ...rest] = name.split(' ');
  return { first, last: rest.join(' ') };
}

async function sell(db: SierraDB, order: string, seats: number[]): Promise<boolean> {
  const tags = seats.map((seat) => `seat:${seat}`);
  const anySeat = { prefixes: ['{hall}'], items: tags.map((tag) => ({ tags: [tag] })) };
  const sold = Sold.new(`{hall}order-${order}`, {}, { tags });
  return (await db.decide('{hall}', anySeat, (taken) => (taken.length > 0 ? [] : [sold]))) !== undefined;
}

async function register(db: SierraDB, user: number, email: string): Promise<boolean> {
  const tags = [`email:${createHmac('sha256', secret).update(email.toLowerCase()).digest('hex')}`];
  const events = [
    TrialStarted.new(`{trials}user-${user}`, {}, { tags }),
    ContactGiven.new(`{trials}personal-${user}`, { email }, { expected: 'empty' }),
  ];
  const sameAddress = { prefixes: ['{trials}user-'], items: [{ tags }] };
  return (await db.decide('{trials}', sameAddress, (earlier) => (earlier.length > 0 ? [] : events))) !== undefined;
}

async function deletePersonalData(db: SierraDB, user: number): Promise<void> {
  await db.trim(`{trials}personal-${user}`, { keep: 0 });
}

async function eventsOf(db: SierraDB, stream: string): Promise<Event[]> {
  const events: Event[] = [];
  for await (const e of db.read(stream)) events.push(e);
  return events;
}

async function main(db: SierraDB): Promise<void> {
  await db.commit([Moved.new('account-1', { amount: 100 })]);
  const request = randomUUID();
  await withdraw(db, 'account-1', 30, request);
  await withdraw(db, 'account-1', 30, request);
  console.log(`balance after a repeated request: ${(await db.load('account-1', aggregate)).state}`);

  await db.append('person-1', 'Registered', { name: 'Ada Lovelace' }); // as an older program wrote it
  await db.commit([Registered.new('person-2', { first: 'Grace', last: 'Hopper' })]);
  for (const person of ['person-1', 'person-2']) {
    for await (const e of db.read(person)) console.log('last name:', Registered.read(e).last);
  }

  for (const [order, seats] of Object.entries({ a: [1, 2], b: [2, 3], c: [3, 4] })) {
    console.log(`order ${order}:`, (await sell(db, order, seats)) ? 'sold' : 'refused');
  }

  console.log('user 1:', (await register(db, 1, 'ada@example.com')) ? 'registered' : 'refused');
  await deletePersonalData(db, 1);
  console.log(`events with personal data: ${(await eventsOf(db, '{trials}personal-1')).length}`);
  console.log('user 2:', (await register(db, 2, 'Ada@example.com')) ? 'registered' : 'refused');
}

const client = new SierraDB(process.argv[2]);
void main(client).finally(() => client.close());

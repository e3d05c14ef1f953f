/** The recipes of docs/guides/recipes.md that need a client. Run it on an empty store: node recipes.js localhost:9090 */
import { createHmac, randomUUID } from 'node:crypto';
import { Aggregate, SierraDB, type Event, type New } from 'sierradb';

type Amount = { amount: number };
type Name = { first: string; last: string };

const secret = 'a secret of the application';
const amountOf = (e: Event): number => (e.data as Amount).amount;
const aggregate = new Aggregate({
  initial: 0,
  evolve: (balance, e) => balance + amountOf(e),
  snapshot: { revision: 'balance-1', every: 100 },
});

async function withdraw(db: SierraDB, account: string, amount: number, request: string): Promise<void> {
  await db.once(request).decideStream(account, (balance) => {
    if (balance < amount) throw new Error('the balance is too low');
    return [{ stream: account, name: 'Moved', data: { amount: -amount } }];
  }, { aggregate });
}

/** The data of a Registered event, in the newest schema. */
function upcast(e: Event): Name {
  const schema = (e.metadata as { schema?: number } | undefined)?.schema ?? 1;
  if (schema === 1) {
    const [first = '', ...rest] = (e.data as { name: string }).name.split(' ');
    return { first, last: rest.join(' ') };
  }
  if (schema === 2) return e.data as Name;
  throw new Error(`event ${e.id} has the unknown schema ${schema}: deploy its readers first`);
}

async function sell(db: SierraDB, order: string, seats: number[]): Promise<boolean> {
  const tags = seats.map((seat) => `seat:${seat}`);
  const anySeat = { prefixes: ['{hall}'], items: tags.map((tag) => ({ names: ['Sold'], tags: [tag] })) };
  const sold = { stream: `{hall}order-${order}`, name: 'Sold', tags };
  return (await db.decide('{hall}', anySeat, (taken) => (taken.length > 0 ? [] : [sold]))) !== undefined;
}

async function register(db: SierraDB, user: number, email: string): Promise<boolean> {
  const tags = [`email:${createHmac('sha256', secret).update(email.toLowerCase()).digest('hex')}`];
  const events: New[] = [
    { stream: `{trials}user-${user}`, name: 'TrialStarted', tags },
    { stream: `{trials}personal-${user}`, name: 'ContactGiven', data: { email }, expected: 'empty' },
  ];
  const sameAddress = { prefixes: ['{trials}'], items: [{ tags }] };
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
  await db.append('account-1', 'Moved', { amount: 100 });
  const request = randomUUID();
  await withdraw(db, 'account-1', 30, request);
  await withdraw(db, 'account-1', 30, request);
  console.log(`balance after a repeated request: ${(await db.load('account-1', aggregate)).state}`);

  await db.append('person-1', 'Registered', { name: 'Ada Lovelace' });
  await db.append('person-2', 'Registered', { first: 'Grace', last: 'Hopper' }, { metadata: { schema: 2 } });
  for (const person of ['person-1', 'person-2']) {
    for await (const e of db.read(person)) console.log('last name:', upcast(e).last);
  }

  for (const [order, seats] of Object.entries({ a: [1, 2], b: [2, 3], c: [3, 4] })) {
    console.log(`order ${order}:`, (await sell(db, order, seats)) ? 'sold' : 'refused');
  }

  console.log('user 1:', (await register(db, 1, 'ada@example.com')) ? 'registered' : 'refused');
  await deletePersonalData(db, 1);
  console.log(`events with personal data: ${(await eventsOf(db, '{trials}personal-1')).length}`);
  console.log('user 2:', (await register(db, 2, 'Ada@example.com')) ? 'registered' : 'refused');
}

const client = new SierraDB(process.argv[2], { strict: true });
void main(client).finally(() => client.close());

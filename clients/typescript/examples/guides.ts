/** The listings of docs/guides. Run it on an empty store, beside ca.crt and app.password: node guides.js rediss://db1:9090 */
import { createHmac, randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { eventType, on, SierraDB, worker, START } from 'sierradb';
import { z } from 'zod';

function connect(url: string): SierraDB {
  return new SierraDB(url, {
    user: 'app',
    password: readFileSync('app.password', 'utf8').trim(),
    tls: { ca: readFileSync('ca.crt') },
  });
}

const Placed = eventType('Placed', z.object({ email: z.string() }));
const Confirmed = eventType('Confirmed', z.object({ email: z.string() }));

async function follow(db: SierraDB): Promise<void> {
  await db.commit([Placed.new('order-1', { email: 'ada@example.com' })]);

  for await (const e of db.follow(undefined, { prefix: 'order-', untilEnd: true })) {
    console.log(e.stream, e.version, e.name);
  }
}

/** A real mail service would drop a second mail with the same key. */
function sendMail(address: string, key: string): Promise<string> {
  console.log('mail to', address);
  return Promise.resolve(key);
}

async function work(db: SierraDB): Promise<void> {
  const confirm = worker(on(Placed, async (job, e) => {
    await sendMail(e.data.email, job.idempotencyKey);
    await db.once(job).commit([Confirmed.new(e.stream, e.data)]);
  }));
  await db.createGroup('mail', { from: START, prefix: 'order-', events: confirm.names });
  await db.work('mail', confirm, { untilEnd: true });
}

class Refused extends Error {}

const Joined = eventType('Joined', z.object({ course: z.string(), student: z.string() }), {
  tags: (seat) => [`course:${seat.course}`, `student:${seat.student}`],
});

async function join(db: SierraDB, course: string, student: string): Promise<void> {
  const items = [{ tags: [`course:${course}`] }, { tags: [`student:${student}`] }];
  await db.decide('{school}', { prefixes: ['{school}'], items }, (events) => {
    const seats = events.map((e) => Joined.read(e));
    const inCourse = seats.filter((seat) => seat.course === course);
    const ofStudent = seats.filter((seat) => seat.student === student);
    if (inCourse.some((seat) => seat.student === student)) return [];
    if (inCourse.length >= 2) throw new Refused('the course is full');
    if (ofStudent.length >= 3) throw new Refused('three courses are the limit');
    return [Joined.new(`{school}course-${course}`, { course, student })];
  });
}

async function joinPottery(db: SierraDB, student: string): Promise<void> {
  try {
    await join(db, 'pottery', student);
    console.log(student, 'has a seat');
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    console.log(student, 'is refused:', error.message);
  }
}

async function forget(db: SierraDB): Promise<void> {
  await db.forget('customer-7');

  for await (const e of db.read('customer-7')) console.log(e.version, e.name);
}

const secret = 'a secret of the application';

async function place(db: SierraDB, request: string, email: string): Promise<string> {
  const order = `order-${request.toLowerCase()}`;
  const content = createHmac('sha256', secret).update(`POST /orders ${email}`).digest();
  await db.once(request).withContent(content).commit([Placed.new(order, { email })]);
  return order;
}

async function placeTwice(db: SierraDB): Promise<void> {
  const request = randomUUID();
  await place(db, request, 'bob@example.com');
  const order = await place(db, request, 'bob@example.com');
  for await (const e of db.read(order)) console.log(e.version, e.name);
}

async function main(db: SierraDB): Promise<void> {
  await follow(db);
  await work(db);
  for (const student of ['ann', 'bob', 'ann', 'cy']) await joinPottery(db, student);
  await db.append('customer-7', 'Registered', { name: 'Alice' });
  await forget(db);
  await placeTwice(db);
}

const client = connect(process.argv[2] ?? 'rediss://localhost:9090');
void main(client).finally(() => client.close());

// The program of event_types_test.go in JavaScript.
const { randomUUID } = require('node:crypto');
const { Aggregate, SierraDB, eventType, evolver, json, on } = require(process.argv[2]);

const codec = { decode: (p) => ({ ...p, at: new Date(p.at), count: BigInt(p.count) }) };
const nil = '00000000-0000-0000-0000-000000000000';
const Greeted = eventType('Paid', json());
const Paid = eventType('Paid', codec, {
  schema: 2,
  upcasters: { 1: (old) => ({ by: old.sender, at: new Date(0), amount: '0', id: nil, count: 0n, note: 'old' }) },
  tags: (p) => [`payment:${p.id}`],
});

function addLine(text, { data: p, tags = [] }) {
  return `${text}${p.by} ${p.at.getTime()} ${p.amount} ${p.id} ${p.count} ${p.note ?? 'none'} ${tags.length}\n`;
}

async function main(address, stream, action) {
  const db = new SierraDB(address);
  await db.waitForCluster(60_000);
  if (action === 'write') {
    const [at, id] = [new Date('2026-03-01T14:30:00.123Z'), '550e8400-e29b-41d4-a716-446655440000'];
    const payment = { by: 'typescript é🍵', at, amount: '12.30', id, count: 2n ** 62n + 1n };
    await db.once(randomUUID()).commit([Greeted.new(stream, { sender: 'typescript' }), Paid.new(stream, payment)]);
  } else {
    const { state } = await db.load(stream, new Aggregate({ initial: '', evolve: evolver(on(Paid, addLine)) }));
    process.stdout.write(state);
  }
  await db.close();
}

void main(...process.argv.slice(3));

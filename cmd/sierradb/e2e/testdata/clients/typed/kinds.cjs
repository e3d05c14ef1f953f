// The program of event_kinds_test.go in JavaScript.
const { readFileSync } = require('node:fs');
const { eventType } = require(process.argv[2]);
const { given } = require(`${process.argv[2]}/dist/src/testing.js`);
const { z } = require(`${process.argv[2]}/node_modules/zod`);

const [minute, dayMillis] = [60_000, 86_400_000];
const Sampled = eventType('S', z.object({
  room: z.enum(['single', 'double']),
  day: z.iso.date(),
  graceMillis: z.int(),
  at: z.iso.datetime({ offset: true }),
  photo: z.base64(),
  labels: z.array(z.string()),
  note: z.string().nullish(),
  amount: z.string(),
  count: z.codec(z.union([z.int(), z.bigint()]), z.bigint(), { decode: BigInt, encode: (n) => n }),
}));

function write(line) {
  const [room, day, grace, at, offset, photo, labels, note, amount, count] = line.split(' ').map((word) => (word === '-' ? '' : word));
  const zone = (offset < 0 ? '-' : '+') + new Date(Math.abs(offset) * minute).toISOString().slice(11, 16);
  return given(Sampled.new('s', {
    room,
    day: new Date(day * dayMillis).toISOString().slice(0, 10),
    graceMillis: Number(grace),
    at: new Date(Number(at) + offset * minute).toISOString().replace('Z', zone),
    photo: Buffer.from(photo, 'hex').toString('base64'),
    labels: labels.split(',').filter(Boolean),
    note: note || undefined,
    amount,
    count: BigInt(count),
  }))[0].payload.toString();
}

function read(payload) {
  const s = Sampled.read(given({ stream: 's', name: 'S', data: Buffer.from(payload) })[0]);
  const offset = (Date.parse(s.at.replace(/[-+]\d\d:\d\d$/, 'Z')) - Date.parse(s.at)) / minute;
  const texts = [Buffer.from(s.photo, 'base64').toString('hex'), s.labels.sort().join(), s.note].map((text) => text || '-');
  return [s.room, Date.parse(s.day) / dayMillis, s.graceMillis, Date.parse(s.at), offset, ...texts, s.amount, s.count].join(' ');
}

for (const line of readFileSync(0, 'utf8').trimEnd().split('\n')) process.stdout.write(`${(process.argv[3] === 'write' ? write : read)(line)}\n`);

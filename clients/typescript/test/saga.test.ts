// examples/saga.ts with a fake bank, and its launcher with the real SDK of OpenTelemetry.
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createInterface } from 'node:readline';
import { json } from 'node:stream/consumers';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { SierraDB } from 'sierradb';
import { createGroups, handlers, pay, type Bank } from '../examples/saga.js';
import { list, Server } from './server.js';

test('the bank keeps the money of exactly the payments that end as Charged', async (t) => {
  const db = new SierraDB((await Server.start(t)).url, { correlationTag: true });
  t.after(() => db.close());
  const kept = new Map<string, number>();
  const asked = new Set<string>();
  const bank: Bank = {
    charge(key, cents) {
      const isFirst = !asked.has(key);
      asked.add(key);
      if (cents === 2 && isFirst) return Promise.resolve({ retryAt: Date.now() + 1 });
      if (cents < 100) kept.set(key, cents);
      return cents === 3 && isFirst ? Promise.reject(new Error('the reply is lost')) : Promise.resolve({ ok: cents < 100 });
    },
    refund: (key) => Promise.resolve(kept.delete(key) && {}),
  };
  const all = handlers(db, bank);
  const run = async (...groups: (keyof typeof all)[]) => {
    for (const group of groups) await db.work(group, all[group], { untilEnd: true, delay: 50, onError: () => {} });
  };
  const streams: string[] = [];
  const request = async (...amounts: number[]) => {
    for (const cents of amounts) {
      const id = randomUUID();
      await Promise.all([pay(db, id, cents), pay(db, id.toUpperCase(), cents)]);
      streams.push(`payment-${id}`);
    }
  };
  await createGroups(db, { milliseconds: 50 });
  await request(1, 2, 3, 100);
  await run('charge', 'expire', 'refund');
  await request(4, 200);
  await run('expire', 'charge', 'refund');
  const histories = await Promise.all(streams.map(async (stream) => (await list(db.read(stream))).map((e) => e.name).slice(1).join()));
  assert.deepEqual(histories, ['Charged', 'Charged', 'Charged', 'Declined', 'Expired,ChargedLate,Refunded', 'Expired']);
  assert.deepEqual([...kept.values()].sort(), [1, 2, 3]);
});

test('one trace reaches from the request through the timeout to the refund', async (t) => {
  const { url } = await Server.start(t);
  const calls: unknown[] = [];
  const bank = createServer((request, response) => void json(request).then((body) => {
    calls.push([request.url, body]);
    response.end(request.url === '/charge' ? '{"ok":true}' : '{}');
  }));
  await once(bank.listen(0, '127.0.0.1'), 'listening');
  t.after(() => bank.close());
  const env = { ...process.env, SIERRADB: url, BANK: `http://127.0.0.1:${(bank.address() as AddressInfo).port}`, EXPIRE_MS: '1', SPANS: '1' };
  const request = randomUUID();
  const lines = [(await promisify(execFile)(process.execPath, ['dist/examples/saga-main.js', 'pay', request, '5'], { env })).stdout];
  for (const groups of [['expire'], ['charge', 'refund']]) {
    const worker = spawn(process.execPath, ['dist/examples/saga-main.js', 'work', ...groups], { env, stdio: ['ignore', 'pipe', 'inherit'] });
    t.after(() => worker.kill());
    const wanted = lines.length + groups.length;
    for await (const line of createInterface(worker.stdout)) if (lines.push(line) === wanted) break;
  }
  const spans = lines.map((line) => JSON.parse(line) as { trace: string; span: string; parent: string; name: string });
  assert.equal(new Set(spans.map((span) => span.trace)).size, 1);
  const parents = Object.fromEntries(spans.map(({ name, parent }) => [name, spans.find(({ span }) => span === parent)?.name ?? parent]));
  assert.deepEqual(parents, { pay: '', 'process expire': 'pay', 'process charge': 'pay', 'process refund': 'process charge' });
  const key = `payment-${request}`;
  assert.deepEqual(calls, [['/charge', { key, cents: 5 }], ['/refund', { key }]]);
});

// The cases for workers that all clients share: clients/cases/README.md explains them.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { SierraError } from '../src/errors.js';
import type { Ask } from '../src/groups.js';
import { work } from '../src/worker.js';

type Outcome = { handled: number[]; acked: number[]; released: number[]; delayed: number };
type Case = Partial<Outcome> & {
  name: string;
  streams: string;
  tries?: number;
  delay?: number;
  max_lease?: number;
  fails?: number;
  slow?: number;
  loses?: number[];
  older?: boolean;
  slow_ack?: boolean;
};

for (const c of JSON.parse(readFileSync('../cases/workers.json', 'utf8')) as Case[]) {
  test(`worker: ${c.name}`, async (t) => {
    const got: Outcome = { handled: [], acked: [], released: [], delayed: 0 };
    const over = new AbortController();
    let heard: (() => void) | undefined;
    let extended: (() => void) | undefined;
    const answer = (name: unknown, words: unknown[]): unknown => {
      const numbers = words.map((word) => Number(String(word)));
      if (name === 'EGREAD') {
        over.abort();
        const empty = { event_name: Buffer.alloc(0), payload: Buffer.alloc(0), metadata: Buffer.alloc(0), tries: c.tries ?? 1 };
        return { events: [...c.streams].map((s, i) => ({ ...empty, receipt: Buffer.from(`${i}`), stream_version: i, stream_id: Buffer.from(s) })) };
      }
      if (name === 'EGFAIL') return (got.delayed = numbers.at(-1)!);
      if (name === 'EGACK') {
        got.acked = [...new Set([...got.acked, ...numbers])].sort();
        return c.slow_ack && !extended ? new Promise<void>((resolve) => (extended = resolve)) : 1;
      }
      extended?.();
      if (name === 'EGRELEASE') got.released.push(...numbers);
      if (c.older) throw new SierraError("ERR unknown command 'EGEXTEND'");
      if (name === (c.max_lease ? 'EGRELEASE' : 'EGEXTEND')) heard?.();
      return { timeout_ms: 30, receipts: numbers.filter((i) => !(heard && c.loses?.includes(i))).map((i) => Buffer.from(`${i}`)) };
    };
    const ask = ((name, _group, ...words) => new Promise<unknown>((resolve) => resolve(answer(name, words)))) as Ask;
    const alive = setInterval(() => {}, 1000); // as a connection would keep the process alive
    t.after(() => clearInterval(alive));
    const how = { signal: over.signal, onError: () => {}, ...(c.delay && { delay: c.delay }), ...(c.max_lease && { maxLease: c.max_lease }) };
    await work(ask, ask, 'g', async (job) => {
      got.handled.push(job.version);
      if (job.version === c.fails) throw new Error('no such customer');
      if (job.version === c.slow) await new Promise<void>((resolve) => (heard = resolve));
    }, how);
    assert.deepEqual(got, { handled: c.handled, acked: c.acked ?? [], released: c.released ?? [], delayed: c.delayed ?? 0 });
  });
}

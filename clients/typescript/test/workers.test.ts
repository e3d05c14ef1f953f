// The cases for workers that all clients share: clients/cases/README.md explains them.
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { format } from 'node:util';
import { SierraError } from '../src/errors.js';
import type { Ask, Dealt, Leased } from '../src/groups.js';
import { Mistakes } from '../src/mistakes.js';
import { Later, Park } from '../src/outcome.js';
import { work, type Client } from '../src/worker.js';

const lists = ['handled', 'acked', 'released', 'postponed', 'parked', 'told', 'reasons'] as const;
type Outcome = Record<(typeof lists)[number], number[]> & { delayed: number; paused: number };
type Case = Partial<Outcome> & {
  name: string;
  streams: string;
  tries?: number;
  group_tries?: number;
  delay?: number;
  max_lease?: number;
  concurrency?: number;
  together?: number[];
  fails?: number[];
  error?: string;
  times?: number;
  silent?: boolean;
  slow?: number;
  loses?: number[];
  slow_ack?: boolean;
  later?: number;
  pauses?: boolean;
  pause_fails?: boolean;
  parks?: boolean;
  returns?: boolean;
  returns_events?: boolean;
  log_error_texts?: boolean;
  panics?: boolean;
  release_fails?: boolean;
};

const outcome = (c: Partial<Outcome>) =>
  ({ ...Object.fromEntries(lists.map((name) => [name, c[name] ?? []])), delayed: c.delayed ?? 0,
    paused: c.paused ?? 0 }) as Outcome;

/** What the handler throws or returns for the events of `fails`. */
function failureOf(c: Case, text: string): unknown {
  if (c.later !== undefined) return new Later(Date.now() + c.later, { group: c.pauses });
  if (c.parks) return new Park(text);
  return c.panics ? text : new Error(text);
}

for (const c of JSON.parse(readFileSync('../cases/workers.json', 'utf8')) as Case[]) {
  test(`worker: ${c.name}`, async (t) => {
    const got = outcome({});
    const error = c.error ?? 'secret';
    const log = t.mock.method(console, 'error', () => {});
    const logged = () => log.mock.calls.map((call) => format(...call.arguments)).join('\n');
    const warn = t.mock.method(process, 'emitWarning', () => {});
    let releaseFails = c.release_fails;
    let slow = false; // the handler has come to its slow event
    let reads = 0;
    let heard: (() => void) | undefined;
    let extended: (() => void) | undefined;
    const answer = (name: unknown, words: unknown[]): unknown => {
      const numbers = words.map((word) => Number(String(word)));
      if (name === 'EGREAD') {
        assert.equal(words.includes('WITHSUSPECT'), c.concurrency !== undefined);
        assert.ok(c.group_tries !== 1 || numbers[2]! <= (c.concurrency ?? 1), `COUNT ${numbers[2]}`);
        if (reads++ > 0) return sleep(1, { events: [] }); // as a blocked read lets the timers run
        const none = Buffer.alloc(0);
        const empty = { partition_key: '', event_name: none, payload: none, metadata: none, tries: c.tries ?? 1 };
        return { events: [...c.streams].map((s, i) => ({ ...empty, receipt: Buffer.from(`${i}`), stream_version: i, stream_id: Buffer.from(s) })) };
      }
      if (name === 'EGROUP' && words.length === 1) return { lag: 0, delayed: 0 };
      if (name === 'EGROUP') {
        assert.deepEqual([words.slice(0, 2), got.released], [['g', 'FOR'], []]);
        got.paused = numbers[2]!;
        if (c.pause_fails) throw new SierraError('UNAVAILABLE a pause needs format 8: send ECLUSTER UPGRADE');
        return 'OK';
      }
      if (name === 'EGFAIL') {
        const reason = words.at(-1) as string;
        got.reasons.push(numbers[0]!);
        assert.ok(words.at(-2) === 'REASON' && Buffer.byteLength(reason) <= 1024 && !reason.includes('secret'), reason);
        if (c.parks) assert.ok(reason.endsWith(error), reason);
        else assert.match(reason, c.returns_events ? /has returned events/ : /^\S+ at \S+$/);
        assert.ok(logged().includes(reason), logged());
        if (words[1] === 'PARK') return got.parked.push(numbers[0]!);
        return (got.delayed = numbers[2]!);
      }
      if (name === 'EGRELEASE' && words[0] === 'DELAY') {
        got.delayed = numbers[1]!;
        return got.postponed.push(numbers[2]!);
      }
      if (name === 'EGRELEASE' && releaseFails) {
        releaseFails = false;
        throw new SierraError('ERR try again');
      }
      if (name === 'EGACK') {
        got.acked = [...new Set([...got.acked, ...numbers])].sort();
        return c.slow_ack && !extended ? new Promise<void>((resolve) => (extended = resolve)) : 1;
      }
      if (c.silent && slow) return new Promise(() => {});
      extended?.();
      if (name === 'EGRELEASE') got.released = [...new Set([...got.released, ...numbers])].sort();
      if (name === (c.released ? 'EGRELEASE' : 'EGEXTEND')) heard?.();
      const receipts = numbers.filter((i) => !(slow && c.loses?.includes(i))).map((i) => Buffer.from(`${i}`));
      return { timeout_ms: c.silent ? 30 : 3_600_000, receipts, tries: c.group_tries ?? 1000 };
    };
    const ask = ((name, _group, ...words) => new Promise<unknown>((resolve) => resolve(answer(name, words)))) as Ask;
    const alive = setInterval(() => {}, 1000); // as a connection would keep the process alive
    t.after(() => clearInterval(alive));
    const how = { untilEnd: true, strict: c.max_lease === undefined, delay: c.delay, maxLease: c.max_lease };
    const slowAfter = () => (slow && !c.max_lease && c.released ? 0 : Infinity);
    const mistakes = new Mistakes(c.log_error_texts);
    const read: Client['read'] = async (...words) => ({ ...(await ask<{ events: Dealt[] }>(...words)), close() {} });
    const meeting = new EventEmitter();
    const handle = async (job: Leased) => {
      got.handled.push(job.version);
      if (c.together?.includes(job.version)) {
        if (c.together.every((version) => got.handled.includes(version))) meeting.emit('complete');
        else await once(meeting, 'complete');
      }
      if (c.fails?.includes(job.version)) {
        if (c.returns_events) return [{ stream: 's', name: 'Billed', data: 'secret' }];
        const failure = failureOf(c, error.repeat(c.times ?? 1));
        if (c.returns) return failure;
        throw failure;
      }
      slow ||= job.version === c.slow;
      if (job.version === c.slow && !job.signal.aborted) {
        await (c.told ? once(job.signal, 'abort') : new Promise<void>((resolve) => (heard = resolve)));
      }
      if (job.signal.aborted) got.told.push(job.version);
    };
    const running = new Set<string>();
    const last = new Map<string, number>();
    const faults: number[] = []; // the worker would take a failed assertion for a failed try
    const { concurrency = 1 } = c;
    await work({ read, ask, aside: ask, briefly: ask, mistakes, slowAfter }, 'g', (job) => {
      const { stream, version } = job;
      const isInOrder = !running.has(stream) && version > (last.get(stream) ?? -1);
      if (!isInOrder || running.size >= concurrency) faults.push(version);
      if (c.group_tries === 1 && last.has(stream) && !got.acked.includes(last.get(stream)!)) faults.push(version);
      running.add(stream);
      last.set(stream, version);
      return handle(job).finally(() => running.delete(stream));
    }, { ...how, concurrency });
    if (concurrency > 1) got.handled.sort();
    assert.deepEqual(faults, []);
    assert.deepEqual(got, outcome(c));
    assert.equal(logged().includes('secret'), c.log_error_texts ?? false);
    assert.equal(warn.mock.callCount(), c.pause_fails ? 1 : 0);
  });
}

test('worker: a failure does not leave the earlier jobs of its stream unacknowledged', async () => {
  const none = Buffer.alloc(0);
  const events = [...'aab'].map((stream, i) => ({
    partition_key: '', stream_id: Buffer.from(stream), stream_version: i, receipt: Buffer.from(`${i}`), tries: 1,
    event_name: none, payload: none, metadata: none,
  })) as Dealt[];
  const sent: unknown[] = [];
  const ask = ((name, _group, ...receipts) => {
    sent.push(name);
    return Promise.resolve({ timeout_ms: 3_600_000, tries: 5, receipts, lag: 0, delayed: 0 });
  }) as Ask;
  const read = () => Promise.resolve({ events: events.splice(0), close() {} });
  let isAcked = false;
  await work({ read, ask, aside: ask, briefly: ask, mistakes: new Mistakes(false) }, 'g', async ({ version }) => {
    if (version === 1) throw new Error();
    if (version < 2) return;
    await nextTurn();
    isAcked = sent.includes('EGACK');
  }, { untilEnd: true, onError() {} });
  assert.ok(isAcked);
});

test('worker: no job begins after an earlier one of its stream has gone back', async (t) => {
  let now = 0;
  t.mock.method(performance, 'now', () => now);
  const none = Buffer.alloc(0);
  const events = [0, 1, 2].map((i) => ({
    get partition_key() { // time passes while the worker queues the jobs of a reply
      now = Math.max(now, i + 1);
      return '';
    },
    stream_id: Buffer.from('a'), stream_version: i, receipt: Buffer.from(`${i}`), tries: 1,
    event_name: none, payload: none, metadata: none,
  })) as Dealt[];
  const node = new EventEmitter();
  const ask = ((name, _group, ...receipts) => {
    node.emit(String(name));
    return Promise.resolve({ timeout_ms: 30, tries: 5, receipts, lag: 0, delayed: 0 });
  }) as Ask;
  const read = () => Promise.resolve({ events: events.splice(0), close() {} });
  const alive = setInterval(() => {}, 1000); // as a connection would keep the process alive
  t.after(() => clearInterval(alive));
  const handled: number[] = [];
  const client = { read, ask, aside: ask, briefly: ask, mistakes: new Mistakes(false), slowAfter: () => 2 };
  await work(client, 'g', async ({ version }) => {
    handled.push(version);
    if (version === 0) await once(node, 'EGRELEASE');
  }, { untilEnd: true });
  assert.deepEqual(handled, [0]);
});

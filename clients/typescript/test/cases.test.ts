// The cases that the clients for all languages share: clients/cases/README.md explains them.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { createClient } from 'redis';
import { LATEST, Matched, SierraDB, WrongVersion, type Event, type Expected, type Options, type Query } from 'sierradb';
import { valueOf } from '../src/values.js';
import { list, Server, wire } from './server.js';

type Text = string | { hex: string } | { repeat: string; times: number };
type Fields = { stream: Text; name: Text; payload?: Text; data?: string; metadata?: Text; id?: string; time?: number; expected?: Expected; version?: number; tags?: Text[]; key?: string };
type Step = {
  do: string;
  gives?: unknown;
  fails?: string;
  current?: number | null;
  event?: Fields;
  events?: Fields[];
  stream?: Text;
  from?: number | string;
  backwards?: boolean;
  id?: string;
  prefix?: string;
  names?: string[];
  thousands?: number;
  partition?: number;
  after?: string;
  keep?: string;
  count?: number;
  versions?: number[];
  receipts?: string[];
  key?: string;
  query?: Query;
  rivals?: Fields[];
  lost?: boolean;
  next?: number;
  stop?: number;
  limit?: number;
  words?: string[];
  sequence?: number;
};

function raw(text: Text): Buffer {
  if (typeof text === 'string') return Buffer.from(text);
  return 'hex' in text ? Buffer.from(text.hex, 'hex') : Buffer.from(text.repeat.repeat(text.times));
}

function added({ stream, name, payload, data, metadata, tags, key, ...options }: Fields): { stream: string; name: string; data?: unknown } & Options {
  return {
    ...options,
    stream: raw(stream).toString(),
    name: raw(name).toString(),
    partitionKey: key,
    tags: tags?.map((tag) => raw(tag).toString()),
    ...(payload !== undefined && { data: raw(payload) }),
    ...(data !== undefined && { data: valueOf(Buffer.from(data)) }),
    ...(metadata !== undefined && { metadata: raw(metadata) }),
  };
}

/** Compares what is written of an event. */
function same(e: Event, want: Partial<Fields>): void {
  const got = { ...e, time: e.time.getTime(), metadata: e.rawMetadata } as Record<string, unknown>;
  for (const [field, value] of Object.entries(want)) {
    if (field === 'payload' || field === 'metadata') assert.deepEqual(got[field], raw(value as Text));
    else if (field === 'tags') assert.deepEqual(e.tags ?? [], want.tags!.map((tag) => raw(tag).toString()));
    else if (field === 'data') assert.deepEqual(got[field], valueOf(Buffer.from(value as string)));
    else if (field === 'stream' || field === 'name') assert.equal(got[field], raw(value as Text).toString());
    else assert.equal(got[field], value, field);
  }
}

async function run(
  db: SierraDB, url: string, kept: Map<string, string>, { do: what, ...step }: Step,
): Promise<unknown> {
  const stream = step.stream === undefined ? undefined : raw(step.stream).toString();
  const filter = { prefix: step.prefix, events: step.names, query: step.query };
  const keyed = { partitionKey: step.key };
  switch (what) {
    case 'append': {
      const { stream, name, data, ...options } = added(step.event!);
      return db.append(stream, name, data, options);
    }
    case 'append_all':
      return db.appendAll(step.events!.map(added));
    case 'find': {
      const found = await db.find(step.key!, step.query!, step.from as number | undefined);
      assert.equal(found.nextSequence, step.next);
      return found.events;
    }
    case 'append_unless': {
      const events = step.events!.map(added);
      return (await db.appendUnless(step.key!, step.query!, events, step.from as number | undefined)).versions;
    }
    case 'decide': {
      const [seen, other] = [[] as number[], new SierraDB(url)];
      const appended = await db.decide(step.key!, step.query!, async (matching) => {
        const rival = step.rivals?.[seen.length];
        if (rival) await other.appendAll([added(rival)]);
        seen.push(matching.length);
        return matching.length < (step.count ?? Infinity) ? step.events!.map(added) : [];
      }).finally(() => other.close());
      return { seen, versions: appended?.versions ?? [] };
    }
    case 'fill':
      for (let i = 0; i < step.thousands!; i++) await db.appendAll(Array.from({ length: 1000 }, () => ({ stream: stream!, name: 'Filled' })));
      return undefined;
    case 'read': // a version beyond 2^53 is text, which the server reads
      return list(db.read(stream!, step.from as number | undefined, {
        backwards: step.backwards, stop: step.stop, limit: step.limit, ...keyed,
      }));
    case 'get':
      return (await db.get(step.id!)) ?? null;
    case 'version':
      return (await db.version(stream!, keyed)) ?? null;
    case 'sequence':
      return (await db.sequence(step.partition!)) ?? null;
    case 'end':
      return void kept.set(step.keep!, await db.end());
    case 'execute':
      return assert.ok(await db.execute(...step.words!));
    case 'groups':
      return (await db.groups()).map((g) => [g.name, g.prefix, g.events?.join('+'), g.timeout, g.tries].join('/'));
    case 'streams':
      return (await list(db.streams(step.prefix))).map(({ id, version }) => ({ id, version }));
    case 'read_partition':
      return list(db.readPartition(step.partition!, step.from as number | undefined, step.stop, filter));
    case 'trim':
      return (await db.trim(stream!, { before: step.from as number, ...keyed })).count;
    case 'follow': {
      const events = await list(db.follow(step.after && kept.get(step.after), { stream, partition: step.partition, untilEnd: true, ...filter, ...keyed }));
      if (step.keep) kept.set(step.keep, events.at(-1)!.position);
      return events;
    }
    case 'close':
      return db.close();
  }
  return runInGroup(db, url, { do: what, ...step });
}

async function runInGroup(db: SierraDB, url: string, { do: what, ...step }: Step): Promise<unknown> {
  switch (what) {
    case 'upgrade': {
      await db.version('s'); // waits until the server is there
      const node = await createClient({ url }).connect();
      await node.sendCommand(['ECLUSTER', 'UPGRADE']);
      return node.destroy();
    }
    case 'create_group':
      return db.createGroup('g', { tries: 1, timeout: 3_600_000 });
    case 'fail': {
      const [versions, enough] = [[] as number[], new AbortController()];
      await db.work('g', (job) => {
        if (versions.push(job.version) === step.count) enough.abort();
        throw new Error(job.name);
      }, { signal: enough.signal, onError: () => {} });
      return versions;
    }
    case 'parked':
      return (await list(db.parked('g')))
        .map((job) => [job.version, job.tries, job.cause, job.reason.replace('Error: ', '')].join('/'));
    case 'replay':
    case 'discard': {
      if (!step.versions && !step.receipts) return what === 'replay' ? db.replay('g') : db.discardAll('g');
      const jobs = (await list(db.parked('g'))).filter((job) => step.versions?.includes(job.version));
      return db[`${what}Events`]('g', ...(step.receipts ?? jobs.map((job) => job.receipt)));
    }
    case 'group_state': {
      const { lag, missed, parked } = await db.groupState('g');
      return { lag, missed, parked };
    }
  }
  throw new Error(`${what} is no step that this test knows`);
}

const known = ['do', 'gives', 'fails', 'current', 'event', 'events', 'stream', 'from', 'backwards', 'id',
  'prefix', 'names', 'thousands', 'partition', 'after', 'keep', 'count', 'versions', 'receipts',
  'key', 'query', 'rivals', 'lost', 'next', 'sequence', 'stop', 'limit', 'words'];
const cases = JSON.parse(readFileSync('../cases/cases.json', 'utf8')) as { name: string; steps: Step[] }[];
assert.ok(cases.length >= 10);

for (const { name, steps } of cases) {
  test(name, async (t) => {
    const server = await Server.start(t, '--set', 'bucket.count=1');
    let losses = 0; // that are still to come
    const { url } = server;
    const lossy = await wire(t, server, (request) => {
      if (losses === 0 || !request.includes('APPEND')) return undefined;
      losses--;
      return 'lost';
    });
    const [direct, unlucky] = [new SierraDB(url), new SierraDB(lossy)];
    t.after(() => [direct, unlucky].forEach((db) => db.close()));
    const kept = new Map([['latest', LATEST]]);
    for (const step of steps) {
      assert.deepEqual(Object.keys(step).filter((field) => !known.includes(field)), []);
      const db = step.lost ? unlucky : direct;
      if (step.lost) losses++;
      if (step.fails !== undefined) {
        await assert.rejects(run(db, url, kept, step), (e) => {
          if (step.fails === 'CONNECTION') return /socket|ECONN/i.test(String(e));
          assert.equal((e as { code?: string }).code, step.fails, String(e));
          if ('current' in step) assert.equal((e as WrongVersion).current, step.current ?? undefined);
          if ('sequence' in step) assert.equal(e instanceof Matched && e.sequence, step.sequence);
          return true;
        });
        continue;
      }
      const got = await run(db, url, kept, step);
      const events = Array.isArray(step.gives) ? step.gives : [step.gives];
      if (['read', 'read_partition', 'follow', 'find'].includes(step.do) || (step.do === 'get' && step.gives)) {
        const all = (Array.isArray(got) ? got : [got]) as Event[];
        assert.equal(all.length, events.length, JSON.stringify(step));
        for (const [i, e] of all.entries()) same(e, events[i] as Partial<Fields>);
      } else {
        assert.deepEqual(got, step.gives, JSON.stringify(step).slice(0, 300));
      }
    }
    assert.equal(losses, 0);
  });
}

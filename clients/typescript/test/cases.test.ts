// The cases that the clients for all languages share: clients/cases/README.md explains them.
import assert from 'node:assert/strict';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Aggregate, Cache, DUE, Later, LATEST, START, Matched, reached, refilter, SierraDB, since, WrongVersion } from 'sierradb';
import type { Appended, Event, Expected, Handled, Leased, Once, Options, Query, Retention, Target, TraceContext, Tracing } from 'sierradb';
import { valueOf } from '../src/values.js';
import { folder, list, Server, tool, wire } from './server.js';

type Text = string | { hex: string } | { repeat: string; times: number };
type Fields = { stream: Text; name: Text; payload?: Text; data?: string; metadata?: Text; id?: string; time?: number; due?: number; expected?: Expected; version?: number; tags?: Text[]; key?: string };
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
  erase?: boolean;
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
  last?: number;
  cache?: string;
  snapshot?: { state: number; checkpoint: string };
  lost?: boolean;
  next?: number;
  stop?: number;
  limit?: number;
  words?: string[];
  sequence?: number;
  streams?: string[];
  since?: number;
  meanwhile?: Step[];
  reader?: string;
  wanted?: string;
  max_age?: number;
  max_length?: number;
  force?: boolean;
  tries?: number;
  on_park?: 'hold' | 'overtake';
  delay?: number;
  transactions?: number;
  strict?: boolean;
  allow_deleted?: boolean;
  on_lost?: string[];
  request?: string;
  step?: string;
  content?: string;
  then?: Step[];
  trace?: TraceContext;
  repeated?: boolean;
  refuses?: boolean;
  aggregate?: {
    revision?: string;
    every?: number;
    allow_deleted?: boolean;
    trust_snapshots?: boolean;
    at?: number;
    at_time?: number | string;
  };
  group?: string;
  ids_of?: string;
  after_ms?: number;
  after_due?: boolean;
  until?: number;
  for_ms?: number;
  pauses?: boolean;
  again?: string;
  discard?: boolean;
  dry_run?: boolean;
  run?: string;
  job_key?: string;
  until_end?: boolean;
  later?: number;
  parent?: string;
};

/** The job whose handler runs, what the hooks for tracing give and have got, and the view of a step `once`. */
type Context = { job?: Leased; trace?: TraceContext; parent?: string; view?: Once };

/** What the steps of a case share. */
type Run = Context & { url: string; nodes: Server[]; kept: Map<string | undefined, string>; spans: string[]; warnings: number; lost: string[]; caches: Map<string, Cache<number>>; folded: number[]; backup: string; steps: (steps: Step[]) => Promise<void> };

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
  const got = { ...e, time: e.time.getTime(), due: e.due?.getTime() ?? null, metadata: e.rawMetadata } as Record<string, unknown>;
  for (const [field, value] of Object.entries(want)) {
    if (field === 'payload' || field === 'metadata') assert.deepEqual(got[field], raw(value as Text));
    else if (field === 'committed') assert.ok(Math.abs(Number(e.commitTime) - Date.now()) < 3_600_000);
    else if (field === 'tags') assert.deepEqual(e.tags ?? [], want.tags!.map((tag) => raw(tag).toString()));
    else if (field === 'data') assert.deepEqual(got[field], valueOf(Buffer.from(value as string)));
    else if (field === 'stream' || field === 'name') assert.equal(got[field], raw(value as Text).toString());
    else assert.equal(got[field], value, field);
  }
}

function cacheOf({ caches, folded }: Run, name: string): Cache<number> {
  const evolve = (count: number, e: Event) => {
    folded.push(e.sequence);
    return count + 1;
  };
  if (!caches.has(name)) caches.set(name, new Cache(() => 0, evolve));
  return caches.get(name)!;
}

function aggregateOf(shared: Run, given: NonNullable<Step['aggregate']>): Aggregate<number> {
  const { revision, every, allow_deleted, trust_snapshots, at, at_time } = given;
  const aggregate = new Aggregate({
    initial: 0,
    evolve: (count) => count + 1,
    snapshot: revision === undefined ? undefined : { revision, every: every! },
    allowDeleted: allow_deleted,
    trustSnapshots: trust_snapshots,
  });
  if (at_time) return aggregate.at(new Date(typeof at_time === 'string' ? Number(shared.kept.get(at_time)) : at_time));
  return at === undefined ? aggregate : aggregate.at(at);
}

/** The view through which a step appends, if it is inside a step `once`. */
const viewOf = ({ view }: Run, step: Omit<Step, 'do'>): Once | undefined => (step.step === undefined ? view : view!.step(step.step));

function versionsOf(step: Omit<Step, 'do'>, result: Appended | Handled | undefined): number[] {
  assert.equal(result !== undefined && 'repeated' in result && result.repeated, step.repeated ?? false, JSON.stringify(step));
  return result && 'versions' in result ? result.versions : [];
}

/** What the function of a decision does with so many events. */
function decisionOf(step: Omit<Step, 'do'>, count: number) {
  if (count < (step.count ?? Infinity)) return step.events!.map(added);
  if (step.refuses) throw Object.assign(new Error('the decider refuses'), { code: 'REFUSED' });
  return [];
}

async function run(db: SierraDB, shared: Run, { do: what, ...step }: Step): Promise<unknown> {
  const { url, kept } = shared;
  const stream = step.stream === undefined ? undefined : raw(step.stream).toString();
  const filter = { ...(step.prefix !== undefined && { prefix: step.prefix }), ...(step.names && { events: step.names }), ...(step.query && { query: step.query }) };
  const how = { strict: step.strict, allowDeleted: step.allow_deleted };
  const keyed = { partitionKey: step.key };
  const onLost = (from: Map<number, number>) => shared.lost.push(...[...from].filter(([, first]) => first > 0).map((pair) => pair.join('/')));
  const selection = { ...(step.on_lost && { onLost }), ...(stream !== undefined && { stream }), ...(step.streams && { streams: step.streams }), ...(step.partition !== undefined && { partition: step.partition }), untilEnd: !step.limit, ...filter, ...keyed };
  switch (what) {
    case 'append': {
      const { stream, name, data, ...options } = added(step.event!);
      return db.append(stream, name, data, options);
    }
    case 'append_all':
      return db.appendAll(step.events!.map(added));
    case 'once': {
      const plain = db.once(step.request ?? shared.job!, step.step);
      const view = step.content === undefined ? plain : plain.withContent(step.content);
      Object.assign(shared, { view, trace: step.trace });
      for (const inner of step.then!) await check(inner, run(db, shared, inner));
      Object.assign(shared, { view: undefined, trace: undefined });
      return step.gives === undefined ? undefined : view.id;
    }
    case 'load': {
      const { state, version } = await db.load(stream!, aggregateOf(shared, step.aggregate!), keyed);
      return { state, version: version ?? null };
    }
    case 'commit_time': {
      const time = (await list(db.read(stream!, undefined, { backwards: true, limit: 1 })))[0]!.commitTime!.getTime();
      while (Date.now() < time + 2) await db.version(stream!);
      return void kept.set(step.keep, String(time));
    }
    case 'commit': {
      if (shared.view) return versionsOf(step, await viewOf(shared, step)!.commit(step.events!.map(added)));
      const { versions, position } = await db.commit(step.events!.map(added));
      kept.set(step.keep, position);
      return versions;
    }
    case 'reached':
      return reached(positionOf(shared, step.reader), positionOf(shared, step.wanted));
    case 'find': {
      const found = await db.find(step.key!, step.query!, step.from as number | undefined, { last: step.last });
      assert.equal(found.nextSequence, step.next);
      return found.events;
    }
    case 'append_unless': {
      const events = step.events!.map(added);
      return (await db.appendUnless(step.key!, step.query!, events, step.from as number | undefined, { strict: step.strict })).versions;
    }
    case 'decide': {
      const [seen, other] = [[] as number[], new SierraDB(url)];
      const decider = async (count: number) => {
        if (stream && seen.length === 0) await other.trim(stream, { keep: 0 });
        const rival = step.rivals?.[seen.length];
        if (rival) await other.appendAll([added(rival)]);
        seen.push(count);
        return decisionOf(step, count);
      };
      const target = viewOf(shared, step) ?? (db as unknown as Once); // the two have the same decisions
      const deciding = step.cache
        ? target.decide(step.key!, step.query!, decider, { cache: cacheOf(shared, step.cache), ...how })
        : target.decide(step.key!, step.query!, (matching) => decider(matching.length), { last: step.last, ...how });
      const versions = versionsOf(step, await deciding.finally(() => other.close()));
      return { seen, versions, ...(step.cache && { folded: shared.folded.splice(0) }) };
    }
    case 'snapshot':
      if (step.snapshot) cacheOf(shared, step.cache!).restore(step.snapshot);
      return cacheOf(shared, step.cache!).snapshot();
    case 'fill':
      for (let i = 0; i < step.thousands!; i++) await db.appendAll(Array.from({ length: 1000 }, () => ({ stream: stream!, name: 'Filled' })));
      return undefined;
    case 'read': // a version beyond 2^53 is text, which the server reads
      return list(db.read(stream!, step.from as number | undefined, {
        backwards: step.backwards, stop: step.stop, limit: step.limit, ...keyed,
      }));
    case 'decide_stream': {
      const seen: number[] = [];
      const other = new SierraDB(url);
      const decider = async (count: number) => {
        const rival = step.rivals?.[seen.length];
        if (rival) await other.appendAll([added(rival)]);
        seen.push(count);
        return decisionOf(step, count);
      };
      const target = viewOf(shared, step) ?? (db as unknown as Once); // the two have the same decisions
      const aggregate = step.aggregate && aggregateOf(shared, step.aggregate);
      const deciding = aggregate
        ? target.decideStream(stream!, decider, { ...keyed, strict: step.strict, aggregate })
        : target.decideStream(stream!, (history) => decider(history.length), { ...keyed, ...how });
      return { seen, versions: versionsOf(step, await deciding.finally(() => other.close())) };
    }
    case 'get':
      return (await db.get(step.id!)) ?? null;
    case 'version':
      return (await db.version(stream!, keyed)) ?? null;
    case 'sequence':
      return (await db.sequence(step.partition!)) ?? null;
    case 'end':
      return void kept.set(step.keep, await db.end());
    case 'execute':
      return assert.ok(await db.execute(...step.words!));
    case 'groups':
      return (await db.groups()).map((g) => {
        const after = g.after ? [g.after === DUE ? 'due' : g.after.milliseconds] : [];
        return [g.name, g.prefix, g.events?.join('+'), g.timeout, g.tries, ...after].join('/');
      });
    case 'streams':
      return (await list(db.streams(step.prefix))).map(({ id, version }) => ({ id, version }));
    case 'read_partition':
      return list(db.readPartition(step.partition!, step.from as number | undefined, step.stop, filter));
    case 'first_version':
      return db.firstVersion(stream!, keyed);
    case 'trim': {
      const limit = step.count === undefined ? { before: step.from as number } : { keep: step.count };
      const { count, position } = await db.trim(stream!, { ...limit, ...keyed, erase: step.erase });
      kept.set(step.keep, position);
      return count;
    }
    case 'erase': {
      const { version, position } = await db.erase(step.id!);
      kept.set(step.keep, position);
      return version;
    }
    case 'erase_snapshots': {
      const { count, position } = await db.eraseSnapshots(stream!, keyed);
      kept.set(step.keep, position);
      return count;
    }
    case 'forget':
      return (await db.forget(stream!, keyed)).done;
    case 'begin_forget':
      return void kept.set(step.keep, await db.beginForget(stream!, keyed));
    case 'await_forgotten':
      while (!(await db.isForgotten(positionOf(shared, step.after)))) await sleep(10);
      return undefined;
    case 'deleted':
      return (await db.deleted(positionOf(shared, step.after))).done;
    case 'purge_erased': {
      const { erasedDone, erasedReason, backupVersions = false } = await db.deleted(positionOf(shared, step.after), { erased: true });
      return [erasedDone, erasedReason !== undefined, backupVersions];
    }
    case 'verify_erased':
      return tool('verify', '--dir', shared.nodes[0]!.dir, '--erased', positionOf(shared, step.after)).then(() => true, () => false);
    case 'await_deleted':
      return assert.ok((await db.awaitDeleted(positionOf(shared, step.after))).done);
    case 'retain':
      return db.keep(...policyOf(step));
    case 'dry_run': {
      const { streams, events } = await db.dryRun(...policyOf(step));
      return [streams, events];
    }
    case 'policies':
      return (await db.policies()).map((p) => [
        p.stream === undefined ? `prefix:${p.prefix}` : `stream:${p.stream}`, p.maxAge?.milliseconds ?? 0, p.maxLength ?? 0, p.overruledBy.join(),
      ].join('/'));
    case 'spans':
      return shared.spans;
    case 'warnings':
      return shared.warnings;
    case 'cluster': {
      const { buckets, factor, nodes } = await db.cluster();
      return { buckets: buckets.length, factor, nodes: nodes.length, replicas: buckets.flatMap((b) => b.replicas).length };
    }
    case 'kill_node':
      return shared.nodes[(await db.cluster()).node]!.kill();
    case 'backup':
      return void (await tool('backup', '--dir', shared.nodes[0]!.dir, shared.backup));
    case 'restore': {
      const server = shared.nodes[0]!;
      await server.kill();
      renameSync(server.dir, join(folder(), 'lost'));
      await tool('restore', shared.backup, server.dir);
      server.run();
      return server.ready();
    }
    case 'follow': {
      const store = (position: string) => kept.set(step.keep, position);
      const events: Event[] = [];
      for await (const e of db.follow(startOf(shared, step), { ...selection, onPassed: store })) {
        store(e.position);
        if (events.push(e) === 1) await shared.steps(step.meanwhile ?? []);
        if (events.length === step.limit) break;
      }
      return events;
    }
    case 'pages': {
      const events: Event[] = [];
      for await (const page of db.pages(startOf(shared, step), selection)) {
        if (page.events.length > 0 && events.length === 0) await shared.steps(step.meanwhile ?? []);
        kept.set(step.keep, page.position);
        if (events.push(...page.events) >= (step.limit ?? Infinity)) break;
      }
      if (!step.count) return events;
      return assert.deepEqual([events.length, new Set(events.map((e) => e.id)).size], [step.count, step.count]);
    }
    case 'close':
      return db.close();
  }
  return runInGroup(db, shared, { do: what, ...step });
}

function policyOf({ prefix, stream, max_age, max_length, force, strict }: Omit<Step, 'do'>): [Target, Retention] {
  const limits: Retention = { force, strict };
  if (max_age !== undefined) limits.maxAge = { milliseconds: max_age };
  if (max_length !== undefined) limits.maxLength = max_length;
  return [stream === undefined ? { prefix: prefix! } : { stream: raw(stream).toString() }, limits];
}

const positionOf = ({ kept }: Run, name = 'start'): string => kept.get(name) ?? assert.fail(`no step has kept ${name}`);
const startOf = (shared: Run, step: Omit<Step, 'do'>): string => (step.since === undefined ? positionOf(shared, step.after) : since(step.since));

const shown = (reason: string): string => (/^Error at cases\.test\.js:\d+$/.test(reason) ? 'TYPE at PLACE' : reason);

/** The steps `work` and `fail`. */
async function runWorker(db: SierraDB, shared: Run, step: Step): Promise<number[]> {
  const versions: number[] = [];
  const enough = new AbortController();
  let inner: Promise<void> | undefined; // the worker would take a failed assertion for a failed try
  await db.work(step.group ?? 'g', async (job) => {
    if (versions.push(job.version) === step.count && !step.until_end) enough.abort();
    shared.job = job;
    inner ??= shared.steps(step.meanwhile ?? []);
    await inner.catch(() => {});
    if (step.do === 'fail') throw new Error('secret');
    if (step.later !== undefined && versions.length <= step.count!) {
      throw new Later(Date.now() + step.later, { group: step.pauses });
    }
  }, { signal: enough.signal, delay: step.delay ?? 1000, onError: () => {}, untilEnd: step.until_end, idsOf: step.ids_of });
  await inner;
  if (step.job_key) assert.deepEqual([shared.job!.run ?? '', shared.job!.idempotencyKey], [step.run, step.job_key]);
  if (step.parent !== undefined) assert.equal(shared.parent, step.parent);
  return versions;
}

async function runInGroup(db: SierraDB, shared: Run, { do: what, ...step }: Step): Promise<unknown> {
  const { kept } = shared;
  switch (what) {
    case 'create_group':
      return db.createGroup(step.group ?? 'g', {
        ...(step.query && { query: step.query }),
        ...(step.after_ms && { after: { milliseconds: step.after_ms }, force: step.force ?? false }),
        ...(step.after_due && { after: DUE }),
        ...(step.after !== 'nowhere' && { from: positionOf(shared, step.after) || START }),
        ...(step.on_park && { onPark: step.on_park }),
        tries: step.tries ?? 1,
        timeout: 3_600_000,
      });
    case 'await_due':
      for (; ; await sleep(10)) {
        const { due } = await db.groupState('g');
        if (due !== undefined) return Math.round(due / 3_600_000);
      }
    case 'group_query': {
      const { prefixes, items } = (await db.groups())[0]!.query!;
      return [prefixes!.join('+'), ...items!.map(({ names, tags }) => `${names!.join('+')}/${tags!.join('+')}`)];
    }
    case 'update_filter':
      return db.updateGroup('g', { query: step.query, strict: step.strict });
    case 'refilter':
      return void kept.set(step.keep, refilter(kept.get(step.after)));
    case 'consumers':
      return (await db.groupConsumers('g')).map((c) => [c.name, c.pending, Math.round(c.idle / 3_600_000)].join('/'));
    case 'pending':
      return (await list(db.pending('g')))
        .map((e) => [e.version, e.state, e.consumer, Math.round(e.dueIn / 3_600_000), e.tries, e.cause, shown(e.reason)].join('/'));
    case 'retry': {
      if (!step.versions && !step.receipts) return db.retryAll('g');
      const events = (await list(db.pending('g'))).filter((e) => step.versions?.includes(e.version));
      return db.retryEvents('g', ...(step.receipts ?? events.map((e) => e.receipt)));
    }
    case 'update_group':
      return db.updateGroup('g', {
        tries: step.tries,
        onPark: step.on_park,
        ...(step.after_ms !== undefined && { after: { milliseconds: step.after_ms } }),
      });
    case 'move_group': {
      const { again, discard, dry_run: dryRun } = step;
      const preview = await db.moveGroup('g', { from: startOf(shared, step) || START, again, discard, dryRun });
      return preview && [preview.repeated, preview.skipped, preview.parked, preview.more];
    }
    case 'job_state': {
      const { state, why, tries = 0, cause, run } = await db.jobState('g', step.id!);
      return [state, why, tries, cause, run].join('/');
    }
    case 'pause_group':
      return db.pauseGroup('g', { until: step.for_ms ? { milliseconds: step.for_ms } : step.until });
    case 'resume_group':
      return db.resumeGroup('g');
    case 'group_control': {
      const { onPark, held, paused, pausedUntil } = await db.groupState('g');
      const listed = (await db.groups())[0]!;
      assert.deepEqual([listed.onPark, listed.paused, listed.pausedUntil], [onPark, paused, pausedUntil]);
      if (step.until) assert.equal(pausedUntil?.getTime(), step.until);
      return [onPark, held, paused ? (pausedUntil ? 'timed' : 'paused') : 'running'].join('/');
    }
    case 'drop_group':
      return db.dropGroup('g');
    case 'group_position':
      return void kept.set(step.keep, await db.groupPosition('g'));
    case 'work':
    case 'fail':
      return runWorker(db, shared, { do: what, ...step });
    case 'parked':
      return (await list(db.parked('g')))
        .map((job) => [job.version, job.tries, job.cause, shown(job.reason)].join('/'));
    case 'replay':
    case 'discard': {
      if (!step.versions && !step.receipts) return what === 'replay' ? db.replayAll('g') : db.discardAll('g');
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

const known = ['do', 'gives', 'fails', 'current', 'event', 'events', 'stream', 'from', 'backwards', 'id', 'erase',
  'prefix', 'names', 'thousands', 'partition', 'after', 'keep', 'count', 'versions', 'receipts',
  'key', 'query', 'rivals', 'last', 'cache', 'snapshot', 'lost', 'next', 'sequence', 'stop', 'limit', 'words',
  'streams', 'since', 'meanwhile', 'reader', 'wanted', 'max_age', 'max_length', 'tries', 'on_park', 'delay', 'transactions', 'strict', 'allow_deleted', 'on_lost',
  'request', 'step', 'content', 'then', 'trace', 'repeated', 'refuses', 'aggregate', 'group', 'ids_of', 'after_ms', 'until_end', 'later', 'parent', 'force',
  'after_due', 'until', 'for_ms', 'pauses', 'again', 'discard', 'dry_run', 'run', 'job_key'];

/** Compares the outcome of a step with what the case says. */
async function check(step: Step, outcome: Promise<unknown>): Promise<void> {
  if (step.fails !== undefined) {
    return assert.rejects(outcome, (e) => {
      if (step.fails === 'CONNECTION') return /socket|ECONN/i.test(String(e));
      assert.equal((e as { code?: string }).code, step.fails, `${String(e)}: ${JSON.stringify(step).slice(0, 300)}`);
      if ('current' in step) assert.equal((e as WrongVersion).current, step.current ?? undefined);
      if ('sequence' in step) assert.equal(e instanceof Matched && e.sequence, step.sequence);
      return true;
    });
  }
  const got = await outcome;
  if (!['read', 'read_partition', 'follow', 'pages', 'find', 'get'].includes(step.do) || !step.gives) {
    return assert.deepEqual(got, step.gives, JSON.stringify(step).slice(0, 300));
  }
  const [events, wanted] = [[got].flat() as Event[], [step.gives].flat() as Partial<Fields>[]];
  assert.equal(events.length, wanted.length, JSON.stringify(step));
  for (const [i, e] of events.entries()) same(e, wanted[i]!);
  if (step.transactions) assert.equal(new Set(events.map((e) => e.transaction)).size, step.transactions);
}

function load<Case>(file: string): Case[] {
  const cases = JSON.parse(readFileSync(`../cases/${file}`, 'utf8')) as Case[];
  assert.ok(cases.length >= 10);
  return cases;
}

type Case = { name: string; steps: Step[]; buckets?: number; nodes?: number; archive?: boolean; rights?: string; correlation_tag?: boolean };

function usersFile(rights: string): string {
  const file = join(folder(), 'users');
  writeFileSync(file, `default ${rights}\n`, { mode: 0o600 });
  return file;
}

for (const { name, steps, buckets = 1, nodes: count = 1, archive, rights, correlation_tag, ...unknown } of load<Case>('cases.json')) {
  test(name, async (t) => {
    assert.deepEqual(unknown, {});
    const archived = archive ? ['--set', `backup.to=${folder()}`] : [];
    const nodes = await Server.cluster(t, count, '--set', `bucket.count=${buckets}`, ...archived, ...(rights ? ['--users', usersFile(rights)] : []));
    let losses = 0; // that are still to come
    const url = nodes.map((node) => node.url).join();
    const lossy = await wire(t, nodes[0]!, (request) => {
      if (losses === 0 || !request.includes('APPEND')) return undefined;
      losses--;
      return 'lost';
    });
    const tracing: Tracing = {
      current: () => shared.trace,
      wrap(_group, _job, parent, handle) {
        shared.parent = parent?.traceparent ?? '';
        return handle();
      },
      wrapCall({ operation, target }, call) {
        const result = call();
        result.then(() => shared.spans.push(`${operation} ${target}`), () => shared.spans.push(`${operation} ${target} failed`));
        return result;
      },
    };
    const options = { tracing, correlationTag: correlation_tag };
    const [direct, unlucky] = [new SierraDB(url, options), new SierraDB(lossy, options)];
    const warn = t.mock.method(process, 'emitWarning', () => {});
    t.after(() => [direct, unlucky].forEach((db) => db.close()));
    const shared: Run = {
      url,
      nodes,
      kept: new Map([['start', ''], ['latest', LATEST]]),
      spans: [],
      warnings: 0,
      lost: [],
      caches: new Map(),
      folded: [],
      backup: join(folder(), 'backup'),
      async steps(steps) {
        for (const step of steps) {
          assert.deepEqual([step, ...(step.then ?? [])].flatMap(Object.keys).filter((field) => !known.includes(field)), []);
          if (step.lost) losses++;
          await check(step, run(step.lost ? unlucky : direct, shared, step));
          if (step.on_lost) assert.deepEqual(shared.lost.splice(0), step.on_lost);
          if (!step.lost) shared.warnings += warn.mock.calls.filter((call) => (call.arguments[1] as unknown) === 'SierraDBWarning').length;
          warn.mock.resetCalls();
        }
      },
    };
    await shared.steps(steps);
    assert.equal(losses, 0);
  });
}

for (const { name, reader, wanted, gives, fails } of load<{ name: string; reader: string; wanted: string; gives?: boolean; fails?: string }>('positions.json')) {
  test(name, () => {
    if (fails) assert.throws(() => reached(reader, wanted), { code: fails });
    else assert.equal(reached(reader, wanted), gives);
  });
}

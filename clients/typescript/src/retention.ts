/** Retention policies: how they are set, counted and listed. */
import type { Connection } from './connection.js';
import { positiveMillisecondsOf, type Duration } from './duration.js';
import { SierraError } from './errors.js';
import type { Word } from './link.js';
import { isStrict, refuse, type Strictness } from './mistakes.js';

/**
 * The streams of a policy: all whose ids begin with a prefix, or the one with exactly an id. A string is a prefix, so
 * 'cart-1' also matches cart-10. `{ allStreams: true }` takes the place of an empty prefix, under which `policies` lists it.
 */
export type Target = string | Scope | { allStreams: true };

type Scope = { prefix: string; stream?: never } | { stream: string; prefix?: never };

/**
 * How much of a stream is kept: the events that were stored within `maxAge`, and at most the last `maxLength`.
 * `force` has `keep` set a policy that the server would refuse as a mistake.
 */
export type Retention = { maxAge?: Duration | undefined; maxLength?: number | undefined; force?: boolean | undefined } & Strictness;

/**
 * A policy that the store has, with either a `prefix` or a `stream`. Unless it is `complete`, only some buckets have
 * it, and `keep` has to be repeated. `overruledBy` has the prefixes of the wider policies that delete events which this
 * one would keep.
 */
export type Policy = Scope & {
  maxAge: { milliseconds: number } | undefined;
  maxLength: number | undefined;
  complete: boolean;
  overruledBy: string[];
};

/**
 * What a policy would delete now: the numbers of `streams` and `events`. `matched` counts all streams that it applies to,
 * and `examples` has the ids of up to ten of them, first those that would lose events.
 * `overrules` has the prefixes and stream ids of the narrower policies that it would overrule. `overruledBy` has the
 * prefixes of the wider policies that keep less, and so delete more than is counted. Unless the count is
 * `complete`, the server has stopped after 5 seconds or has met corruption, and the numbers are too low.
 * `missedBy` has the groups whose events would expire before their `after` has passed, and is absent if there are none.
 */
export type DryRun = {
  streams: number;
  events: number;
  matched: number;
  examples: string[];
  overrules: string[];
  overruledBy: string[];
  complete: boolean;
  missedBy?: string[];
};

type Listed = {
  prefix: Buffer | null;
  stream: Buffer | null;
  max_age: number | null;
  max_length: number | null;
  complete: boolean;
  overruled_by: Buffer[];
};

/** The milliseconds that the server may take for a dry run. */
export const dryRunTime = 5000;

export async function keep(node: Connection, target: Target, retention: Retention): Promise<void> {
  const scope = scopeOf('keep', target);
  const limits = limitsOf('keep', retention);
  if (limits.length === 0 && ('maxAge' in retention || 'maxLength' in retention)) {
    refuse('keep removes the policy, because its limits are undefined; if that is meant, leave the limits out', retention);
  }
  const effect = `the policy may have been ${limits.length > 0 ? 'set' : 'removed'}: repeat the call, or look at policies()`;
  const strict = limits.length > 0 && isStrict(retention);
  const guard = retention.force === true ? ['FORCE'] : strict ? ['STRICT'] : [];
  await node.askChange(['EKEEP', ...scope, ...limits, ...guard], effect);
}

/** It sends no STRICT, because its result names the policies that would be overruled. */
export async function dryRun(node: Connection, target: Target, retention: Retention): Promise<DryRun> {
  type Lists = { examples: Buffer[]; overrules: Buffer[]; overruled_by: Buffer[]; missed_by: Buffer[] };
  type Reply = Pick<DryRun, 'streams' | 'events' | 'matched' | 'complete'> & Lists;
  const scope = scopeOf('dryRun', target);
  const limits = limitsOf('dryRun', retention);
  if (limits.length === 0) throw new SierraError('INVALIDARG a dry run needs a policy with maxAge or maxLength');
  const reply = await node.ask<Reply>(['EKEEP', ...scope, ...limits, 'DRYRUN']);
  return {
    streams: reply.streams,
    events: reply.events,
    matched: reply.matched,
    examples: reply.examples.map(String),
    overrules: reply.overrules.map(String),
    overruledBy: reply.overruled_by.map(String),
    complete: reply.complete,
    ...(reply.missed_by.length > 0 ? { missedBy: reply.missed_by.map(String) } : {}),
  };
}

export async function policies(node: Connection): Promise<Policy[]> {
  const reply = await node.ask<Listed[]>(['EKEEP', 'LIST']);
  return reply.map((p) => ({
    ...(p.stream ? { stream: p.stream.toString() } : { prefix: String(p.prefix) }),
    maxAge: p.max_age === null ? undefined : { milliseconds: p.max_age },
    maxLength: p.max_length ?? undefined,
    complete: p.complete,
    overruledBy: p.overruled_by.map(String),
  }));
}

const isAllStreams = (target: Target): boolean => (target as { allStreams?: unknown } | undefined)?.allStreams === true;

function scopeOf(call: string, target: Target): Word[] {
  const words = wordsOf(call, target);
  if (words[0] === 'PREFIX' && String(words[1]) === '' && !isAllStreams(target)) {
    const example = `${call}({ allStreams: true }, { maxLength: 100 })`;
    throw new SierraError(`INVALIDARG an empty prefix would limit all streams: if that is meant, replace the prefix, as in ${example}`);
  }
  return words;
}

function wordsOf(call: string, target: Target): Word[] {
  if (typeof target === 'string' || typeof target === 'number' || Buffer.isBuffer(target)) return ['PREFIX', target];
  // A limit beside the prefix would be missed, and the call would remove the policy.
  const given = Object.entries(target ?? {}).filter(([, value]) => value !== undefined);
  if (given.length === 1 && isAllStreams(target)) return ['PREFIX', ''];
  const [name, value] = given[0] ?? [];
  if (given.length !== 1 || (name !== 'prefix' && name !== 'stream') || typeof value !== 'string') {
    throw new TypeError(`${call} takes either { prefix } or { stream }, and then the limits: ${call}({ stream: 'cart-1' }, { maxLength: 100 })`);
  }
  return [name.toUpperCase(), value];
}

function limitsOf(call: string, retention: Retention): Word[] {
  // Without types, a limit under another name, or a Date in place of the limits, would remove the policy.
  const plain = Object.prototype.toString.call(retention) === '[object Object]';
  if (!plain || Object.keys(retention).some((name) => !['maxAge', 'maxLength', 'force', 'strict'].includes(name))) {
    throw new TypeError(`${call} takes { maxAge, maxLength, force, strict }, got ${JSON.stringify(retention)}`);
  }
  const { maxAge, maxLength } = retention;
  const words: Word[] = [];
  if (maxAge !== undefined) words.push('MAXAGE', positiveMillisecondsOf('maxAge', maxAge));
  if (maxLength !== undefined) words.push('MAXLEN', maxLength);
  return words;
}

/** What a consumer group has done with one event. */
import type { Ask, Parked } from './groups.js';

/**
 * An event is `done` only if a worker has acknowledged it. It is `unknown` if it may also have been skipped, or is
 * erased. Only a `waiting` event has `why`. One that is leased, parked or delayed has the fields that `pending` and
 * `parked` give. `dueIn` is the milliseconds until its lease or its delay ends, or until it is due.
 */
export type JobState = {
  state: 'unselected' | 'waiting' | 'leased' | 'parked' | 'discarded' | 'done' | 'unknown';
  why?: 'worker' | 'due' | 'delay' | 'stream' | 'parked' | 'paused';
  run?: string;
  consumer?: string;
  dueIn?: number;
} & Partial<Pick<Parked, 'receipt' | 'tries' | 'cause' | 'reason'>>;

const texts = ['state', 'why', 'run', 'consumer', 'receipt', 'cause', 'reason'] as const;

export async function jobStateOf(ask: Ask, group: string, id: string): Promise<JobState> {
  type Reply = Partial<Record<(typeof texts)[number], Buffer | null>> & { tries?: number; due_ms?: number };
  const reply = await ask<Reply>('EGROUP', 'STATE', group, 'EVENT', id);
  const given = texts.filter((name) => reply[name]).map((name) => [name, String(reply[name])]);
  const state = Object.fromEntries(given) as JobState;
  if (reply.tries !== undefined) state.tries = reply.tries;
  if (reply.due_ms !== undefined) state.dueIn = reply.due_ms;
  return state;
}

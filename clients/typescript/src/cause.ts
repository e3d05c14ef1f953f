/** The causes that `once` takes: the job of a handler, and the id of a request. */
import type { Job, Leased } from './groups.js';
import { idFrom, isUuid } from './id-from.js';
import { lineageOf, type Lineage } from './lineage.js';
import type { Mistakes } from './mistakes.js';
import { kindOf } from './options.js';

/** What the views of one cause share. */
export class Cause {
  /** The steps that a call has taken. */
  readonly steps = new Set<string>();
  /** The calls that have not ended. */
  readonly calls = new Set<Promise<unknown>>();

  /** `group` and the partition key `key` are those of a job, and empty for a request. Ids derive from `origin`. */
  constructor(readonly lineage: Lineage, readonly group = '', readonly key = '', readonly origin = lineage.id) {}

  get isJob(): boolean {
    return this.group !== '';
  }

  /** The id of the event with the index `n` in the transaction of a step. */
  idOf(step: string, n: number): string {
    return idFrom(this.origin, `${this.group} ${this.key} ${step} ${n}`);
  }
}

const ofJobs = new WeakMap<object, Cause>();
const running = new Set<Cause>();

/** Lets `once` take a job, whose ids are those of `group`, and calls `handle` with its cause. */
export async function asCause(job: Leased, group: string, handle: (cause: Cause) => Promise<void>): Promise<void> {
  const cause = new Cause(lineageOf(job.id, job.metadata), group, job.key, job.idempotencyKey);
  ofJobs.set(job, cause);
  running.add(cause);
  try {
    await handle(cause);
  } finally {
    running.delete(cause);
  }
}

/** The cause of a job is the same in each call, and that of a request is a new one. */
export function causeOf(mistakes: Mistakes, given: Job | string): Cause {
  if (typeof given !== 'string') {
    const cause = ofJobs.get(given);
    if (cause) return cause;
    throw new TypeError(`once takes the job that work has passed to the handler, and no copy of it, or the UUID of a request; got ${kindOf(given)}`);
  }
  if (!isUuid(given)) {
    throw new TypeError(`the request "${given}" is no UUID: for another key, pass idFrom(namespace, key), with a fixed UUID as the namespace`);
  }
  const id = given.toLowerCase();
  if ([...running].some((cause) => cause.lineage.id === id || cause.origin === id)) {
    mistakes.warn('once has got the id of a job, so the ids of two groups can collide and the lineage is lost; pass the job itself');
  }
  return new Cause(lineageOf(id, undefined));
}

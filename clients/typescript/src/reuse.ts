/** Notices that the id of a request is used for another request. */
import { createHash } from 'node:crypto';
import type { Connection } from './connection.js';
import { differenceOf } from './difference.js';
import { SierraError, Unreadable } from './errors.js';
import { event, type Stored } from './event.js';
import { requestHashIn } from './lineage.js';
import { refuse, type Mistakes, type Strictness } from './mistakes.js';
import { readOfType, type Prepared } from './prepare.js';
import { valueOf } from './values.js';

const recent = 1000; // requests that a client remembers at most

/** clients/cases/README.md specifies the bytes. */
export const hashOf = (id: string, target: string, content: Buffer | undefined): string | undefined =>
  content && createHash('sha256').update(`${id} ${target}\0`).update(content).digest('hex').slice(0, 32);

/** Returns the name of the first event if its stored hash proves that the request has come before. */
export async function checkContent(connection: Connection, id: string, requestHash: string): Promise<string | undefined> {
  const stored = await connection.read<Stored | null>(['EGET', id]).catch((e: unknown) => {
    if (e instanceof SierraError && e.code === 'NOPERM') return null; // a user who may read only some streams gets that in place of null
    throw e;
  });
  const storedHash = stored && requestHashIn(stored.metadata);
  if ((storedHash ?? requestHash) !== requestHash) {
    throw new SierraError('IDCONFLICT the id of this request was used with other content, or for another stream or key: ' +
      'give each request an id of its own, and each of its transactions a step');
  }
  return storedHash === requestHash ? stored?.event_name.toString() : undefined;
}

/**
 * Whether a stored event means the same as a new one, although a release may have renamed or added a field. It
 * compares the JSON that the type gives for each, because data may have private fields, or a lenient `equals`.
 */
export function readsAlike(stored: Stored | null, e: Prepared): boolean {
  if (!stored || stored.stream_id.toString() !== e.stream || stored.event_name.toString() !== e.name) return false;
  if (stored.due !== e.due) return false;
  const payload = Buffer.from(e.payload ?? '');
  const read = e[readOfType];
  if (!read) return payload.equals(stored.payload);
  const first = event(stored);
  const second = { ...first, data: valueOf(payload), metadata: valueOf(Buffer.from(e.metadata ?? '')) };
  try {
    return differenceOf(read(first), read(second)) === undefined;
  } catch (error) {
    if (error instanceof Unreadable) return false;
    throw error;
  }
}

/** Refuses a request that this client has handled for another stream or key. */
export function checkTarget(mistakes: Mistakes, id: string, target: string, how: Strictness): void {
  const first = mistakes.requests.get(id) ?? target;
  if (first === target) return;
  refuse('one request id is used for two streams or keys, so a transaction can be lost or stored twice; ' +
    `give "${first}" and "${target}" a step each, or pass { strict: false }`, how);
}

export function noteTarget(mistakes: Mistakes, id: string, target: string): void {
  if (mistakes.requests.size === recent) mistakes.requests.clear();
  if (!mistakes.requests.has(id)) mistakes.requests.set(id, target);
}

/** Notices that the id of a request is used for another request. */
import { createHash } from 'node:crypto';
import type { Connection } from './connection.js';
import { SierraError } from './errors.js';
import type { Stored } from './event.js';
import { requestHashIn } from './lineage.js';
import type { Mistakes, Strictness } from './mistakes.js';

const recent = 1000; // requests that a client remembers at most

/** clients/cases/README.md specifies the bytes. */
export const hashOf = (id: string, target: string, content: Buffer | undefined): string | undefined =>
  content && createHash('sha256').update(`${id} ${target}\0`).update(content).digest('hex').slice(0, 32);

/** Returns the name of the first event if its stored hash proves that the request has come before. */
export async function checkContent(connection: Connection, id: string, requestHash: string): Promise<string | undefined> {
  const stored = await connection.ask<Stored | null>(['EGET', id]).catch((e: unknown) => {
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

export function noteTarget(mistakes: Mistakes, id: string, target: string, how: Strictness): void {
  const first = mistakes.requests.get(id) ?? target;
  if (mistakes.requests.size === recent) mistakes.requests.clear();
  mistakes.requests.set(id, first);
  if (first === target) return;
  mistakes.doubt('one request id is used for two streams or keys, so a transaction can be lost or stored twice; ' +
    `give "${first}" and "${target}" a step each`, how);
}

/** Appends the events without data that go with an erasure. */
import type { Connection } from './connection.js';
import { SierraError, WrongVersion } from './errors.js';
import type { Source } from './history.js';
import { appendOne } from './transaction.js';

const maxTries = 10;

/**
 * Appends at any version, and returns it. If append.strict_versioning demands an exact one, WRONGVER supplies that,
 * because the user may lack the right to read.
 */
export async function appendNotice(node: Connection, source: Source, name: string): Promise<number> {
  let expected: number | 'any' | 'empty' = 'any';
  for (let tries = 1; ; tries++) {
    try {
      return await appendOne(node, { stream: source.stream, name, expected }, source);
    } catch (e) {
      if (e instanceof WrongVersion && tries < maxTries) expected = e.current ?? 'empty';
      else if (e instanceof SierraError && e.code === 'INVALIDARG' && tries === 1) expected = 'empty';
      else throw e;
    }
  }
}

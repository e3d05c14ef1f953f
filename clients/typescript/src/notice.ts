/** Appends the events without data that go with an erasure. */
import type { Connection } from './connection.js';
import { SierraError, WrongVersion } from './errors.js';
import { sent } from './event.js';
import type { Word } from './link.js';

const maxTries = 10;

/**
 * Appends at any version, and returns it. If append.strict_versioning demands an exact one, WRONGVER supplies that,
 * because the user may lack the right to read.
 */
export async function appendNotice(node: Connection, stream: string, name: string, key: Word[]): Promise<number> {
  let expected: number | 'any' | 'empty' = 'any';
  for (let tries = 1; ; tries++) {
    const notice = sent({ stream, name, expected });
    try {
      const placed = await node.ask<{ stream_version: number }>(['EAPPEND', ...notice.words, ...key], [notice]);
      return placed.stream_version;
    } catch (e) {
      if (e instanceof WrongVersion && tries < maxTries) expected = e.current ?? 'empty';
      else if (e instanceof SierraError && e.code === 'INVALIDARG' && tries === 1) expected = 'empty';
      else throw e;
    }
  }
}

/** A quick round trip, for a value that is JSON already and a codec that converts nothing. */
import type { Codec } from './codec.js';
import { declarationOf } from './declaration.js';
import { differenceOf } from './difference.js';
import { jsonCopyOf } from './values.js';

/**
 * A copy of a value that is both its parsed JSON and what a reader decodes from that, with the fields in the order of
 * the codec. One decoding does the work of both directions. The result is undefined unless the value comes back
 * exactly, and then `roundTrip` must decide.
 */
export function symmetricCopyOf<T>(codec: Codec<T>, value: T): T | undefined {
  try {
    const json = declarationOf(codec).isSymmetric ? jsonCopyOf(value) : undefined;
    if (json === undefined) return undefined;
    const decoded = codec.decode(json);
    return differenceOf(value, decoded) === undefined ? decoded : undefined;
  } catch {
    return undefined;
  }
}

/** Warns of stored fields that a codec drops, as when a newer instance has added or renamed one without a new schema. */
import { isDeepStrictEqual } from 'node:util';
import type { Codec } from './codec.js';
import { hasParts } from './values.js';

const warningsMax = 10;
const searchesMax = 100; // in one list or object, since each takes linear time

/** A key of another form than a name may be data, such as an address. */
export const nameOf = (key: string): string => (/^[A-Za-z_]\w{0,63}$/.test(key) ? key : '?');

/** Each event type has one. */
export class UnknownFields<T> {
  readonly #type: string;
  readonly #codec: Codec<T>;
  readonly #settled: Set<string>; // the fields that are unread or logged
  readonly #logged = new Set<string>();

  constructor(type: string, codec: Codec<T>, unread: string[]) {
    this.#type = type;
    this.#codec = codec;
    this.#settled = new Set(unread);
  }

  check(json: unknown, decoded: T): void {
    if (this.#logged.size === warningsMax || this.#droppedIn(json, decoded, []).length === 0) return;
    this.warn(this.#droppedIn(json, this.#encoded(decoded), []));
  }

  warn(keys: string[]): void {
    for (const key of keys) {
      if (this.#settled.has(key) || this.#settled.has(nameOf(key)) || this.#logged.size === warningsMax) continue;
      this.#settled.add(nameOf(key));
      this.once(`has the field ${nameOf(key)}, which its type or upcaster drops, so results may be wrong: read the field, change the ` +
        'revisions of its aggregates, and rebuild its read models. If it changes no result, add it to the option unread');
    }
  }

  once(fault: string): void {
    if (this.#logged.size === warningsMax || this.#logged.has(fault)) return;
    this.#logged.add(fault);
    process.emitWarning(`a stored ${this.#type} ${fault}`, 'SierraDBWarning');
  }

  /** A codec may keep a field under another name, or in a Map. One with a transform of zod can't encode. */
  #encoded(decoded: T): unknown {
    try {
      return this.#codec.encode ? this.#codec.encode(decoded) : decoded;
    } catch {
      return decoded;
    }
  }

  #droppedIn(json: unknown, kept: unknown, found: string[]): string[] {
    if (json === kept || !hasParts(json) || !hasParts(kept)) return found;
    let searches = 0;
    if (Array.isArray(json)) {
      for (let i = 0; i < json.length; i++) {
        const before = found.length;
        this.#droppedIn(json[i], kept[i], found);
        if (found.length > before && searches++ < searchesMax && !this.#isAmong(json[i], kept)) break;
        found.length = before;
      }
      return found;
    }
    for (const key in json) {
      const keptPart = kept[key];
      if (keptPart !== undefined) {
        if (typeof keptPart === 'object') this.#droppedIn(json[key], keptPart, found);
      } else if (kept instanceof Map) {
        this.#droppedIn(json[key], kept.get(key), found);
      } else if (!this.#settled.has(key) && json[key] !== null && searches++ < searchesMax && !hasMoved(json, key, kept)) {
        found.push(key);
      }
    }
    return found;
  }

  /** A codec may sort a list. */
  #isAmong(json: unknown, kept: object): boolean {
    return Object.values(kept).some((other) => hasParts(other) && this.#droppedIn(json, other, []).length === 0);
  }
}

/** Whether a new field has the value of a stored one, as with an alias. */
function hasMoved(json: Record<string, unknown>, key: string, kept: Record<string, unknown>): boolean {
  return Object.keys(kept).some((other) => !(other in json) && isDeepStrictEqual(kept[other], json[key]));
}

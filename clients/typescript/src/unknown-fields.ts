/** Warns of stored fields that a codec drops, as when a newer instance has added or renamed one without a new schema. */
import type { Codec } from './codec.js';

const warningsMax = 10;
const fieldName = /^[A-Za-z_]\w{0,63}$/; // a key of another form may be data, such as an address

/** Each event type has one. */
export class UnknownFields<T> {
  readonly #type: string;
  readonly #codec: Codec<T>;
  readonly #settled: Set<string>; // the fields that are unread or logged
  #warnings = 0;

  constructor(type: string, codec: Codec<T>, unread: string[]) {
    this.#type = type;
    this.#codec = codec;
    this.#settled = new Set(unread);
  }

  check(json: unknown, decoded: T): void {
    if (this.#warnings === warningsMax || this.#droppedIn(json, decoded, []).length === 0) return;
    for (const field of this.#droppedIn(json, this.#encoded(decoded), [])) {
      if (this.#settled.has(field) || this.#warnings === warningsMax) continue;
      this.#settled.add(field);
      this.#warnings++;
      process.emitWarning(`a stored ${this.#type} has the field ${field}, which its type lacks, so results may be wrong: add the field to the ` +
        'codec, or to the option unread. A writer must raise the schema for a field that changes a result', 'SierraDBWarning');
    }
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
    if (Array.isArray(json)) {
      json.forEach((part, i) => this.#droppedIn(part, kept[i], found));
      return found;
    }
    for (const key in json) {
      const keptPart = kept[key];
      if (keptPart !== undefined) {
        if (typeof keptPart === 'object') this.#droppedIn(json[key], keptPart, found);
      } else if (!this.#settled.has(key) && json[key] !== null) {
        found.push(fieldName.test(key) ? key : '?');
      }
    }
    return found;
  }
}

const hasParts = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null;

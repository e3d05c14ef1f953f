/** Warns of stored fields that a codec drops, as when a newer instance has added or renamed one without a new schema. */
import type { Codec } from './codec.js';

const warningsMax = 10;
const fieldName = /^[A-Za-z_]\w{0,63}$/; // a key of another form may be data, such as an address

/** Each event type has one. */
export class UnknownFields<T> {
  readonly #type: string;
  readonly #codec: Codec<T>;
  readonly #unread: Set<string>;
  readonly #logged = new Set<string>();

  constructor(type: string, codec: Codec<T>, unread: string[]) {
    this.#type = type;
    this.#codec = codec;
    this.#unread = new Set(unread);
  }

  check(json: unknown, decoded: T): void {
    if (this.#droppedIn(json, decoded, []).length === 0) return;
    for (const field of this.#droppedIn(json, this.#encoded(decoded), [])) {
      if (this.#logged.has(field) || this.#logged.size === warningsMax) continue;
      this.#logged.add(field);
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
    for (const key in json) {
      if (Array.isArray(json) || key in kept) {
        this.#droppedIn(json[key], kept[key], found);
      } else if (json[key] !== null && !this.#unread.has(key) && !this.#logged.has(key)) {
        found.push(fieldName.test(key) ? key : '?');
      }
    }
    return found;
  }
}

const hasParts = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null;

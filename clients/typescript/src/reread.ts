/** Warns if the data of a stored event depends on more than that event: on chance, on the clock, or on a guess. */
import { differenceOf, type Codec } from './codec.js';
import { hasParts, nameOf, type UnknownFields } from './unknown-fields.js';
import { bytesOf, valueOf } from './values.js';

const checksMax = 1000; // the keys of a map may give each event other fields

type Part = { path: string; key: string; stored: unknown; read: unknown };

/** Each event type has one. */
export class Reread<T> {
  readonly #codec: Codec<T>;
  readonly #log: UnknownFields<T>;
  readonly #checked = new Set<string>();

  constructor(codec: Codec<T>, log: UnknownFields<T>) {
    this.#codec = codec;
    this.#log = log;
  }

  /** A second read takes time, so it is done once for each field that is added or converted. An upcaster gives its `schema`. */
  check(payload: Buffer, json: unknown, data: T, read: (json: unknown) => T, schema: unknown): void {
    if (this.#checked.size >= checksMax) return;
    const stored = () => valueOf(payload) ?? {}; // an upcaster may have changed `json`
    try {
      const known = this.#checked.size;
      for (const part of changedParts(schema === undefined ? json : stored(), data)) this.#checked.add(`${String(schema)}${part.path} ${typeof part.stored}`);
      if (this.#checked.size === known) return;
      const place = differenceOf(data, read(stored()));
      if (place !== undefined) this.#warnOfVarying(place.slice(place.lastIndexOf('.') + 1));
      const encoded = valueOf(Buffer.from(bytesOf(this.#codec.encode ? this.#codec.encode(data) : data)));
      for (const { key, stored: before, read: after } of changedParts(stored(), encoded)) {
        if (typeof before !== 'number') {
          if (isPresent(after, payload.toString())) this.#warnOfVarying(key);
        } else if (schema === undefined && typeof after === 'string' && Number.isNaN(Number(after))) {
          this.#log.once(`has a number in the field ${nameOf(key)}, whose meaning its codec guesses: store the name of an enum and the text of a time, ` +
            'or declare the field as a number');
        }
      }
    } catch {
      // A program that only reads may have no encoder.
    }
  }

  #warnOfVarying(key: string): void {
    this.#log.once(`seems to get a new value in the field ${nameOf(key)} at each read, so loads and rebuilds differ: give it a constant default, or ` +
      'derive it from the stored fields');
  }
}

/** The parts that were not stored, or that were stored as numbers and are none. */
function changedParts(stored: unknown, read: unknown): Part[] {
  const found: Part[] = [];
  if (stored === read || !hasParts(stored) || !hasParts(read)) return found;
  const isList = Array.isArray(read);
  for (const key in read) {
    const before = stored[key];
    const after = read[key];
    if (before === after || after === undefined || after === null) continue;
    const step = isList ? '' : key;
    if (before === undefined || before === null || (typeof before === 'number' && typeof after !== 'number')) {
      found.push({ path: `.${step}`, key: step, stored: before, read: after });
    } else {
      for (const part of changedParts(before, after)) found.push({ ...part, path: `.${step}${part.path}`, key: part.key || step });
    }
  }
  return found;
}

/** Whether a value has the time or the date of this call, which two reads in a row can't show. */
function isPresent(value: unknown, payload: string): boolean {
  const now = new Date();
  if (typeof value === 'number') return [value, value * 1000].some((time) => Math.abs(now.getTime() - time) < 60_000) && !payload.includes(String(value));
  const days = [now, new Date(now.getTime() - now.getTimezoneOffset() * 60_000)].map((time) => time.toISOString().slice(0, 10));
  return days.some((day) => bytesOf(value).includes(day)) && !days.some((day) => payload.includes(day));
}

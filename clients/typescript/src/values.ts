/**
 * What payloads and metadata mean. JSON has numbers of any length, which JSON.parse rounds: a whole number beyond
 * Number.MAX_SAFE_INTEGER is a bigint here, in both directions.
 */
import { isUtf8 } from 'node:buffer';
import { randomUUID } from 'node:crypto';
import { brand } from './brand.js';
import { hidesValues, isPlain } from './classes.js';
import { refusal } from './errors.js';

// Stands before the digits of a bigint, in a string that JSON.parse and JSON.stringify pass on as it is.
const mark = randomUUID();
const marked = new RegExp(`"${mark}(-?\\d+)"`, 'g');

/** Is told of a value that a reader would not get as it is: how it changes, and where it is. */
export type OnChange = (change: string, place: string) => void;

/** The bytes to store: a copy of bytes, and all else as JSON. `name` is that of the value in errors. */
export function bytesOf(value: unknown, name = 'value', onChange?: OnChange): string | Buffer {
  if (value instanceof Uint8Array) return Buffer.from(value);
  if (typeof value === 'function') throw refusal(`${name} is a function, which JSON can't hold`);
  if (value !== undefined && isPlainJson(value, 0)) return JSON.stringify(value);
  const places = new Map<unknown, [holder: object, key: string]>(); // of the objects in it
  const text: string | undefined = JSON.stringify(value, function (this: Record<string, unknown>, key, v: unknown) {
    const fault = lost(this[key], v);
    if (fault) throw refusal(`${name}${path(places, this, key)} is ${fault}, which JSON can't hold`);
    const change = onChange && changeOf(this[key], v);
    if (change) onChange(change, name + path(places, this, key));
    if (typeof v === 'object' && v !== null) places.set(v, [this, key]);
    return typeof v === 'bigint' || v instanceof Digits ? mark + v.toString() : v;
  });
  if (text === undefined) throw refusal(`${name} is a ${typeof value}, which JSON can't hold`);
  return text.includes(mark) ? text.replace(marked, '$1') : text;
}

const depthMax = 32; // a deeper value may have a cycle, which JSON.stringify reports

/** Before Node.js 22, an iterator such as `set.values()` has no class, and only its tag tells it from an object. */
const isOnlyFields = (value: unknown): value is Record<string, unknown> =>
  isPlain(value) && !('toJSON' in value) && !(Symbol.toStringTag in value);

/** Whether JSON.stringify keeps all of a value. It is several times as fast without a replacer. */
function isPlainJson(value: unknown, depth: number): boolean {
  if (typeof value === 'number') return Math.abs(value) <= Number.MAX_SAFE_INTEGER;
  if (typeof value === 'string' || typeof value === 'boolean' || value === null || value === undefined) return true;
  if (!isOnlyFields(value) || depth === depthMax) return false;
  if (Array.isArray(value)) {
    for (const part of value) if (!isPlainJson(part, depth + 1)) return false;
    return true;
  }
  for (const key in value) if (!isPlainJson(value[key], depth + 1)) return false;
  return true;
}

/**
 * What `parse` gives for the JSON of a value, without the way through a text. It is undefined unless the value consists
 * of what JSON keeps as it is, apart from fields that are undefined.
 */
export function jsonCopyOf(value: unknown, depth = 0): unknown {
  if (typeof value === 'number') return Math.abs(value) <= Number.MAX_SAFE_INTEGER ? value + 0 : undefined; // no -0
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return value;
  if (!isOnlyFields(value) || depth === depthMax) return undefined;
  if (Array.isArray(value)) {
    const parts: unknown[] = [];
    for (const part of value) parts.push(jsonCopyOf(part, depth + 1));
    return parts.includes(undefined) ? undefined : parts;
  }
  const copy: Record<string, unknown> = {};
  for (const key of Object.keys(value)) {
    const part = value[key];
    if (part === undefined) continue;
    const copied = jsonCopyOf(part, depth + 1);
    if (copied === undefined || key === '__proto__') return undefined;
    copy[key] = copied;
  }
  return copy;
}

const tagOf = (value: unknown): string => Object.prototype.toString.call(value).slice('[object '.length, -1);

/** What JSON.stringify would turn into null or {}. `written` is what the value's toJSON has made of it. */
function lost(value: unknown, written: unknown): string | undefined {
  if (typeof written === 'number') return Number.isFinite(written) ? undefined : String(written);
  if (typeof written !== 'object') return undefined;
  if (written === null) return value instanceof Date ? 'an invalid Date' : undefined;
  const tag = tagOf(written);
  if (/^(Number|String|Boolean|BigInt)$|Array$/.test(tag) || (tag === 'Object' && isPlain(written))) return undefined;
  if (tag === 'Map' || tag === 'Set' || (tag !== 'Object' && Object.keys(written).length === 0)) return `a ${tag}`;
  return hidesValues(written) ? 'an instance with private fields and no toJSON' : undefined;
}

/** An equal value in another form is no change, such as a Date or a decimal as its text, or a bigint as a number. */
function changeOf(value: unknown, written: unknown): string | undefined {
  if (typeof written === 'function' || typeof written === 'symbol') return `is a ${typeof written}, which JSON drops`;
  if (typeof written === 'number' && isLong(String(written))) {
    return 'is a number beyond Number.MAX_SAFE_INTEGER, which comes back as a bigint';
  }
  if (!hasParts(value) || value instanceof Digits) return undefined;
  if (ArrayBuffer.isView(value)) return 'has bytes, which come back as an object';
  if (value === written) return tagOf(value) === 'Error' ? 'is an Error, which loses its message' : undefined;
  const isWhole = hasParts(written)
    ? Object.keys(value).every((key) => key in written || (value[key] ?? null) === null)
    : typeof value.toISOString === 'function' || String(written) === (value as { toString(): string }).toString();
  return isWhole ? undefined : 'has a toJSON that leaves out or changes a part of it';
}

/** A key of another form than a name may be data, such as an address. */
export const nameOf = (key: string): string => (/^[\p{L}_$][\p{L}\p{N}_$]{0,63}$/u.test(key) ? key : '?');

/** The way to a key, as a program would write it. */
function path(places: Map<unknown, [object, string]>, holder: object, key: string): string {
  const place = places.get(holder);
  if (!place) return ''; // JSON.stringify puts the value itself into an object
  return path(places, ...place) + (Array.isArray(holder) ? `[${key}]` : `.${nameOf(key)}`);
}

/** JSON as what it means, anything else as it is. */
export function valueOf(bytes: Buffer): unknown {
  if (bytes.length === 0) return undefined;
  if (!isUtf8(bytes)) return bytes;
  try {
    return parse(bytes.toString());
  } catch {
    return bytes;
  }
}

const sixteenDigits = new RegExp('\\d'.repeat(16)); // V8 searches faster for this than for \d{16}

/** JSON.parse with bigints. */
export function parse(text: string): unknown {
  const rounded: unknown = JSON.parse(text);
  const exact = sixteenDigits.test(text) ? withMarks(text) : text;
  return exact === text ? rounded : revived(JSON.parse(exact));
}

/** A deep copy of parsed JSON. `replace` gets each object that is no array, with its copy. */
export function copyOf(json: unknown, replace?: (original: object, copy: object) => object): unknown {
  if (!isPlain(json)) return json;
  const copy = (Array.isArray(json) ? [...json] : { ...json }) as Record<string, unknown>;
  for (const key of Object.keys(copy)) {
    if (typeof copy[key] === 'bigint') printable(copy);
    else if (hasParts(copy[key])) copy[key] = copyOf(copy[key], replace);
  }
  return replace && !Array.isArray(json) ? replace(json, copy) : copy;
}

/** A value and all its parts at any depth, each with its key. */
export function partsOf(value: unknown): [key: unknown, part: unknown][] {
  const parts: [unknown, unknown][] = [['', value]];
  const seen = new Set<object>();
  for (const [, part] of parts) {
    if (!hasParts(part) || seen.has(part) || ArrayBuffer.isView(part)) continue;
    seen.add(part);
    for (const entry of part instanceof Map || part instanceof Set ? part.entries() : Object.entries(part)) {
      parts.push(entry);
    }
  }
  return parts;
}

/** Inserts fields before the closing brace of a JSON object that has the fields `own`. */
export function withFields(object: Buffer, own: object, fields: string[]): Buffer {
  const end = object.lastIndexOf('}');
  const comma = fields.length > 0 && Object.keys(own).length > 0 ? ',' : '';
  return Buffer.concat([object.subarray(0, end), Buffer.from(comma + fields.join()), object.subarray(end)]);
}

export const hasParts = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null;

/** The fields of a decoded value that is a JSON object. */
export const fieldsOf = (value: unknown): Record<string, unknown> | undefined =>
  (typeof value === 'object' && value !== null && !Array.isArray(value) && !Buffer.isBuffer(value) ? (value as Record<string, unknown>) : undefined);

/** A JSON string with the escapes that the clients of all languages write. */
export function quoted(text: string): string {
  const escaped = (c: string) => (c < ' ' ? `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}` : `\\${c}`);
  return `"${text.replace(/["\\]|[^ -\uffff]/g, escaped)}"`;
}

/** As much of a text as fits into so many bytes of UTF-8. */
export function cut(text: string, bytes: number): string {
  const room = Buffer.alloc(bytes);
  return room.toString('utf8', 0, room.write(text)); // it writes no part of a character
}

// That a number would print the same digits proves nothing: 1524831183200260096 and its neighbours are all one number.
const isLong = (token: string): boolean => token.length >= 16 && /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token));

/** Turns the long whole numbers of valid JSON into marked strings. An expression for strings would run out of stack on many escapes. */
function withMarks(text: string): string {
  const tokens = /"|-?\d[\d.eE+-]*/g;
  let result = '';
  let copied = 0;
  for (let match = tokens.exec(text); match; match = tokens.exec(text)) {
    if (match[0] === '"') {
      tokens.lastIndex = endOfString(text, match.index) + 1;
    } else if (isLong(match[0])) {
      result += `${text.slice(copied, match.index)}"${mark}${match[0]}"`;
      copied = tokens.lastIndex;
    }
  }
  return copied === 0 ? text : result + text.slice(copied);
}

/** The index of the quotation mark that closes a string, which is the first after an even number of backslashes. */
function endOfString(text: string, start: number): number {
  for (let end = text.indexOf('"', start + 1); ; end = text.indexOf('"', end + 1)) {
    let backslashes = 0;
    while (text[end - backslashes - 1] === '\\') backslashes++;
    if (backslashes % 2 === 0) return end;
  }
}

/** Turns the marked strings into bigints. A reviver of JSON.parse would run out of stack on deep nesting. */
function revived(value: unknown): unknown {
  const root = { value };
  const holders: Record<string, unknown>[] = [root];
  for (const holder of holders) {
    for (const [key, part] of Object.entries(holder)) {
      if (typeof part === 'object' && part !== null) holders.push(part as Record<string, unknown>);
      else if (typeof part === 'string' && part.startsWith(mark)) printable(holder)[key] = BigInt(part.slice(mark.length));
    }
  }
  return root.value;
}

/**
 * Lets JSON.stringify take an object that holds bigints, which it refuses otherwise: it writes them as strings. So what prints
 * events or passes them on does not fail on the first one with a long number.
 */
export function printable<T extends object>(holder: T): T {
  return Object.hasOwn(holder, 'toJSON') ? holder : Object.defineProperty(holder, 'toJSON', { value: withDigits });
}

class Digits extends String {}

brand({ Digits });

function withDigits(this: Record<string, unknown>): unknown {
  const written = (value: unknown) => (typeof value === 'bigint' ? new Digits(value) : value);
  return Array.isArray(this) ? this.map(written) : Object.fromEntries(Object.entries(this).map(([key, value]) => [key, written(value)]));
}

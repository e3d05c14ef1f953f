/** Checks of what programs without types pass. An option under a wrong name would change nothing, and nobody would notice. */
import type { Word } from './link.js';

// What other libraries call some options, and slips of the pen.
const mistakes: Record<string, RegExp> = {
  backwards: /^(backward|reverse)$/,
  data: /^payload$/,
  events: /^(event|names|types)$/,
  expected: /^expect/,
  from: /^(start|position)$/,
  partition: /^partitions$/,
  prefix: /^prefixes$/,
  query: /^(tags?|items)$/,
  stream: /^stream_?(id|name)$/i,
  tls: /^(ssl|tls_?ca)$/i,
  user: /^username$/,
};

/** Refuses an option with an unknown name. `at` is where errors say that the object is. */
export function checkOptions(call: string, options: unknown, known: readonly string[], at = ''): void {
  if (typeof options !== 'object' || options === null || Array.isArray(options)) {
    throw new TypeError(`${takes(call, known)}, got ${kindOf(options)}`);
  }
  for (const key of Object.keys(options)) {
    if (!known.includes(key)) throw new TypeError(`${at}${key} is not known: ${remedyFor(key, call, options, known)}`);
  }
}

const takes = (call: string, known: readonly string[]): string => `${call} takes { ${known.join(', ')} }`;

function remedyFor(key: string, call: string, options: object, known: readonly string[]): string {
  const plain = key.replaceAll('_', '').toLowerCase();
  const meant = known.find((name) => name.toLowerCase() === plain || mistakes[name]?.test(key));
  return meant && !(meant in options) ? `it is called ${meant}` : takes(call, known);
}

/** Checks an option that can only repeat what the client always does. */
export function checkFixed(name: string, flag: unknown, always: boolean, remedy: string): void {
  checkFlag(name, flag);
  if (flag === !always) throw new TypeError(`${name} can't be ${!always}: leave it out, and ${remedy}`);
}

/**
 * Refuses the arguments after those that a call takes, because it would delete or replay more than they ask for. A call
 * that serves as the callback of `map` or `forEach` gets an index and a collection, which ask for nothing.
 */
export function checkNoMore(more: unknown[], text: string): void {
  const isCallback = typeof more[0] === 'number' || more[1] instanceof Set || more[1] instanceof Map;
  if (!isCallback && more.some((argument) => argument !== undefined && argument !== null)) throw new TypeError(text);
}

const isNoWord = (word: unknown): boolean =>
  typeof word !== 'string' && typeof word !== 'number' && typeof word !== 'bigint' && !Buffer.isBuffer(word);

/** Refuses an argument that is no text, number or Buffer, and names the keyword before it. */
export function checkWords(words: Word[]): void {
  const odd = words.findIndex(isNoWord);
  if (odd < 0) return;
  const before = words[odd - 1];
  const place = odd > 1 && typeof before === 'string' && /^[A-Z_]{4,20}$/.test(before) ? `the value of ${before}` : `argument ${odd}`;
  const value: unknown = words[odd];
  const remedy = value instanceof Promise ? 'await it' : 'check the order and the types of the arguments';
  throw new TypeError(`${String(words[0])}: ${place} is ${kindOf(value)}, but a string or a number was expected: ${remedy}`);
}

/** Names, tags or prefixes. Without types, one string may stand alone. */
export function texts(what: string, values: readonly string[] | undefined): string[] {
  if (values === undefined) return [];
  const list = [values ?? []].flat();
  const odd = list.findIndex((value) => typeof value !== 'string');
  if (odd >= 0) throw new TypeError(`${what} must be an array of strings, but has ${kindOf(list[odd])}`);
  return list;
}

/** A generator would return without having run. */
export function checkCallback(name: string, callback: unknown): void {
  if (callback === undefined || callback === null) return;
  if (typeof callback !== 'function') throw new TypeError(`${name} must be a function, got ${kindOf(callback)}`);
  if (Object.prototype.toString.call(callback).includes('Generator')) throw new TypeError(`${name} would return without having run: use no function*`);
}

/** A text such as 'false' from the environment would count as true. */
export function checkFlag(name: string, flag: unknown): void {
  if (typeof (flag ?? false) !== 'boolean') throw new TypeError(`${name} must be true or false, got ${kindOf(flag)}`);
}

// It does not quote the value, which may be a password.
export function kindOf(value: unknown): string {
  if (value === null || value === undefined) return String(value);
  if (value instanceof Promise) return 'a Promise';
  return Array.isArray(value) ? 'an array' : `a value of type ${typeof value}`;
}

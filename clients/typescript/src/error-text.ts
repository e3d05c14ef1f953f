/**
 * Describes errors for logs, spans and stored reasons. The text of an error from a codec, a handler or their SQL may
 * quote the data of an event, and `forget` can't reach such copies. So only the client's own errors keep their texts.
 */
import { isOwn } from './errors.js';
import { Later, Park } from './outcome.js';
import { hasParts } from './values.js';

const causesMax = 5;
// An SQLSTATE, an errno, or a code of Node.js or SQLite. Any other code may be data.
const knownCode = /^((\d[\dA-Z]|F0|HV|P0|XX)[\dA-Z]{3}|E[A-Z_]{2,40}|SQLITE_[A-Z_]{2,40})$/;

/** The name of an error's class. */
export function typeOf(error: unknown): string {
  const name: unknown = hasParts(error) ? error.constructor?.name : typeof error;
  return typeof name === 'string' && /^[\w$]{1,100}$/.test(name) ? name : 'Error';
}

/** The lines of a stack without the message, which may itself have such lines. */
function framesOf(error: unknown): string[] {
  if (!hasParts(error) || typeof error.stack !== 'string') return [];
  const { stack } = error;
  const message = typeof error.message === 'string' ? error.message : '';
  const rest = stack.includes(message) ? stack.slice(stack.indexOf(message) + message.length) : stack;
  return rest.split('\n').filter((line) => /^ {4}at .*:\d+:\d+\)?$/.test(line));
}

const locationOf = (frame: string): string => frame.replace(/^ {4}at (async )?(.*? \()?|:\d+\)?$/g, '');

// A bundle has no __dirname.
const ownFolder = locationOf(framesOf(new Error())[0] ?? '').replace(/[^/\\]*$/, '');

const isOfLibrary = (location: string): boolean => /^node:|[/\\]node_modules[/\\]/.test(location);

/** `at FILE:LINE`, with the innermost frame of the program. */
function programFrameOf(error: unknown): string | undefined {
  const locations = framesOf(error).map(locationOf);
  const isOfProgram = (location: string) => !isOfLibrary(location) && !location.startsWith(ownFolder);
  // In a bundle, the program shares the client's folder.
  const location = locations.find(isOfProgram) ?? locations[0];
  if (location === undefined || isOfLibrary(location)) return undefined;
  return `at ${location.replace(/^.*[/\\]/, '').replace(/\s/g, '_')}`;
}

/** Notes where the program has called `callee`. The text is made only on demand, because that takes much longer. */
export function callerOf(callee: (...args: never[]) => unknown): () => string | undefined {
  const trace = {};
  Error.captureStackTrace(trace, callee);
  return () => programFrameOf(trace);
}

/**
 * `TYPE at FILE:LINE`. A handler that returns a library's promise without awaiting it has no frame, and `otherwise`
 * then follows the type.
 */
export const placeOf = (error: unknown, otherwise = 'at unknown'): string =>
  `${typeOf(error)} ${programFrameOf(error) ?? otherwise}`;

/** A handler has put the text of `Park` there on purpose. */
const showsText = (error: unknown): boolean => isOwn(error) || error instanceof Park || error instanceof Later;

/** An error and its causes. An ORM keeps the database's own error there. */
function chainOf(error: unknown, withTexts: boolean): unknown[] {
  const chain = [error];
  for (const e of chain) {
    const cause = hasParts(e) ? (e.cause ?? (withTexts ? e.codecError : undefined)) : undefined;
    if (cause !== undefined && chain.length <= causesMax) chain.push(cause);
  }
  return chain;
}

/** An error and its causes in one line. Only `withTexts` can it have data. */
export function summaryOf(error: unknown, withTexts = false, withoutFrame?: string): string {
  const describe = (e: unknown) => {
    if (showsText(e)) return String(e);
    const code = hasParts(e) && typeof e.code === 'string' && knownCode.test(e.code) ? ` (${e.code})` : '';
    if (!withTexts) return placeOf(e, withoutFrame) + code;
    return `${placeOf(e, withoutFrame)}${code}: ${String(hasParts(e) ? e.message : e)}`;
  };
  return chainOf(error, withTexts).map(describe).join(', caused by ');
}

/** `summaryOf` and the frames of the stack, for a log. */
export function reportOf(error: unknown, withTexts: boolean, withoutFrame?: string): string {
  const hidesText = !withTexts && !chainOf(error, true).every(showsText);
  const hint = hidesText ? "; the client's option logErrorTexts adds the texts of errors, which may quote data" : '';
  return [summaryOf(error, withTexts, withoutFrame) + hint, ...framesOf(error)].join('\n');
}

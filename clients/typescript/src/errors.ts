import { alsoInstanceOf, brand, isMarked } from './brand.js';

/** An error that the server answered. Nothing was appended. */
export class SierraError extends Error {
  readonly code: string;
  constructor(text: string) {
    super(text);
    this.name = new.target.name;
    this.code = text.split(' ', 1)[0]!;
  }
}

/** The stream is not where it was expected. `current` is its last version, undefined if it is empty. */
export class WrongVersion extends SierraError {
  readonly current?: number;
  constructor(text: string) {
    super(text);
    const last = /version is (\d+)/.exec(text);
    if (last) this.current = Number(last[1]);
  }
}

/** An event matches the condition of an append. `sequence` is that of the event. */
export class Matched extends SierraError {
  readonly sequence?: number;
  constructor(text: string) {
    super(text);
    const match = /sequence (\d+)/.exec(text);
    if (match) this.sequence = Number(match[1]);
  }
}

/** Events that a state depends on are trimmed or erased. The client raises it, with the code INCOMPLETE. */
export class IncompleteHistory extends SierraError {
  constructor(what: string, remedy: string) {
    super(`INCOMPLETE ${what}, so the state would be wrong. If it does not depend on deleted events, ${remedy}`);
  }
}

/** The client trusts the certificate of no node. */
export class CertificateRefused extends Error {
  readonly code = 'CERTIFICATE';
  constructor(cause: Error) {
    super(`certificate refused: ${cause.message}`, { cause });
    this.name = 'CertificateRefused';
  }
}

/** A reader does not understand a stored event. The message quotes no data. */
export class Unreadable extends Error {
  readonly code = 'UNREADABLE';
  /** The error of the codec or the upcaster, which may quote the data. Loggers don't print it, as they do a cause. */
  declare readonly codecError?: unknown;
  constructor(e: { name: string; stream: string; version: number }, why: string, codecError?: unknown) {
    super(`the event ${e.name} with version ${e.version} of the stream "${e.stream}" ${why}`);
    this.name = 'Unreadable';
    withCodecError(this, codecError);
  }
}

/** A getter hides the error even from a logger that prints all fields. */
export const withCodecError = <E extends Error>(error: E, codecError: unknown): E =>
  Object.defineProperty(error, 'codecError', { get: () => codecError });

/** The database of a read model has not answered. Another try gets a new connection. */
export class Silence extends Error {
  readonly code = 'ETIMEDOUT';
}

/**
 * The append may have landed. The same events with these `ids` land once, and tell. The error of a raw command that may have
 * been carried out is an instance too, without ids.
 */
export class Unknown extends Error {
  constructor(readonly ids: string[], cause: unknown) {
    super(`outcome of the ${ids.length > 0 ? `append of ${ids.join(', ')}` : 'command'} unknown: ${String(cause)}`, { cause });
    this.name = 'Unknown';
  }
}

brand({ SierraError, WrongVersion, Matched, IncompleteHistory, CertificateRefused, Unreadable, Unknown, Silence });

/** Marks an error of a common class as one of the client, whose text quotes no data and may be logged. */
export const asOwn = <E extends Error>(error: E): E => alsoInstanceOf('OwnError', error);

/** A TypeError that a handler may meet, and whose text may be logged. */
export const refusal = (text: string): TypeError => asOwn(new TypeError(text));

export const isOwn = (error: unknown): boolean =>
  [SierraError, Unreadable, Unknown, CertificateRefused, Silence].some((type) => error instanceof type) ||
  isMarked('OwnError', error);

/** Makes an error an instance of `Unknown` as well. It keeps its class and its code. */
export function alsoUnknown(error: Error): Error {
  return Object.assign(alsoInstanceOf('Unknown', error), { ids: [] });
}

/** Whether a node has refused a connection because of its own limit, or that of the user. */
export const isFull = (error: unknown): boolean => error instanceof Error && /^(ERR|UNAVAILABLE) max number of clients/.test(error.message);

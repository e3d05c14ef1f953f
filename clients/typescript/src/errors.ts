import { alsoInstanceOf, brand } from './brand.js';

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

/**
 * A reader does not understand a stored event. A group stores this message as the reason of a failure, where it would outlast
 * `forget`, so only the `cause` may quote the event's data.
 */
export class Unreadable extends Error {
  readonly code = 'UNREADABLE';
  constructor(e: { name: string; stream: string; version: number }, why: string, cause?: unknown) {
    super(`the event ${e.name} with version ${e.version} of the stream "${e.stream}" ${why}`, cause === undefined ? {} : { cause });
    this.name = 'Unreadable';
  }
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

brand({ SierraError, WrongVersion, Matched, IncompleteHistory, CertificateRefused, Unreadable, Unknown });

/** Makes an error an instance of `Unknown` as well. It keeps its class and its code. */
export function alsoUnknown(error: Error): Error {
  return Object.assign(alsoInstanceOf('Unknown', error), { ids: [] });
}

/** Whether a node has refused a connection because of its own limit, or that of the user. */
export const isFull = (error: unknown): boolean => error instanceof Error && /^(ERR|UNAVAILABLE) max number of clients/.test(error.message);

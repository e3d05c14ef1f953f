import { createHash } from 'node:crypto';

export const isUuid = (text: string): boolean => /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(text);

/**
 * An event id that is the same each time a cause is handled, so that the event is stored once. `cause` is the id of the event
 * or request that leads to the new event, and `purpose` a text that differs for each event of one cause. The clients in all
 * languages return the same id. Ids are unique only within a partition, so a repeat that picks another one is stored again.
 * `once` of the client sets such ids itself, and also knows which conflicts mean that the work is done.
 */
export function idFrom(cause: string, purpose: string): string {
  if (typeof purpose !== 'string') throw new TypeError("purpose must be a text, such as 'invoice'");
  if (typeof cause !== 'string' || !isUuid(cause)) {
    throw new TypeError(`cause is ${String(cause)}, expected a UUID such as event.id: for another key, pass a fixed UUID as the ` +
      'cause, and make the key a part of the purpose');
  }
  const id = createHash('md5').update(`${purpose} ${cause.toLowerCase()}`).digest();
  id[6] = (id[6]! & 0x0f) | 0x30; // version 3
  id[8] = (id[8]! & 0x3f) | 0x80; // the variant of RFC 9562
  const hex = id.toString('hex');
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`;
}

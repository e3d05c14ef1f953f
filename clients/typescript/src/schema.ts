/** What an event type stores in the metadata: the number of its schema from 2 on, and its skippable fields. */
import { isDeepStrictEqual } from 'node:util';
import { refusal } from './errors.js';
import type { New } from './event.js';
import { bytesOf, fieldsOf, quoted, valueOf, withFields } from './values.js';

export const isSchema = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 1;

const byteOrderMark = Buffer.from('\uFEFF');

/** The fields of decoded metadata. With a byte order mark, it has stayed bytes. */
function fieldsIn(metadata: unknown): Record<string, unknown> | undefined {
  const isMarked = Buffer.isBuffer(metadata) && byteOrderMark.equals(metadata.subarray(0, byteOrderMark.length));
  return fieldsOf(isMarked ? valueOf(metadata.subarray(byteOrderMark.length)) : metadata);
}

/** What the decoded metadata of an event gives as its schema. */
export const schemaIn = (metadata: unknown): unknown => fieldsIn(metadata)?.schema ?? 1;

/** Whether the writer of an event has said that readers may skip a field. */
export function isSkippable(metadata: unknown, key: string): boolean {
  const names = fieldsIn(metadata)?.$skippable;
  return Array.isArray(names) && names.includes(key) && names.every((name) => typeof name === 'string');
}

/** Adds the `schema` and `skippable` of a new event to its metadata. `at` is where errors say that the event is. */
export function withMarksOfType(
  { name, schema, skippable = [] }: New, metadata: string | Buffer | undefined, at: string,
): string | Buffer | undefined {
  if (schema === undefined && skippable.length === 0) return metadata;
  if (!isSchema(schema)) throw refusal(`${at}schema must be a whole number from 1 on`);
  const marks = schema === 1 ? [] : [`"schema":${schema}`];
  if (skippable.length > 0) marks.push(`"$skippable":[${skippable.map((field) => quoted(field)).join()}]`);
  if (!metadata?.length) return marks.length > 0 ? `{${marks.join()}}` : metadata;
  const given = Buffer.from(metadata);
  const value = valueOf(given);
  const fields = fieldsIn(value ?? {});
  if (!fields) {
    if (marks.length === 0) return metadata;
    throw refusal(`${at}metadata must be a JSON object, because it has to hold what the type ${name} stores there`);
  }
  const { schema: otherSchema, $skippable: otherNames, ...own } = fields;
  if ((otherSchema ?? schema) !== schema || !isDeepStrictEqual(otherNames ?? skippable, skippable)) {
    throw refusal(`${at}metadata has another schema or $skippable than the type ${name}, which owns these fields: ` +
      'remove them from copied metadata, or give your own field another name');
  }
  // To write the metadata again could change its numbers.
  const keepsBytes = fields === value && otherSchema === undefined && otherNames === undefined;
  return withFields(keepsBytes ? given : Buffer.from(bytesOf(own)), own, marks);
}

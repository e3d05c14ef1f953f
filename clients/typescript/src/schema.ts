/** The number of an event's schema, which is stored in its metadata from 2 on. */
import type { New } from './event.js';
import { bytesOf, fieldsOf, valueOf } from './values.js';

export const isSchema = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 1;

const warnedMax = 100;
const warned = new Set<string>(); // names of events

const byteOrderMark = Buffer.from('\uFEFF');

/** What the decoded metadata of an event gives as its schema. With a byte order mark, it has stayed bytes. */
export function schemaIn(metadata: unknown): unknown {
  const isMarked = Buffer.isBuffer(metadata) && byteOrderMark.equals(metadata.subarray(0, byteOrderMark.length));
  return fieldsOf(isMarked ? valueOf(metadata.subarray(byteOrderMark.length)) : metadata)?.schema ?? 1;
}

/**
 * Moves the field `schema` of a new event into its metadata. It replaces a schema that is there, as in metadata that was copied
 * from another event. `at` is where errors say that the event is.
 */
export function withSchemaInMetadata(e: New, at: string): New {
  if (!isSchema(e?.schema)) return e;
  const { schema, ...rest } = e;
  const metadata = e.metadata === undefined ? undefined : valueOf(Buffer.from(bytesOf(e.metadata, `${at}metadata`)));
  if (schemaIn(metadata) === schema) return rest;
  const fields = fieldsOf(metadata ?? {});
  if (!fields) throw new TypeError(`${at}metadata must be a JSON object, because it has to hold the schema of ${e.name}`);
  if (!isSchema(schemaIn(metadata)) && warned.size < warnedMax && !warned.has(e.name)) {
    warned.add(e.name);
    process.emitWarning(`the metadata of a new ${e.name} loses its own field schema; event types keep their schema there, so give the field another name`,
      'SierraDBWarning');
  }
  return { ...rest, metadata: { ...fields, schema: schema === 1 ? undefined : schema } };
}

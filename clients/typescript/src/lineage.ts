/** What `once` adds to an event about its cause. clients/cases/README.md specifies the bytes, which all clients share. */
import type { Job } from './groups.js';
import type { Prepared } from './prepare.js';
import type { TracedCall } from './spans.js';
import { cut, fieldsOf, quoted, valueOf, withFields } from './values.js';

/** A span, in the form of W3C Trace Context. */
export type TraceContext = { traceparent: string; tracestate?: string | undefined };

/** Connects a client with a tracer. `sierradb/otel` has these hooks for OpenTelemetry. */
export type Tracing = {
  /** The span that is active, if there is one. */
  current(): TraceContext | undefined;
  /** Runs a handler in a span of its own. `parent` is the span in which the job's event was appended. */
  wrap(
    group: string, job: Job, parent: TraceContext | undefined, handle: () => Promise<void>, logErrorTexts?: boolean,
  ): Promise<void>;
  /** Runs an append, a load or a decision in a span. That should not become the active one, which `once` stores. */
  wrapCall?<Result>(call: TracedCall, run: () => Promise<Result>): Promise<Result>;
};

/** What an effect takes over from its cause. `id` is that of the cause. */
export type Lineage = { id: string; correlation: string; trace: TraceContext | undefined; requestHash?: string | undefined };

const tagMax = 255; // bytes

/** The lineage of a cause with an id and decoded metadata. */
export function lineageOf(id: string, metadata: unknown): Lineage {
  const fields = fieldsOf(metadata) ?? {};
  const traceparent = textOf(fields.traceparent);
  const trace = traceparent === undefined ? undefined : { traceparent, tracestate: textOf(fields.tracestate) };
  return { id, correlation: textOf(fields.$correlationId) ?? id, trace };
}

/**
 * The metadata and the tags of an effect. The fields of its own metadata stay, and `onOtherCause` is called if they name
 * another cause.
 */
export function withLineage(
  e: Prepared, lineage: Lineage, tagged: boolean, onOtherCause: () => void,
): { metadata: string | Buffer; tags: string[] } {
  const bytes = e.metadata?.length ? Buffer.from(e.metadata) : undefined;
  const own = bytes ? fieldsOf(valueOf(bytes)) : {};
  if (own && '$causationId' in own && own.$causationId !== lineage.id) onOtherCause();
  const { tags } = e;
  const metadata = own ? spliced(bytes, own, lineage) : bytes!;
  if (!tagged) return { metadata, tags };
  const tag = cut(`$correlation:${textOf(own?.$correlationId) ?? lineage.correlation}`, tagMax);
  const addsTag = !tags.includes(tag) && !tag.includes('\0'); // the server would refuse every try
  return { metadata, tags: addsTag ? [...tags, tag] : tags };
}

/** Inserts the fields that a JSON object lacks before its closing brace. To parse and write it again could change its numbers. */
function spliced(
  object: Buffer | undefined, own: Record<string, unknown>, { id, correlation, trace, requestHash }: Lineage,
): string | Buffer {
  const span = 'traceparent' in own ? undefined : trace; // a state belongs to its parent
  const fields: string[] = [];
  const add = (name: string, value: string | undefined) => {
    if (value && !(name in own)) fields.push(`"${name}":${quoted(value)}`);
  };
  add('$correlationId', correlation);
  add('$causationId', id);
  add('$requestHash', requestHash);
  add('traceparent', span?.traceparent);
  add('tracestate', span?.tracestate);
  return object ? withFields(object, own, fields) : `{${fields.join()}}`;
}

/** The hash that `withContent` has put into metadata. */
export const requestHashIn = (metadata: string | Buffer): string | undefined =>
  textOf(fieldsOf(valueOf(Buffer.from(metadata)))?.$requestHash);

const textOf = (value: unknown): string | undefined => (typeof value === 'string' && value !== '' ? value : undefined);

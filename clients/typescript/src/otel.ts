/** Tracing by OpenTelemetry: `new SierraDB(url, { tracing })`. The program installs `@opentelemetry/api`, and sets up an SDK. */
import { createTraceState, isSpanContextValid, ROOT_CONTEXT, SpanKind, SpanStatusCode, trace, type Context, type Span } from '@opentelemetry/api';
import { reportOf, summaryOf, typeOf } from './error-text.js';
import { SierraError } from './errors.js';
import type { TraceContext, Tracing } from './lineage.js';
import { Later } from './outcome.js';

/**
 * Writes the active span into the events of `once`, and runs each handler in a span named `process GROUP`. That span is a child of
 * the one in its event, however old the event is. The form is always W3C Trace Context, whatever propagator the program has.
 * Each append, load and decision gets a span, too.
 */
export const tracing: Tracing = {
  current() {
    const span = trace.getActiveSpan()?.spanContext();
    if (!span || !isSpanContextValid(span)) return undefined;
    const flags = span.traceFlags.toString(16).padStart(2, '0');
    return { traceparent: `00-${span.traceId}-${span.spanId}-${flags}`, tracestate: span.traceState?.serialize() };
  },

  wrap(group, job, parent, handle, logErrorTexts) {
    const attributes = {
      'messaging.system': 'sierradb',
      'messaging.operation.name': 'process',
      'messaging.operation.type': 'process',
      'messaging.consumer.group.name': group,
      'messaging.destination.name': job.stream,
      'messaging.message.id': job.id,
    };
    const context = contextOf(parent);
    const cause = trace.getSpanContext(context);
    const options = { kind: SpanKind.CONSUMER, attributes, links: cause ? [{ context: cause }] : [] };
    const run = (span: Span) => ending(span, logErrorTexts, handle);
    return trace.getTracer('sierradb').startActiveSpan(`process ${group}`, options, context, run);
  },

  wrapCall({ operation, target, host, port, logErrorTexts }, run) {
    const attributes = {
      'db.system.name': 'sierradb',
      'db.operation.name': operation,
      'server.address': host,
      'server.port': port,
      'sierradb.target': target,
    };
    const span = trace.getTracer('sierradb').startSpan(operation, { kind: SpanKind.CLIENT, attributes });
    return ending(span, logErrorTexts, () => run().catch((e: unknown) => {
      if (e instanceof SierraError) span.setAttribute('db.response.status_code', e.code);
      throw e;
    }));
  },
};

async function ending<Result>(span: Span, withTexts = false, run: () => Promise<Result>): Promise<Result> {
  try {
    return await run();
  } catch (e) {
    if (e instanceof Later) throw e;
    const message = summaryOf(e, withTexts);
    span.setStatus({ code: SpanStatusCode.ERROR, message });
    span.setAttribute('error.type', e instanceof SierraError ? e.code : typeOf(e));
    span.recordException({ name: typeOf(e), message, stack: reportOf(e, withTexts) });
    throw e;
  } finally {
    span.end();
  }
}

/** An event without a valid span begins a trace. It does not join the one in which the worker was started. */
function contextOf(parent: TraceContext | undefined): Context {
  // The version ff is invalid, and 00 has no further fields.
  const [, traceId, spanId, flags] = /^(?!ff|00.{54})[\da-f]{2}-([\da-f]{32})-([\da-f]{16})-([\da-f]{2})(?:-|$)/.exec(parent?.traceparent ?? '') ?? [];
  if (!traceId || !spanId || !flags) return ROOT_CONTEXT;
  const traceState = createTraceState(parent?.tracestate);
  return trace.setSpanContext(ROOT_CONTEXT, { traceId, spanId, traceFlags: parseInt(flags, 16), traceState, isRemote: true });
}

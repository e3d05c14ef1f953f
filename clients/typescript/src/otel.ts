/** Tracing by OpenTelemetry: `new SierraDB(url, { tracing })`. The program installs `@opentelemetry/api`, and sets up an SDK. */
import { createTraceState, isSpanContextValid, ROOT_CONTEXT, SpanKind, SpanStatusCode, trace, type Context } from '@opentelemetry/api';
import type { TraceContext, Tracing } from './lineage.js';
import { Later } from './outcome.js';

/**
 * Writes the active span into the events of `once`, and runs each handler in a span named `process GROUP`. That span is a child of
 * the one in its event, however old the event is. The form is always W3C Trace Context, whatever propagator the program has.
 */
export const tracing: Tracing = {
  current() {
    const span = trace.getActiveSpan()?.spanContext();
    if (!span || !isSpanContextValid(span)) return undefined;
    const flags = span.traceFlags.toString(16).padStart(2, '0');
    return { traceparent: `00-${span.traceId}-${span.spanId}-${flags}`, tracestate: span.traceState?.serialize() };
  },

  wrap(group, job, parent, handle) {
    const attributes = {
      'messaging.system': 'sierradb',
      'messaging.operation.type': 'process',
      'messaging.consumer.group.name': group,
      'messaging.destination.name': job.stream,
      'messaging.message.id': job.id,
    };
    const options = { kind: SpanKind.CONSUMER, attributes };
    return trace.getTracer('sierradb').startActiveSpan(`process ${group}`, options, contextOf(parent), async (span) => {
      try {
        await handle();
      } catch (e) {
        if (!(e instanceof Later)) span.setStatus({ code: SpanStatusCode.ERROR, message: String(e) });
        throw e;
      } finally {
        span.end();
      }
    });
  },
};

/** An event without a valid span begins a trace. It does not join the one in which the worker was started. */
function contextOf(parent: TraceContext | undefined): Context {
  const [, traceId, spanId, flags] = /^[\da-f]{2}-([\da-f]{32})-([\da-f]{16})-([\da-f]{2})(?:-|$)/.exec(parent?.traceparent ?? '') ?? [];
  if (!traceId || !spanId || !flags) return ROOT_CONTEXT;
  const traceState = createTraceState(parent?.tracestate);
  return trace.setSpanContext(ROOT_CONTEXT, { traceId, spanId, traceFlags: parseInt(flags, 16), traceState, isRemote: true });
}

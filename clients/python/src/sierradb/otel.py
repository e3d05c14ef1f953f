"""Tracing by OpenTelemetry: `SierraDB(url, tracing=tracing)`. The program installs `sierradb[otel]`, and an SDK."""

import re
from collections.abc import Iterator
from contextlib import contextmanager

try:
    from opentelemetry import trace
    from opentelemetry.context import Context
except ModuleNotFoundError as e:
    raise ModuleNotFoundError("sierradb.otel needs OpenTelemetry: install sierradb[otel]", name=e.name) from e

from . import Job, Later, TraceContext, Tracing

__all__ = ["tracing"]

_TRACEPARENT = re.compile(r"[0-9a-f]{2}-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})(?:-|\Z)")


class _OpenTelemetry:
    """Writes the active span into the events of `once`, and runs each handler in a span named `process GROUP`. That
    span is a child of the one in its event, however old the event is. The form is always W3C Trace Context, whatever
    propagator the program has."""

    def current(self) -> TraceContext | None:
        span = trace.get_current_span().get_span_context()
        if not span.is_valid:
            return None
        traceparent = f"00-{span.trace_id:032x}-{span.span_id:016x}-{span.trace_flags:02x}"
        return TraceContext(traceparent, span.trace_state.to_header() if span.trace_state else "")

    @contextmanager
    def wrap(self, group: str, job: Job, parent: TraceContext | None) -> Iterator[None]:
        attributes = {
            "messaging.system": "sierradb",
            "messaging.operation.type": "process",
            "messaging.consumer.group.name": group,
            "messaging.destination.name": job.stream,
            "messaging.message.id": job.id,
        }
        tracer = trace.get_tracer("sierradb")
        span = tracer.start_span(f"process {group}", _context_of(parent), trace.SpanKind.CONSUMER, attributes)
        with trace.use_span(span, end_on_exit=True, record_exception=False, set_status_on_exception=False):
            try:
                yield
            except Exception as e:
                if not isinstance(e, Later):
                    span.set_status(trace.Status(trace.StatusCode.ERROR, f"{type(e).__name__}: {e}"))
                raise


def _context_of(parent: TraceContext | None) -> Context:
    """An event without a valid span begins a trace. It does not join the one in which the worker was started."""
    if parent is None or not (parts := _TRACEPARENT.match(parent.traceparent)):
        return Context()
    trace_id, span_id, flags = (int(part, 16) for part in parts.groups())
    state = trace.TraceState.from_header([parent.tracestate])
    span = trace.SpanContext(trace_id, span_id, True, trace.TraceFlags(flags), state)
    return trace.set_span_in_context(trace.NonRecordingSpan(span), Context())


tracing: Tracing = _OpenTelemetry()

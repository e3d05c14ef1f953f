"""Tracing by OpenTelemetry: `SierraDB(url, tracing=tracing)`. The program installs `sierradb[otel]`, and an SDK."""

from collections.abc import Iterator
from contextlib import contextmanager

try:
    from opentelemetry import trace
    from opentelemetry.context import Context
    from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator
except ModuleNotFoundError as e:
    raise ModuleNotFoundError("sierradb.otel needs OpenTelemetry: install sierradb[otel]", name=e.name) from e

from . import Job, Later, SierraError, TraceContext, TracedCall, Tracing
from ._failures import frames_of, spans_have_texts, summary_of, with_texts

__all__ = ["tracing"]


class _OpenTelemetry:
    """Writes the active span into the events of `once`, and runs each handler in a span named `process GROUP`. That
    span is a child of the one in its event, however old the event is. The form is always W3C Trace Context, whatever
    propagator the program has. Each append, load and decision gets a span, too. A span has the text of an error from
    the program's own code only if the client has `log_error_texts`."""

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
            "messaging.operation.name": "process",
            "messaging.operation.type": "process",
            "messaging.consumer.group.name": group,
            "messaging.destination.name": job.stream,
            "messaging.message.id": job.id,
        }
        context = _context_of(parent)
        cause = trace.get_current_span(context).get_span_context()
        links = [trace.Link(cause)] if cause.is_valid else []
        tracer = trace.get_tracer("sierradb")
        span = tracer.start_span(f"process {group}", context, trace.SpanKind.CONSUMER, attributes, links)
        with trace.use_span(span, end_on_exit=True, record_exception=False, set_status_on_exception=False):
            try:
                yield
            except Exception as e:
                _note_failure(span, e)
                raise

    @contextmanager
    def wrap_call(self, call: TracedCall) -> Iterator[None]:
        attributes: dict[str, str | int] = {
            "db.system.name": "sierradb",
            "db.operation.name": call.operation,
            "server.address": call.host,
            "server.port": call.port,
            "sierradb.target": call.target,
        }
        span = trace.get_tracer("sierradb").start_span(call.operation, None, trace.SpanKind.CLIENT, attributes)
        try:
            yield
        except Exception as e:
            if isinstance(e, SierraError):
                span.set_attribute("db.response.status_code", e.code)
            _note_failure(span, e)
            raise
        finally:
            span.end()


def _note_failure(span: trace.Span, e: Exception) -> None:
    if not isinstance(e, Later):
        kind = f"{type(e).__module__}.{type(e).__qualname__}".removeprefix("builtins.")
        span.set_status(trace.Status(trace.StatusCode.ERROR, summary_of(e)))
        span.set_attribute("error.type", e.code if isinstance(e, SierraError) else kind)
        if spans_have_texts.get():
            span.record_exception(with_texts(e))
        else:
            shown = {"exception.type": kind, "exception.message": summary_of(e), "exception.stacktrace": frames_of(e)}
            span.add_event("exception", shown)


def _context_of(parent: TraceContext | None) -> Context:
    """An event without a valid span begins a trace. It does not join the one in which the worker was started."""
    return TraceContextTextMapPropagator().extract(parent._asdict() if parent else {}, Context())


tracing: Tracing = _OpenTelemetry()

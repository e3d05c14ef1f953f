"""The spans that the real SDK of OpenTelemetry gets."""

import uuid

import pytest
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

from servers import Server
from sierradb import START, New, SierraDB
from sierradb.otel import tracing


def test_a_request_and_its_failing_handler(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    spans, provider = InMemorySpanExporter(), TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(spans))
    monkeypatch.setattr(trace, "get_tracer", provider.get_tracer)
    with SierraDB(server.url, tracing=tracing) as db:
        db.create_group("g", start=START, tries=1)
        with provider.get_tracer("test").start_as_current_span("request"):
            db.once(uuid.uuid4()).decide_stream("a", lambda _: [New("a", "Placed")])
        db.work("g", lambda _: db.append("a", "Paid", expected=7), until_end=True)
    decide, request, append, process = spans.get_finished_spans()
    assert decide.parent.span_id == process.parent.span_id == request.context.span_id
    assert process.links[0].context.span_id == request.context.span_id
    assert (append.name, append.kind, append.parent) == ("append", trace.SpanKind.CLIENT, process.context)
    assert append.attributes["db.system.name"] == "sierradb"
    assert server.url.endswith(f"{append.attributes['server.address']}:{append.attributes['server.port']}")
    assert append.attributes["error.type"] == process.attributes["error.type"] == "WRONGVER"
    assert process.attributes["messaging.operation.name"] == "process"
    assert "test_otel.py" in process.events[0].attributes["exception.stacktrace"]

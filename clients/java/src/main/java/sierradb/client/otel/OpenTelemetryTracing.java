package sierradb.client.otel;

import io.opentelemetry.api.OpenTelemetry;
import io.opentelemetry.api.common.Attributes;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.SpanKind;
import io.opentelemetry.api.trace.StatusCode;
import io.opentelemetry.api.trace.Tracer;
import io.opentelemetry.api.trace.propagation.W3CTraceContextPropagator;
import io.opentelemetry.context.Context;
import io.opentelemetry.context.Scope;
import io.opentelemetry.context.propagation.TextMapGetter;
import io.opentelemetry.context.propagation.TextMapPropagator;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;
import sierradb.client.Handler;
import sierradb.client.Job;
import sierradb.client.LaterException;
import sierradb.client.RedactedException;
import sierradb.client.SierraException;
import sierradb.client.TraceContext;
import sierradb.client.TracedCall;
import sierradb.client.Tracing;

/**
 * Writes the active span into the events of {@link sierradb.client.Once}, and runs each handler in a span named
 * {@code process GROUP}. That span is a child of the one in its event, however old the event is. The form is always W3C
 * Trace Context, whatever propagator the program has. Each append, load and decision gets a span, too.
 */
public final class OpenTelemetryTracing implements Tracing {
    private static final TextMapPropagator W3C = W3CTraceContextPropagator.getInstance();
    private static final TextMapGetter<TraceContext> FIELDS = new TextMapGetter<>() {
        @Override
        public Iterable<String> keys(TraceContext span) {
            return W3C.fields();
        }

        @Override
        public String get(TraceContext span, String key) {
            return key.equals("traceparent") ? span.traceparent() : span.tracestate();
        }
    };

    private final Tracer tracer;

    /** Takes the program's SDK, or {@code GlobalOpenTelemetry.get()} if an agent has set that up. */
    public OpenTelemetryTracing(OpenTelemetry telemetry) {
        tracer = telemetry.getTracer("sierradb");
    }

    @Override
    public Optional<TraceContext> current() {
        Map<String, String> fields = new HashMap<>();
        W3C.inject(Context.current(), fields, Map::put);
        return Optional.ofNullable(fields.get("traceparent"))
                .map(parent -> new TraceContext(parent, fields.getOrDefault("tracestate", "")));
    }

    @Override
    public void wrap(String group, Job job, Optional<TraceContext> parent, Handler<Job> handler) throws Exception {
        // An event without a valid span begins a trace. It does not join the one in which the worker was started.
        Context context = parent.map(cause -> W3C.extract(Context.root(), cause, FIELDS)).orElse(Context.root());
        Span span = tracer.spanBuilder("process " + group).setParent(context).setSpanKind(SpanKind.CONSUMER)
                .addLink(Span.fromContext(context).getSpanContext())
                .setAttribute("messaging.system", "sierradb")
                .setAttribute("messaging.operation.name", "process")
                .setAttribute("messaging.operation.type", "process")
                .setAttribute("messaging.consumer.group.name", group)
                .setAttribute("messaging.destination.name", job.event().stream())
                .setAttribute("messaging.message.id", job.event().id().toString())
                .startSpan();
        Scope scope = context.with(span).makeCurrent();
        try (scope) {
            handler.handle(job);
        } catch (Exception | Error e) {
            noteFailure(span, e);
            throw e;
        } finally {
            span.end();
        }
    }

    @Override
    public <T> T wrapCall(TracedCall call, Supplier<T> run) {
        Span span = tracer.spanBuilder(call.operation()).setSpanKind(SpanKind.CLIENT)
                .setAttribute("db.system.name", "sierradb")
                .setAttribute("db.operation.name", call.operation())
                .setAttribute("server.address", call.host())
                .setAttribute("server.port", call.port())
                .setAttribute("sierradb.target", call.target())
                .startSpan();
        try {
            return run.get();
        } catch (Exception | Error e) {
            if (e instanceof SierraException failure) {
                span.setAttribute("db.response.status_code", failure.code());
            }
            noteFailure(span, e);
            throw e;
        } finally {
            span.end();
        }
    }

    private static void noteFailure(Span span, Throwable e) {
        if (!(e instanceof LaterException)) {
            span.setStatus(StatusCode.ERROR, e.toString());
            String type = e instanceof RedactedException redacted ? redacted.type() : e.getClass().getName();
            span.setAttribute("error.type", e instanceof SierraException known ? known.code() : type);
            span.recordException(e, Attributes.builder().put("exception.type", type).build());
        }
    }
}

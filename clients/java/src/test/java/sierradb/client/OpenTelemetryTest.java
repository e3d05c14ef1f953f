package sierradb.client;

import static io.opentelemetry.api.common.AttributeKey.stringKey;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.opentelemetry.api.trace.Span;
import io.opentelemetry.sdk.OpenTelemetrySdk;
import io.opentelemetry.sdk.common.CompletableResultCode;
import io.opentelemetry.sdk.trace.ReadableSpan;
import io.opentelemetry.sdk.trace.SdkTracerProvider;
import io.opentelemetry.sdk.trace.SpanProcessor;
import io.opentelemetry.sdk.trace.data.SpanData;
import io.opentelemetry.sdk.trace.export.SimpleSpanProcessor;
import io.opentelemetry.sdk.trace.export.SpanExporter;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import sierradb.client.otel.OpenTelemetryTracing;
import sierradb.client.testing.SierraDBExtension;
import sierradb.client.testing.TemporaryServer;

/** The spans that the real SDK of OpenTelemetry gets. */
@ExtendWith(SierraDBExtension.class)
class OpenTelemetryTest {
    @Test
    void theSpanOfAFailedHandlerHasTheRequiredAttributes(TemporaryServer server) {
        Tracing tracing = new OpenTelemetryTracing(OpenTelemetrySdk.builder().build());
        AtomicReference<ReadableSpan> span = new AtomicReference<>();
        try (SierraDB db = SierraDB.connect(server.address(), Options.defaults().tracing(tracing))) {
            db.append(NewEvent.of("a", "Placed", "{}"));
            Group group = db.group("g").create(GroupSettings.defaults().tries(1), Position.START);
            group.workUntilEnd(WorkerOptions.defaults(), job -> {
                span.set((ReadableSpan) Span.current());
                db.append(NewEvent.of("a", "Paid", "{}").expected(Expected.EMPTY));
            });
        }
        assertEquals("process", span.get().getAttribute(stringKey("messaging.operation.name")));
        assertEquals("WRONGVER", span.get().getAttribute(stringKey("error.type")));
    }

    @Test
    void spansHaveTheTextOfAnErrorOnlyOnRequest(TemporaryServer server) {
        for (boolean logsTexts : List.of(false, true)) {
            List<String> spans = new CopyOnWriteArrayList<>();
            SpanProcessor recorder = SimpleSpanProcessor.create(new SpanExporter() {
                @Override
                public CompletableResultCode export(Collection<SpanData> ended) {
                    ended.forEach(span -> spans.add(span.getStatus() + " " + span.getAttributes() + span.getEvents()));
                    return flush();
                }

                @Override
                public CompletableResultCode flush() {
                    return CompletableResultCode.ofSuccess();
                }

                @Override
                public CompletableResultCode shutdown() {
                    return flush();
                }
            });
            Tracing tracing = new OpenTelemetryTracing(OpenTelemetrySdk.builder()
                    .setTracerProvider(SdkTracerProvider.builder().addSpanProcessor(recorder).build()).build());
            SierraDB db = server.connect(Options.defaults().tracing(tracing).logErrorTexts(logsTexts));
            server.connect().append(NewEvent.of("s" + logsTexts, "Placed", "secret"));
            Group group = db.group("g" + logsTexts)
                    .create(GroupSettings.defaults().prefix("s" + logsTexts).tries(1), Position.START);
            group.workUntilEnd(job -> db.decideStream(job.event().stream(),
                    events -> List.of(NewEvent.of("b", "Paid" + Integer.parseInt(events.get(0).text())))));
            assertEquals(2, spans.size());
            for (String span : spans) {
                assertEquals(logsTexts, span.contains("secret"), span);
                assertTrue(span.contains("error.type=java.lang.NumberFormatException"), span);
            }
            assertTrue(group.parked().findFirst().orElseThrow().reason().matches("NumberFormatException at \\S+"));
        }
    }
}

package sierradb.client;

import static io.opentelemetry.api.common.AttributeKey.stringKey;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.opentelemetry.api.trace.Span;
import io.opentelemetry.sdk.OpenTelemetrySdk;
import io.opentelemetry.sdk.trace.ReadableSpan;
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
}

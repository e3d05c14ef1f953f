package sierradb.examples;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.Gson;
import io.opentelemetry.api.OpenTelemetry;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.SpanKind;
import io.opentelemetry.context.Context;
import io.opentelemetry.sdk.OpenTelemetrySdk;
import io.opentelemetry.sdk.trace.ReadWriteSpan;
import io.opentelemetry.sdk.trace.ReadableSpan;
import io.opentelemetry.sdk.trace.SdkTracerProvider;
import io.opentelemetry.sdk.trace.SpanProcessor;
import java.io.IOException;
import java.io.InputStream;
import java.net.HttpURLConnection;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import sierradb.client.Options;
import sierradb.client.SierraDB;
import sierradb.client.otel.OpenTelemetryTracing;

/**
 * Runs {@link Saga}. The programs of all four languages take the same arguments, and can share a store.
 *
 * <pre>
 * SagaMain pay REQUEST_UUID CENTS    request one payment
 * SagaMain work [GROUP...]           work on charge, expire and refund, or on the named groups, until it is killed
 * </pre>
 *
 * <p>SIERRADB has the addresses of the nodes, and BANK the base URL of the bank. A payment expires after EXPIRE_MS,
 * 600000, and a lease after LEASE_MS, 30000. With SPANS=1, each finished span is printed as a line of JSON.
 *
 * <p>The bank answers POST /charge of {"key","cents"} with {"ok":true}, {"ok":false} or
 * {"retryAt":MILLISECONDS_SINCE_1970}, and POST /refund of {"key"} with {}. The key is the id of the payment's stream.
 */
public final class SagaMain {
    private static final List<String> GROUPS = List.of("charge", "expire", "refund");
    private static final Map<String, String> ENV = System.getenv();
    private static final Gson GSON = new Gson();

    private SagaMain() {
    }

    /** Takes a command and its arguments. */
    public static void main(String[] args) {
        String command = args.length == 0 ? "" : args[0];
        List<String> words = List.of(args).stream().skip(1).toList();
        boolean pays = command.equals("pay") && words.size() == 2 && words.get(1).matches("\\d+");
        if (!pays && !(command.equals("work") && ENV.containsKey("BANK") && GROUPS.containsAll(words))) {
            throw new IllegalArgumentException("usage: SagaMain pay REQUEST_UUID CENTS, or with BANK set: "
                    + "SagaMain work [charge|expire|refund]...");
        }
        OpenTelemetry telemetry = "1".equals(ENV.get("SPANS")) ? printingSpans() : OpenTelemetry.noop();
        Options options = Options.defaults().correlationTag(true)
                .tracing(new OpenTelemetryTracing(telemetry));
        try (SierraDB db = SierraDB.connect(ENV.getOrDefault("SIERRADB", "localhost:9090"), options)) {
            db.waitForCluster(Duration.ofMinutes(1));
            Saga saga = new Saga(db, new HttpBank());
            if (pays) {
                pay(saga, telemetry, UUID.fromString(words.get(0)), Long.parseLong(words.get(1)));
            } else {
                work(saga, words.isEmpty() ? GROUPS : words);
            }
        }
    }

    private static void pay(Saga saga, OpenTelemetry telemetry, UUID request, long cents) {
        Span span = telemetry.getTracer("saga").spanBuilder("pay").startSpan();
        try {
            Context.root().with(span).wrap(() -> saga.pay(request, cents)).run();
        } finally {
            span.end();
        }
    }

    private static void work(Saga saga, List<String> groups) {
        saga.createGroups(millis("EXPIRE_MS", "600000"), millis("LEASE_MS", "30000"));
        CompletableFuture.anyOf(groups.stream()
                .map(group -> saga.db().group(group).work(saga.handlers().get(group)).done())
                .toArray(CompletableFuture<?>[]::new)).join();
    }

    private static Duration millis(String variable, String otherwise) {
        return Duration.ofMillis(Long.parseLong(ENV.getOrDefault(variable, otherwise)));
    }

    private static OpenTelemetry printingSpans() {
        SdkTracerProvider provider = SdkTracerProvider.builder().addSpanProcessor(new SpanPrinter()).build();
        return OpenTelemetrySdk.builder().setTracerProvider(provider).build();
    }

    private static final class HttpBank implements Saga.Bank {
        @Override
        public Saga.Answer charge(String key, long cents) throws IOException {
            return GSON.fromJson(post("/charge", Map.of("key", key, "cents", cents)), Saga.Answer.class);
        }

        @Override
        public void refund(String key) throws IOException {
            post("/refund", Map.of("key", key));
        }

        private static String post(String path, Map<String, Object> body) throws IOException {
            HttpURLConnection http = (HttpURLConnection) URI.create(ENV.get("BANK") + path).toURL().openConnection();
            http.setConnectTimeout(30_000);
            http.setReadTimeout(30_000);
            http.setRequestProperty("Content-Type", "application/json");
            http.setDoOutput(true);
            http.getOutputStream().write(GSON.toJson(body).getBytes(UTF_8));
            try (InputStream reply = http.getInputStream()) { // it throws if the status is that of an error
                return new String(reply.readAllBytes(), UTF_8);
            }
        }
    }

    private static final class SpanPrinter implements SpanProcessor {
        @Override
        public void onEnd(ReadableSpan span) {
            if (span.getKind() == SpanKind.CLIENT) { // only the steps of the saga are printed
                return;
            }
            String parent = span.getParentSpanContext().isValid() ? span.getParentSpanContext().getSpanId() : "";
            System.out.println(GSON.toJson(Map.of("trace", span.getSpanContext().getTraceId(),
                    "span", span.getSpanContext().getSpanId(), "parent", parent, "name", span.getName())));
        }

        @Override
        public boolean isEndRequired() {
            return true;
        }

        @Override
        public void onStart(Context parent, ReadWriteSpan span) {
        }

        @Override
        public boolean isStartRequired() {
            return false;
        }
    }
}

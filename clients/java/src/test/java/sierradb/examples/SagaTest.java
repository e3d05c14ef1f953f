package sierradb.examples;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;

import com.google.gson.Gson;
import com.google.gson.JsonParser;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import sierradb.client.Event;
import sierradb.client.SierraDB;
import sierradb.client.WorkerOptions;
import sierradb.client.testing.SierraDBExtension;
import sierradb.client.testing.TemporaryServer;

/** The saga with a fake bank, and its launcher with the real SDK of OpenTelemetry. */
@ExtendWith(SierraDBExtension.class)
class SagaTest {
    private record Span(String trace, String span, String parent, String name) {
    }

    private final List<String> streams = new ArrayList<>();

    @Test
    void theBankKeepsTheMoneyOfExactlyThePaymentsThatEndAsCharged(SierraDB db) {
        FakeBank bank = new FakeBank();
        Saga saga = new Saga(db, bank);
        saga.createGroups(Duration.ofMillis(50), Duration.ofSeconds(30));
        request(saga, 1, 2, 3, 100);
        run(saga, "charge", "expire", "refund");
        request(saga, 4, 200);
        run(saga, "expire", "charge", "refund");
        assertEquals(List.of("Charged", "Charged", "Charged", "Declined", "Expired,ChargedLate,Refunded", "Expired"),
                streams.stream().map(s -> db.read(s).skip(1).map(Event::name).collect(Collectors.joining(",")))
                        .toList());
        assertEquals(List.of(1L, 2L, 3L), bank.kept.values().stream().sorted().toList());
    }

    @Test
    void oneTraceReachesFromTheRequestThroughTheTimeoutToTheRefund(TemporaryServer server) throws IOException {
        List<Object> calls = new CopyOnWriteArrayList<>();
        HttpServer bank = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        bank.createContext("/", exchange -> {
            calls.add(exchange.getRequestURI().getPath());
            calls.add(JsonParser.parseString(new String(exchange.getRequestBody().readAllBytes(), UTF_8)));
            exchange.sendResponseHeaders(200, 0);
            exchange.getResponseBody().write("{\"ok\":true}".getBytes(UTF_8));
            exchange.close();
        });
        bank.start();
        Map<String, String> env = Map.of("SIERRADB", server.address(), "EXPIRE_MS", "1", "SPANS", "1",
                "BANK", "http://127.0.0.1:" + bank.getAddress().getPort());
        UUID request = UUID.randomUUID();
        List<Span> spans = new ArrayList<>();
        try {
            spans.addAll(launch(env, 1, "pay", request.toString(), "5"));
            spans.addAll(launch(env, 1, "work", "expire"));
            spans.addAll(launch(env, 2, "work", "charge", "refund"));
        } finally {
            bank.stop(0);
        }
        assertEquals(1, spans.stream().map(Span::trace).distinct().count());
        Map<String, String> names = spans.stream().collect(Collectors.toMap(Span::span, Span::name));
        assertEquals(
                Map.of("pay", "", "process expire", "pay", "process charge", "pay", "process refund", "process charge"),
                spans.stream().collect(Collectors.toMap(Span::name, s -> names.getOrDefault(s.parent(), s.parent()))));
        String key = "{\"key\":\"payment-" + request + "\"";
        assertEquals(List.of("/charge", JsonParser.parseString(key + ",\"cents\":5}"),
                "/refund", JsonParser.parseString(key + "}")), calls);
    }

    private void request(Saga saga, long... amounts) {
        for (long cents : amounts) {
            UUID id = UUID.randomUUID();
            saga.pay(id, cents);
            saga.pay(id, cents);
            streams.add("payment-" + id);
        }
    }

    private static void run(Saga saga, String... groups) {
        WorkerOptions options = WorkerOptions.defaults().delay(Duration.ofMillis(50));
        for (String group : groups) {
            saga.db().group(group).workUntilEnd(options, saga.handlers().get(group));
        }
    }

    /** Runs the launcher until it has printed a number of spans. */
    private static List<Span> launch(Map<String, String> env, int count, String... arguments) throws IOException {
        ProcessBuilder builder = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:TieredStopAtLevel=1", "-cp", System.getProperty("java.class.path"), SagaMain.class.getName());
        builder.command().addAll(List.of(arguments));
        builder.environment().putAll(env);
        Process process = builder.redirectError(ProcessBuilder.Redirect.INHERIT).start();
        try {
            return process.inputReader().lines().limit(count).map(s -> new Gson().fromJson(s, Span.class)).toList();
        } finally {
            process.destroyForcibly().onExit().join();
        }
    }

    /** It first puts off 2 cents, loses its first reply for 3 cents, and declines 100 or more. */
    private static final class FakeBank implements Saga.Bank {
        private final Map<String, Long> kept = new HashMap<>();
        private final Set<String> asked = new HashSet<>();

        @Override
        public Saga.Answer charge(String key, long cents) throws IOException {
            boolean isFirst = asked.add(key);
            if (cents == 2 && isFirst) {
                return new Saga.Answer(false, System.currentTimeMillis());
            }
            if (cents < 100) {
                kept.put(key, cents);
            }
            if (cents == 3 && isFirst) {
                throw new IOException("the reply is lost");
            }
            return new Saga.Answer(cents < 100, 0);
        }

        @Override
        public void refund(String key) {
            kept.remove(key);
        }
    }
}

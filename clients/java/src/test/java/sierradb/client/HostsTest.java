package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.reflect.Proxy;
import java.sql.SQLException;
import java.sql.SQLTransientConnectionException;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;

/** The client among the pools, futures and logs of an application. Each test has a stream of its own. */
class HostsTest extends WithServer {
    private final SierraDB db = client();
    private final String stream = "s" + UUID.randomUUID();
    private final Query query = Query.all().prefixes(stream);
    private final DataSource tables = ReadModelsTest.migrated(stream);

    @Test
    void aWaitOnAnExhaustedPoolNamesTheRemedy() throws InterruptedException {
        CountDownLatch free = new CountDownLatch(1);
        ReadModel model = db.readModel("m", poolThat(() -> {
            free.await();
            return null;
        }), Projection.of(query, (sql, e) -> { }).ignoreForgotten());
        try (Warnings warnings = new Warnings()) {
            Servers.waitFor(() -> assertThrows(SierraException.class, () -> model.await(Duration.ofMillis(1)))
                    .getMessage().matches("BEHIND .* a small pool of its own") && !warnings.texts().isEmpty());
            assertTrue(warnings.texts().get(0).endsWith("a small pool of its own"));
        } finally {
            free.countDown();
        }
    }

    @Test
    void aStuckModelNamesTheCodeOfItsDatabase() {
        db.append(NewEvent.of(stream, "Paid"));
        ReadModel model = db.readModel("m", tables, Projection.of(query, (sql, e) -> {
            try {
                sql.createStatement().execute("INSERT INTO absent VALUES (1)");
            } catch (SQLException cause) {
                throw new IllegalStateException("a query has failed", cause);
            }
        }).ignoreForgotten());
        String text = assertThrows(SierraException.class, model::catchUp).getMessage();
        assertTrue(text.startsWith("STUCK") && text.contains("(SQLSTATE 42S") && !text.contains("ABSENT"), text);
        assertTrue(text.contains("Correct this reader and deploy it. Only as a last resort"), text);
    }

    @Test
    void anOutageOfTheDatabaseLogsOneLine() throws SQLException, InterruptedException {
        AtomicInteger tries = new AtomicInteger();
        try (Warnings warnings = new Warnings(); ReadModel model = db.readModel("m", poolThat(() -> {
            if (tries.incrementAndGet() <= 3) {
                throw new SQLTransientConnectionException("timed out after " + tries + " ms");
            }
            return null;
        }), Projection.of(query, (sql, e) -> { }).ignoreForgotten()).start()) {
            Servers.waitFor(() -> tries.get() > 3);
            model.await(Servers.LONG);
            assertEquals(List.of("the read model m will try again after java.sql.SQLTransientConnectionException: "
                    + "timed out after 1 ms"), warnings.texts().stream().filter(t -> t.contains("again")).toList());
        }
    }

    @Test
    void anOutageOfTheStoreLogsOneLineForAllLoops() throws IOException, InterruptedException {
        AtomicInteger refusals = new AtomicInteger();
        try (Warnings warnings = new Warnings(); Listener node = FakeNode.start(words -> {
            refusals.incrementAndGet();
            return FakeNode.error("UNAVAILABLE no leader is known");
        })) {
            Pool pool = new Pool(List.of(ConnectionsTest.host(node)), Options.defaults().patience(Duration.ZERO));
            List<Pool> pools = List.of(pool.dedicated(), pool.dedicated());
            for (Pool own : pools) {
                Pages pages = new Pages(own, Selection.all(), Position.START, Pages::abort);
                new Loop("reader", own.errorLog(), () -> pages.read(true), own::close).start();
            }
            Servers.waitFor(() -> refusals.get() >= 12 && !warnings.texts().isEmpty());
            List<String> logged = warnings.texts();
            pools.forEach(Pool::close);
            assertEquals(1, logged.size(), logged.toString());
        }
    }

    @Test
    void theEndOfAnOutageLogsOneLine() throws IOException {
        AtomicInteger tries = new AtomicInteger();
        try (Warnings warnings = new Warnings(); Listener node = FakeNode.start(
                words -> tries.incrementAndGet() < 4 ? FakeNode.error("UNAVAILABLE no leader is known") : "+OK\r\n")) {
            Pool pool = new Pool(List.of(ConnectionsTest.host(node)), Options.defaults().patience(Duration.ZERO));
            new Call(pool, new Command("EGREAD"), Call.Kind.LEASED).run();
            new Call(pool, new Command("EGREAD"), Call.Kind.LEASED).run();
            pool.close();
            assertEquals(List.of("still waiting for a server that answers: UNAVAILABLE no leader is known",
                    "a server answers again"), warnings.texts());
        }
    }

    @Test
    void aFutureOfTheHandlerCanPark() {
        db.append(NewEvent.of(stream, "Paid"));
        Group group = db.group(stream).create(GroupSettings.defaults().prefix(stream).tries(2), Position.START);
        AtomicInteger tries = new AtomicInteger();
        group.workUntilEnd(job -> {
            tries.incrementAndGet();
            CompletableFuture.failedFuture(new ParkException("no such customer")).join();
        });
        assertEquals(List.of(1, 1), List.of(tries.get(), (int) group.state().parked()));
    }

    @Test
    void theDefaultTextOfABodyIsNoContent() {
        db.once(UUID.randomUUID()).withContent("/pay {\"to\":\"ann@decade.example\",\"build\":\"app@1b6d3586\"}")
                .append(NewEvent.of(stream, "Paid"));
        for (String content : List.of("/pay[B@1b6d3586", "/pay com.example.Body@1b6d3586")) {
            assertTrue(assertThrows(SierraException.class, () -> db.once(UUID.randomUUID()).withContent(content))
                    .getMessage().endsWith("pass the bytes of the body"));
        }
    }

    /** Returns a pool that does something before it lends a connection. */
    private DataSource poolThat(Callable<?> first) {
        return (DataSource) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {DataSource.class},
                (proxy, method, arguments) -> {
                    first.call();
                    return tables.getConnection();
                });
    }
}

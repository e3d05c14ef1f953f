package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A small application on three nodes with users, which are killed one after the other. */
class BookingsTest {
    private static final int BOOKINGS_A_ROUND = 10;

    private final Map<String, List<String>> model = new ConcurrentHashMap<>();

    @Test
    void nothingIsLostOrRepeated(@TempDir Path dir) throws Exception {
        Path file = dir.resolve("password");
        String hash = Servers.tool(List.of("password", file.toString()));
        String streams = "booking-*,payment-*,invoice-*,{customers}*";
        Path users = Files.writeString(dir.resolve("users"),
                "app " + hash + " read=" + streams + " write=" + streams + "\nadmin " + hash + " read=* admin=yes\n");
        Path secret = Files.writeString(dir.resolve("secret"), UUID.randomUUID().toString());
        String password = Files.readString(file).strip();
        Options options = Options.defaults().patience(Servers.LONG);
        try (Servers nodes = new Servers(dir, 3, List.of("--users", users.toString(), "--secret-file",
                secret.toString()), List.of("--user", "admin", "--password-file", file.toString()));
                SierraDB db = SierraDB.connect(nodes.addresses(), options.login("app", password));
                SierraDB admin = SierraDB.connect(nodes.addresses(), options.login("admin", password))) {
            Follower follower = db.follow(Selection.all().prefixes("booking-", "payment-", "invoice-"), Position.START,
                    page -> page.events().forEach(this::apply));
            Group billing = db.group("billing")
                    .create(GroupSettings.defaults().prefix("payment-").tries(100), Position.START);
            billing.work(job -> db.append(NewEvent.of("invoice-" + job.event().text(), "Issued", job.event().text())
                    .idFrom(job.event().id(), "invoice")));

            for (int round = 0; round < 2; round++) {
                int victim = db.cluster().node();
                List<CompletableFuture<Void>> bookings = Stream.generate(() ->
                        Listener.beside(() -> book(db, follower))).limit(BOOKINGS_A_ROUND).toList();
                CompletableFuture.anyOf(bookings.toArray(CompletableFuture<?>[]::new)).join();
                nodes.kill(victim);
                bookings.forEach(CompletableFuture::join);
                book(db, follower);
                nodes.start(victim);
            }
            Servers.waitFor(() -> billing.state().lag() == 0);
            assertTrue(follower.await(Position.LATEST, Servers.LONG));
            assertEquals(Collections.nCopies(2 * (BOOKINGS_A_ROUND + 1), List.of("Made", "Paid", "Issued")),
                    List.copyOf(model.values()));

            List<CompletableFuture<Void>> rivals = Stream.generate(() -> Listener.beside(() -> register(db))).limit(5)
                    .toList();
            rivals.forEach(CompletableFuture::join);
            List<StreamInfo> customers = db.streams("{customers}").toList();
            assertEquals(1, customers.size());
            assertEquals(1, admin.delete(customers.get(0).id()).count());
            assertEquals(new Deletion(true, Map.of()), admin.awaitDeleted(Servers.LONG));
            assertTrue(register(db));
        }
    }

    private void apply(Event e) {
        model.computeIfAbsent(e.text(), id -> new CopyOnWriteArrayList<>()).add(e.name());
    }

    private void book(SierraDB db, Follower follower) throws InterruptedException {
        String id = UUID.randomUUID().toString();
        db.append(NewEvent.of("booking-" + id, "Made", id).expected(Expected.EMPTY));
        Commit paid = db.append(NewEvent.of("payment-" + id, "Paid", id).expected(Expected.EMPTY));
        assertTrue(follower.await(paid.position(), Servers.LONG));
        assertTrue(model.get(id).contains("Paid"));
    }

    private static boolean register(SierraDB db) {
        String tag = "mail:customer@example.com";
        NewEvent registered = NewEvent.of("{customers}" + UUID.randomUUID(), "Registered").tags(tag);
        return db.decide("{customers}", Query.all().prefixes("{customers}").tags(tag),
                owners -> owners.isEmpty() ? List.of(registered) : List.of(), DecisionOption.ALLOW_DELETED)
                .isPresent();
    }
}

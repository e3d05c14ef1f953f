package sierradb.examples;

import static sierradb.client.jackson.Codecs.codecOf;

import java.sql.Connection;
import java.sql.SQLException;
import java.time.OffsetDateTime;
import java.time.ZoneOffset;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import javax.sql.DataSource;
import sierradb.client.Event;
import sierradb.client.EventType;
import sierradb.client.Projection;
import sierradb.client.Projector;
import sierradb.client.ReadModel;
import sierradb.client.SierraDB;
import sierradb.client.SqlQueue;

/** A read model with one row for each order, in PostgreSQL. docs/guides/read-models.md explains it. */
public final class Orders {
    /** The first event of an order. */
    public static final EventType<Placement> PLACED = EventType.of("Placed", codecOf(Placement.class));
    /** An event that raises the total. */
    public static final EventType<Item> ITEM_ADDED = EventType.of("ItemAdded", codecOf(Item.class));
    /** An event that changes no row. */
    public static final EventType<View> VIEWED = EventType.of("Viewed", codecOf(View.class));

    /** The data of {@link #PLACED}. */
    public record Placement(String customer) {
    }

    /** The data of {@link #ITEM_ADDED}. */
    public record Item(int cents) {
    }

    /** The data of {@link #VIEWED}. */
    public record View() {
    }

    private Orders() {
    }

    /** Defines the read model with a statement for each event. */
    public static ReadModel defineSimple(SierraDB db, DataSource pool) {
        String insert = "INSERT INTO orders (id, customer, cents) VALUES (?, ?, 0)";
        String add = "UPDATE orders SET cents = cents + ?, last_item_at = ? WHERE id = ?";
        String delete = "DELETE FROM orders WHERE id = ?";
        var cases = Projector.<SqlQueue>of("order-")
                .on(PLACED, (sql, e) -> sql.queue(insert, e.event().stream(), e.data().customer()))
                .on(ITEM_ADDED, (sql, e) -> sql.queue(add, e.data().cents(),
                        e.event().time().atOffset(ZoneOffset.UTC), e.event().stream()))
                .on(EventType.FORGOTTEN, (sql, e) -> sql.queue(delete, e.event().stream()))
                .ignore(VIEWED);
        return db.readModel("orders", pool, Projection.queued(cases));
    }

    record Order(String id, String customer, int cents, OffsetDateTime lastItemAt) {
    }

    static final Projector<Map<String, Order>> CASES = Projector.<Map<String, Order>>of("order-")
            .on(PLACED, (rows, e) -> {
                String id = e.event().stream();
                rows.put(id, new Order(id, e.data().customer(), 0, null));
            })
            .on(ITEM_ADDED, (rows, e) -> rows.computeIfPresent(e.event().stream(),
                    (id, o) -> new Order(id, o.customer(), o.cents() + e.data().cents(),
                            e.event().time().atOffset(ZoneOffset.UTC))))
            .on(EventType.FORGOTTEN, (rows, e) -> rows.remove(e.event().stream()))
            .ignore(VIEWED);

    static Map<String, Order> load(Connection sql, List<Event> events) throws SQLException {
        String get = "SELECT id, customer, cents, last_item_at FROM orders WHERE id = ANY(?)";
        try (var statement = sql.prepareStatement(get)) {
            statement.setObject(1, events.stream().map(Event::stream).toArray(String[]::new));
            Map<String, Order> rows = new HashMap<>();
            for (var found = statement.executeQuery(); found.next();) {
                String id = found.getString(1);
                rows.put(id, new Order(id, found.getString(2), found.getInt(3),
                        found.getObject(4, OffsetDateTime.class)));
            }
            return rows;
        }
    }

    static void save(Connection sql, Map<String, Order> rows, List<Event> events) throws SQLException {
        var gone = events.stream().map(Event::stream).filter(id -> !rows.containsKey(id));
        try (var statement = sql.prepareStatement("DELETE FROM orders WHERE id = ANY(?)")) {
            statement.setObject(1, gone.toArray(String[]::new));
            statement.executeUpdate();
        }
        String put = """
                INSERT INTO orders (id, customer, cents, last_item_at) VALUES %s
                ON CONFLICT (id) DO UPDATE SET customer = excluded.customer, cents = excluded.cents,
                    last_item_at = excluded.last_item_at""";
        List<Order> all = List.copyOf(rows.values());
        for (int i = 0; i < all.size(); i += 100) { // a statement takes only so many parameters
            List<Order> some = all.subList(i, Math.min(i + 100, all.size()));
            String lists = String.join(", ", Collections.nCopies(some.size(), "(?, ?, ?, ?)"));
            try (var statement = sql.prepareStatement(put.formatted(lists))) {
                int n = 0;
                for (Order o : some) {
                    statement.setObject(++n, o.id());
                    statement.setObject(++n, o.customer());
                    statement.setObject(++n, o.cents());
                    statement.setObject(++n, o.lastItemAt());
                }
                statement.executeUpdate();
            }
        }
    }

    /** Defines the read model. */
    public static ReadModel define(SierraDB db, DataSource pool) {
        return db.readModel("orders", pool, Projection.batched(CASES, Orders::load, Orders::save));
    }
}

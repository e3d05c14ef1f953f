package sierradb.examples;

import static sierradb.client.jackson.Codecs.codecOf;

import java.sql.Connection;
import java.sql.SQLException;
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

    record Order(String id, String customer, int cents) {
    }

    static final Projector<Map<String, Order>> CASES = Projector.<Map<String, Order>>of("order-")
            .on(PLACED, (rows, e) -> {
                String id = e.event().stream();
                rows.put(id, new Order(id, e.data().customer(), 0));
            })
            .on(ITEM_ADDED, (rows, e) -> rows.computeIfPresent(e.event().stream(),
                    (id, o) -> new Order(id, o.customer(), o.cents() + e.data().cents())))
            .on(EventType.FORGOTTEN, (rows, e) -> rows.remove(e.event().stream()))
            .ignore(VIEWED);

    static Map<String, Order> load(Connection sql, List<Event> events) throws SQLException {
        String get = "SELECT id, customer, cents FROM orders WHERE id = ANY(?)";
        try (var statement = sql.prepareStatement(get)) {
            statement.setObject(1, events.stream().map(Event::stream).toArray(String[]::new));
            Map<String, Order> rows = new HashMap<>();
            for (var found = statement.executeQuery(); found.next();) {
                String id = found.getString(1);
                rows.put(id, new Order(id, found.getString(2), found.getInt(3)));
            }
            return rows;
        }
    }

    static void save(Connection sql, Map<String, Order> rows, List<Event> events) throws SQLException {
        String put = """
                WITH gone AS (DELETE FROM orders WHERE id = ANY(?))
                INSERT INTO orders (id, customer, cents)
                SELECT * FROM unnest(?, ?, ?)
                ON CONFLICT (id) DO UPDATE SET customer = excluded.customer, cents = excluded.cents""";
        var gone = events.stream().map(Event::stream).filter(id -> !rows.containsKey(id));
        try (var statement = sql.prepareStatement(put)) {
            statement.setObject(1, gone.toArray(String[]::new));
            statement.setObject(2, rows.values().stream().map(Order::id).toArray(String[]::new));
            statement.setObject(3, rows.values().stream().map(Order::customer).toArray(String[]::new));
            statement.setObject(4, rows.values().stream().mapToInt(Order::cents).toArray());
            statement.executeUpdate();
        }
    }

    /** Defines the read model. */
    public static ReadModel define(SierraDB db, DataSource pool) {
        var projection = Projection.batched(CASES, Orders::load, Orders::save);
        return db.readModel("orders", pool, projection.exhaustive());
    }
}

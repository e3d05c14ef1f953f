package sierradb.bench;

import java.util.List;

/** The data of an event. The benchmark's size of events decides which of the two records it is. */
interface Order {
    Class<Order> TYPE = typeOf(System.getenv("BENCH_ORDER"));
    Order SAMPLE = parse(System.getenv("BENCH_ORDER"));

    int cents();

    record Small(int cents, String pad) implements Order {
    }

    record Full(String customer, int cents, String currency, String pad, List<Item> items) implements Order {
    }

    record Item(String sku, int quantity) {
    }

    static Order parse(String text) {
        return Harness.JSON.readValue(text, TYPE);
    }

    @SuppressWarnings("unchecked") // all orders of a run are of one record
    private static Class<Order> typeOf(String sample) {
        Class<? extends Order> type = sample.contains("items") ? Full.class : Small.class;
        return (Class<Order>) type;
    }
}

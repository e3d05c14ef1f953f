package sierradb.bench;

import static sierradb.bench.Harness.measure;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.sync.RedisCommands;
import java.net.URI;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.OffsetDateTime;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.StreamEntryID;
import redis.clients.jedis.exceptions.JedisDataException;
import redis.clients.jedis.params.XReadGroupParams;
import redis.clients.jedis.resps.StreamEntry;
import sierradb.bench.Harness.Call;
import sierradb.bench.Harness.Request;

/** The same workloads, written by hand for Redis Streams and PostgreSQL, with Jedis, Lettuce and JDBC. */
final class Baseline implements Harness.Side {
    private static final int PAGE_ENTRIES = 1000;
    private static final int TIMEOUT_MILLIS = 60_000;
    private static final String TAGGED =
            "SELECT position, id, stream, version, name, time, payload FROM events WHERE tag = ? ORDER BY position";

    private final String url;
    private final Queue<Runnable> closers = new ConcurrentLinkedQueue<>();
    private final ThreadLocal<Jedis> jedis = ThreadLocal.withInitial(this::connect);
    private RedisCommands<String, String> lettuce;

    /** The state of a stream at a version, which counts from 1 and is the id of an entry. */
    record Loaded(long state, long version) {
    }

    private interface Apply {
        void apply(Connection sql, List<StreamEntry> page) throws SQLException;
    }

    Baseline(String address) {
        url = "redis://" + address;
    }

    private Jedis connect() {
        var connection = new Jedis(URI.create(url), TIMEOUT_MILLIS);
        closers.add(connection::close);
        return connection;
    }

    @Override
    public void run(Request r) throws Exception {
        switch (r.workload()) {
            case "append", "append-typed" -> measure(r, r.callers() == 1 ? this::add : addPipelined());
            case "transaction" -> measure(r, this::transaction);
            case "load" -> measure(r, key -> load(key, null).state());
            case "load-snapshots" -> measure(r, key -> load(key, jedis.get().get("snapshot-{" + key + "}")).state());
            case "decide" -> measure(r, this::decide);
            case "pages" -> measure(r, key -> sumOfPages(r.prefix(), 0, List::size));
            case "follow" -> measure(r, key -> sumOfPages(r.prefix(), 0, Baseline::centsOfPage));
            case "tags" -> measure(r, Baseline::find);
            case "model-simple", "model-queued" -> catchUp(r, Baseline::sendBatch);
            case "model-batched" -> catchUp(r, Baseline::changeRows);
            case "model-wait" -> Tables.measure(r, i -> appendAndWrite(r.stream(i)));
            case "worker" -> work(r, false);
            case "worker-once" -> work(r, true);
            default -> throw new IllegalArgumentException("unknown workload " + r.workload());
        }
    }

    @Override
    public void close() {
        closers.forEach(Runnable::run);
    }

    private static Map<String, String> fields() {
        return Map.of("name", "Ordered", "data", Harness.JSON.writeValueAsString(Order.SAMPLE));
    }

    private static String streamOf(StreamEntry entry) {
        return entry.getFields().get("stream");
    }

    private static int centsOf(StreamEntry entry) {
        return Order.parse(entry.getFields().get("data")).cents();
    }

    private static long centsOfPage(List<StreamEntry> page) {
        return page.stream().mapToLong(Baseline::centsOf).sum();
    }

    private long add(String key) {
        jedis.get().xadd(key, StreamEntryID.NEW_ENTRY, fields());
        return 1;
    }

    /** Lettuce pipelines the calls of all threads on one connection. */
    private Call<String> addPipelined() {
        if (lettuce == null) {
            RedisClient client = RedisClient.create(url);
            closers.add(client::shutdown);
            lettuce = client.connect().sync();
        }
        return key -> {
            lettuce.xadd(key, fields());
            return 1;
        };
    }

    private long transaction(String key) {
        var transaction = jedis.get().multi();
        for (int i = 0; i < Harness.TRANSACTION_EVENTS; i++) {
            transaction.xadd(key, StreamEntryID.NEW_ENTRY, fields());
        }
        return transaction.exec().size();
    }

    /** Reads the entries that follow a version. */
    private long sumOfPages(String key, long version, Call<List<StreamEntry>> valueOf) throws Exception {
        String start = Long.toString(version + 1);
        long sum = 0;
        while (true) {
            List<StreamEntry> page = jedis.get().xrange(key, start, "+", PAGE_ENTRIES);
            sum += page.isEmpty() ? 0 : valueOf.call(page);
            if (page.size() < PAGE_ENTRIES) {
                return sum;
            }
            start = "(" + page.get(page.size() - 1).getID();
        }
    }

    private Loaded load(String key, String snapshot) throws Exception {
        Loaded saved = snapshot == null ? new Loaded(0, 0) : Harness.JSON.readValue(snapshot, Loaded.class);
        long[] version = {saved.version()};
        long cents = sumOfPages(key, saved.version(), page -> {
            version[0] += page.size();
            return centsOfPage(page);
        });
        return new Loaded(saved.state() + cents, version[0]);
    }

    private long decide(String key) throws Exception {
        while (true) {
            var id = new StreamEntryID(load(key, null).version() + 1);
            try {
                jedis.get().xadd(key, id, fields());
                return 1;
            } catch (JedisDataException anotherCallerWasFaster) {
                continue;
            }
        }
    }

    private static long find(String tag) throws SQLException {
        try (Connection sql = Tables.POOL.getConnection(); var query = sql.prepareStatement(TAGGED)) {
            query.setString(1, tag);
            List<Object> events = new ArrayList<>();
            var row = query.executeQuery();
            while (row.next()) {
                events.add(List.of(row.getLong(1), row.getObject(2), row.getString(3), row.getInt(4), row.getString(5),
                        row.getObject(6, OffsetDateTime.class), row.getBytes(7)));
            }
            return events.size();
        }
    }

    private void catchUp(Request r, Apply apply) throws Exception {
        Tables.measure(r, i -> {
            try (Connection sql = Tables.POOL.getConnection()) {
                sql.setAutoCommit(false);
                sumOfPages(r.prefix(), 0, page -> {
                    apply.apply(sql, page);
                    sql.commit();
                    return page.size();
                });
            }
        });
    }

    private static void sendBatch(Connection sql, List<StreamEntry> page) throws SQLException {
        try (var statement = sql.prepareStatement(Tables.UPSERT)) {
            for (StreamEntry entry : page) {
                statement.setString(1, streamOf(entry));
                statement.setInt(2, centsOf(entry));
                statement.addBatch();
            }
            statement.executeBatch();
        }
    }

    private static void changeRows(Connection sql, List<StreamEntry> page) throws SQLException {
        Map<String, Integer> rows = Tables.loadRows(sql, page.stream().map(Baseline::streamOf));
        page.forEach(entry -> rows.merge(streamOf(entry), centsOf(entry), Integer::sum));
        Tables.saveRows(sql, rows);
    }

    private void appendAndWrite(String stream) throws SQLException {
        add(stream);
        try (Connection sql = Tables.POOL.getConnection()) {
            Tables.execute(sql, Tables.UPSERT, stream, Order.SAMPLE.cents());
        }
    }

    private void work(Request r, boolean appends) throws Exception {
        var crew = new Crew(r);
        var ten = XReadGroupParams.xReadGroupParams().count(10);
        var undelivered = Map.of(r.prefix(), StreamEntryID.XREADGROUP_UNDELIVERED_ENTRY);
        crew.measure(name -> {
            while (true) {
                var reply = jedis.get().xreadGroup(r.name(), name, ten, undelivered);
                if (reply == null || reply.isEmpty()) {
                    return;
                }
                List<StreamEntry> jobs = reply.get(0).getValue();
                for (StreamEntry job : jobs) {
                    centsOf(job);
                    if (appends) {
                        add("done-" + streamOf(job));
                    }
                    crew.finishJob();
                }
                var ids = jobs.stream().map(StreamEntry::getID).toArray(StreamEntryID[]::new);
                jedis.get().xack(r.prefix(), r.name(), ids);
            }
        });
    }
}

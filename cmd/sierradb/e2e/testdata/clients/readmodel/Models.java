import com.google.gson.Gson;
import com.google.gson.annotations.SerializedName;
import com.zaxxer.hikari.HikariDataSource;
import java.net.URI;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ExecutionException;
import javax.sql.DataSource;
import sierradb.client.*;
import sierradb.client.jackson.Codecs;
import sierradb.examples.Orders;

/** Runs read models for the tests. clients/cases/README.md has the contract. */
public final class Models {
    record Request(@SerializedName("do") String action, String address, String database,
            String model, String prefix, String handler, String stream, String sql, UUID key, UUID id,
            List<String> names, List<String> tags, List<String> streams, boolean erased, boolean notices, boolean stray,
            long millis, List<String> cases, List<String> ignored,
            @SerializedName("ignore_others") boolean ignoreOthers,
            @SerializedName("allow_deleted") boolean allowDeleted,
            @SerializedName("without_on_forgotten") boolean withoutOnForgotten) {
    }

    record NoFields() {
    }

    private static final Set<String> FAILED = new HashSet<>();

    private final Map<String, DataSource> databases = new HashMap<>();
    private final Map<String, ReadModel> models = new HashMap<>();
    private SierraDB db;

    public static void main(String[] args) {
        Gson json = new Gson();
        Models program = new Models();
        for (Scanner in = new Scanner(System.in); in.hasNextLine();) {
            Map<String, Object> reply = new HashMap<>();
            try {
                reply.put("gives", program.serve(json.fromJson(in.nextLine(), Request.class)));
            } catch (Exception e) {
                reply.put("error", String.valueOf((e instanceof ExecutionException ? e.getCause() : e).getMessage()));
            }
            System.out.println(json.toJson(reply));
        }
        System.exit(0);
    }

    private Object serve(Request r) throws Exception {
        ReadModel model = models.get(r.model);
        switch (r.action) {
            case "connect" -> db = SierraDB.connect(r.address);
            case "close" -> db.close();
            case "define" -> models.put(r.model, r.model.equals("orders") ? defineOrders(r)
                    : db.readModel(r.model, databaseOf(r), projectionOf(r)));
            case "start" -> model.start();
            case "stop" -> model.close();
            case "run" -> model.start().done().get();
            case "catch_up" -> model.catchUp();
            case "skip" -> model.skip(r.id);
            case "wait" -> {
                if (r.stream == null) {
                    model.await(Duration.ofMillis(r.millis));
                } else {
                    model.await(new StreamId(r.stream, r.key), Duration.ofMillis(r.millis));
                }
            }
            case "forget_all" ->
                    db.forgetAll(r.streams.stream().map(StreamId::of).toList(), Duration.ofMillis(r.millis));
            case "forget" -> db.forget(new StreamId(r.stream, r.key), Duration.ofMillis(r.millis));
            case "loop" -> loop(r);
            case "lag" -> {
                return model.lag().toMillis() / 1000.0;
            }
            case "execute", "query" -> {
                try (Connection sql = databaseOf(r).getConnection()) {
                    return execute(sql, r.sql);
                }
            }
            default -> throw new AssertionError(r.action);
        }
        return null;
    }

    private DataSource databaseOf(Request r) {
        return databases.computeIfAbsent(r.database, text -> {
            URI url = URI.create(text);
            HikariDataSource pool = new HikariDataSource();
            pool.setJdbcUrl("jdbc:postgresql://" + url.getHost() + ":" + url.getPort() + url.getPath());
            pool.setUsername(url.getUserInfo());
            pool.setMaximumPoolSize(2);
            return pool;
        });
    }

    private Projection projectionOf(Request r) {
        Query query = r.prefix == null ? Query.all() : Query.all().prefixes(r.prefix);
        for (String name : Objects.requireNonNullElse(r.names, List.<String>of())) {
            query = query.names(name);
        }
        for (String tag : Objects.requireNonNullElse(r.tags, List.<String>of())) {
            query = query.tags(tag);
        }
        DataSource pool = databaseOf(r);
        Projection.Apply<List<Event>> handler = !r.stray ? (sql, events) -> apply(r, sql, events) : (sql, events) -> {
            try (Connection other = pool.getConnection()) {
                apply(r, other, events);
            }
        };
        Projection p = r.handler == null ? Projection.of(query, (sql, e) -> handler.apply(sql, List.of(e)))
                : Projection.ofBatches(query, handler);
        if (r.cases != null && r.handler == null) {
            p = Projection.of(projectorOf(r, (sql, e) -> handler.apply(sql, List.of(e.event()))));
        } else if ("queued".equals(r.handler)) {
            p = Projection.queued(projectorOf(r, (sql, e) -> enqueue(r, sql, e.event())));
        } else if (r.cases != null) {
            p = Projection.<List<Event>>batched(projectorOf(r, (rows, e) -> rows.add(e.event())),
                    (sql, events) -> new ArrayList<>(), (sql, rows, events) -> handler.apply(sql, rows));
        }
        p = r.allowDeleted ? p.allowDeleted() : p;
        if (r.notices) {
            String delete = "DELETE FROM %s WHERE stream = '%s'";
            p = p.onForgotten((sql, e) -> execute(sql, delete.formatted(r.model, e.stream())));
        } else if (!r.withoutOnForgotten) {
            p = p.ignoreForgotten();
        }
        return (r.erased ? p.withErased() : p).idleTimeout(Duration.ofMillis(r.millis));
    }

    private static <C> Projector<C> projectorOf(Request r, TypedHandler<C, NoFields> handler) {
        Codec<NoFields> codec = Codecs.codecOf(NoFields.class);
        Projector<C> projector = Projector.<C>of(r.prefix).ignore(EventType.FORGOTTEN);
        for (String name : Objects.requireNonNullElse(r.ignored, List.<String>of())) {
            projector = projector.ignore(EventType.of(name, codec));
        }
        for (String name : r.cases) {
            projector = projector.on(EventType.of(name, codec), handler);
        }
        return r.ignoreOthers ? projector.ignoreOthers() : projector;
    }

    private static void enqueue(Request r, SqlQueue sql, Event e) throws SQLException {
        String insert = "INSERT INTO " + r.model + " VALUES (?, ?, ?)";
        switch (e.name()) {
            case "Rename" -> queue(sql, "UPDATE " + r.model + " SET name = name || '+' WHERE stream = ?", e.stream());
            case "Count" -> execute(sql.connection(),
                    "INSERT INTO %s SELECT 'a', 0, 'Saw' || count(*) FROM %<s".formatted(r.model));
            case "Hide" -> {
                try {
                    sql.connection();
                } catch (SQLException hidden) {
                    System.err.println(hidden.getSQLState());
                }
            }
            case "Refused" -> queue(sql, insert, "secret", 0, "Poison");
            default -> queue(sql, insert, e.stream(), e.version(), e.name());
        }
    }

    private static void queue(SqlQueue sql, String statement, Object... values) throws SQLException {
        sql.queue(statement, values);
        values[values.length - 1] = "Poison";
    }

    private ReadModel defineOrders(Request r) {
        if (r.handler.equals("orders")) {
            return Orders.define(db, databaseOf(r));
        }
        if (r.handler.equals("simple")) {
            return Orders.defineSimple(db, databaseOf(r));
        }
        String insert = "INSERT INTO orders VALUES (?, ?, 0)";
        String update = "UPDATE orders SET cents = cents + ? WHERE id = ?";
        return db.readModel("orders", databaseOf(r), Projection.of(Projector.<Connection>of("order-")
                .on(Orders.PLACED, (sql, e) -> update(sql, insert, e.event().stream(), e.data().customer()))
                .on(Orders.ITEM_ADDED, (sql, e) -> update(sql, update, e.data().cents(), e.event().stream()))
                .ignore(Orders.VIEWED, EventType.FORGOTTEN)));
    }

    private static void update(Connection sql, String text, Object first, Object second) throws SQLException {
        try (var statement = sql.prepareStatement(text)) {
            statement.setObject(1, first);
            statement.setObject(2, second);
            statement.executeUpdate();
        }
    }

    private static void apply(Request r, Connection sql, List<Event> events) throws SQLException {
        if ("count".equals(r.handler)) {
            execute(sql, "INSERT INTO " + r.model + " VALUES ('', " + events.size() + ", '')");
            return;
        }
        StringJoiner rows = new StringJoiner(",");
        for (Event e : events) {
            if (e.name().equals("Change")) {
                e.payload()[1]++;
                if (FAILED.add(r.model) || !e.text().equals("[2]")) {
                    throw new AssertionError("the first try, or changed data");
                }
            }
            if (!e.name().equals("Execute")) {
                rows.add("('" + e.stream() + "', " + e.version() + ", '" + e.name() + "')");
                continue;
            }
            try {
                execute(sql, e.text());
            } catch (SQLException hidden) {
                System.err.println(hidden.getSQLState());
            }
        }
        if (rows.length() > 0) {
            execute(sql, "INSERT INTO " + r.model + " VALUES " + rows);
        }
    }

    private static String execute(Connection sql, String text) throws SQLException {
        try (var statement = sql.createStatement()) {
            var rows = statement.execute(text) ? statement.getResultSet() : null;
            return rows != null && rows.next() ? rows.getString(1) : null;
        }
    }

    private void loop(Request r) throws SQLException {
        try (Pages pages = db.pages(Selection.all().untilEnd(), Position.START);
                Connection sql = databaseOf(r).getConnection()) {
            sql.setAutoCommit(false);
            for (Page page : pages) {
                apply(r, sql, page.events());
                execute(sql, "UPDATE by_hand SET position = '" + page.position() + "'");
                sql.commit();
            }
        }
    }
}

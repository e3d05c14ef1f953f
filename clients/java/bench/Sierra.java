package sierradb.bench;

import static sierradb.bench.Harness.measure;
import static sierradb.client.jackson.Codecs.codecOf;

import java.sql.Connection;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Function;
import java.util.function.ToLongFunction;
import java.util.stream.Stream;
import sierradb.bench.Harness.Request;
import sierradb.client.Aggregate;
import sierradb.client.Event;
import sierradb.client.EventType;
import sierradb.client.Evolver;
import sierradb.client.JobHandler;
import sierradb.client.NewEvent;
import sierradb.client.Page;
import sierradb.client.Pages;
import sierradb.client.Position;
import sierradb.client.Projection;
import sierradb.client.Projector;
import sierradb.client.Query;
import sierradb.client.ReadModel;
import sierradb.client.Selection;
import sierradb.client.SierraDB;
import sierradb.client.TypedHandler;
import sierradb.client.Worker;
import sierradb.client.WorkerOptions;

/** The workloads of SierraDB's client. */
final class Sierra implements Harness.Side {
    private static final EventType<Order> ORDERED = EventType.of("Ordered", codecOf(Order.TYPE));
    private static final Aggregate<Long> TOTAL =
            new Aggregate<>(() -> 0L, Evolver.<Long>of().on(ORDERED, (cents, e) -> cents + e.data().cents()));
    private static final Aggregate<Long> TOTAL_WITH_SNAPSHOTS = TOTAL.snapshots("total-1", 100, codecOf(Long.class));
    private static final Duration PATIENCE = Duration.ofSeconds(10);

    private final SierraDB db;

    Sierra(String address) {
        db = SierraDB.connect(address);
    }

    static List<String> workloads() {
        List<String> names = new ArrayList<>(List.of("append", "append-typed", "transaction", "load", "load-snapshots",
                "decide", "pages", "follow", "tags", "model-simple", "model-batched", "model-wait", "worker",
                "worker-once", "burst"));
        queued().ifPresent(model -> names.add("model-queued"));
        return names;
    }

    @SuppressWarnings("unchecked") // the class is missing in some builds, so the compiler can't know its type
    private static Optional<Function<Request, Projection>> queued() {
        try {
            Object model = Class.forName("sierradb.bench.QueuedModel").getDeclaredConstructor().newInstance();
            return Optional.of((Function<Request, Projection>) model);
        } catch (ReflectiveOperationException missing) {
            return Optional.empty();
        }
    }

    @Override
    public void run(Request r) throws Exception {
        switch (r.workload()) {
            case "append" -> measure(r, this::append);
            case "append-typed" -> measure(r, this::appendTyped);
            case "transaction" -> measure(r, this::transaction);
            case "load" -> measure(r, stream -> db.load(stream, TOTAL).state());
            case "load-snapshots" -> measure(r, stream -> db.load(stream, TOTAL_WITH_SNAPSHOTS).state());
            case "decide" -> measure(r, this::decide);
            case "pages" -> measure(r, stream -> readAll(e -> 1));
            case "follow" -> measure(r, stream -> readAll(e -> Order.parse(e.text()).cents()));
            case "tags" -> measure(r, this::find);
            case "model-simple" -> catchUp(r, simple(r));
            case "model-queued" -> catchUp(r, queued().orElseThrow().apply(r));
            case "model-batched" -> catchUp(r, batched(r));
            case "model-wait" -> appendAndWait(r);
            case "worker" -> work(r, false);
            case "worker-once" -> work(r, true);
            case "burst" -> burst(r);
            default -> throw new IllegalArgumentException("unknown workload " + r.workload());
        }
    }

    @Override
    public void close() {
        db.close();
    }

    private long append(String stream) {
        db.append(NewEvent.of(stream, "Ordered", Harness.JSON.writeValueAsString(Order.SAMPLE)));
        return 1;
    }

    private long appendTyped(String stream) {
        db.append(ORDERED.of(stream, Order.SAMPLE));
        return 1;
    }

    private long transaction(String stream) {
        var events = Stream.generate(() -> ORDERED.of(stream, Order.SAMPLE)).limit(Harness.TRANSACTION_EVENTS).toList();
        db.append(events);
        return events.size();
    }

    private long decide(String stream) {
        db.once(UUID.randomUUID()).decideStream(stream, TOTAL, cents -> List.of(ORDERED.of(stream, Order.SAMPLE)));
        return 1;
    }

    private long readAll(ToLongFunction<Event> valueOf) {
        long sum = 0;
        try (Pages pages = db.pages(Selection.all().untilEnd(), Position.START)) {
            for (Page page : pages) {
                sum += page.events().stream().mapToLong(valueOf).sum();
            }
        }
        return sum;
    }

    private long find(String tag) {
        return db.find("{school}", Query.all().prefixes("{school}").tags(tag)).events().size();
    }

    static <T> Projector<T> cases(Request r, TypedHandler<T, Order> handler) {
        return Projector.<T>of(r.prefix()).on(ORDERED, handler).ignore(EventType.FORGOTTEN);
    }

    private static Projection simple(Request r) {
        return Projection.of(Sierra.<Connection>cases(r,
                (sql, e) -> Tables.execute(sql, Tables.UPSERT, e.event().stream(), e.data().cents())));
    }

    private static Projection batched(Request r) {
        Projector<Map<String, Integer>> cases =
                cases(r, (rows, e) -> rows.merge(e.event().stream(), e.data().cents(), Integer::sum));
        return Projection.batched(cases, (sql, events) -> Tables.loadRows(sql, events.stream().map(Event::stream)),
                (sql, rows, events) -> Tables.saveRows(sql, rows));
    }

    private void catchUp(Request r, Projection projection) throws Exception {
        Tables.measure(r, i -> {
            try (ReadModel model = db.readModel(r.name() + i, Tables.POOL, projection)) {
                model.catchUp();
            }
        });
    }

    private void appendAndWait(Request r) throws Exception {
        try (ReadModel model = db.readModel(r.name(), Tables.POOL, simple(r)).start()) {
            model.await(PATIENCE);
            Tables.measure(r, i -> {
                appendTyped(r.stream(i));
                model.await(PATIENCE);
            });
        }
    }

    private void work(Request r, boolean appends) throws Exception {
        var crew = new Crew(r);
        JobHandler handler = JobHandler.of().on(ORDERED, (job, e) -> {
            if (appends) {
                db.once(job).append(ORDERED.of("done-" + e.event().stream(), e.data()));
            }
            crew.finishJob();
        });
        crew.measure(name -> db.group(r.name()).workUntilEnd(WorkerOptions.defaults().name(name), handler));
    }

    private void burst(Request r) throws Exception {
        var crew = new Crew(r);
        JobHandler handler = JobHandler.of().on(ORDERED, (job, e) -> crew.finishJob());
        List<Worker> workers = new ArrayList<>();
        for (int i = 0; i < r.callers(); i++) {
            workers.add(db.group(r.name()).work(WorkerOptions.defaults().name("worker-" + i), handler));
        }
        Harness.timed(crew::awaitJobs);
        workers.forEach(Worker::close);
    }
}

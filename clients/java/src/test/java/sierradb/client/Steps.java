package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/** Executes the steps of one case of cases.json. */
final class Steps implements AutoCloseable {
    private static final Duration HOUR = Duration.ofHours(1);

    private final Servers servers;
    private final Map<String, Position> kept =
            new HashMap<>(Map.of("", Position.START, "start", Position.START, "latest", Position.LATEST));
    private final Options options;
    private final Warnings warnings = new Warnings();
    private final List<String> lost = new ArrayList<>();
    private final FakeTracing tracing = new FakeTracing();
    private final DecisionSteps decisions;
    private SierraDB db;
    private Job job; // of the running handler
    private Once view; // of the running step once

    Steps(Servers servers, boolean correlationTag) {
        this.servers = servers;
        decisions = new DecisionSteps(servers);
        options = Options.defaults().patience(Servers.LONG).correlationTag(correlationTag).tracing(tracing);
        db = SierraDB.connect(servers.addresses(), options);
    }

    void run(List<Fields> steps) throws IOException {
        for (Fields step : steps) {
            try {
                if (step.flag("lost")) {
                    runLossy(step);
                } else {
                    run(step);
                }
            } catch (RuntimeException | AssertionError e) {
                throw new AssertionError(e + " in " + step, e);
            }
        }
    }

    private void runLossy(Fields step) throws IOException {
        SierraDB direct = db;
        int logged = warnings.texts().size();
        try (Proxy proxy = new Proxy(servers.port(0)); SierraDB lossy = SierraDB.connect(proxy.address(), options)) {
            db = lossy;
            proxy.loseNextAppend();
            run(step);
            assertTrue(proxy.hasLost());
        } finally {
            db = direct;
            warnings.forgetFrom(logged);
        }
    }

    private void run(Fields step) {
        if (step.has("fails")) {
            Judge.error(step, assertThrows(SierraException.class, () -> perform(step)));
        } else {
            Judge.result(step, assertDoesNotThrow(() -> perform(step)));
            if (step.has("on_lost")) {
                assertEquals(step.texts("on_lost"), lost);
                lost.clear();
            }
            step.checkAllRead();
        }
    }

    private Object perform(Fields s) throws Exception {
        return switch (s.text("do")) {
            case "append" -> db.append(Arguments.event(s.get("event"))).version();
            case "append_all", "commit" -> view == null
                    ? keep(s, db.append(Arguments.events(s)), Commit::position).versions()
                    : DecisionSteps.versions(s, viewFor(s).append(Arguments.events(s)));
            case "once" -> once(s);
            case "load" -> decisions.load(db, s);
            case "commit_time" -> decisions.keepCommitTime(db, s);
            case "fill" -> nothing(() -> LongStream.range(0, s.number("thousands"))
                    .forEach(i -> db.append(Collections.nCopies(1000, NewEvent.of(s.text("stream"), "Filled")))));
            case "read" -> db.read(Arguments.stream(s), Arguments.range(s)).toList();
            case "read_partition" -> db.readPartition(Arguments.partition(s), Arguments.range(s), Arguments.query(s))
                    .toList();
            case "get" -> db.get(s.uuid("id")).orElse(null);
            case "version" -> db.version(Arguments.stream(s));
            case "first_version" -> db.firstVersion(Arguments.stream(s));
            case "sequence" -> db.sequence(Arguments.partition(s));
            case "streams" -> db.streams(s.text("prefix")).map(i -> Map.of("id", i.id(), "version", i.version()))
                    .toList();
            case "end" -> nothing(() -> kept.put(s.text("keep"), db.end()));
            case "reached" -> position(s, "reader").reached(position(s, "wanted"));
            case "follow" -> follow(s);
            case "pages" -> pages(s);
            case "find" -> find(s);
            case "append_unless" -> appendUnless(s).versions();
            case "spans" -> tracing.spans();
            case "warnings" -> (long) warnings.texts().size();
            case "decide" -> decisions.decide(db, viewFor(s), s);
            case "snapshot" -> decisions.snapshot(s);
            case "trim" -> keep(s, trim(s), Trimmed::position).count();
            case "decide_stream" -> decisions.decideStream(db, viewFor(s), s);
            case "erase" -> keep(s, db.erase(s.uuid("id")), Erased::position).version();
            case "erase_snapshots" -> keep(s, db.eraseSnapshots(Arguments.stream(s)), Trimmed::position).count();
            case "forget" -> forget(Arguments.stream(s));
            case "begin_forget" -> nothing(() -> kept.put(s.text("keep"), db.beginForget(Arguments.stream(s))));
            case "await_forgotten" -> await(() -> db.isForgotten(position(s, "after")));
            case "deleted" -> db.deleted(position(s, "after"), false).done();
            case "purge_erased", "verify_erased" -> proveErased(s.text("do"), position(s, "after"));
            case "await_deleted" -> await(() -> db.deleted(position(s, "after"), true).done());
            case "retain" -> nothing(() -> retain(s));
            case "dry_run" -> describe(db.dryRun(Arguments.policy(s)));
            case "policies" -> db.policies().stream().map(Steps::describe).toList();
            case "execute" ->
                    nothing(() -> db.execute(s.texts("words").get(0), s.texts("words").stream().skip(1).toList()));
            case "cluster" -> describe(db.cluster());
            case "kill_node" -> nothing(() -> servers.kill(db.cluster().node()));
            case "backup" -> {
                servers.backUp();
                yield null;
            }
            case "restore" -> {
                servers.restore();
                yield null;
            }
            case "close" -> nothing(db::close);
            default -> performInGroup(db.group(s.has("group") ? s.text("group") : "g"), s);
        };
    }

    private Object performInGroup(Group group, Fields s) throws Exception {
        return switch (s.text("do")) {
            case "create_group" -> nothing(() -> createGroup(group, s));
            case "group_query" -> describe(group.query());
            case "update_filter" -> nothing(() -> GroupSteps.updateFilter(group, s));
            case "refilter" -> nothing(() -> kept.put(s.text("keep"), position(s, "after").refilter()));
            case "consumers" -> consumers(group);
            case "pending" -> group.pending().map(p -> join(p.event().version(), p.state(), p.consumer(),
                    hours(p.due()), p.tries(), p.cause(), describeReason(p.reason()))).toList();
            case "retry" -> retry(group, s);
            case "update_group" -> nothing(() -> GroupSteps.updateGroup(group, s));
            case "move_group" -> move(group, s);
            case "job_state" -> describe(group.jobState(s.uuid("id")));
            case "pause_group" -> nothing(() -> GroupSteps.pause(group, s));
            case "resume_group" -> nothing(group::resume);
            case "group_control" -> describeControl(group.state(), s);
            case "drop_group" -> nothing(group::drop);
            case "groups" -> db.groups().entrySet().stream().map(g -> describe(g.getKey(), g.getValue())).toList();
            case "group_position" -> nothing(() -> kept.put(s.text("keep"), group.state().position().orElseThrow()));
            case "group_state" -> describe(group.state());
            case "work", "fail" -> work(group, s);
            case "parked" -> group.parked().map(p -> join(p.event().version(), p.tries(), p.cause(),
                    describeReason(p.reason()))).toList();
            case "replay" -> s.has("versions") || s.has("receipts") ? group.replay(receipts(s)) : group.replayAll();
            case "discard" -> s.has("versions") || s.has("receipts") ? group.discard(receipts(s)) : group.discardAll();
            case "await_due" -> {
                Servers.waitFor(() -> group.due().isPresent());
                yield hours(group.due().orElseThrow());
            }
            default -> throw new AssertionError("unknown step");
        };
    }

    private Object once(Fields s) throws IOException {
        Once first = s.has("request") ? db.once(s.uuid("request")) : db.once(job);
        first = s.has("content") ? first.withContent(s.text("content")) : first;
        view = s.has("step") ? first.step(s.text("step")) : first;
        if (s.has("trace")) {
            Fields trace = new Fields(s.get("trace"));
            tracing.setCurrent(new TraceContext(trace.text("traceparent"), trace.text("tracestate")));
        }
        try {
            run(s.list("then", Fields::new));
            return s.has("gives") ? view.id().toString() : null;
        } finally {
            view = null;
            tracing.setCurrent(null);
        }
    }

    private Once viewFor(Fields s) {
        Once once = view != null && s.has("step") ? view.step(s.text("step")) : view;
        once = once != null && s.flag("allow_deleted") ? once.allowDeleted() : once;
        return once != null && Arguments.strictness(s) == Strictness.LENIENT ? once.lenient() : once;
    }

    private static String describeReason(String reason) {
        return reason.matches("\\S+ at \\S+") && !reason.contains("secret") ? "TYPE at PLACE" : reason;
    }

    private static List<String> consumers(Group group) {
        return group.consumers().stream().map(c -> join(c.name(), c.pending(), hours(c.idle()))).toList();
    }

    private List<Event> follow(Fields s) throws IOException {
        List<Event> events = new ArrayList<>();
        try (Pages pages = open(s, Arguments.selection(s).withEventPositions())) {
            for (Page page : pages) {
                for (Event e : page.events()) {
                    events.add(keep(s, e, event -> event.position().orElseThrow()));
                    if (events.size() == 1) {
                        run(s.list("meanwhile", Fields::new));
                    }
                    if (events.size() == s.number("limit", 0)) {
                        return events;
                    }
                }
                keep(s, page, Page::position);
            }
        }
        return events;
    }

    private List<Event> pages(Fields s) throws IOException {
        List<Event> events = new ArrayList<>();
        try (Pages pages = open(s, Arguments.selection(s))) {
            for (Page page : pages) {
                if (events.isEmpty() && !page.events().isEmpty()) {
                    run(s.list("meanwhile", Fields::new));
                }
                events.addAll(keep(s, page, Page::position).events());
                if (events.size() >= s.number("limit", Long.MAX_VALUE)) {
                    break;
                }
            }
        }
        if (!s.has("count")) {
            return events;
        }
        assertEquals(s.number("count"), events.size());
        assertEquals(events.size(), Set.copyOf(events).size());
        return null;
    }

    private Pages open(Fields s, Selection selection) {
        Selection resuming = s.has("on_lost") ? selection.onLost(this::noteLost) : selection;
        return db.pages(s.has("limit") ? resuming : resuming.untilEnd(), keep(s, startOf(s), start -> start));
    }

    private Position startOf(Fields s) {
        return s.has("since") ? Position.since(Instant.ofEpochMilli(s.number("since"))) : position(s, "after");
    }

    private void noteLost(Map<Integer, Long> from) {
        from.entrySet().stream().filter(e -> e.getValue() > 0).forEach(e -> lost.add(join(e.getKey(), e.getValue())));
    }

    private List<Event> find(Fields s) {
        Found found = s.has("last") ? db.findLast(s.text("key"), Arguments.query(s), (int) s.number("last"))
                : db.find(s.text("key"), Arguments.query(s), s.number("from", 0), Integer.MAX_VALUE);
        assertEquals(s.number("next"), found.nextSequence());
        return found.events();
    }

    private Commit appendUnless(Fields s) {
        String key = s.text("key");
        Query query = Arguments.query(s);
        long from = s.number("from", 0);
        return s.has("strict") ? db.appendUnless(key, query, from, Arguments.events(s), Arguments.strictness(s))
                : db.appendUnless(key, query, from, Arguments.events(s));
    }

    private void retain(Fields s) {
        if (s.flag("force")) {
            db.forceKeep(Arguments.policy(s));
        } else if (s.has("strict")) {
            db.keep(Arguments.policy(s), Arguments.strictness(s));
        } else {
            db.keep(Arguments.policy(s));
        }
    }

    private Trimmed trim(Fields s) {
        StreamId stream = Arguments.stream(s);
        boolean erases = s.flag("erase");
        if (s.has("count")) {
            return erases ? db.trimAndErase(stream, s.number("count")) : db.trim(stream, s.number("count"));
        }
        return erases ? db.trimBeforeAndErase(stream, s.number("from")) : db.trimBefore(stream, s.number("from"));
    }

    private Object proveErased(String operation, Position position) throws IOException {
        if (operation.equals("verify_erased")) {
            return servers.verifiesErased(position);
        }
        ErasedDeletion d = db.purgeErased(position);
        assertEquals(d.backupVersions(), db.backupVersions());
        return List.of(d.erasedDone(), !d.erasedReason().isEmpty(), d.backupVersions());
    }

    private boolean forget(StreamId stream) throws InterruptedException {
        db.forget(stream, Servers.LONG);
        return true;
    }

    private static Object await(BooleanSupplier condition) throws InterruptedException {
        Servers.waitFor(condition);
        return null;
    }

    private void createGroup(Group plain, Fields s) {
        Group group = s.has("on_park") ? plain.onPark(Arguments.onPark(s)) : plain;
        GroupSettings settings = GroupSettings.defaults().tries((int) s.number("tries", 1)).timeout(HOUR);
        if (s.has("after") && s.text("after").equals("nowhere")) {
            group.create(settings);
            return;
        }
        Position from = position(s, "after");
        Duration after = Duration.ofMillis(s.number("after_ms", 0));
        if (s.flag("after_due")) {
            group.createAfterDue(Arguments.query(s), settings, from);
        } else if (s.has("query") && s.has("after_ms")) {
            group.createDelayed(Arguments.query(s), settings, after, from);
        } else if (s.has("query")) {
            group.create(Arguments.query(s), settings, from);
        } else if (s.has("after_ms")) {
            (s.flag("force") ? group.force() : group).createDelayed(settings, after, from);
        } else {
            group.create(settings, from);
        }
    }

    private Object move(Group group, Fields s) {
        GroupMove move = GroupMove.to(startOf(s));
        move = s.has("again") ? move.again(s.text("again")) : move;
        move = s.flag("discard") ? move.discard() : move;
        if (s.flag("dry_run")) {
            MoveEffect effect = group.dryRun(move);
            return List.of(effect.repeated(), effect.skipped(), effect.parked(), effect.more());
        }
        group.move(move);
        return null;
    }

    /** The list of groups has only their settings in Java, so there is nothing to compare with. */
    private static String describeControl(GroupState state, Fields s) {
        if (s.has("until")) {
            assertEquals(s.number("until"), state.pausedUntil().orElseThrow().toEpochMilli());
        }
        String pause = state.pausedUntil().isPresent() ? "timed" : "paused";
        return join(state.onPark().name().toLowerCase(Locale.ROOT), state.held(), state.paused() ? pause : "running");
    }

    private static long retry(Group group, Fields s) {
        if (!s.has("versions")) {
            return s.has("receipts") ? group.retry(s.texts("receipts")) : group.retryAll();
        }
        List<Long> versions = s.numbers("versions");
        return group.retry(group.pending().filter(p -> versions.contains(p.event().version()))
                .map(PendingEvent::receipt).toList());
    }

    private static long hours(Duration time) {
        return time.plusMinutes(30).toHours();
    }

    /** A step in the handler that goes wrong throws an AssertionError, which stops the worker. */
    private List<Long> work(Group group, Fields s) throws Exception {
        List<Long> versions = new ArrayList<>();
        long count = s.number("count", 0);
        boolean untilEnd = s.flag("until_end");
        WorkerOptions how = WorkerOptions.defaults().delay(Duration.ofMillis(s.number("delay", 1000)));
        how = s.has("ids_of") ? how.idsOf(s.text("ids_of")) : how;
        CompletableFuture<Worker> worker = new CompletableFuture<>();
        Handler<Job> handler = running -> {
            job = running;
            versions.add(job.event().version());
            if (s.has("run")) {
                assertEquals(s.text("run"), job.run().orElse(""));
                assertEquals(s.uuid("job_key"), job.idempotencyKey());
            }
            if (versions.size() == count && !untilEnd) {
                worker.join().close();
            }
            if (versions.size() == 1) {
                run(s.list("meanwhile", Fields::new));
            }
            if (s.text("do").equals("fail")) {
                throw new IOException("secret");
            }
            if (s.has("later") && versions.size() <= count) {
                Duration wait = Duration.ofMillis(s.number("later"));
                throw s.flag("pauses") ? LaterException.forGroup(wait) : new LaterException(wait);
            }
        };
        if (untilEnd) {
            group.workUntilEnd(how, handler);
        } else {
            worker.complete(group.work(how, handler));
            worker.join().done().get(Servers.LONG.toSeconds(), TimeUnit.SECONDS);
        }
        if (s.has("parent")) {
            assertEquals(s.text("parent"), tracing.parent());
        }
        return versions;
    }

    private List<String> receipts(Fields s) {
        List<Long> versions = s.numbers("versions");
        return Stream.concat(s.texts("receipts").stream(), db.group("g").parked()
                .filter(p -> versions.contains(p.event().version())).map(ParkedEvent::receipt)).toList();
    }

    private Position position(Fields s, String field) {
        return Position.parse(kept.get(s.text(field)).toString());
    }

    private <T> T keep(Fields s, T result, Function<T, Position> position) {
        if (s.has("keep")) {
            kept.put(s.text("keep"), position.apply(result));
        }
        return result;
    }

    private static List<String> describe(Query q) {
        return Stream.concat(Stream.of(String.join("+", q.prefixes())),
                q.items().stream().map(i -> join(String.join("+", i.names()), String.join("+", i.tags())))).toList();
    }

    private String describe(String name, GroupSettings g) {
        return join(name, g.prefix(), String.join("+", g.names()), g.timeout().toMillis(), g.tries())
                + db.group(name).after().map(after -> "/" + after.toMillis()).orElse("")
                + (db.group(name).state().afterDue() ? "/due" : "");
    }

    private static String describe(Policy p) {
        return join(p.target(), p.maxAge().orElse(Duration.ZERO).toMillis(), p.maxLength().orElse(0));
    }

    private static String describe(PolicyState state) {
        String scope = state.policy().scope().name().toLowerCase(Locale.ROOT);
        return join(scope + ":" + describe(state.policy()), String.join(",", state.overruledBy()));
    }

    private static Object describe(DryRun counted) {
        return List.of(counted.streams(), counted.events());
    }

    private static Object describe(GroupState state) {
        return Map.of("lag", state.lag(), "missed", state.missed(), "parked", state.parked());
    }

    private static String describe(JobState job) {
        return join(job.state(), job.why(), job.tries(), job.cause(), job.run().orElse(""));
    }

    private static Object describe(ClusterState c) {
        return Map.of("buckets", c.buckets().size(), "nodes", c.nodes().size(), "factor", c.factor(), "replicas",
                c.buckets().stream().mapToInt(b -> b.replicas().size()).sum());
    }

    private static String join(Object... parts) {
        return Stream.of(parts).map(Object::toString).collect(Collectors.joining("/"));
    }

    private static Object nothing(Runnable step) {
        step.run();
        return null;
    }

    @Override
    public void close() {
        db.close();
        warnings.close();
    }
}

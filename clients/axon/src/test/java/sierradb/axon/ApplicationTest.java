package sierradb.axon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.logging.Logger;
import java.util.stream.IntStream;
import org.axonframework.common.configuration.AxonConfiguration;
import org.axonframework.eventsourcing.annotation.EventSourcedEntity;
import org.axonframework.eventsourcing.annotation.EventSourcingHandler;
import org.axonframework.eventsourcing.annotation.EventTag;
import org.axonframework.eventsourcing.annotation.reflection.EntityCreator;
import org.axonframework.eventsourcing.configuration.EventSourcedEntityModule;
import org.axonframework.eventsourcing.configuration.EventSourcingConfigurer;
import org.axonframework.eventsourcing.eventstore.AppendEventsTransactionRejectedException;
import org.axonframework.eventsourcing.eventstore.EventStorageEngine;
import org.axonframework.eventsourcing.eventstore.EventStoreException;
import org.axonframework.eventsourcing.eventstore.SourcingCondition;
import org.axonframework.messaging.core.MessageStream;
import org.axonframework.messaging.core.MessageType;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.core.unitofwork.UnitOfWork;
import org.axonframework.messaging.core.unitofwork.UnitOfWorkFactory;
import org.axonframework.messaging.core.unitofwork.transaction.TransactionManager;
import org.axonframework.messaging.eventhandling.EventMessage;
import org.axonframework.messaging.eventhandling.annotation.EventHandler;
import org.axonframework.messaging.eventhandling.configuration.EventProcessorModule;
import org.axonframework.messaging.eventhandling.conversion.EventConverter;
import org.axonframework.messaging.eventhandling.gateway.EventAppender;
import org.axonframework.messaging.eventhandling.gateway.EventGateway;
import org.axonframework.messaging.eventstreaming.StreamingCondition;
import org.axonframework.modelling.StateManager;
import org.axonframework.modelling.annotation.InjectEntity;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import sierradb.client.Options;
import sierradb.client.SierraDB;
import sierradb.client.SierraException;

/** Whole applications, with tokens in a database. Each test has a server of its own. */
class ApplicationTest {
    private final Database database = new Database();
    private final Billing billing = new Billing();
    private final List<AxonConfiguration> running = new ArrayList<>();
    private final BlockingQueue<String> logged = new LinkedBlockingQueue<>(); // about the TransactionManager
    private final Logger logger = Logger.getLogger("sierradb");
    private Server server;
    private SierraDB db;
    private SierraDB impatient;

    public record Joined(@EventTag String course, String student) {
    }

    public record Invoiced(@EventTag String course, String student) {
    }

    public record Renamed(@EventTag String course) {
    }

    public record Announced(String text) {
    }

    @BeforeEach
    void start(@TempDir Path dir) throws IOException {
        logger.setFilter(entry -> !entry.getMessage().contains("TransactionManager")
                || logged.add(entry.getLevel() + " " + entry.getMessage()));
        server = new Server(dir);
        db = SierraDB.connect(server.address());
        impatient = SierraDB.connect(server.address(), Options.defaults().patience(Duration.ofSeconds(3)));
    }

    @AfterEach
    void stop() {
        running.forEach(AxonConfiguration::shutdown);
        db.close();
        impatient.close();
        server.close();
        logger.setFilter(null);
    }

    @Test
    void aHandlerThatAppendsLosesNoEventToConflictsOrAKilledServer() throws Exception {
        EventGateway events = publisher(db);
        List<String> students = IntStream.range(0, 200).mapToObj(i -> "student-" + i).toList();
        students.forEach(student -> events.publish(List.of(new Joined("pottery", student))).join());
        // The rival needs a thread without the handler's transaction.
        Runnable conflict = () -> CompletableFuture.runAsync(
                () -> events.publish(List.of(new Renamed("pottery"))).join()).join();
        billing.faults.putAll(Map.of("student-7", conflict, "student-70", server::kill, "student-140", conflict));

        startProcessor(impatient);
        assertInstanceOf(AppendEventsTransactionRejectedException.class, billing.failures.take());
        assertInstanceOf(SierraException.class, billing.failures.take());
        server.start();
        billing.failures.take();
        events.publish(List.of(new Announced("last"))).join();

        assertEquals("last", billing.announcements.take());
        assertEquals(students, invoiced());
        assertEquals(List.of(), List.copyOf(logged));
    }

    @Test
    void aHandlerThatAppendsWithoutATransactionManagerIsReported() throws Exception {
        EventGateway events = publisher(db);
        billing.faults.put("bob", () -> events.publish(List.of(new Renamed("pottery"))).join());
        startProcessor(application(db));
        events.publish(List.of(new Joined("pottery", "ann"), new Announced("ann is invoiced"))).join();
        billing.announcements.take();
        assertEquals(List.of("ann"), invoiced());
        assertTrue(logged.remove().startsWith("WARNING a handler of a streaming processor appends events"));

        events.publish(List.of(new Joined("pottery", "bob"))).join();
        String error = logged.take();
        assertTrue(error.matches("SEVERE .* may be lost: .*Invoiced .*register a TransactionManager.*"), error);
    }

    @Test
    void eventsThatASubscribingHandlerAppendsAreStored() {
        publisher(db).publish(List.of(new Renamed("pottery"))).join();
        joining(application(db), billing).execute().join();
        assertEquals(List.of("ann"), invoiced());
    }

    @Test
    void aConflictWithTheEntityOfASubscribingHandlerStoresNothing() {
        EventGateway rival = publisher(db);
        billing.afterLoading = () -> rival.publish(List.of(new Invoiced("pottery", "rival"))).join();
        assertInstanceOf(AppendEventsTransactionRejectedException.class, failureOf(joining(application(db), billing)));
        assertEquals(List.of("rival"), invoiced());
        assertEquals(1, db.read("{school}axon").count());
    }

    @Test
    void anEventThatASubscribingHandlerHasSeenIsNoConflict() {
        EventGateway rival = publisher(db);
        UnitOfWork work = joining(application(db), billing);
        work.runOnPreInvocation(context -> load(context, "weaving"));
        work.runOnPostInvocation(context -> rival.publish(List.of(new Invoiced("pottery", "rival"))).join());
        work.execute().join();
        assertEquals(List.of("rival", "ann"), invoiced());
    }

    @Test
    void theConditionOfTheCommandStillHoldsWhenASubscribingHandlerAppends() {
        EventGateway rival = publisher(db);
        UnitOfWork work = joining(application(db), billing);
        work.runOnPreInvocation(context -> load(context, "weaving"));
        work.runOnPostInvocation(context -> rival.publish(List.of(new Renamed("weaving"))).join());
        assertInstanceOf(AppendEventsTransactionRejectedException.class, failureOf(work));
        assertEquals(List.of(), invoiced());
    }

    @Test
    void whereAxonSourcesWithoutTheContextASubscribingHandlerWithAnEntityIsRefused() {
        Throwable failure = failureOf(joining(applicationThatSourcesWithoutContext(), billing));
        assertTrue(failure.getMessage().contains("pooled streaming processor"), failure.toString());
        assertEquals(0, db.read("{school}axon").count());
    }

    @Test
    void whereAxonSourcesWithoutTheContextASubscribingHandlerWithoutAnEntityAppends() {
        UnitOfWork work = joining(applicationThatSourcesWithoutContext(), new BlindBilling());
        work.runOnPreInvocation(context -> load(context, "pottery"));
        work.execute().join();
        assertEquals(List.of("ann"), invoiced());
    }

    @Test
    void anEventThatIsAppendedInTheCommitPhaseIsReported() {
        UnitOfWork work = joining(application(db), new BlindBilling());
        work.runOnCommit(context -> EventAppender.forContext(context).append(new Renamed("pottery")));
        assertTrue(failureOf(work).getMessage().contains("append all events before that phase"));
    }

    @Test
    void publishingFailsWhileNoServerRuns() {
        EventGateway events = publisher(impatient);
        server.kill();
        CompletableFuture<Void> published = events.publish(List.of(new Renamed("pottery")));
        assertInstanceOf(SierraException.class, assertThrows(CompletionException.class, published::join).getCause());
    }

    @Test
    void afterARestoreAStreamFailsAndTheRemedyInTheReadmeWorks() throws Exception {
        EventGateway events = publisher(db);
        events.publish(List.of(new Announced("kept"))).join();
        Path backup = server.backup();
        events.publish(List.of(new Announced("lost"), new Announced("lost too"))).join();
        AxonConfiguration before = startProcessor(db);
        assertEquals(List.of("kept", "lost", "lost too"), billing.takeAnnouncements(3));
        before.shutdown();
        var engine = new SierraDBEventStorageEngine(db, "school", Server.CONVERTER);
        MessageStream<EventMessage> open = engine.stream(StreamingCondition.startingFrom(engine.latestToken().join()));
        assertTrue(open.peek().isEmpty() && open.error().isEmpty());

        server.restore(backup);
        events.publish(List.of(new Announced("new"))).join();
        assertTrue(open.next().isEmpty());
        assertInstanceOf(EventStoreException.class, open.error().orElseThrow());

        database.execute(Files.readString(Path.of("README.md")).split("```sql\n")[1].split("```")[0]);
        startProcessor(db);
        assertEquals(List.of("kept", "new"), billing.takeAnnouncements(2));
    }

    @Test
    void importedEventsReachEntitiesAndProcessors(@TempDir Path dir) throws Exception {
        Path file = Files.writeString(dir.resolve("events.jsonl"), imported(Invoiced.class, "ann")
                + imported(Joined.class, "ann") + imported(Joined.class, "bob"));
        Server.run(Server.PROGRAM, "import", "--address", server.address(), file.toString());
        publisher(db).publish(List.of(new Announced("last"))).join();
        startProcessor(db);
        assertEquals("last", billing.announcements.take());
        assertEquals(List.of("ann", "bob"), invoiced());
    }

    private static String imported(Class<?> type, String student) {
        return """
                {"stream":"{school}axon","name":"%s","id":"%s","tags":["course=pottery"],\
                "data":{"course":"pottery","student":"%s"}}
                """.formatted(new MessageType(type).name(), UUID.randomUUID(), student);
    }

    private EventSourcingConfigurer application(SierraDB client) {
        return EventSourcingConfigurer.create()
                .registerEventStorageEngine(
                        c -> new SierraDBEventStorageEngine(client, "school", c.getComponent(EventConverter.class)))
                .registerEntity(EventSourcedEntityModule.autodetected(String.class, Course.class));
    }

    /** Calls the engine as Axon 5.0.2 to 5.2 do. */
    private EventSourcingConfigurer applicationThatSourcesWithoutContext() {
        var engine = new SierraDBEventStorageEngine(db, "school", Server.CONVERTER);
        InvocationHandler calls = (proxy, method, arguments) -> method.getName().equals("source")
                ? engine.source((SourcingCondition) arguments[0]) : method.invoke(engine, arguments);
        return application(db).registerEventStorageEngine(c -> (EventStorageEngine) Proxy
                .newProxyInstance(getClass().getClassLoader(), new Class<?>[] {EventStorageEngine.class}, calls));
    }

    /** Starts an application with a subscribing handler, and returns a unit of work in which Ann joins a course. */
    private UnitOfWork joining(EventSourcingConfigurer application, Object handler) {
        var processor = EventProcessorModule.subscribing("billing")
                .eventHandlingComponents(components -> components.autodetected(c -> handler)).notCustomized();
        AxonConfiguration axon = started(application
                .messaging(m -> m.eventProcessing(all -> all.subscribing(each -> each.processor(processor)))));
        UnitOfWork work = axon.getComponent(UnitOfWorkFactory.class).create();
        work.runOnInvocation(context -> EventAppender.forContext(context).append(new Joined("pottery", "ann")));
        return work;
    }

    private static void load(ProcessingContext context, String course) {
        context.component(StateManager.class).loadEntity(Course.class, course, context).join();
    }

    private static Throwable failureOf(UnitOfWork work) {
        return assertThrows(CompletionException.class, () -> work.execute().join()).getCause();
    }

    private AxonConfiguration started(EventSourcingConfigurer application) {
        running.add(application.start());
        return running.getLast();
    }

    private EventGateway publisher(SierraDB client) {
        return started(application(client)).getComponent(EventGateway.class);
    }

    private AxonConfiguration startProcessor(SierraDB client) {
        return startProcessor(application(client)
                .componentRegistry(registry -> registry.registerComponent(TransactionManager.class, c -> database)));
    }

    private AxonConfiguration startProcessor(EventSourcingConfigurer application) {
        var tokens = database.tokenStore();
        var processor = EventProcessorModule.pooledStreaming("billing")
                .eventHandlingComponents(components -> components.autodetected(c -> billing))
                .customized((c, settings) -> settings.tokenStore(tokens).initialSegmentCount(1).batchSize(5)
                        .tokenClaimInterval(100).initialToken(from -> from.firstToken(null)));
        return started(application
                .messaging(m -> m.eventProcessing(all -> all.pooledStreaming(each -> each.processor(processor)))));
    }

    private List<String> invoiced() {
        return db.read("{school}axon").filter(e -> e.name().endsWith("Invoiced"))
                .map(e -> Server.CONVERTER.convert(e.payload(), Invoiced.class).student()).toList();
    }

    @EventSourcedEntity(tagKey = "course")
    public static final class Course {
        private final Set<String> invoiced = new HashSet<>();

        @EntityCreator
        Course() {
        }

        @EventSourcingHandler
        void on(Invoiced event) {
            invoiced.add(event.student());
        }
    }

    /** Invoices without loading an entity. */
    private static final class BlindBilling {
        @EventHandler
        void on(Joined event, ProcessingContext context) {
            EventAppender.forContext(context).append(new Invoiced(event.course(), event.student()));
        }
    }

    /** Invoices each student once. A student's fault strikes once, between the handler's decision and its append. */
    private static final class Billing {
        private final Map<String, Runnable> faults = new ConcurrentHashMap<>();
        private final BlockingQueue<Throwable> failures = new LinkedBlockingQueue<>();
        private final BlockingQueue<String> announcements = new LinkedBlockingQueue<>();
        private Runnable afterLoading = () -> { };

        @EventHandler
        void on(Joined event, @InjectEntity(idProperty = "course") Course course, ProcessingContext context) {
            afterLoading.run();
            if (!course.invoiced.contains(event.student())) {
                EventAppender.forContext(context).append(new Invoiced(event.course(), event.student()));
            }
            Runnable fault = faults.remove(event.student());
            if (fault != null) {
                context.runOnPostInvocation(c -> fault.run());
                context.onError((c, phase, e) -> failures.add(e instanceof CompletionException ? e.getCause() : e));
            }
        }

        @EventHandler
        void on(Announced event, ProcessingContext context) {
            context.runOnAfterCommit(c -> announcements.add(event.text()));
        }

        List<String> takeAnnouncements(int count) throws InterruptedException {
            List<String> taken = new ArrayList<>();
            while (taken.size() < count) {
                taken.add(announcements.take());
            }
            return taken;
        }
    }
}

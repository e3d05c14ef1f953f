package sierradb.axon;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.axonframework.common.configuration.AxonConfiguration;
import org.axonframework.eventsourcing.configuration.EventSourcingConfigurer;
import org.axonframework.eventsourcing.eventstore.AppendCondition;
import org.axonframework.eventsourcing.eventstore.AppendEventsTransactionRejectedException;
import org.axonframework.eventsourcing.eventstore.ConsistencyMarker;
import org.axonframework.eventsourcing.eventstore.EventStorageEngine;
import org.axonframework.eventsourcing.eventstore.EventStoreException;
import org.axonframework.eventsourcing.eventstore.GenericTaggedEventMessage;
import org.axonframework.eventsourcing.eventstore.SourcingCondition;
import org.axonframework.eventsourcing.eventstore.TaggedEventMessage;
import org.axonframework.messaging.core.MessageStream;
import org.axonframework.messaging.core.MessageType;
import org.axonframework.messaging.eventhandling.EventMessage;
import org.axonframework.messaging.eventhandling.GenericEventMessage;
import org.axonframework.messaging.eventhandling.annotation.EventHandler;
import org.axonframework.messaging.eventhandling.configuration.EventProcessorModule;
import org.axonframework.messaging.eventhandling.processing.streaming.token.TrackingToken;
import org.axonframework.messaging.eventstreaming.EventCriteria;
import org.axonframework.messaging.eventstreaming.StreamingCondition;
import org.axonframework.messaging.eventstreaming.Tag;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import sierradb.client.NewEvent;
import sierradb.client.SierraDB;
import sierradb.client.SierraException;
import sierradb.client.StreamId;

/** What Axon's suite leaves out. The tests share a server, and each has a context of its own. */
class EngineTest {
    private static final Tag SEAT = Tag.of("seat", "1");
    private static final EventCriteria ANY = EventCriteria.havingAnyTag();
    private static final Duration LONG = Duration.ofMinutes(2);
    private static Server server;

    private final String context = UUID.randomUUID().toString();
    private final SierraDB db = SierraDB.connect(server.address());
    private final SierraDBEventStorageEngine engine = new SierraDBEventStorageEngine(db, context, Server.CONVERTER);

    @BeforeAll
    static void start(@TempDir Path dir) throws IOException {
        assertFalse(System.getProperty("java.class.path").contains("axon-update"), "Axon must contact no other host");
        server = new Server(dir);
    }

    @AfterAll
    static void stop() {
        server.close();
    }

    @AfterEach
    void close() {
        db.close();
    }

    @Test
    void ofConcurrentConflictingAppendsOneSucceeds() throws Exception {
        EventCriteria seat = EventCriteria.havingTags(SEAT);
        for (int round = 1; round <= 5; round++) {
            AppendCondition condition = AppendCondition.withCriteria(seat).withMarker(marker(seat));
            CyclicBarrier together = new CyclicBarrier(8);
            Callable<Boolean> rival = () -> {
                together.await();
                return tryAppend(condition, event("Taken", SEAT));
            };
            try (ExecutorService threads = Executors.newCachedThreadPool()) {
                assertEquals(1,
                        threads.invokeAll(Collections.nCopies(8, rival)).stream().filter(Future::resultNow).count());
            }
            assertEquals(round, source(seat).size());
        }
    }

    @Test
    void aStreamWakesUpForAnotherClientAndAfterARestart() throws Exception {
        Reader reader = new Reader(engine.stream(
                StreamingCondition.conditionFor(engine.firstToken(null).join(), EventCriteria.havingTags(SEAT)), null));
        try (SierraDB other = SierraDB.connect(server.address())) {
            EventStorageEngine writer = new SierraDBEventStorageEngine(other, context, Server.CONVERTER);
            append(writer, AppendCondition.none(), event("Skipped"), event("First", SEAT));
            assertEquals("First", reader.take().message().type().name());
            server.restart();
            append(writer, AppendCondition.none(), event("Second", SEAT));
            assertEquals("Second", reader.take().message().type().name());
        }
    }

    @Test
    void aProcessorGetsOldAndNewEvents() throws InterruptedException {
        Projection projection = new Projection();
        MessageType type = new MessageType(String.class);
        append(engine, AppendCondition.none(), event("Other"),
                new GenericTaggedEventMessage<>(new GenericEventMessage(type, "old"), Set.of()));
        var processor = EventProcessorModule.pooledStreaming("projection")
                .eventHandlingComponents(components -> components.autodetected(c -> projection))
                .customized((c, settings) -> settings.initialSegmentCount(1)
                        .initialToken(from -> from.firstToken(null)));
        AxonConfiguration axon = EventSourcingConfigurer.create().registerEventStorageEngine(c -> engine)
                .messaging(m -> m.eventProcessing(all -> all.pooledStreaming(pooled -> pooled.processor(processor))))
                .start();
        try {
            assertEquals("old", projection.payloads.take());
            append(engine, AppendCondition.none(),
                    new GenericTaggedEventMessage<>(new GenericEventMessage(type, "new"), Set.of()));
            assertEquals("new", projection.payloads.take());
        } finally {
            axon.shutdown();
        }
    }

    @Test
    void aStreamReportsAClosedClient() throws InterruptedException {
        MessageStream<EventMessage> stream = engine.stream(StreamingCondition.startingFrom(null), null);
        CountDownLatch failed = new CountDownLatch(1);
        stream.setCallback(() -> {
            if (!stream.hasNextAvailable() && stream.error().isPresent()) {
                failed.countDown();
            }
        });
        db.close();
        failed.await();
        assertInstanceOf(SierraException.class, stream.error().orElseThrow());
        assertTrue(engine.source(SourcingCondition.conditionFor(ANY), null).error().isPresent());
    }

    @Test
    void aStoredTokenResumesAfterARestart() throws Exception {
        append(engine, AppendCondition.none(), event("First"), event("Second"));
        TrackingToken token = TrackingToken.fromContext(
                new Reader(engine.stream(StreamingCondition.startingFrom(null), null)).take()).orElseThrow();
        byte[] stored = Server.CONVERTER.convert(token, byte[].class);
        db.close();
        server.restart();
        try (SierraDB again = SierraDB.connect(server.address())) {
            StreamingCondition from =
                    StreamingCondition.startingFrom(Server.CONVERTER.convert(stored, token.getClass()));
            Reader reader =
                    new Reader(new SierraDBEventStorageEngine(again, context, Server.CONVERTER).stream(from, null));
            assertEquals("Second", reader.take().message().type().name());
        }
    }

    @Test
    void aTagMayEndWithASpaceAlthoughTheClientIsStrict() {
        Tag tag = Tag.of("name", "Ann ");
        append(engine, AppendCondition.none(), event("Named", tag));
        assertEquals(List.of("Named"), types(source(EventCriteria.havingTags(tag))));
    }

    @Test
    void anyTagOrTypeFindsOnlyItself() {
        String half = "🍵".substring(0, 1);
        String huge = "ü".repeat(5000);
        List<Tag> tags =
                List.of(Tag.of("a=b", "c"), Tag.of("a", "b=c"), Tag.of("a%3db", "c"), Tag.of("", ""), Tag.of("a", "\0"),
                        Tag.of("a", "%00"), Tag.of("a", half), Tag.of("a", "?"), Tag.of("a", "🍵, OR"),
                        Tag.of("a", huge), Tag.of("a", huge + "2"), Tag.of("a", "x".repeat(253)),
                        Tag.of("a", "x".repeat(254)));
        List<String> types = List.of(",a", "a,b", "a", "$erased", "%24erased", "🍵#1", "a\0", huge, huge + "2");
        for (Tag tag : tags) {
            assertTrue(tryAppend(AppendCondition.withCriteria(EventCriteria.havingTags(tag)), event("Tagged", tag)));
        }
        types.forEach(type -> append(engine, AppendCondition.none(), event(type)));
        for (Tag tag : tags) {
            assertEquals(List.of("Tagged"), types(source(EventCriteria.havingTags(tag))));
            assertFalse(tryAppend(AppendCondition.withCriteria(EventCriteria.havingTags(tag)), event("Again", tag)));
        }
        for (String type : types) {
            assertEquals(List.of(type), types(source(EventCriteria.havingAnyTag().andBeingOneOfTypes(type))));
        }
    }

    @Test
    void tooManyTagsStoreNothing() {
        Tag[] tags = IntStream.range(0, 33).mapToObj(i -> Tag.of("n", "" + i)).toArray(Tag[]::new);
        assertInstanceOf(EventStoreException.class, assertThrows(CompletionException.class,
                () -> append(engine, AppendCondition.none(), event("Fine"), event("Many", tags))).getCause());
        assertEquals(List.of(), source(ANY));
    }

    @Test
    void criteriaBeyondTheLimitsOfAQueryStayExact() {
        EventCriteria many = EventCriteria.either(IntStream.range(0, 100)
                .mapToObj(i -> (EventCriteria) EventCriteria.havingTags(Tag.of("seat", "" + i))).toList());
        append(engine, AppendCondition.none(),
                Stream.generate(() -> event("Other")).limit(2500).toArray(TaggedEventMessage<?>[]::new));
        assertTrue(tryAppend(AppendCondition.withCriteria(many), event("Taken", SEAT)));
        assertFalse(tryAppend(AppendCondition.withCriteria(many), event("Again", SEAT)));
        assertEquals(List.of("Taken"), types(source(many)));
        assertEquals(2501, source(EventCriteria.either(EventCriteria.havingTags(SEAT), ANY)).size());
    }

    @Test
    void typesBeyondTheLengthOfAQueryStayExact() {
        String[] names = IntStream.range(0, 200).mapToObj(i -> "package.".repeat(10) + i).toArray(String[]::new);
        EventCriteria many = EventCriteria.havingAnyTag().andBeingOneOfTypes(names);
        append(engine, AppendCondition.none(), event("Other"));
        assertTrue(tryAppend(AppendCondition.withCriteria(many), event(names[7])));
        assertFalse(tryAppend(AppendCondition.withCriteria(many), event("Again")));
        assertEquals(List.of(names[7]), types(source(many)));
    }

    @Test
    void otherStreamsOfThePartitionAreIgnored() {
        String key = "{" + context + "}";
        db.append(NewEvent.of(key + "axon-2", "Foreign").tags("seat=1"),
                NewEvent.of(key + "other", "Foreign").tags("seat=1"));
        assertTrue(tryAppend(AppendCondition.withCriteria(EventCriteria.havingTags(SEAT)), event("Taken", SEAT)));
        assertEquals(List.of("Taken"), types(source(ANY)));
    }

    @Test
    void anErasedEventIsSkippedAndFreesItsTags() {
        TaggedEventMessage<?> secret = event("Secret", SEAT);
        append(engine, AppendCondition.none(), secret);
        db.erase(UUID.fromString(secret.event().identifier()));
        assertTrue(tryAppend(AppendCondition.withCriteria(ANY), event("Taken", SEAT)));
        assertEquals(List.of("Taken"), types(source(ANY)));
    }

    @Test
    void aForgottenCustomerLeavesNoDataAndReadersGoOn() throws Exception {
        Tag ann = Tag.of("student", "ann@example.com");
        append(engine, AppendCondition.none(), event("MovedToSecretLane", ann, SEAT));
        append(engine, AppendCondition.none(), event("Taken", SEAT));
        append(engine, AppendCondition.none(), event("MovedToSecretLane", ann));
        assertThrows(IllegalArgumentException.class, () -> engine.forget(ANY, LONG));
        assertThrows(IllegalArgumentException.class,
                () -> engine.forget(EventCriteria.havingAnyTag().andBeingOneOfTypes("Taken"), LONG));
        for (int call = 1; call <= 2; call++) {
            engine.forget(EventCriteria.havingTags(ann), LONG);
        }
        String all = db.read("{" + context + "}axon")
                .map(e -> e.name() + e.text() + new String(e.metadata(), UTF_8) + e.tags()).toList().toString();
        assertFalse(all.contains("Secret") || all.contains("ann@"), all);
        server.verifyErased(db.end());

        assertEquals(List.of(), source(EventCriteria.havingTags(ann)));
        Reader reader = new Reader(engine.stream(StreamingCondition.startingFrom(engine.firstToken(null).join())));
        assertTrue(tryAppend(AppendCondition.withCriteria(EventCriteria.havingTags(ann)), event("Returned", ann)));
        assertEquals(List.of("Taken", "Returned"), types(List.of(reader.take().message(), reader.take().message())));
    }

    @Test
    void theNoticeOfTheClientsForgetIsNoMessage() throws InterruptedException {
        append(engine, AppendCondition.none(), event("Taken", SEAT));
        db.forget(StreamId.of("{" + context + "}axon"), LONG);
        append(engine, AppendCondition.none(), event("Forgotten", SEAT));
        assertIncomplete(engine.source(SourcingCondition.conditionFor(ANY), null));
        assertEquals(List.of("Forgotten"), types(source(engine.allowDeleted(), ANY)));
    }

    @Test
    void entitiesAndProcessorsFailOnTrimmedEventsUnlessTheEngineAllowsThem() throws InterruptedException {
        append(engine, AppendCondition.none(), event("Deposited", SEAT));
        TrackingToken behindTrim = engine.latestToken(null).join();
        append(engine, AppendCondition.none(), event("Withdrawn", SEAT));
        db.trim(StreamId.of("{" + context + "}axon"), 1);
        EventCriteria seat = EventCriteria.havingTags(SEAT);
        StreamingCondition fromStart = StreamingCondition.startingFrom(engine.firstToken(null).join());

        assertIncomplete(engine.source(SourcingCondition.conditionFor(seat), null));
        assertIncomplete(engine.stream(fromStart));
        assertEquals(List.of("Withdrawn"), types(source(engine.allowDeleted(), seat)));
        for (var stream : List.of(engine.allowDeleted().stream(fromStart),
                engine.stream(StreamingCondition.startingFrom(behindTrim)))) {
            assertEquals("Withdrawn", new Reader(stream).take().message().type().name());
            stream.close();
        }
    }

    @Test
    void aProcessorStartsAtTheEndOfAContextWhoseEventsAreAllTrimmed() {
        append(engine, AppendCondition.none(), event("Deposited", SEAT));
        db.delete("{" + context + "}axon");
        TrackingToken end = engine.latestToken(null).join();
        append(engine, AppendCondition.none(), event("Withdrawn", SEAT));
        assertEquals("Withdrawn",
                engine.stream(StreamingCondition.startingFrom(end)).next().orElseThrow().message().type().name());
    }

    @Test
    void aTrimOfAnotherStreamStopsNoEntity() {
        append(engine, AppendCondition.none(), event("Taken", SEAT));
        db.append(NewEvent.of("{" + context + "}axon-log", "Noted"));
        db.delete("{" + context + "}axon-log");
        assertEquals(List.of("Taken"), types(source(ANY)));
    }

    private static void assertIncomplete(MessageStream<EventMessage> stream) {
        assertEquals(Optional.empty(), stream.next());
        String text = stream.error().orElseThrow().getMessage();
        assertTrue(text.contains("are trimmed") && text.contains("allowDeleted()"), text);
    }

    @Test
    void forgetErasesNoEventOfAnotherContext() {
        TaggedEventMessage<?> shared = event("Taken", SEAT);
        List<SierraDBEventStorageEngine> both = Stream.of("copy-a", "copy-b")
                .map(name -> new SierraDBEventStorageEngine(db, name, Server.CONVERTER)).toList();
        both.forEach(one -> append(one, AppendCondition.none(), shared));
        UUID id = UUID.fromString(shared.event().identifier());
        var hidden = both.get(db.get(id).orElseThrow().stream().equals("{copy-a}axon") ? 1 : 0);
        assertThrows(EventStoreException.class, () -> hidden.forget(EventCriteria.havingTags(SEAT), LONG));
        assertFalse(db.get(id).orElseThrow().isErased());
    }

    @Test
    void aMessageComesBackWhole() {
        Map<String, String> metadata = new HashMap<>(Map.of("user", "Zoë"));
        metadata.put("none", null);
        EventMessage sent = new GenericEventMessage("no UUID", new MessageType("a.B", "2.1"), null, metadata,
                Instant.ofEpochSecond(-5, 123_456_789));
        append(engine, AppendCondition.none(), new GenericTaggedEventMessage<>(sent, Set.of()));
        EventMessage got = source(ANY).get(0);
        assertEquals(List.of(sent.identifier(), sent.type(), sent.metadata(), sent.timestamp()),
                List.of(got.identifier(), got.type(), got.metadata(), got.timestamp()));
        assertNull(got.payload());
    }

    @Test
    void aTokenAtATimeSkipsNoLaterEvent() {
        for (int second : new int[] {10, 50, 20, 20, 20, 20, 60}) {
            append(engine, AppendCondition.none(),
                    new GenericTaggedEventMessage<>(new GenericEventMessage(UUID.randomUUID().toString(),
                            new MessageType("At" + second), "", Map.of(), Instant.ofEpochSecond(second)), Set.of()));
        }
        TrackingToken token = engine.tokenAt(Instant.ofEpochSecond(50), null).join();
        assertEquals("At50", engine.stream(StreamingCondition.startingFrom(token), null).next().orElseThrow().message()
                .type().name());
    }

    @Test
    void aConditionNeedNotMatchItsEventsAlthoughTheClientIsStrict() {
        assertTrue(tryAppend(AppendCondition.withCriteria(EventCriteria.havingTags(SEAT)), event("Untagged")));
    }

    @Test
    void aRollbackStoresNothing() {
        EventStorageEngine.AppendTransaction<?> transaction =
                engine.appendEvents(AppendCondition.none(), null, event("Undone")).join();
        transaction.rollback(null);
        assertThrows(CompletionException.class, transaction.commit(null)::join);
        assertEquals(List.of(), source(ANY));
    }

    @Test
    void theMethodsThatLaterReleasesOfAxonCallExist() throws ReflectiveOperationException {
        SierraDBEventStorageEngine later = new SierraDBEventStorageEngine(db, context, Server.CONVERTER);
        Object undone = later.appendEvents(AppendCondition.none(), null, event("Undone")).join();
        Transaction.class.getMethod("rollback").invoke(undone);
        Transaction kept = (Transaction) later.appendEvents(AppendCondition.none(), null, event("Kept")).join();
        Object result = kept.commit().join();
        Object marker = Transaction.class.getMethod("afterCommit", Object.class).invoke(kept, result);
        assertEquals(marker(ANY), ((CompletableFuture<?>) marker).join());
        assertEquals("Kept", later.source(SourcingCondition.conditionFor(ANY)).next().orElseThrow().message().type()
                .name());
        MessageStream.Entry<EventMessage> entry =
                later.stream(StreamingCondition.startingFrom(later.firstToken().join())).next().orElseThrow();
        assertEquals(later.latestToken().join(), TrackingToken.fromContext(entry).orElseThrow());
        assertEquals(later.latestToken().join(), later.tokenAt(Instant.MAX).join());
    }

    @Test
    void theExampleInTheReadmeRuns(@TempDir Path dir) throws IOException {
        String classPath = System.getProperty("java.class.path");
        String program = Files.readString(Path.of("README.md")).split("```java\n")[1].split("```")[0];
        Path file = Files.writeString(dir.resolve("School.java"), program.replace("localhost:9090", server.address()));
        String output = Server.run(Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:TieredStopAtLevel=1", "-cp", classPath, file.toString());
        assertTrue(output.endsWith("a has joined\nb has joined\nc is too late\n"), output);
    }

    static TaggedEventMessage<?> event(String type, Tag... tags) {
        return new GenericTaggedEventMessage<>(new GenericEventMessage(new MessageType(type), "payload"), Set.of(tags));
    }

    static void append(EventStorageEngine to, AppendCondition condition, TaggedEventMessage<?>... events) {
        to.appendEvents(condition, null, events).join().commit(null).join();
    }

    private boolean tryAppend(AppendCondition condition, TaggedEventMessage<?> event) {
        try {
            append(engine, condition, event);
            return true;
        } catch (CompletionException e) {
            assertInstanceOf(AppendEventsTransactionRejectedException.class, e.getCause());
            return false;
        }
    }

    private static List<MessageStream.Entry<EventMessage>> entries(SierraDBEventStorageEngine from,
            EventCriteria criteria) {
        MessageStream<EventMessage> stream = from.source(SourcingCondition.conditionFor(criteria), null);
        return Stream.generate(stream::next).takeWhile(Optional::isPresent).map(Optional::get).toList();
    }

    private List<EventMessage> source(EventCriteria criteria) {
        return source(engine, criteria);
    }

    private static List<EventMessage> source(SierraDBEventStorageEngine from, EventCriteria criteria) {
        List<MessageStream.Entry<EventMessage>> entries = entries(from, criteria);
        return entries.subList(0, entries.size() - 1).stream().map(MessageStream.Entry::message).toList();
    }

    private ConsistencyMarker marker(EventCriteria criteria) {
        return entries(engine, criteria).getLast().getResource(ConsistencyMarker.RESOURCE_KEY);
    }

    private static List<String> types(List<EventMessage> messages) {
        return messages.stream().map(m -> m.type().name()).toList();
    }

    private static final class Projection {
        private final BlockingQueue<String> payloads = new LinkedBlockingQueue<>();

        @EventHandler
        void on(String payload) {
            payloads.add(payload);
        }
    }

    /** Reads a stream only when its callback says so. */
    private static final class Reader {
        private final BlockingQueue<MessageStream.Entry<EventMessage>> entries = new LinkedBlockingQueue<>();

        Reader(MessageStream<EventMessage> stream) {
            stream.setCallback(() -> Stream.generate(stream::next).takeWhile(Optional::isPresent)
                    .forEach(entry -> entries.add(entry.get())));
        }

        MessageStream.Entry<EventMessage> take() throws InterruptedException {
            return entries.take();
        }
    }
}

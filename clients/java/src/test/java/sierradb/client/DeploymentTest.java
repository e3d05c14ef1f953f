package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static sierradb.client.jackson.Codecs.codecOf;

import com.google.gson.Gson;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import javax.sql.DataSource;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Old and new instances of an application, side by side on one store. Each test has a stream of its own. */
class DeploymentTest extends WithServer {
    private static final EventType<Deposit> DEPOSITED = EventType.of("Deposited", codecOf(Deposit.class));
    private static final EventType<Freeze> FROZEN = EventType.of("Frozen", codecOf(Freeze.class));
    private static final Evolver<Long> SUM = Evolver.<Long>of().on(DEPOSITED, (sum, e) -> sum + e.data().amount());
    private static final Aggregate<Long> BALANCE = new Aggregate<>(() -> 0L, SUM);

    private final SierraDB db = client();
    private final SierraDB later = server().connect(); // the client of a new instance
    private final String wallet = "wallet-" + UUID.randomUUID();

    @AfterEach
    void closeLater() {
        later.close();
    }

    record Deposit(long amount) {
    }

    record NotedDeposit(long amount, Optional<String> note) {
    }

    record RenamedDeposit(long cents) {
    }

    record Freeze(String by) {
    }

    record OldWallet(long balance) {
    }

    record NewWallet(long balance, boolean frozen) {
    }

    @Test
    void aHarmlessFieldTakesOneReleaseAndAnyOtherStopsAnOldInstance() {
        EventType<NotedDeposit> noted = EventType.of("Deposited", codecOf(NotedDeposit.class));
        Aggregate<Long> older = BALANCE.snapshots("balance-1", 1, codecOf(Long.class));
        db.append(deposit(5), noted.skippable("note").of(wallet, new NotedDeposit(7, Optional.of("tea"))),
                noted.of(wallet, new NotedDeposit(1, Optional.empty())));
        assertEquals(13, db.load(wallet, older).state());
        assertEquals(List.of("", "tea", ""), db.read(wallet).map(e -> noted.read(e).note().orElse("")).toList());
        db.append(noted.of(wallet, new NotedDeposit(7, Optional.of("half of it is a loan"))));
        assertThrows(UnreadableException.class, () -> db.decideStream(wallet, older, sum -> List.of(deposit(sum))));
        assertEquals(0, db.read(Snapshots.idOf(wallet)).count());
    }

    @Test
    void aRequestIsRepeatedByAReleaseThatHasRenamedAField() {
        EventType<RenamedDeposit> renamed = EventType.of("Deposited", codecOf(RenamedDeposit.class)).schema(2)
                .upcaster(1, codecOf(Deposit.class), old -> new RenamedDeposit(old.amount()));
        NewEvent five = renamed.of(wallet, new RenamedDeposit(5));
        NewEvent audit = NewEvent.of(wallet, "Audited", "a");
        UUID request = UUID.randomUUID();
        db.once(request).append(deposit(5), audit);
        assertTrue(db.once(request).append(five, audit).repeated());
        for (List<NewEvent> other : List.of(List.of(renamed.of(wallet, new RenamedDeposit(6)), audit), List.of(five),
                List.of(five, audit, audit), List.of(five, NewEvent.of(wallet, "Audited", "b")))) {
            assertEquals("IDCONFLICT",
                    assertThrows(SierraException.class, () -> db.once(request).append(other)).code());
        }
        assertEquals(2, db.read(wallet).count());
    }

    @Test
    void anUpcasterThatDropsAFieldFails() {
        EventType<NotedDeposit> noted = EventType.of("Deposited", codecOf(NotedDeposit.class));
        EventType<NotedDeposit> later = noted.schema(2)
                .upcaster(1, codecOf(Deposit.class), old -> new NotedDeposit(old.amount(), Optional.empty()));
        NewEvent tea = noted.of(wallet, new NotedDeposit(7, Optional.of("tea")));
        assertEquals(List.of("note"), unknownFields(later, tea, later.of(wallet, noted.read(Event.given(tea).get(0)))));
        assertEquals(List.of(), unknownFields(later.unread("note"), tea));
    }

    @Test
    void aFieldThatACodecKeepsElsewhereIsKnown() {
        NewEvent[] events = {
            NewEvent.of(wallet, "Split", "{\"lines\":[{\"ann\":1},{\"bob\":2}],\"fee\":0}"),
            NewEvent.of(wallet, "Split", "{\"lines\":[{\"ann\":1},{\"bob\":2}],\"fee\":5}"),
        };
        Map<UnaryOperator<String>, List<String>> codecs = Map.of(
                json -> json.replace("{\"ann\":1},{\"bob\":2}", "{\"bob\":2},{\"ann\":1}"), List.of(),
                json -> json.replace("fee", "charge"), List.of(),
                json -> json.replaceAll(",\"fee\":.", ""), List.of("fee", "fee"));
        codecs.forEach((decode, fields) -> assertEquals(fields,
                unknownFields(EventType.of("Split", Codec.<String>of(json -> json, decode::apply)), events)));
    }

    private static List<String> unknownFields(EventType<?> type, NewEvent... events) {
        List<String> fields = new ArrayList<>();
        for (Event e : Event.given(events)) {
            try {
                type.read(e);
            } catch (UnreadableException error) {
                fields.add(error.getMessage().replaceAll(".* has the field (\\S+), .*", "$1"));
            }
        }
        return fields;
    }

    @Test
    void theSnapshotOfAnOldInstanceHidesNoOptionalField() {
        EventType<NotedDeposit> noted = EventType.of("Deposited", codecOf(NotedDeposit.class));
        Aggregate<Deposit> older = new Aggregate<>(() -> new Deposit(0),
                Evolver.<Deposit>of().on(DEPOSITED.unread("note"), (last, e) -> e.data()));
        Aggregate<NotedDeposit> newer = new Aggregate<>(() -> new NotedDeposit(0, Optional.empty()),
                Evolver.<NotedDeposit>of().on(noted, (last, e) -> e.data()));
        NotedDeposit last = new NotedDeposit(7, Optional.of("tea"));
        db.append(noted.of(wallet, last));
        db.decideStream(wallet, older.snapshots("last-1", 1, codecOf(Deposit.class)), state -> List.of());
        assertEquals(1, db.read(Snapshots.idOf(wallet)).count());
        assertEquals(last, later.load(wallet, newer.snapshots("last-1", 1, codecOf(NotedDeposit.class))).state());
    }

    @Test
    void aSnapshotThatLacksAFieldIsReplayedWithoutACodec() {
        Gson gson = new Gson();
        db.append(deposit(5), deposit(2));
        db.decideStream(wallet, new Aggregate<>(() -> new OldWallet(0), (w, e) -> new OldWallet(7))
                .snapshots("w-1", 1, codecOf(OldWallet.class)), w -> List.of());
        NewWallet changed = new NewWallet(7, true);
        Aggregate<NewWallet> newer = new Aggregate<>(() -> new NewWallet(0, false), (NewWallet w, Event e) -> changed)
                .snapshots("w-1", 1, gson::toJson, json -> gson.fromJson(json, NewWallet.class));
        try (Warnings warnings = new Warnings()) {
            assertEquals(changed, later.load(wallet, newer).state());
            assertTrue(warnings.texts().get(0).contains("it lacks a field of the state"));
        }
        assertEquals(changed, later.load(wallet, newer.trustSnapshots()).state());
        db.trim(StreamId.of(wallet), 1);
        String text = assertThrows(IncompleteHistoryException.class, () -> later.load(wallet, newer)).getMessage();
        assertTrue(text.matches(".*lacks a field.*trustSnapshots.*"), text);
        assertEquals(new NewWallet(7, false), later.load(wallet, newer.trustSnapshots()).state());
    }

    @Test
    void theSnapshotOfAnOldInstanceHidesNoTypeThatItHasIgnored() {
        Aggregate<Long> older = new Aggregate<>(() -> 0L, SUM.ignore(FROZEN)).snapshots("s-1", 1, codecOf(Long.class));
        Aggregate<Long> newer =
                new Aggregate<>(() -> 0L, SUM.on(FROZEN, (sum, e) -> -sum)).snapshots("s-1", 1, codecOf(Long.class));
        db.append(deposit(5), freeze());
        db.decideStream(wallet, older, sum -> List.of());
        db.decideStream(wallet, older, sum -> List.of());
        assertEquals(1, db.read(Snapshots.idOf(wallet)).count());
        assertEquals(-5, later.load(wallet, newer).state());
    }

    @Test
    void aFieldIsRenamed() {
        EventType<RenamedDeposit> careless = EventType.of("Deposited", codecOf(RenamedDeposit.class));
        EventType<RenamedDeposit> renamed = careless.schema(2)
                .upcaster(1, codecOf(Deposit.class), old -> new RenamedDeposit(old.amount()));
        db.append(deposit(5));
        assertThrows(UnreadableException.class, () -> db.read(wallet).forEach(careless::read));

        UUID request = UUID.randomUUID();
        assertFalse(db.once(request).decideStream(wallet, BALANCE, sum -> List.of(deposit(1))).repeated());
        db.once(UUID.randomUUID()).append(renamed.of(wallet, new RenamedDeposit(7)).metadata("{\"by\":\"desk\"}"));
        assertEquals(13, db.read(wallet).mapToLong(e -> renamed.read(e).cents()).sum());
        assertThrows(UnreadableException.class, () -> db.decideStream(wallet, BALANCE, sum -> List.of(deposit(1))));
        assertTrue(db.once(request).decideStream(wallet, BALANCE, sum -> List.of(deposit(1))).repeated());

        EventType<Deposit> prepared = DEPOSITED.upcaster(2, codecOf(RenamedDeposit.class), d -> new Deposit(d.cents()));
        assertEquals(13, db.read(wallet).mapToLong(e -> prepared.read(e).amount()).sum());
    }

    @Test
    void theSnapshotOfANewInstanceHidesNoTypeFromAnOldOne() {
        Aggregate<OldWallet> older = new Aggregate<>(() -> new OldWallet(0),
                Evolver.<OldWallet>of().on(DEPOSITED, (w, e) -> new OldWallet(w.balance() + e.data().amount())))
                .snapshots("wallet-1", 1, codecOf(OldWallet.class));
        Aggregate<NewWallet> newer = new Aggregate<>(() -> new NewWallet(0, false), Evolver.<NewWallet>of()
                .on(DEPOSITED, (w, e) -> new NewWallet(w.balance() + e.data().amount(), w.frozen()))
                .on(FROZEN, (w, e) -> new NewWallet(w.balance(), true)))
                .snapshots("wallet-1", 1, codecOf(NewWallet.class));
        db.append(deposit(5));
        db.decideStream(wallet, older, w -> List.of(freeze()));
        assertEquals(new NewWallet(5, true), later.load(wallet, newer).state());
        later.decideStream(wallet, newer, w -> List.of());
        assertEquals(2, db.read(Snapshots.idOf(wallet)).count());
        assertThrows(UnreadableException.class, () -> db.load(wallet, older));
    }

    @Test
    void anAggregateDoesNotLoadTheSnapshotOfAnotherWithItsRevision() {
        Supplier<Aggregate<Long>> count = () -> new Aggregate<>(() -> 0L,
                Evolver.<Long>of().on(DEPOSITED, (n, e) -> n + 1)).snapshots("v1", 1, codecOf(Long.class));
        Aggregate<Long> balance = BALANCE.snapshots("v1", 1, codecOf(Long.class));
        db.append(deposit(100));
        db.decideStream(wallet, count.get(), n -> List.of());
        assertEquals(0, db.load(wallet + "-other", balance).state());
        for (int i = 0; i < 2; i++) {
            String text = assertThrows(SierraException.class, () -> db.load(wallet, balance)).getMessage();
            assertTrue(text.contains("give each a revision with its own name"), text);
        }
        assertEquals(1, db.load(wallet, count.get().at(0)).state());
    }

    @Test
    void aSnapshotWithAFieldThatTheStateDoesNotReadIsPassedOver() {
        Gson gson = new Gson();
        db.append(deposit(5));
        later.decideStream(wallet, new Aggregate<>(() -> new NewWallet(0, false), (w, e) -> new NewWallet(9, false))
                .snapshots("w-1", 1, codecOf(NewWallet.class)), w -> List.of());
        assertEquals(5, db.load(wallet, new Aggregate<>(() -> new OldWallet(0), (w, e) -> new OldWallet(5))
                .snapshots("w-1", 1, gson::toJson, json -> gson.fromJson(json, OldWallet.class))).state().balance());
    }

    @Test
    void aWorkerParksANewTypeWithoutItsData() {
        List<String> handled = new CopyOnWriteArrayList<>();
        JobHandler older = JobHandler.of().on(DEPOSITED, (job, e) -> handled.add("" + e.data().amount()));
        JobHandler newer = older.on(FROZEN, (job, e) -> handled.add(e.data().by()));
        Group group = db.group(wallet).onPark(OnPark.OVERTAKE)
                .create(GroupSettings.defaults().prefix(wallet).names(older.names()).tries(1), Position.START);
        try (Warnings warnings = new Warnings()) {
            group.workUntilEnd(newer);
            assertTrue(warnings.texts().get(0).contains("add Frozen to its filter with updateFilter. Skipped events"));
        }
        group.updateFilter(Query.all().names(newer.names()));
        db.append(deposit(5), freeze(), NewEvent.of(wallet, "Deposited", "{\"amount\":\"secret\"}"));
        group.workUntilEnd(older);
        List<String> reasons = group.parked().map(ParkedEvent::toString).toList();
        assertEquals(2, reasons.stream().filter(r -> r.contains("UNREADABLE") && !r.contains("secret")).count());
        group.replayAll();
        group.workUntilEnd(newer);
        assertEquals(List.of("5", "secret"), handled);
    }

    @Test
    void aReadModelKeepsItsTablesUnlessItHasPassedTheNewType() throws SQLException, InterruptedException {
        DataSource tables = ReadModelsTest.migrated(wallet);
        List<String> rows = new CopyOnWriteArrayList<>();
        Projector<Connection> older = Projector.<Connection>of(wallet)
                .on(DEPOSITED, (sql, e) -> rows.add("" + e.data().amount()))
                .on(EventType.FORGOTTEN, (sql, e) -> rows.clear()).ignoreOthers();
        db.append(deposit(5));
        Query untyped = Query.all().prefixes(wallet).names("Deposited");
        db.readModel("rows", tables, Projection.of(untyped, older::apply).ignoreForgotten()).catchUp();
        db.readModel("rows", tables, Projection.of(older).lenient()).catchUp();
        db.readModel("rows", tables, Projection.of(older.ignore(FROZEN)).lenient()).catchUp();

        db.append(freeze());
        ReadModel newer =
                later.readModel("rows", tables, Projection.of(older.on(FROZEN, (sql, e) -> rows.add("frozen"))));
        String text = assertThrows(SierraException.class, newer::catchUp).getMessage();
        assertTrue(text.matches("INVALIDARG .* has gained Frozen, and its checkpoint has passed no such .*"), text);
        try (Connection sql = tables.getConnection()) {
            sql.createStatement().execute(text.substring(text.indexOf("UPDATE")));
        }
        newer.catchUp();
        assertEquals(List.of("5", "frozen"), rows);

        Projector<Connection> idle = Projector.<Connection>of(wallet).ignore(EventType.FORGOTTEN).ignoreOthers();
        db.append(deposit(1));
        db.readModel("late", tables, Projection.of(idle.on(DEPOSITED, (sql, e) -> { }))).catchUp();
        ReadModel late = later.readModel("late", tables,
                Projection.of(idle.on(DEPOSITED, (sql, e) -> { }).on(FROZEN, (sql, e) -> { })));
        text = assertThrows(SierraException.class, late::catchUp).getMessage();
        assertTrue(text.matches(".* has passed the event .*: rebuild it under a new name"), text);

        db.forget(StreamId.of(wallet), Servers.LONG);
        newer.catchUp();
        assertEquals(List.of(), rows);
    }

    private NewEvent deposit(long amount) {
        return DEPOSITED.of(wallet, new Deposit(amount));
    }

    private NewEvent freeze() {
        return FROZEN.of(wallet, new Freeze("secret"));
    }
}

package sierradb.client;

import static sierradb.client.SierraException.IDCONFLICT;
import static sierradb.client.SierraException.INVALIDARG;
import static sierradb.client.SierraException.MATCHED;
import static sierradb.client.SierraException.TOOLARGE;

import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.UUID;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;

/** One transaction: its command, and what its errors say about its outcome. */
final class Append {
    // After the first event, a stream with such an id would be read as an option.
    private static final Set<String> OPTIONS =
            Set.of("EVENT_ID", "PARTITION_KEY", "EXPECTED_VERSION", "TIMESTAMP", "PAYLOAD", "METADATA");
    // These errors also prove that no earlier try was stored.
    private static final Set<String> CERTAIN = Set.of(INVALIDARG, TOOLARGE, IDCONFLICT, MATCHED);

    private final List<NewEvent> given;
    private final List<NewEvent> events;
    private final Strictness strictness;

    Append(List<NewEvent> events, Strictness strictness) {
        this(events, strictness, null);
    }

    /** Only {@link Once} has asEffects, which gives the events their ids and their lineage. */
    Append(List<NewEvent> events, Strictness strictness, UnaryOperator<List<NewEvent>> asEffects) {
        this.strictness = strictness;
        if (events.isEmpty()) {
            throw SierraException.invalid("an append needs at least one event");
        }
        given = List.copyOf(events);
        this.events = asEffects != null ? asEffects.apply(given)
                : given.stream().map(e -> e.id() == null ? e.id(UUID.randomUUID()) : e).toList();
    }

    Commit run(Pool pool) {
        NewEvent first = events.get(0);
        String key = first.partitionKey() == null ? "{" + first.stream() + "}" : first.partitionKey().toString();
        if (events.size() > 1) {
            boolean tagged = events.stream().anyMatch(NewEvent::hasTags); // EMAPPEND also takes a stream named TAG
            return transact(pool, () -> new Command(tagged ? "ETAPPEND" : "EMAPPEND", "WITHPOSITION"), key, false);
        }
        Command command = new Command("EAPPEND");
        first.addTo(command);
        command.option("PARTITION_KEY", first.partitionKey()).add("WITHPOSITION");
        Reply reply = send(pool, command.takeTick(), key, false);
        return commit(reply, List.of(reply.get("stream_version").number()), "partition_sequence");
    }

    /** Appends with a condition. */
    Commit runUnless(Pool pool, String key, Query query, long from) {
        return transact(pool, () -> unless(query, from), key, true);
    }

    private Command unless(Query query, long from) {
        Command command = new Command("ETAPPEND", "WITHPOSITION", "UNLESS");
        if (strictness == Strictness.LENIENT) {
            command.addNewWord("UNCHECKED");
        } else {
            command.add("STRICT"); // a store in format 7 checks nothing by default
        }
        return command.add(query.words(), "FROM", from);
    }

    /** The function makes the words before the key. */
    private Commit transact(Pool pool, Supplier<Command> start, String key, boolean conditional) {
        Command command = start.get().takeTick();
        checkEvents(key, command.name().equals("ETAPPEND"));
        if (PackedEvents.suits(events)) {
            command.addPacked(key, events, () -> withEvents(start.get().takeTick(), key));
        } else {
            withEvents(command, key);
        }
        Reply reply = send(pool, command, key, conditional);
        Reply results = reply.get("events");
        List<Long> versions = results.isString() ? PackedEvents.versionsIn(results.bytes())
                : results.list(e -> e.get("stream_version").number());
        return commit(reply, versions, "first_partition_sequence");
    }

    private void checkEvents(String key, boolean takesTags) {
        for (int i = 0; i < events.size(); i++) {
            NewEvent e = events.get(i);
            String word = e.stream().toUpperCase(Locale.ROOT);
            if (i > 0 && (OPTIONS.contains(word) || DueTimes.looksLikeOption(e) || (takesTags && word.equals("TAG")))) {
                throw SierraException.invalid("stream \"" + e.stream() + "\" can only be that of the first event");
            }
            if (e.partitionKey() != null && !e.partitionKey().toString().equalsIgnoreCase(key)) {
                throw SierraException.invalid("event " + i + " has another partition key than " + key);
            }
        }
    }

    private Command withEvents(Command command, String key) {
        command.add(key);
        events.forEach(e -> e.addTo(command));
        return command;
    }

    private Commit commit(Reply reply, List<Long> versions, String sequenceField) {
        return new Commit(events.stream().map(NewEvent::id).toList(), versions, reply.get("partition_id").integer(),
                reply.get(sequenceField).number(), reply.get("position").position());
    }

    private Reply send(Pool pool, Command command, String key, boolean conditional) {
        given.forEach(event -> event.check(pool.mistakes(), strictness));
        Call call = new Call(pool, command, Call.Kind.APPEND);
        try {
            return call.runAppend(key);
        } catch (SierraException e) {
            // How long the search for a condition takes depends on the leader's index, so another try may have passed.
            boolean mayVary = conditional && e.is(TOOLARGE);
            boolean certain = CERTAIN.contains(e.code()) && !mayVary;
            throw call.isUncertain() && !certain && !isOvertaken(e) ? new UnknownOutcomeException(events, e) : e;
        }
    }

    /** Returns whether a stream has gone past the expected version, so that no earlier try can be stored any more. */
    private boolean isOvertaken(SierraException e) {
        return e instanceof WrongVersionException wrong && wrong.current().isPresent()
                && events.stream().allMatch(event -> event.expected().isBelow(wrong.current().getAsLong()));
    }
}

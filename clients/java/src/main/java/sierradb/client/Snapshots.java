package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static sierradb.client.SierraException.CLOSED;
import static sierradb.client.SierraException.INVALIDARG;
import static sierradb.client.SierraException.NOPERM;
import static sierradb.client.SierraException.READERR;
import static sierradb.client.SierraException.WRONGVER;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * The snapshots of one stream, during one load. They only save time, so most failures only warn.
 * clients/cases/README.md specifies their bytes, which all clients share.
 *
 * @param <S> the type of the state
 */
final class Snapshots<S> {
    private static final String PREFIX = "snapshot-";
    private static final String NAME = "Snapshot";
    private static final String RESET = "Reset";
    // Among so many snapshots a load looks for its revision, since two take turns during a deployment.
    private static final int RECENT = 4;
    private static final int ID_BYTES_MAX = 255;
    // The user lacks the right, the id of the stream is too long, or the snapshot is corrupt.
    private static final Set<String> UNREADABLE = Set.of(NOPERM, INVALIDARG, READERR);

    /**
     * A state, and the last event in it. A load prefers the events to one with a flaw, such as "is inexact".
     *
     * @param <S> the type of the state
     */
    record Snapshot<S>(S state, History.Anchor last, String flaw) {
    }

    private final Pool pool;
    private final String source;
    private final StreamId stream;
    private final Snapshotting<S> settings;
    private final List<String> ignored; // the names that the evolver ignores
    private final boolean isTrusted;
    private Expected expected; // null unless the stream of snapshots was read
    private String other = ""; // the revision of a recent snapshot, if none has the wanted one

    Snapshots(Pool pool, StreamId source, Snapshotting<S> settings, List<String> ignored, boolean isTrusted) {
        this.pool = pool;
        this.source = source.id();
        this.settings = settings;
        this.ignored = ignored;
        this.isTrusted = isTrusted;
        stream = streamOf(source);
    }

    /** The append makes the expected version of every decision that is under way wrong. */
    static Trimmed erase(Pool pool, StreamId source) {
        // This deletes nothing, but fails for a wrong stream or key, which would leave the real snapshots.
        Trimmed nothing = Trimmed.of(pool.call(source.command("ETRIM", "MINVERSION", 0)));
        if (!arePossible(source.id())) {
            return new Trimmed(0, 0, nothing.position());
        }
        StreamId stream = streamOf(source);
        NewEvent reset = NewEvent.of(stream.id(), RESET, "").partitionKey(stream.partitionKey());
        Notices.append(pool, reset);
        return Trimmed.of(pool.call(stream.command("ETRIM", "MAXLEN", 0, "ERASE")));
    }

    /** Returns false for a stream whose id leaves no room for the id of its snapshots. */
    private static boolean arePossible(String source) {
        return idOf(source).getBytes(UTF_8).length <= ID_BYTES_MAX;
    }

    static String idOf(String source) {
        return PREFIX + (Route.hashTag(source).isPresent() ? source : "{" + source + "}");
    }

    /** Returns whether an event belongs to snapshots, and no prefix of a reader asks for those. */
    static boolean isUnwanted(Event e, Query reader) {
        return e.stream().startsWith(PREFIX) && List.of(NAME, RESET, Event.ERASED).contains(e.name())
                && reader.prefixes().stream().noneMatch(prefix -> prefix.startsWith(PREFIX));
    }

    private static StreamId streamOf(StreamId source) {
        // With one key, no restore leaves a snapshot ahead of its events.
        return new StreamId(idOf(source.id()), source.withKey().partitionKey());
    }

    /** Returns the last snapshot of the revision, if that is recent and fits. */
    Optional<Snapshot<S>> read() {
        String start = "+";
        for (int i = 0; i < RECENT; i++) {
            Event e = readOne(start).orElse(null);
            if (e == null || !e.name().equals(NAME)) { // Reset and $erased hide older snapshots
                break;
            }
            JsonObject fields = Json.parseObject(e.metadata()).orElseGet(JsonObject::new);
            other = Json.text(fields, "revision");
            if (other.equals(settings.revision())) {
                other = "";
                return decode(e, fields);
            }
            if (other.isEmpty() || e.version() == 0) {
                break;
            }
            start = Long.toString(e.version() - 1);
        }
        return Optional.empty();
    }

    /** Reads no more than it must, because a snapshot may be large. */
    private Optional<Event> readOne(String start) {
        Reply page;
        try {
            page = pool.read(stream, stream.command("ESCAN", start, "-", "COUNT", 1));
        } catch (SierraException e) {
            if (!UNREADABLE.contains(e.code())) {
                throw e;
            }
            return unreadable(e);
        }
        Optional<Event> last = Events.ofPage(page, false).stream().findFirst();
        if (expected == null) {
            long version = last.map(Event::version).orElse(page.get("first_version").numberOr(0) - 1);
            expected = version < 0 ? Expected.EMPTY : Expected.version(version);
        }
        return last;
    }

    /** WRONGVER is no failure: another client has just written a snapshot. */
    void write(S state, Event last) {
        if (expected == null) {
            return;
        }
        try {
            String json = settings.codec().encode(state);
            S copy = settings.copyOf(state, json);
            if (SharedParts.areSplit(state, copy)) {
                throw new Codec.MisfitException("the state holds one object twice, and JSON would make two of it: "
                        + "keep an id or a copy in the second place, and change the revision");
            }
            // An inexact snapshot is stored all the same, for an aggregate that trusts its snapshots.
            String part = settings.inexactPart(state, copy);
            checkExact(part);
            String names = String.join(",", ignored.stream().map(Json::quote).toList());
            String more = (part.isEmpty() ? "" : ",\"inexact\":" + Json.quote(part))
                    + (ignored.isEmpty() ? "" : ",\"ignored\":[" + names + "]");
            String metadata = "{\"stream\":" + Json.quote(source) + ",\"revision\":" + Json.quote(settings.revision())
                    + ",\"version\":" + last.version() + ",\"id\":\"" + last.id() + "\"" + more + "}";
            NewEvent snapshot = NewEvent.of(stream.id(), NAME, json).metadata(metadata)
                    .partitionKey(stream.partitionKey()).expected(expected);
            new Append(List.of(snapshot), Strictness.LENIENT).run(pool);
            if (!other.isEmpty()) {
                pool.mistakes().warn("the last snapshots were of another revision; that is expected once for each "
                        + "stream after a new revision, and otherwise let retention keep " + RECENT + " snapshots: \""
                        + stream.id() + "\" had \"" + other + "\", and now has \"" + settings.revision() + "\"");
            }
        } catch (RuntimeException | StackOverflowError e) { // a long chain of objects must not fail the decision
            if (!(e instanceof SierraException refusal && (refusal.is(WRONGVER) || refusal.is(CLOSED)))) {
                warn("a snapshot can't be written, so loads get slower", e);
            }
        }
    }

    private Optional<Snapshot<S>> decode(Event e, JsonObject fields) {
        double version = fields.get("version") instanceof JsonPrimitive n && n.isNumber() ? n.getAsDouble() : -1;
        boolean fits = Json.text(fields, "stream").equals(source);
        if (!fits || version < 0 || version != (long) version || Json.parse(e.payload()).isEmpty()) {
            return Optional.empty();
        }
        try {
            checkIgnored(fields);
            History.Anchor last = new History.Anchor((long) version, Json.text(fields, "id"));
            S state = new StoredFields<>(settings.codec(), field -> false, Set.of()).decode(e.text());
            if (!Json.hasAllFields(e.text(), settings.codec().encode(state))) {
                unreadable(new Codec.MisfitException("it lacks a field of the state: change the revision"));
                return Optional.of(new Snapshot<>(state, last, "lacks a field"));
            }
            boolean isExact = checkExact(Json.text(fields, "inexact")) && checkExact(settings.inexact());
            return Optional.of(new Snapshot<>(state, last, isExact ? "" : "is inexact"));
        } catch (StoredFields.LossException loss) {
            return unreadable(new Codec.MisfitException("it has a field that the state does not read, or gives another "
                    + "state each time: change the revision"));
        } catch (RuntimeException refusal) {
            return unreadable(refusal);
        }
    }

    /** Takes the part of a state that comes back changed, if any. It warns unless loads may use the snapshot. */
    private boolean checkExact(String part) {
        if (part.isEmpty() || isTrusted) {
            return true;
        }
        pool.mistakes().warn(part + " of \"" + settings.revision() + "\" does not come back from a snapshot as it is, "
                + "so loads read all events, and fail if some of them are deleted; declare a cache as transient, give "
                + "a collection's field its class, set a comparator in the constructor, or correct the codec. Or call "
                + "the aggregate's trustSnapshots(), which makes loads wrong if that part affects a result");
        return false;
    }

    /** A state lacks the effects of each type that its writer has ignored. */
    private void checkIgnored(JsonObject fields) {
        if (fields.get("ignored") instanceof JsonArray names) {
            for (JsonElement name : names) {
                if (!ignored.contains(name.getAsString())) {
                    throw new Codec.MisfitException("its writer has ignored " + name + ": change the revision");
                }
            }
        }
    }

    private <T> Optional<T> unreadable(RuntimeException e) {
        warn("a snapshot can't be read, so the whole stream is read", e);
        return Optional.empty();
    }

    /** The client logs each text before a semicolon once, so the revision gives each aggregate its own warning. */
    private void warn(String cause, Throwable error) {
        pool.mistakes().warn(cause + " (revision \"" + settings.revision() + "\"); \"" + stream.id() + "\": "
                + pool.errorLog().describe(error));
    }
}

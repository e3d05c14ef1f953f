package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Objects;

/**
 * The arguments of {@link Aggregate#snapshots}.
 *
 * @param inexact the part of the initial state that comes back changed, or an empty text. The snapshots of 0.9.0 have
 *     no mark for that.
 * @param <S> the type of the state
 */
record Snapshotting<S>(String revision, int every, Codec<S> codec, String inexact) {
    Snapshotting {
        if (revision.isEmpty()) {
            throw new IllegalArgumentException("revision must be a text that no other aggregate of the same streams "
                    + "has, such as balance-1");
        }
        if (every < 1) {
            throw new IllegalArgumentException("every must be a number of events, such as 100, got " + every);
        }
    }

    /** A state that may lack deleted events must not reach an aggregate that refuses those. */
    Snapshotting<S> allowingDeleted() {
        return new Snapshotting<>(revision + "+allow-deleted", every, codec, inexact);
    }

    /** Returns the part of a state that differs in its copy although equals accepts that, or an empty text. */
    String inexactPart(S state, S copy) {
        codec.encode(copy); // this fills the caches of its getters, as it has done in the state
        return Difference.inState(state, copy).orElse("");
    }

    /** Takes a state and its JSON. It returns what a load would get, and throws unless that equals the state. */
    S copyOf(S state, String json) {
        if (json == null || Json.parse(json.getBytes(UTF_8)).isEmpty()) {
            throw new Codec.MisfitException("toJson must return JSON, in which a text has quotes");
        }
        S copy = codec.decode(json);
        // Two copies are equal only if all classes in the state compare their values.
        if (!Objects.equals(copy, codec.decode(json))) {
            throw new Codec.MisfitException("a state with snapshots needs equals, which shows that its JSON loses "
                    + "nothing: use records and lists, or give each class in the state an equals of all its fields");
        }
        if (!Objects.equals(copy, state)) {
            throw new Codec.MisfitException("the state does not come back from JSON as it is: correct toJson or "
                    + "fromJson");
        }
        return copy;
    }
}

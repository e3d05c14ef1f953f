package sierradb.client;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Function;

/** Loads a stream, decides, and appends with an expected version. */
final class StreamDecisions {
    private StreamDecisions() {
    }

    static Optional<Commit> decide(Pool pool, StreamId stream, Function<List<Event>, List<NewEvent>> decider) {
        long next = 0; // the version of the stream's next event
        Deadline deadline = null;
        for (long pause = 0;; pause = Math.min(Math.max(2 * pause, 10), 1000)) {
            List<Event> history = Scan.ofStream(pool, stream, Range.all()).stream().toList();
            if (!history.isEmpty()) {
                next = history.get(history.size() - 1).version() + 1;
            }
            List<NewEvent> decision = Objects.requireNonNull(decider.apply(history), "the decider returned null");
            if (decision.isEmpty()) {
                return Optional.empty();
            }
            try {
                return Optional.of(new Append(expecting(stream, next, decision), null).run(pool));
            } catch (WrongVersionException e) {
                // A read does not show the version of a stream whose events were all deleted.
                long current = pool.call(stream.command("ESVER")).numberOr(-1);
                boolean aboutAnotherStream = current + 1 == next;
                deadline = deadline == null ? Deadline.after(pool.patience()) : deadline;
                if (aboutAnotherStream || deadline.passed()) {
                    throw e;
                }
                next = current + 1;
            }
            pool.pause(ThreadLocalRandom.current().nextLong(pause / 2, pause + 1)); // so that rivals don't meet again
        }
    }

    /**
     * Returns a decision in which the events of the stream must get the versions from first on. Each of them has an
     * expectation, because append.strict_versioning demands that.
     */
    private static List<NewEvent> expecting(StreamId stream, long first, List<NewEvent> decision) {
        if (decision.stream().noneMatch(e -> e.stream().equals(stream.id()))) {
            throw SierraException.invalid("no event of the decision is of the stream \"" + stream.id()
                    + "\", so its version can't be checked: correct the stream of the events");
        }
        List<NewEvent> events = new ArrayList<>();
        long next = first;
        for (NewEvent decided : decision) {
            if (decided.partitionKey() != null && !decided.partitionKey().equals(stream.partitionKey())) {
                throw SierraException.invalid("event " + events.size()
                        + " has a partition key of its own: give the key to decideStream");
            }
            NewEvent e = stream.partitionKey() == null ? decided : decided.partitionKey(stream.partitionKey());
            if (e.stream().equals(stream.id())) {
                if (!e.expected().equals(Expected.ANY)) {
                    throw SierraException.invalid("event " + events.size()
                            + " has an expected version, which decideStream sets itself: leave it out");
                }
                e = e.expected(next == 0 ? Expected.EMPTY : Expected.version(next - 1));
                next++;
            }
            events.add(e);
        }
        return events;
    }
}

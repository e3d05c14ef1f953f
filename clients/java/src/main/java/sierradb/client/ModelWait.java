package sierradb.client;

import java.sql.SQLException;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;

/** One call of {@link ReadModel#await}. It gives whether the read model has caught up in time. */
final class ModelWait implements Callable<Boolean> {
    private static final long POLL_MAX_MILLIS = 200;
    // A probe holds up other calls for so long at most, since its connection may be dead.
    private static final long SHARE_MAX_MILLIS = 1000;

    private final Checkpoint checkpoint;
    private final FilterChange filter;
    private final AtomicReference<CompletableFuture<Backlog>> latestProbe; // gives null if it has failed or is late
    private final Commits commits;
    private final Backlog backlog;
    private final StreamId stream; // null: all
    private final Supplier<Optional<String>> askReport;
    private volatile Deadline deadline;
    private volatile String reported; // by another process, while the checkpoint has stood still
    private Position seen; // the checkpoint at the last look

    ModelWait(Checkpoint checkpoint, FilterChange filter, AtomicReference<CompletableFuture<Backlog>> latestProbe,
            Commits commits, Backlog backlog, StreamId stream, Duration timeout,
            Supplier<Optional<String>> askReport) {
        this.checkpoint = checkpoint;
        this.filter = filter;
        this.latestProbe = latestProbe;
        this.commits = commits;
        this.backlog = backlog;
        this.stream = stream;
        this.askReport = askReport;
        deadline = Deadline.after(timeout);
    }

    @Override
    public Boolean call() throws SQLException, InterruptedException {
        while (true) {
            try {
                return await();
            } catch (IncompleteHistoryException e) {
                Position searched = seen;
                if (position().equals(searched)) { // or else the model may have applied the events before their trim
                    throw e;
                }
            }
        }
    }

    private boolean await() throws SQLException, InterruptedException {
        long commitsBefore = commits.count();
        if (stream != null && backlog.narrowTo(stream)) {
            backlog.measure(position());
        } else {
            measureShared();
        }
        Position checked = null;
        for (long pause = 2; missing().isPresent(); pause = Math.min(2 * pause, POLL_MAX_MILLIS)) {
            if (deadline.passed()) {
                return false;
            }
            Duration untilLook = Duration.ofNanos(Math.min(TimeUnit.MILLISECONDS.toNanos(pause), deadline.nanosLeft()));
            if (commits.await(commitsBefore, backlog::isReachedBy, Deadline.after(untilLook))) {
                break;
            }
            Position before = seen;
            Position at = position();
            if (backlog.isReachedBy(at)) {
                break;
            }
            // With exact ends, only a long wait asks a node again: the events may be deleted.
            boolean isLong = pause > POLL_MAX_MILLIS / 2;
            if (!backlog.isExact() || isLong) {
                backlog.search(at);
            }
            if (!at.equals(before)) {
                reported = null;
            } else if (isLong && reported == null) {
                reported = askReport.get().orElse(null);
            }
            if (isLong && at.equals(before) && !at.equals(checked)) {
                backlog.checkNextPage(at);
                checked = at;
            }
        }
        return true;
    }

    private Position position() throws SQLException {
        seen = filter.check(checkpoint.position(), backlog).position();
        return seen;
    }

    Optional<Event> missing() {
        return backlog.first();
    }

    Optional<String> reported() {
        return Optional.ofNullable(reported);
    }

    /** Ends the polls. An interrupt could close the files of an embedded database. */
    void abandon() {
        deadline = Deadline.after(Duration.ZERO);
    }

    /** One probe serves all calls that began before it. */
    private void measureShared() throws SQLException {
        CompletableFuture<Backlog> earlier = latestProbe.get(); // may have missed an event from before this call
        earlier.join();
        CompletableFuture<Backlog> own = new CompletableFuture<>();
        Backlog shared = latestProbe.compareAndSet(earlier, own) ? null : latestProbe.get().join();
        if (shared != null) {
            backlog.take(shared);
            return;
        }
        own.completeOnTimeout(null, SHARE_MAX_MILLIS, TimeUnit.MILLISECONDS);
        try {
            backlog.measure(position());
            own.complete(backlog.copy());
        } finally {
            own.complete(null);
        }
    }
}

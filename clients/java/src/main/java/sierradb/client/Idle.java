package sierradb.client;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;

/** The connections to a node that no call uses, and the calls that wait for one. */
final class Idle {
    /** How long a connection that the client can do without stays open at least. */
    static final Duration LIFETIME = Duration.ofSeconds(10);

    private record Entry(Connection connection, Deadline expiry) {
    }

    private final Duration lifetime;
    private final int kept;
    private final Consumer<Connection> onExpiry;
    private final Deque<Entry> entries = new ArrayDeque<>(); // the newest first; guarded by this, as are the next two
    private final Deque<CompletableFuture<Connection>> waiting = new ArrayDeque<>();
    private boolean expiryIsPlanned;

    /** The newest {@code kept} connections never expire. */
    Idle(Duration lifetime, int kept, Consumer<Connection> onExpiry) {
        this.lifetime = lifetime;
        this.kept = kept;
        this.onExpiry = onExpiry;
    }

    /** Returns the connection that was used last, or null. */
    synchronized Connection take() {
        return entries.isEmpty() ? null : entries.removeFirst().connection();
    }

    synchronized List<Connection> takeAll() {
        List<Connection> all = entries.stream().map(Entry::connection).toList();
        entries.clear();
        return all;
    }

    /** Returns the next connection that no earlier call waits for, or null if none comes in time. */
    Connection await(int millis) {
        CompletableFuture<Connection> turn = new CompletableFuture<>();
        synchronized (this) {
            if (!entries.isEmpty()) {
                return take();
            }
            waiting.addLast(turn);
        }
        try {
            return turn.get(millis, TimeUnit.MILLISECONDS);
        } catch (TimeoutException | ExecutionException e) {
            return withdraw(turn);
        } catch (InterruptedException e) {
            Connection late = withdraw(turn);
            if (late != null) {
                put(late);
            }
            throw SierraException.interrupted(e);
        }
    }

    private synchronized Connection withdraw(CompletableFuture<Connection> turn) {
        waiting.remove(turn);
        return turn.getNow(null);
    }

    synchronized void put(Connection connection) {
        if (waiting.isEmpty()) {
            entries.addFirst(new Entry(connection, Deadline.after(lifetime)));
            planExpiry();
        } else {
            waiting.removeFirst().complete(connection);
        }
    }

    private void planExpiry() {
        if (!expiryIsPlanned && entries.size() > kept) {
            expiryIsPlanned = true;
            CompletableFuture.delayedExecutor(lifetime.toNanos(), TimeUnit.NANOSECONDS, Runnable::run)
                    .execute(this::expire);
        }
    }

    private synchronized void expire() {
        while (entries.size() > kept && entries.getLast().expiry().passed()) {
            onExpiry.accept(entries.removeLast().connection());
        }
        expiryIsPlanned = false;
        planExpiry();
    }
}

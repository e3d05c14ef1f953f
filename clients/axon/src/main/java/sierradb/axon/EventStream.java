package sierradb.axon;

import java.util.ArrayDeque;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Function;
import org.axonframework.common.Registration;
import org.axonframework.messaging.core.MessageStream;
import org.axonframework.messaging.eventhandling.EventMessage;
import sierradb.client.Event;

/**
 * The endless stream that a processor reads. Axon's own class for this purpose is internal, and differs between its
 * releases. A reader that has used up the last page reads the next one on its own thread.
 */
final class EventStream implements MessageStream<EventMessage> {
    private final EventLog.Cursor cursor;
    private final Wakeups wakeups;
    private final Function<Event, Entry<EventMessage>> decode;
    private final ReentrantLock lock = new ReentrantLock();
    private final Queue<Entry<EventMessage>> page = new ArrayDeque<>(); // guarded by lock
    private Registration registration; // guarded by lock
    private Runnable callback; // guarded by lock
    private volatile Throwable error;
    private volatile boolean closed;

    EventStream(EventLog.Cursor cursor, Wakeups wakeups, Function<Event, Entry<EventMessage>> decode) {
        this.cursor = cursor;
        this.wakeups = wakeups;
        this.decode = decode;
    }

    @Override
    public Optional<Entry<EventMessage>> next() {
        return head(Queue::poll);
    }

    @Override
    public Optional<Entry<EventMessage>> peek() {
        return head(Queue::peek);
    }

    @Override
    public boolean hasNextAvailable() {
        return peek().isPresent();
    }

    private Optional<Entry<EventMessage>> head(Function<Queue<Entry<EventMessage>>, Entry<EventMessage>> take) {
        lock.lock();
        try {
            if (page.isEmpty() && !closed) {
                wakeups.ensureFollowing();
                page.addAll(cursor.read().stream().map(decode).toList());
            }
            return Optional.ofNullable(take.apply(page));
        } catch (RuntimeException e) {
            end(e);
            return Optional.empty();
        } finally {
            lock.unlock();
        }
    }

    @Override
    public void setCallback(Runnable newCallback) {
        lock.lock();
        try {
            callback = newCallback;
            if (registration == null && !closed) {
                registration = wakeups.add(this::wake);
            }
            wake();
        } finally {
            lock.unlock();
        }
    }

    /** Runs the callback under the lock, so that a callback that reads gets the events in order. */
    private void wake() {
        lock.lock();
        try {
            if (callback != null) {
                callback.run();
            }
        } catch (RuntimeException e) {
            end(e);
        } finally {
            lock.unlock();
        }
    }

    @Override
    public Optional<Throwable> error() {
        return Optional.ofNullable(error);
    }

    @Override
    public boolean isCompleted() {
        return closed;
    }

    @Override
    public void close() {
        end(null);
    }

    private void end(Throwable cause) {
        lock.lock();
        try {
            if (closed) {
                return;
            }
            error = cause;
            closed = true;
            page.clear();
            if (registration != null) {
                registration.cancel();
            }
            wake();
        } finally {
            lock.unlock();
        }
    }
}

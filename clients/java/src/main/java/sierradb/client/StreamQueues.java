package sierradb.client;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Stream;
import sierradb.client.HeldJob.StreamKey;

/** A worker's jobs that wait or run. Each stream has one queue, and at most one running job. It has no lock. */
final class StreamQueues {
    private static final Comparator<HeldJob> BY_ARRIVAL = Comparator.comparingLong(HeldJob::number);

    private final Map<StreamKey, Deque<HeldJob>> queues = new HashMap<>(); // none is empty
    private final Map<StreamKey, HeldJob> running = new HashMap<>();
    private final NavigableSet<HeldJob> ready = new TreeSet<>(BY_ARRIVAL); // the first jobs of the free streams
    private final Set<StreamKey> blocked = new HashSet<>();
    private int waitingCount;

    int waitingCount() {
        return waitingCount;
    }

    /** Returns how many jobs could begin if there were enough slots. */
    int readyCount() {
        return ready.size();
    }

    Stream<HeldJob> waiting() {
        return queues.values().stream().flatMap(Deque::stream);
    }

    Collection<HeldJob> running() {
        return running.values();
    }

    /** Returns the running job of a stream, or null. */
    HeldJob runningOf(StreamKey stream) {
        return running.get(stream);
    }

    /** Returns the first waiting job of a stream, or null. */
    HeldJob firstOf(StreamKey stream) {
        Deque<HeldJob> queue = queues.get(stream);
        return queue == null ? null : queue.getFirst();
    }

    /** Returns the oldest job whose stream is free, or null. */
    HeldJob next() {
        return ready.isEmpty() ? null : ready.first();
    }

    void add(HeldJob job) {
        queues.computeIfAbsent(job.stream(), stream -> new ArrayDeque<>(1)).add(job);
        waitingCount++;
        offerFirstOf(job.stream());
    }

    /** Makes the {@link #next} job the running one of its stream. */
    HeldJob begin() {
        HeldJob job = ready.pollFirst();
        Deque<HeldJob> queue = queues.get(job.stream());
        queue.removeFirst();
        if (queue.isEmpty()) {
            queues.remove(job.stream());
        }
        waitingCount--;
        running.put(job.stream(), job);
        return job;
    }

    /** Frees the slot and the stream of a running job. */
    void end(HeldJob job) {
        running.remove(job.stream());
        offerFirstOf(job.stream());
    }

    /** Keeps the stream of a running job from becoming free until {@link #unblock}. */
    void block(StreamKey stream) {
        blocked.add(stream);
    }

    void unblock(StreamKey stream) {
        if (blocked.remove(stream)) {
            offerFirstOf(stream);
        }
    }

    /** Returns how many streams have a job that runs or waits. */
    int streamCount() {
        return running.size() + (int) queues.keySet().stream().filter(stream -> !running.containsKey(stream)).count();
    }

    /** Removes waiting jobs, and returns them. */
    List<HeldJob> take(Predicate<HeldJob> isTaken) {
        return List.copyOf(queues.keySet()).stream().flatMap(stream -> take(stream, isTaken).stream()).toList();
    }

    /** Does the same for one stream. */
    List<HeldJob> take(StreamKey stream, Predicate<HeldJob> isTaken) {
        Deque<HeldJob> queue = queues.remove(stream);
        if (queue == null) {
            return List.of();
        }
        ready.remove(queue.getFirst());
        waitingCount -= queue.size();
        List<HeldJob> taken = new ArrayList<>();
        for (HeldJob job : queue) {
            if (isTaken.test(job)) {
                taken.add(job);
            } else {
                add(job);
            }
        }
        return taken;
    }

    private void offerFirstOf(StreamKey stream) {
        HeldJob first = firstOf(stream);
        if (first != null && !running.containsKey(stream) && !blocked.contains(stream)) {
            ready.add(first);
        }
    }
}

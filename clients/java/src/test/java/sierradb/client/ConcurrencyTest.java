package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Workers that run several jobs at once, with a real server. */
class ConcurrencyTest extends WithServer {
    private static final int SEEDS = 8;
    private static final int JOBS = 120;
    private static final int CRASH_STATUS = 9;
    private static final int NOT_ALONE_STATUS = 8;

    private final SierraDB db = client();

    @Test
    void theConcurrencyHasLimits() {
        for (int jobs : List.of(-1, 0, 1001)) {
            assertEquals("concurrency must be from 1 to 1,000, got " + jobs, assertThrows(
                    IllegalArgumentException.class, () -> WorkerOptions.defaults().concurrency(jobs)).getMessage());
        }
    }

    /** Half of the events are of one stream. Some fail once, and the first worker is stopped halfway. */
    @Test
    void eachJobIsDoneOnceAndInTheOrderOfItsStream() {
        for (int seed = 0; seed < SEEDS; seed++) {
            Random random = new Random(seed);
            String prefix = "{seed" + seed + "}";
            int concurrency = List.of(1, 2, 7, 50).get(seed % 4);
            db.append(IntStream.range(0, JOBS).mapToObj(i -> NewEvent.of(prefix + Math.max(0, random.nextInt(-20, 20)),
                    random.nextInt(40) == 0 ? "FailsOnce" : "Succeeds")).toList());
            Group group = group("seed" + seed, prefix, 2);
            WorkerOptions options = WorkerOptions.defaults().concurrency(concurrency).delay(Duration.ZERO);
            Invariants invariants = new Invariants(concurrency, "seed " + seed);
            int stopAt = random.nextInt(1, JOBS);
            CompletableFuture<Worker> first = new CompletableFuture<>();
            first.complete(group.work(options, job -> {
                if (invariants.handle(job) == stopAt) {
                    first.join().close();
                }
            }));
            first.join().done().join();
            assertEquals(0, group.pending().filter(p -> p.event().name().equals("Succeeds")).count(), "seed " + seed);
            group.workUntilEnd(options, invariants::handle);
            assertEquals(JOBS, invariants.done, "seed " + seed);
        }
    }

    @Test
    void coldStreamsPassAHotOneOverTwoConnections() throws IOException {
        db.append(Collections.nCopies(50, NewEvent.of("{mixed}hot", "Placed")));
        db.append(IntStream.range(0, 30).mapToObj(i -> NewEvent.of("{mixed}cold" + i, "Placed")).toList());
        group("mixed", "{mixed}", 1);
        CountDownLatch cold = new CountDownLatch(30);
        try (Proxy proxy = new Proxy(server().port(0)); SierraDB behind = SierraDB.connect(proxy.address())) {
            behind.group("mixed").workUntilEnd(WorkerOptions.defaults().concurrency(31), job -> {
                if (job.event().stream().contains("cold")) {
                    cold.countDown();
                }
                cold.await();
            });
            assertEquals(3, proxy.connections()); // the client's own, and the two of the worker
        }
    }

    @Test
    void aWorkerLeavesTheJobsThatItCanNotBeginToOthers() throws InterruptedException {
        db.append(IntStream.range(0, 10).mapToObj(i -> NewEvent.of("{fair}" + i, "Placed")).toList());
        Group group = group("fair", "{fair}", 1);
        CountDownLatch begun = new CountDownLatch(3);
        CountDownLatch proceed = new CountDownLatch(1);
        Worker worker = group.work(WorkerOptions.defaults().concurrency(3), job -> {
            begun.countDown();
            proceed.await();
        });
        begun.await();
        long leased = group.pending().count();
        proceed.countDown();
        worker.close();
        assertEquals(3, leased);
    }

    @Test
    void aWorkerReadsAheadWhatItDoesInATenthOfASecond() {
        assertEquals(List.of(1, 6, 100), List.of(countFor(1, 500_000, 1, 0), countFor(1, 20_000, 1, 0),
                countFor(1, 1, 1, 0)));
        assertEquals(List.of(0, 250, 1000), List.of(countFor(100, 20_000, 0, 251), countFor(100, 20_000, 0, 250),
                countFor(100, 1, 100, 0)));
    }

    private static int countFor(int slots, long jobMicros, int free, int queued) {
        ReadAhead ahead = new ReadAhead(slots);
        ahead.noteJob(jobMicros * 1000);
        return ahead.count(free, queued);
    }

    @Test
    void aJobThatCrashesTheProcessGetsNoOtherJobParked() throws IOException, InterruptedException {
        db.append(IntStream.range(0, 20)
                .mapToObj(i -> NewEvent.of("{crash}" + i, i == 5 ? "Crashes" : "Placed")).toList());
        Group group = group("crash", "{crash}", 3);
        ProcessBuilder worker = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:TieredStopAtLevel=1", "-cp", System.getProperty("java.class.path"), Crashing.class.getName(),
                server().addresses()).redirectOutput(ProcessBuilder.Redirect.DISCARD).redirectErrorStream(true);
        for (int crashes = 0; crashes < 3; crashes++) {
            Process process = worker.start();
            try {
                assertEquals(CRASH_STATUS, process.waitFor());
            } finally {
                process.destroyForcibly();
            }
        }
        group.workUntilEnd(job -> assertTrue(job.tries() <= 2, job.event()::toString));
        assertEquals(List.of("Crashes"), group.parked().map(p -> p.event().name()).toList());
    }

    private Group group(String name, String prefix, int tries) {
        return db.group(name).create(GroupSettings.defaults().prefix(prefix).tries(tries), Position.START);
    }

    /** A process whose handlers are all running at its first crash. After that, each job must run alone. */
    static final class Crashing {
        private Crashing() {
        }

        public static void main(String[] arguments) {
            CountDownLatch firstTries = new CountDownLatch(20);
            try (SierraDB db = SierraDB.connect(arguments[0])) {
                db.group("crash").workUntilEnd(WorkerOptions.defaults().concurrency(20), job -> {
                    if (job.tries() == 1) {
                        firstTries.countDown();
                        firstTries.await();
                    }
                    if (job.tries() > 1
                            && db.group("crash").pending().filter(p -> p.state().equals("leased")).count() > 1) {
                        Runtime.getRuntime().halt(NOT_ALONE_STATUS);
                    }
                    if (job.tries() == 1 || job.event().name().equals("Crashes")) {
                        Runtime.getRuntime().halt(CRASH_STATUS);
                    }
                });
            }
        }
    }

    /** A handler that checks what a worker promises. An AssertionError stops the worker. */
    private static final class Invariants {
        private final int concurrency;
        private final String seed;
        private final AtomicInteger handlers = new AtomicInteger();
        private final Set<String> running = ConcurrentHashMap.newKeySet();
        private final Map<String, Long> nextVersions = new HashMap<>(); // guarded by this, as is done
        private int done;

        Invariants(int concurrency, String seed) {
            this.concurrency = concurrency;
            this.seed = seed;
        }

        /** Returns how many jobs are done with this one. */
        int handle(Job job) {
            assertTrue(handlers.incrementAndGet() <= concurrency, seed);
            assertTrue(running.add(job.event().stream()), seed);
            try {
                Thread.yield();
                return finish(job);
            } finally {
                running.remove(job.event().stream());
                handlers.decrementAndGet();
            }
        }

        private synchronized int finish(Job job) {
            Event e = job.event();
            assertEquals(nextVersions.getOrDefault(e.stream(), 0L), e.version(), seed);
            boolean failsOnce = e.name().equals("FailsOnce");
            if (failsOnce && job.tries() == 1) {
                throw new IllegalStateException("the first try");
            }
            assertEquals(failsOnce ? 2 : 1, job.tries(), seed);
            nextVersions.put(e.stream(), e.version() + 1);
            return ++done;
        }
    }
}

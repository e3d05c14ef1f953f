package sierradb.bench;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import sierradb.bench.Harness.Action;
import sierradb.bench.Harness.Request;

/** The workers of one measurement. */
final class Crew {
    private final Request request;
    private final CountDownLatch jobs;

    Crew(Request request) {
        this.request = request;
        jobs = new CountDownLatch(request.calls());
    }

    /** Takes the time of a handler, and counts its job. */
    void finishJob() throws InterruptedException {
        TimeUnit.MILLISECONDS.sleep(request.pause());
        jobs.countDown();
    }

    long awaitJobs() throws InterruptedException {
        jobs.await();
        return request.calls();
    }

    /** Times workers until their last job, and then lets them end. Each gets its name. */
    void measure(Action<String> work) throws Exception {
        List<Future<Long>> workers = new ArrayList<>();
        Harness.timed(() -> {
            workers.addAll(Harness.start(request, number -> {
                work.run("worker-" + number);
                return 1;
            }));
            return awaitJobs();
        });
        Harness.sumOf(workers);
    }
}

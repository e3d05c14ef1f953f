package courses;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import org.springframework.stereotype.Component;
import sierradb.client.GroupSettings;
import sierradb.client.Job;
import sierradb.client.JobHandler;
import sierradb.client.LaterException;
import sierradb.client.Position;
import sierradb.client.SierraDB;
import sierradb.client.StreamId;
import sierradb.client.Typed;
import sierradb.client.Worker;

/** The consumer groups, which all instances of the service share. */
@Component
final class Workers implements AutoCloseable {
    private final SierraDB db;
    private final ExecutorService erasures = Executors.newCachedThreadPool();
    private final List<Worker> workers;

    Workers(SierraDB db, Settings settings) {
        this.db = db;
        JobHandler release = JobHandler.of().on(Events.SEAT_RESERVED, this::releaseSeat);
        JobHandler forget = JobHandler.of().on(Events.CUSTOMER_LEFT, this::forgetCustomer);
        GroupSettings reservations = GroupSettings.defaults().prefix(Events.COURSE).names(release.names());
        GroupSettings departures = GroupSettings.defaults().prefix(Events.DEPARTURE).names(forget.names());
        workers = List.of(
                db.group("release").createDelayed(reservations, settings.timeToPay(), Position.START).work(release),
                db.group("forget").create(departures, Position.START).work(forget));
        workers.forEach(worker -> Application.stopAtFailureOf(worker.done()));
    }

    /** Gets each reservation after the time to pay. Nothing cancels that: the decision looks at the state. */
    private void releaseSeat(Job job, Typed<Events.Booking> e) {
        db.once(job).decideStream(e.event().stream(), Course.AGGREGATE, c -> c.release(e.data().reservation()));
    }

    /** It is a job because it takes seconds or minutes, and must be repeated until it succeeds. */
    private void forgetCustomer(Job job, Typed<Events.Departure> e) throws ExecutionException, InterruptedException {
        try {
            erasures.submit(() -> { // in another thread, which the shutdown can interrupt
                db.forget(StreamId.of(Events.CUSTOMER + Events.idOf(e.event())), Duration.ofDays(1));
                return null;
            }).get();
        } catch (ExecutionException | RejectedExecutionException failure) {
            if (erasures.isShutdown()) {
                throw new LaterException(Instant.now()); // the job goes back to the group, and uses no try
            }
            throw failure;
        }
    }

    @Override
    public void close() {
        erasures.shutdownNow();
        workers.forEach(Worker::close);
    }
}

package courses;

import java.time.Duration;
import java.util.List;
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
    private final List<Worker> workers;

    Workers(SierraDB db, Settings settings) {
        this.db = db;
        JobHandler release = JobHandler.of().on(Events.SEAT_RESERVED, this::releaseSeat);
        JobHandler forget = JobHandler.of().on(Events.CUSTOMER_LEFT, this::forgetCustomer);
        JobHandler prove = JobHandler.of().on(Events.CUSTOMER_ERASED, this::proveErasure);
        GroupSettings reservations = GroupSettings.defaults().prefix(Events.COURSE).names(release.names());
        GroupSettings departures = GroupSettings.defaults().prefix(Events.DEPARTURE);
        workers = List.of(
                db.group("release").createDelayed(reservations, settings.timeToPay(), Position.START).work(release),
                db.group("forget").create(departures.names(forget.names()), Position.START).work(forget),
                db.group("prove").create(departures.names(prove.names()), Position.START).work(prove));
        workers.forEach(worker -> Application.stopAtFailureOf(worker.done()));
    }

    /** Gets each reservation after the time to pay. Nothing cancels that: the decision looks at the state. */
    private void releaseSeat(Job job, Typed<Events.Booking> e) {
        db.once(job).decideStream(e.event().stream(), Course.AGGREGATE, c -> c.release(e.data().reservation()));
    }

    /** It is a job because it must be repeated until it succeeds. */
    private void forgetCustomer(Job job, Typed<Events.Departure> e) {
        Position erased = db.beginForget(StreamId.of(Events.CUSTOMER + Events.idOf(e.event())));
        db.once(job).append(Events.CUSTOMER_ERASED.of(e.event().stream(), new Events.Erasure(erased.toString())));
    }

    /** The proof takes as long as any node is down. In a group of its own, it holds up no further erasure. */
    private void proveErasure(Job job, Typed<Events.Erasure> e) {
        if (!db.isForgotten(Position.parse(e.data().position()))) {
            throw new LaterException(Duration.ofSeconds(2)); // the job goes back to the group, and uses no try
        }
    }

    @Override
    public void close() {
        workers.forEach(Worker::close);
    }
}

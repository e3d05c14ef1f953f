package sierradb.client;

import com.google.errorprone.annotations.CheckReturnValue;
import java.util.List;
import java.util.Objects;

/**
 * The handler of a {@link Worker}, with a case for each {@link EventType}. An event without a case fails with an
 * {@link UnreadableException}, and is parked after its last try. Erased events are acknowledged, and so is the notice
 * of {@code forget} unless it has a handler.
 *
 * <pre>{@code
 * JobHandler thank = JobHandler.of().on(DEPOSITED, (job, e) -> db.once(job).append(THANKED.of(mail, thanks)));
 * db.group("thank").create(GroupSettings.defaults().names(thank.names()), Position.START).work(thank);
 * }</pre>
 */
@CheckReturnValue
public final class JobHandler implements Handler<Job> {
    private final Cases<Handler<Job>> cases;

    private JobHandler(Cases<Handler<Job>> cases) {
        this.cases = cases;
    }

    /** Returns a handler without cases. */
    public static JobHandler of() {
        return new JobHandler(new Cases<>());
    }

    /**
     * Adds the handler of a type.
     *
     * @param <T> the type of the data
     */
    public <T> JobHandler on(EventType<T> type, TypedHandler<Job, T> handler) {
        Objects.requireNonNull(handler, "handler");
        return new JobHandler(cases.on(type, job -> handler.handle(job, type.typed(job.event()))));
    }

    /** Adds types whose events are only acknowledged. */
    public JobHandler ignore(EventType<?>... types) {
        return new JobHandler(cases.ignore(types));
    }

    /** Returns the names of the types with handlers, for the filter of the group. */
    public List<String> names() {
        return cases.names();
    }

    @Override
    public void handle(Job job) throws Exception {
        Handler<Job> handler = cases.handlerOf(job.event()).orElse(null);
        if (handler != null) {
            handler.handle(job);
        }
    }
}

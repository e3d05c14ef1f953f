package sierradb.client;

import java.util.Optional;
import java.util.function.Supplier;

/**
 * Connects a client with a tracer. {@link sierradb.client.otel.OpenTelemetryTracing} does that for OpenTelemetry. In
 * place of an error whose text may quote data, the methods get a {@link RedactedException}.
 */
public interface Tracing {
    /** Returns the span that is active in the current thread, if there is one. */
    Optional<TraceContext> current();

    /**
     * Passes a job to its handler within a new span, and passes on any exception.
     *
     * @param parent the span in which the job's event was appended
     */
    void wrap(String group, Job job, Optional<TraceContext> parent, Handler<Job> handler) throws Exception;

    /**
     * Runs an append, a load or a decision in a span, and passes on any exception. The span should not become the
     * active one, which {@link Once} stores.
     *
     * @param <T> the type of the result
     */
    default <T> T wrapCall(TracedCall call, Supplier<T> run) {
        return run.get();
    }
}

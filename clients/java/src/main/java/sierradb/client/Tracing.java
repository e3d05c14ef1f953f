package sierradb.client;

import java.util.Optional;

/** Connects a client with a tracer. {@link sierradb.client.otel.OpenTelemetryTracing} does that for OpenTelemetry. */
public interface Tracing {
    /** Returns the span that is active in the current thread, if there is one. */
    Optional<TraceContext> current();

    /**
     * Passes a job to its handler within a new span, and passes on any exception.
     *
     * @param parent the span in which the job's event was appended
     */
    void wrap(String group, Job job, Optional<TraceContext> parent, Handler<Job> handler) throws Exception;
}

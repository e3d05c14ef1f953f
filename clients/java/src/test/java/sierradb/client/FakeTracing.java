package sierradb.client;

import java.util.Optional;

/** Gives the span that a test has set, and notes the parent of the last handler. */
final class FakeTracing implements Tracing {
    private volatile TraceContext current;
    private volatile String parent;

    /** Null stands for no span. */
    void setCurrent(TraceContext span) {
        current = span;
    }

    String parent() {
        return parent;
    }

    @Override
    public Optional<TraceContext> current() {
        return Optional.ofNullable(current);
    }

    @Override
    public void wrap(String group, Job job, Optional<TraceContext> span, Handler<Job> handler) throws Exception {
        parent = span.map(TraceContext::traceparent).orElse("");
        handler.handle(job);
    }
}

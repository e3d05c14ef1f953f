package sierradb.client;

import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Supplier;

/** Gives the span that a test has set, and notes the parent of the last handler. */
final class FakeTracing implements Tracing {
    private final List<String> spans = new CopyOnWriteArrayList<>();
    private volatile TraceContext current;
    private volatile String parent;

    /** Null stands for no span. */
    void setCurrent(TraceContext span) {
        current = span;
    }

    String parent() {
        return parent;
    }

    List<String> spans() {
        return spans;
    }

    @Override
    public <T> T wrapCall(TracedCall call, Supplier<T> run) {
        String outcome = " failed";
        try {
            T result = run.get();
            outcome = "";
            return result;
        } finally {
            spans.add(call.operation() + " " + call.target() + outcome);
        }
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

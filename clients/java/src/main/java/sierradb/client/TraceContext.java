package sierradb.client;

import java.util.Objects;

/**
 * A span, in the form of W3C Trace Context.
 *
 * @param traceparent names the trace and the span
 * @param tracestate the data of vendors, or empty
 */
public record TraceContext(String traceparent, String tracestate) {
    /** Requires both texts. */
    public TraceContext {
        Objects.requireNonNull(traceparent, "traceparent");
        Objects.requireNonNull(tracestate, "tracestate");
    }
}

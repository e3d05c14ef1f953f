package sierradb.client;

import java.util.List;
import java.util.function.Supplier;

/** The spans of appends, loads and decisions. */
final class Spans {
    private Spans() {
    }

    static <T> T around(Pool pool, String operation, String target, Supplier<T> call) {
        Tracing tracing = pool.tracing().orElse(null);
        if (tracing == null) {
            return call.get();
        }
        Address node = pool.hosts().get(0).address();
        try {
            return tracing.wrapCall(new TracedCall(operation, target, node.host(), node.port()), () -> {
                try {
                    return call.get();
                } catch (Exception | Error e) {
                    if (pool.errorLog().redact(e) instanceof RedactedException redacted) {
                        throw redacted;
                    }
                    throw e;
                }
            });
        } catch (RedactedException redacted) {
            throw redacted.<RuntimeException>rethrowOriginal();
        }
    }

    static <T> T ofAppend(Pool pool, List<NewEvent> events, Supplier<T> call) {
        return around(pool, "append", firstStream(events), call);
    }

    static String firstStream(List<NewEvent> events) {
        return events.isEmpty() ? "" : events.get(0).stream();
    }
}

package sierradb.client;

import java.time.Duration;
import java.util.Optional;
import java.util.Set;

/**
 * How a runner tells the server why its read model fails, and how other processes get that. A report only explains, so
 * a failure to send or to get one is no error.
 */
final class ModelReports {
    // A node may have missed a report, or another instance may have failed since.
    private static final Duration REPEAT_OK = Duration.ofMinutes(1);
    private static final Duration TIMEOUT = Duration.ofSeconds(1);
    private static final int ERROR_BYTES_MAX = 1024; // more than a node keeps, and less than its limit for an argument
    // Other errors may concern only one instance.
    private static final Set<String> STOPS =
            Set.of(SierraException.INCOMPLETE, SierraException.WRONGPOS, ReadModel.INCONSISTENT);

    private final Pool pool;
    private Deadline nextOk = Deadline.after(Duration.ZERO);

    /** To send reports, the connections of the pool must have the model's name. */
    ModelReports(Pool pool) {
        this.pool = pool;
    }

    void progress() {
        if (nextOk.passed()) {
            nextOk = Deadline.after(REPEAT_OK);
            ask("CLIENT", "REPORT", "OK");
        }
    }

    void stuck(Event failed, String summary) {
        ask("CLIENT", "REPORT", ReadModel.STUCK, failed.id(), Command.cut(summary, ERROR_BYTES_MAX));
    }

    void failure(Exception error) {
        if (error instanceof SierraException e && STOPS.contains(e.code())) {
            ask("CLIENT", "REPORT", e.code());
        }
    }

    /** Returns what an instance of a read model has reported, in the words of its own error. */
    Optional<String> reported(String name) {
        return ask("CLIENT", "REPORTED", name).map(report -> report.get("code").text() + " the read model " + name + " "
                + describe(report) + ". " + report.get("advice").text());
    }

    private String describe(Reply report) {
        if (report.get("event_id").isNull()) {
            return "has stopped";
        }
        String id = report.get("event_id").text();
        String failed = ask("EGET", id).map(Events::plain).map(ModelRunner::describe).orElse("the event " + id);
        return "can't apply the transaction of " + failed + ": " + report.get("error").textOrEmpty();
    }

    private Optional<Reply> ask(Object... words) {
        try {
            return new Call(pool, new Command(words), Call.Kind.REPEATABLE).runWithin(TIMEOUT).optional(reply -> reply);
        } catch (SierraException e) {
            return Optional.empty();
        }
    }
}

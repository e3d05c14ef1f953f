package sierradb.examples;

import com.google.gson.JsonParser;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import sierradb.client.Aggregate;
import sierradb.client.GroupSettings;
import sierradb.client.Handler;
import sierradb.client.Job;
import sierradb.client.LaterException;
import sierradb.client.NewEvent;
import sierradb.client.Position;
import sierradb.client.SierraDB;

/** A payment that is charged, declined, or expired and perhaps refunded. {@link SagaMain} runs it. */
record Saga(SierraDB db, Bank bank) {
    private static final Aggregate<String> LAST = new Aggregate<>(() -> "None", (last, event) -> event.name());

    /** Every handler may run twice, so the bank must repeat its first final answer for a key, also a refusal. */
    interface Bank {
        Answer charge(String key, long cents) throws Exception;

        void refund(String key) throws Exception;
    }

    /** An answer is final unless it has retryAt, in milliseconds since 1970. */
    record Answer(boolean ok, long retryAt) {
    }

    void pay(UUID request, long cents) {
        db.once(request).append(NewEvent.of("payment-" + request, "Requested", "{\"cents\":" + cents + "}"));
    }

    void createGroups(Duration after, Duration lease) {
        GroupSettings payments = GroupSettings.defaults().prefix("payment-").timeout(lease);
        db.group("charge").create(payments.names("Requested"), Position.START); // the outbox
        db.group("expire").createDelayed(payments.names("Requested"), after, Position.START);
        db.group("refund").create(payments.names("ChargedLate"), Position.START);
    }

    Map<String, Handler<Job>> handlers() {
        return Map.of("charge", this::charge, "expire", this::expire, "refund", this::refund);
    }

    private void charge(Job job) throws Exception { // also after Expired: an earlier try may have charged
        long cents = JsonParser.parseString(job.event().text()).getAsJsonObject().get("cents").getAsLong();
        Answer answer = bank.charge(job.event().stream(), cents);
        if (answer.retryAt() != 0) {
            throw new LaterException(Instant.ofEpochMilli(answer.retryAt()));
        }
        settle(job, answer.ok() ? Map.of("Requested", "Charged", "Expired", "ChargedLate")
                : Map.of("Requested", "Declined"));
    }

    private void expire(Job job) { // nothing to cancel: it looks at the state
        settle(job, Map.of("Requested", "Expired"));
    }

    private void refund(Job job) throws Exception {
        bank.refund(job.event().stream());
        settle(job, Map.of("ChargedLate", "Refunded"));
    }

    private void settle(Job job, Map<String, String> next) {
        String stream = job.event().stream();
        db.once(job).decideStream(stream, LAST,
                last -> next.containsKey(last) ? List.of(NewEvent.of(stream, next.get(last))) : List.of());
    }
}

package sierradb.axon;

import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import org.axonframework.common.configuration.ComponentNotFoundException;
import org.axonframework.eventsourcing.eventstore.TaggedEventMessage;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.core.unitofwork.transaction.NoTransactionManager;
import org.axonframework.messaging.core.unitofwork.transaction.TransactionManager;
import org.axonframework.messaging.eventhandling.processing.streaming.segmenting.Segment;

/**
 * Reports the appends of a streaming processor whose token no transaction can roll back.
 *
 * <p>Axon stores the token before it gives the events to the engine, so a refusal would itself lose them. Nor does it
 * show the engine the token store, and one in memory needs no transaction.
 */
final class TokenRollback {
    private static final Logger LOG = System.getLogger("sierradb");
    private static final String REMEDY = "register a TransactionManager for the database of the token store";

    private final AtomicBoolean warned = new AtomicBoolean();

    /** Warns at the first such append, and logs an error for each one that fails. */
    void check(ProcessingContext context, List<TaggedEventMessage<?>> events) {
        if (!context.containsResource(Segment.RESOURCE_KEY) || mayHaveTransaction(context)) {
            return;
        }
        if (warned.compareAndSet(false, true)) {
            LOG.log(Level.WARNING, "a handler of a streaming processor appends events, and the application has no "
                    + "TransactionManager; if the tokens are in a database, a conflict or an outage will lose such "
                    + "events: " + REMEDY);
        }
        // The text of the error may quote the data of an event.
        context.onError((failed, phase, cause) -> LOG.log(Level.ERROR, "a streaming processor has failed with "
                + cause.getClass().getName() + ", and has no TransactionManager; if its tokens are in a database, its "
                + "handlers will not run again, and these events may be lost: " + describe(events)
                + ". Reset the processor, and " + REMEDY));
    }

    private static boolean mayHaveTransaction(ProcessingContext context) {
        try {
            return !(context.component(TransactionManager.class) instanceof NoTransactionManager);
        } catch (ComponentNotFoundException e) {
            return false;
        } catch (UnsupportedOperationException e) {
            return true; // the program makes its own units of work, which show no components
        }
    }

    private static List<String> describe(List<TaggedEventMessage<?>> events) {
        return events.stream().map(e -> e.event().type().name() + " " + e.event().identifier()).toList();
    }
}

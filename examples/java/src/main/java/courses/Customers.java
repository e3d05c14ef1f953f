package courses;

import static courses.Events.CUSTOMER_REGISTERED;

import courses.Events.Contact;
import java.util.List;
import sierradb.client.Aggregate;
import sierradb.client.Event;
import sierradb.client.EventType;
import sierradb.client.Evolver;
import sierradb.client.Expected;
import sierradb.client.NewEvent;

/** The rules of customers. */
final class Customers {
    // Of a forgotten customer, only the notice is left.
    static final Aggregate<Boolean> IS_REGISTERED = new Aggregate<>(() -> false, Evolver.<Boolean>of()
            .on(CUSTOMER_REGISTERED, (was, e) -> true).on(EventType.FORGOTTEN, (was, e) -> false)).allowDeleted();

    private Customers() {
    }

    /** Decides on the events that have the tag of the address. */
    static List<NewEvent> register(List<Event> sameAddress, String stream, Contact contact, String tag) {
        if (!sameAddress.isEmpty()) {
            throw new Refusal(Refusal.Reason.CONFLICT, "the address is taken");
        }
        // With EMPTY, no late repeat of the request brings a forgotten customer back.
        return List.of(CUSTOMER_REGISTERED.of(stream, contact).expected(Expected.EMPTY).tags(tag));
    }
}

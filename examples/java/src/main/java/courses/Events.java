package courses;

import static sierradb.client.jackson.Codecs.codecOf;

import java.time.Instant;
import java.util.UUID;
import sierradb.client.Event;
import sierradb.client.EventType;

/** The event types, and the streams that they go to. */
final class Events {
    static final String COURSE = "course-";
    // This is a key in braces: all customers share a partition, so one decision sees all addresses.
    static final String CUSTOMERS = "{customers}";
    static final String CUSTOMER = CUSTOMERS + "customer-";
    static final String DEPARTURE = "departure-";

    static final EventType<Offer> COURSE_OPENED = EventType.of("CourseOpened", codecOf(Offer.class)).schema(2)
            .upcaster(1, codecOf(OfferInEuros.class), old -> new Offer(old.title(), old.seats(), old.euros() * 100));
    static final EventType<Size> COURSE_RESIZED = EventType.of("CourseResized", codecOf(Size.class));
    static final EventType<Booking> SEAT_RESERVED = EventType.of("SeatReserved", codecOf(Booking.class));
    static final EventType<Seat> SEAT_PAID = EventType.of("SeatPaid", codecOf(Seat.class));
    static final EventType<Seat> SEAT_RELEASED = EventType.of("SeatReleased", codecOf(Seat.class));
    static final EventType<Contact> CUSTOMER_REGISTERED = EventType.of("CustomerRegistered", codecOf(Contact.class));
    static final EventType<Departure> CUSTOMER_LEFT = EventType.of("CustomerLeft", codecOf(Departure.class));
    static final EventType<Erasure> CUSTOMER_ERASED = EventType.of("CustomerErased", codecOf(Erasure.class));

    record Offer(String title, int seats, int cents) {
    }

    record OfferInEuros(String title, int seats, int euros) {
    }

    record Size(int seats) {
    }

    record Booking(UUID reservation, UUID customer, Instant at) {
    }

    record Seat(UUID reservation) {
    }

    record Contact(String name, String email) {
    }

    record Departure() {
    }

    record Erasure(String position) {
    }

    private Events() {
    }

    /** Returns the id of an event's stream, without its prefix. */
    static String idOf(Event e) {
        return e.stream().substring(e.stream().indexOf('-') + 1);
    }
}

package courses;

import static courses.Events.COURSE_OPENED;
import static courses.Events.SEAT_PAID;
import static courses.Events.SEAT_RELEASED;
import static courses.Events.SEAT_RESERVED;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import courses.Events.Booking;
import courses.Events.Offer;
import courses.Events.Seat;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import sierradb.client.Event;
import sierradb.client.NewEvent;

/** A decision is a function, so these tests need neither Spring nor a server. */
class CourseTest {
    private static final String STREAM = "course-1";
    private static final Booking ADA = new Booking(UUID.randomUUID(), UUID.randomUUID(), Instant.EPOCH);
    private static final Booking BOB = new Booking(UUID.randomUUID(), UUID.randomUUID(), Instant.EPOCH);
    private static final NewEvent OPENED = COURSE_OPENED.of(STREAM, new Offer("Knots", 1, 1500));
    private static final NewEvent RESERVED = SEAT_RESERVED.of(STREAM, ADA);
    private static final NewEvent PAID = SEAT_PAID.of(STREAM, new Seat(ADA.reservation()));
    private static final NewEvent RELEASED = SEAT_RELEASED.of(STREAM, new Seat(ADA.reservation()));

    private static Course given(NewEvent... events) {
        return Course.EVOLVER.fold(Course.NONE, Event.given(events));
    }

    @Test
    void sellsTheLastSeatOnce() {
        assertEquals(List.of(RESERVED), given(OPENED).reserve(ADA, true));
        Refusal refusal = assertThrows(Refusal.class, () -> given(OPENED, RESERVED).reserve(BOB, true));
        assertEquals("the course is full", refusal.getMessage());
    }

    @Test
    void releasesOnlyAnUnpaidSeat() {
        assertEquals(List.of(RELEASED), given(OPENED, RESERVED).release(ADA.reservation()));
        assertEquals(List.of(), given(OPENED, RESERVED, PAID).release(ADA.reservation()));
    }

    @Test
    void refusesALatePayment() {
        assertThrows(Refusal.class, () -> given(OPENED, RESERVED, RELEASED).pay(ADA.reservation()));
    }

    @Test
    void readsAnOfferInEuros() {
        NewEvent old = NewEvent.of(STREAM, "CourseOpened", "{\"title\":\"Knots\",\"seats\":1,\"euros\":15}");
        assertEquals(given(OPENED), given(old));
    }
}

package courses;

import static courses.Events.COURSE_OPENED;
import static courses.Events.COURSE_RESIZED;
import static courses.Events.SEAT_PAID;
import static courses.Events.SEAT_RELEASED;
import static courses.Events.SEAT_RESERVED;

import courses.Events.Booking;
import courses.Events.Offer;
import courses.Events.Seat;
import courses.Events.Size;
import courses.Refusal.Reason;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Consumer;
import sierradb.client.Aggregate;
import sierradb.client.Evolver;
import sierradb.client.NewEvent;

/**
 * The rules of a course. A decision returns new events. It has no side effects, so its tests need no server.
 *
 * @param stream is empty until the course is opened
 * @param taken the seat of each reservation
 */
record Course(String stream, String title, int seats, int cents, Map<UUID, Taken> taken) {
    static final Course NONE = new Course("", "", 0, 0, Map.of());
    static final Evolver<Course> EVOLVER = Evolver.<Course>of()
            .on(COURSE_OPENED, (c, e) ->
                    new Course(e.event().stream(), e.data().title(), e.data().seats(), e.data().cents(), Map.of()))
            .on(COURSE_RESIZED, (c, e) -> new Course(c.stream, c.title, e.data().seats(), c.cents, c.taken))
            .on(SEAT_RESERVED, (c, e) ->
                    c.with(taken -> taken.put(e.data().reservation(), new Taken(e.data().customer(), false))))
            .on(SEAT_PAID, (c, e) -> c.with(taken ->
                    taken.computeIfPresent(e.data().reservation(), (id, seat) -> new Taken(seat.customer, true))))
            .on(SEAT_RELEASED, (c, e) -> c.with(taken -> taken.remove(e.data().reservation())));
    static final Aggregate<Course> AGGREGATE = new Aggregate<>(() -> NONE, EVOLVER);

    record Taken(UUID customer, boolean paid) {
    }

    private Course with(Consumer<Map<UUID, Taken>> change) {
        Map<UUID, Taken> copy = new HashMap<>(taken);
        change.accept(copy);
        return new Course(stream, title, seats, cents, copy);
    }

    void checkExists() {
        if (stream.isEmpty()) {
            throw new Refusal(Reason.NOT_FOUND, "there is no such course");
        }
    }

    List<NewEvent> open(String newStream, Offer offer) {
        return stream.isEmpty() ? List.of(COURSE_OPENED.of(newStream, offer)) : List.of();
    }

    List<NewEvent> resize(int newSeats) {
        if (newSeats < taken.size()) {
            throw new Refusal(Reason.CONFLICT, "more seats are taken");
        }
        return List.of(COURSE_RESIZED.of(stream, new Size(newSeats)));
    }

    List<NewEvent> reserve(Booking booking, boolean isRegistered) {
        checkExists();
        if (!isRegistered) {
            throw new Refusal(Reason.UNKNOWN_CUSTOMER, "the customer is not registered");
        }
        if (taken.values().stream().anyMatch(seat -> seat.customer.equals(booking.customer()))) {
            throw new Refusal(Reason.CONFLICT, "the customer already has a seat");
        }
        if (taken.size() >= seats) {
            throw new Refusal(Reason.CONFLICT, "the course is full");
        }
        return List.of(SEAT_RESERVED.of(stream, booking));
    }

    List<NewEvent> pay(UUID reservation) {
        checkExists();
        if (!taken.containsKey(reservation)) {
            throw new Refusal(Reason.CONFLICT, "the reservation is unknown or released");
        }
        return taken.get(reservation).paid ? List.of() : List.of(SEAT_PAID.of(stream, new Seat(reservation)));
    }

    List<NewEvent> release(UUID reservation) {
        boolean isUnpaid = taken.containsKey(reservation) && !taken.get(reservation).paid;
        return isUnpaid ? List.of(SEAT_RELEASED.of(stream, new Seat(reservation))) : List.of();
    }
}

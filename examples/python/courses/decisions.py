"""The rules. A decision takes a state and returns new events. It has no side effects, so its tests need no server."""

from dataclasses import dataclass, field, replace
from uuid import UUID

from sierradb import Aggregate, Event, Evolver, Forgotten, New, on

from .events import (
    Booking,
    Contact,
    CourseOpened,
    CourseResized,
    CustomerRegistered,
    Offer,
    Seat,
    SeatPaid,
    SeatReleased,
    SeatReserved,
    Size,
)


class NotFoundError(Exception):
    pass


class ConflictError(Exception):
    pass


class UnknownCustomerError(Exception):
    pass


@dataclass(frozen=True)
class Course:
    stream: str = ""  # empty until the course is opened
    title: str = ""
    seats: int = 0
    cents: int = 0
    taken: dict[UUID, UUID] = field(default_factory=dict)  # the customer of each reservation
    paid: frozenset[UUID] = frozenset()

    def check_exists(self) -> None:
        if not self.stream:
            raise NotFoundError("there is no such course")

    def open(self, stream: str, offer: Offer) -> list[New]:
        return [] if self.stream else [CourseOpened.new(stream, offer)]

    def resize(self, seats: int) -> list[New]:
        if seats < len(self.taken):
            raise ConflictError("more seats are taken")
        return [CourseResized.new(self.stream, Size(seats))]

    def reserve(self, booking: Booking, is_registered: bool) -> list[New]:
        self.check_exists()
        if not is_registered:
            raise UnknownCustomerError("the customer is not registered")
        if booking.customer in self.taken.values():
            raise ConflictError("the customer already has a seat")
        if len(self.taken) >= self.seats:
            raise ConflictError("the course is full")
        return [SeatReserved.new(self.stream, booking)]

    def pay(self, reservation: UUID) -> list[New]:
        self.check_exists()
        if reservation not in self.taken:
            raise ConflictError("the reservation is unknown or released")
        return [] if reservation in self.paid else [SeatPaid.new(self.stream, Seat(reservation))]

    def release(self, reservation: UUID) -> list[New]:
        is_unpaid = reservation in self.taken and reservation not in self.paid
        return [SeatReleased.new(self.stream, Seat(reservation))] if is_unpaid else []


evolve_course = Evolver[Course](
    on(CourseOpened, lambda _, e: Course(e.stream, e.data.title, e.data.seats, e.data.cents)),
    on(CourseResized, lambda c, e: replace(c, seats=e.data.seats)),
    on(SeatReserved, lambda c, e: replace(c, taken=c.taken | {e.data.reservation: e.data.customer})),
    on(SeatPaid, lambda c, e: replace(c, paid=c.paid | {e.data.reservation})),
    on(SeatReleased, lambda c, e: replace(c, taken={r: who for r, who in c.taken.items() if r != e.data.reservation})),
)
courses = Aggregate(Course(), evolve_course)

# Of a forgotten customer, only the notice is left.
registered = Aggregate(
    False, Evolver[bool](on(CustomerRegistered, lambda *_: True), on(Forgotten, lambda *_: False)), allow_deleted=True
)


def register(same_address: list[Event], stream: str, contact: Contact, tag: str) -> list[New]:
    """Decides on the events that have the tag of the address."""
    if same_address:
        raise ConflictError("the address is taken")
    # With "empty", no late repeat of the request brings a forgotten customer back.
    return [CustomerRegistered.new(stream, contact, expected="empty", tags=[tag])]

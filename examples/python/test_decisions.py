"""A decision is a function of the state, so its tests need no server."""

from datetime import UTC, datetime
from functools import reduce
from uuid import uuid4

import pytest
from courses.decisions import ConflictError, Course, NotFoundError, UnknownCustomerError, evolve_course, register
from courses.events import Booking, Contact, CourseOpened, Offer, Seat, SeatPaid, SeatReleased, SeatReserved

from sierradb import New
from sierradb.testing import given

STREAM = "course-1"
ada, grace = (Booking(uuid4(), uuid4(), datetime.now(UTC)) for _ in range(2))
opened = CourseOpened.new(STREAM, Offer("Knots", seats=1, cents=1500))
reserved = SeatReserved.new(STREAM, ada)
paid = SeatPaid.new(STREAM, Seat(ada.reservation))
released = SeatReleased.new(STREAM, Seat(ada.reservation))


def course(*events):
    return reduce(evolve_course, given(*events), Course())


def test_a_course_has_limited_seats():
    assert course(opened).reserve(ada, is_registered=True) == [reserved]
    with pytest.raises(ConflictError, match="full"):
        course(opened, reserved).reserve(grace, is_registered=True)
    assert course(opened, reserved, released).reserve(grace, is_registered=True) == [SeatReserved.new(STREAM, grace)]


def test_a_reservation_needs_a_course_and_a_customer_without_a_seat():
    with pytest.raises(NotFoundError):
        course().reserve(ada, is_registered=True)
    with pytest.raises(UnknownCustomerError):
        course(opened).reserve(ada, is_registered=False)
    with pytest.raises(ConflictError, match="already has a seat"):
        course(opened, reserved).reserve(ada, is_registered=True)


def test_a_seat_is_either_paid_or_released():
    assert course(opened, reserved).pay(ada.reservation) == [paid]
    assert course(opened, reserved).release(ada.reservation) == [released]
    assert course(opened, reserved, paid).pay(ada.reservation) == []
    assert course(opened, reserved, paid).release(ada.reservation) == []
    with pytest.raises(ConflictError):
        course(opened, reserved, released).pay(ada.reservation)


def test_a_course_keeps_its_taken_seats():
    larger = [opened, *course(opened).resize(2), reserved, SeatReserved.new(STREAM, grace)]
    with pytest.raises(ConflictError):
        course(*larger).resize(1)


def test_the_first_schema_had_euros():
    assert course(New(STREAM, "CourseOpened", {"title": "Knots", "seats": 1, "euros": 15})) == course(opened)


def test_an_address_is_unique():
    contact = Contact("Ada", "ada@example.com")
    first = register([], "customer-1", contact, "email:1")
    with pytest.raises(ConflictError):
        register(given(*first), "customer-2", contact, "email:1")

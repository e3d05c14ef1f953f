"""The event types, and the streams that they go to."""

from dataclasses import dataclass
from datetime import datetime
from uuid import UUID

from sierradb import EventType

COURSE = "course-"
CUSTOMERS = "{customers}"  # a key in braces: all customers share a partition, so one decision sees all addresses
CUSTOMER = CUSTOMERS + "customer-"
DEPARTURE = "departure-"


@dataclass
class Offer:
    title: str
    seats: int
    cents: int


@dataclass
class Size:
    seats: int


@dataclass
class Booking:
    reservation: UUID
    customer: UUID
    at: datetime


@dataclass
class Seat:
    reservation: UUID


@dataclass
class Contact:
    name: str
    email: str


@dataclass
class Departure:
    pass


@dataclass
class Erasure:
    position: str


CourseOpened = EventType(
    "CourseOpened", Offer, schema=2, upcasters={1: lambda old: Offer(old["title"], old["seats"], old["euros"] * 100)}
)
CourseResized = EventType("CourseResized", Size)
SeatReserved = EventType("SeatReserved", Booking)
SeatPaid = EventType("SeatPaid", Seat)
SeatReleased = EventType("SeatReleased", Seat)
CustomerRegistered = EventType("CustomerRegistered", Contact)
CustomerLeft = EventType("CustomerLeft", Departure)
CustomerErased = EventType("CustomerErased", Erasure)

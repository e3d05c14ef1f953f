"""The listings of docs/guides. Run it on an empty store, beside ca.crt and app.password: guides.py rediss://db1:9090"""

import hmac
import sys
from dataclasses import dataclass
from pathlib import Path
from uuid import UUID, uuid4

from sierradb import START, Event, EventType, Job, New, Query, QueryItem, SierraDB, Typed, Worker, on


def connect(url: str) -> SierraDB:
    password = Path("app.password").read_text().strip()
    return SierraDB(url, user="app", password=password, tls_ca="ca.crt")


@dataclass
class Order:
    email: str


Placed = EventType("Placed", Order)
Confirmed = EventType("Confirmed", Order)


def follow(db: SierraDB) -> None:
    db.commit([Placed.new("order-1", Order("ada@example.com"))])

    for e in db.follow(prefix="order-", until_end=True):
        print(e.stream, e.version, e.name)


def send_mail(address: str, key: str) -> None:
    """A real mail service would drop a second mail with the same key."""
    print("mail to", address)


def work(db: SierraDB) -> None:
    def send_confirmation(job: Job, e: Typed[Order]) -> None:
        send_mail(e.data.email, job.idempotency_key)
        db.once(job).commit([Confirmed.new(e.stream, e.data)])

    confirm = Worker(on(Placed, send_confirmation))
    db.create_group("mail", start=START, prefix="order-", events=confirm.names)
    db.work("mail", confirm, until_end=True)


class Refused(Exception): ...


@dataclass
class Seat:
    course: str
    student: str


def tags_of(seat: Seat) -> list[str]:
    return [f"course:{seat.course}", f"student:{seat.student}"]


Joined = EventType("Joined", Seat, tags=tags_of)


def join(db: SierraDB, course: str, student: str) -> None:
    wanted = Seat(course, student)

    def decision(events: list[Event]) -> list[New]:
        seats = [Joined.read(e) for e in events]
        if wanted in seats:
            return []
        if sum(seat.course == course for seat in seats) >= 2:
            raise Refused("the course is full")
        if sum(seat.student == student for seat in seats) >= 3:
            raise Refused("three courses are the limit")
        return [Joined.new("{school}course-" + course, wanted)]

    items = [QueryItem(tags=[tag]) for tag in tags_of(wanted)]
    db.decide("{school}", Query(items, prefixes=["{school}"]), decision)


def forget(db: SierraDB) -> None:
    db.forget("customer-7")

    for e in db.read("customer-7"):
        print(e.version, e.name)


SECRET = b"a secret of the application"


def place(db: SierraDB, request: UUID, email: str) -> str:
    order = f"order-{request}"
    content = hmac.digest(SECRET, f"POST /orders {email}".encode(), "sha256")
    db.once(request).with_content(content).commit([Placed.new(order, Order(email))])
    return order


def place_twice(db: SierraDB) -> None:
    request = uuid4()
    place(db, request, "bob@example.com")
    for e in db.read(place(db, request, "bob@example.com")):
        print(e.version, e.name)


def main(db: SierraDB) -> None:
    follow(db)
    work(db)
    for student in "ann", "bob", "ann", "cy":
        try:
            join(db, "pottery", student)
            print(student, "has a seat")
        except Refused as why:
            print(student, "is refused:", why)
    db.append("customer-7", "Registered", {"name": "Alice"})
    forget(db)
    place_twice(db)


if __name__ == "__main__":
    with connect(sys.argv[1]) as client:
        main(client)

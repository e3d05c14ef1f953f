"""The code of docs/guides/changes.md and of backfills.md, for the bookings of a hotel.

tests/test_changes.py runs it beside writers.
"""

from dataclasses import dataclass
from functools import reduce
from typing import Any

from sierradb import (
    FORGOTTEN,
    Aggregate,
    Event,
    EventType,
    Evolver,
    Forgotten,
    New,
    Query,
    QueryItem,
    SierraDB,
    Typed,
    ignore,
    on,
    projection,
)

# Fields


@dataclass
class Bill:
    price: int
    fax: str


@dataclass
class BillWithNote:
    price: int
    fax: str
    note: str = ""


@dataclass
class BillInCents:
    cents: int
    fax: str


@dataclass
class BillWithoutFax:
    cents: int


Billed = EventType("Billed", Bill)
BilledWithNote = EventType("Billed", BillWithNote, skippable=["note"])

# The first release writes schema 1, and can already read schema 2.
BilledFirst = EventType("Billed", Bill, upcasters={2: lambda new: Bill(new["cents"], new["fax"])})

# The second release writes schema 2, and still reads schema 1.
BilledSecond = EventType(
    "Billed", BillInCents, schema=2, upcasters={1: lambda old: BillInCents(old["price"], old["fax"])}
)


@dataclass
class BillWithOptionalFax:
    cents: int
    fax: str = ""


BilledWithOptionalFax = EventType("Billed", BillWithOptionalFax)
BilledWithoutFax = EventType("Billed", BillWithoutFax, unread=["fax"])

# Types


@dataclass
class Terms:
    nights: int
    cents: int


@dataclass
class Nights:
    nights: int


@dataclass
class Price:
    cents: int


Changed = EventType("Changed", Terms)
Extended = EventType("Extended", Nights)
Repriced = EventType("Repriced", Price)


def set_nights(sql: Any, e: Typed[Terms] | Typed[Nights]) -> None:
    sql.execute("UPDATE bookings SET nights = ? WHERE id = ?", [e.data.nights, e.stream])


def set_price(sql: Any, e: Typed[Terms] | Typed[Price]) -> None:
    sql.execute("UPDATE bookings SET cents = ? WHERE id = ?", [e.data.cents, e.stream])


def set_both(sql: Any, e: Typed[Terms]) -> None:
    set_nights(sql, e)
    set_price(sql, e)


bookings = projection(
    ["booking-"],
    on(Changed, set_both),  # stays for the stored events
    on(Extended, set_nights),
    on(Repriced, set_price),
    ignore(Forgotten),
)

# A wrong event

price = Evolver[int](on(Repriced, lambda _, e: e.data.cents))

CORRECTED = {"booking-7"}


def price_of(db: SierraDB, stream: str) -> int:
    return db.load(stream, Aggregate(0, price, allow_deleted=stream in CORRECTED)).state


def replace_event(db: SierraDB, wrong: Event, right: New) -> None:
    db.once(wrong.id).commit([right])
    db.erase(wrong.id)


# A rule across streams with a common key in braces


@dataclass
class Stay:
    room: int


@dataclass
class Hold:
    room: int
    held: bool


def room_tag(data: Stay | Hold) -> list[str]:
    return [f"room:{data.room}"]


Booked = EventType("Booked", Stay, tags=room_tag)
Cancelled = EventType("Cancelled", Stay, tags=room_tag)
Restated = EventType("Restated", Hold, tags=room_tag)

holders = Evolver[dict[str, bool]](
    on(Booked, lambda held, e: held | {e.stream: True}),
    on(Cancelled, lambda held, e: held | {e.stream: False}),
    on(Restated, lambda held, e: held | {e.stream: e.data.held}),
)


def book(db: SierraDB, stream: str, stay: Stay) -> bool:
    def decision(events: list[Event]) -> list[New]:
        held: dict[str, bool] = reduce(holders, events, {})
        return [] if any(held.values()) else [Booked.new(stream, stay)]

    same_room = Query([QueryItem(tags=room_tag(stay))], ["{hotel}"])
    return db.decide("{hotel}", same_room, decision) is not None


def last_fact(events: list[Event]) -> Event | None:
    """The booking or its cancellation, unless that is restated or forgotten."""
    names = "Booked", "Cancelled", "Restated", FORGOTTEN
    facts = [e for e in events if e.name in names]
    return facts[-1] if facts and facts[-1].name in names[:2] else None


def restate(db: SierraDB, stream: str) -> bool:
    def decision(events: list[Event]) -> list[New]:
        e = last_fact(events)
        if e is None or f"room:{e.data['room']}" in e.tags:
            return []
        return [Restated.new(stream, Hold(e.data["room"], e.name == "Booked"))]

    return db.decide_stream(stream, decision, allow_deleted=True) is not None


def backfill(db: SierraDB) -> None:
    while sum(restate(db, s.id) for s in db.streams("{hotel}booking-")):
        pass


# The same rule without a common key in braces


@dataclass
class Claim:
    booking: str
    version: int  # of the booking's stream
    held: bool


Claimed = EventType("Claimed", Claim)


def claim(db: SierraDB, room: int, new: Claim, only_if_free: bool = False) -> bool:
    def decision(events: list[Event]) -> list[New]:
        last = {c.booking: c for c in map(Claimed.read, events)}
        is_known = new.booking in last and last[new.booking].version >= new.version
        is_refused = only_if_free and any(c.held for c in last.values())
        return [] if is_known or is_refused else [Claimed.new(f"room-{room}", new)]

    return db.decide_stream(f"room-{room}", decision) is not None


def book_by_claim(db: SierraDB, stream: str, stay: Stay) -> bool:
    if not claim(db, stay.room, Claim(stream, 0, held=True), only_if_free=True):
        return False
    db.commit([Booked.new(stream, stay, expected="empty")])
    return True


def copy_claim(db: SierraDB, stream: str) -> bool:
    """Call it after each cancellation, and in the backfill."""
    e = last_fact(list(db.read(stream)))
    if e is None:
        return False
    return claim(db, e.data["room"], Claim(stream, e.version, e.name == "Booked"))


def backfill_claims(db: SierraDB) -> None:
    while sum(copy_claim(db, s.id) for s in db.streams("booking-")):
        pass

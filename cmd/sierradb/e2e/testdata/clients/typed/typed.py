"""The program of event_types_test.go in Python."""

import sys
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Any
from uuid import UUID, uuid4

from sierradb import Aggregate, EventType, Evolver, SierraDB, Typed, on

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


@dataclass
class Payment:
    by: str
    at: datetime
    amount: Decimal
    id: UUID
    count: int
    note: str | None = None


@dataclass
class Greeting:
    sender: str


def upcast(old: dict[str, Any]) -> Payment:
    return Payment(old["sender"], EPOCH, Decimal(0), UUID(int=0), 0, "old")


Greeted = EventType("Paid", Greeting)
Paid = EventType("Paid", Payment, schema=2, upcasters={1: upcast}, tags=lambda p: [f"payment:{p.id}"])


def add_line(text: str, e: Typed[Payment]) -> str:
    p = e.data
    milliseconds = (p.at - EPOCH) // timedelta(milliseconds=1)
    return f"{text}{p.by} {milliseconds} {p.amount} {p.id} {p.count} {p.note or 'none'} {len(e.tags)}\n"


address, stream, action = sys.argv[1:]
with SierraDB(address) as db:
    db.wait_for_cluster(60)
    if action == "write":
        at = datetime.fromisoformat("2026-03-01T20:15:00.123456+05:45")
        payment_id = UUID("550e8400-e29b-41d4-a716-446655440000")
        payment = Payment("python é🍵", at, Decimal("12.30"), payment_id, 2**62 + 1)
        db.once(uuid4()).commit([Greeted.new(stream, Greeting("python")), Paid.new(stream, payment)])
    else:
        sys.stdout.buffer.write(db.load(stream, Aggregate("", Evolver[str](on(Paid, add_line)))).state.encode())

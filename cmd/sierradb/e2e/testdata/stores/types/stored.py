"""Ordinary event types and states in Python. README.md describes the arguments and the output."""

import sys
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta, timezone
from decimal import Decimal
from enum import Enum
from typing import Any
from uuid import UUID

import msgspec
from pydantic import BaseModel, Field, SecretStr, computed_field
from pydantic.alias_generators import to_camel

from sierradb import Aggregate, Codec, Event, EventType, New, SierraDB

AT = datetime(2026, 3, 31, 23, 30, tzinfo=timezone(timedelta(hours=-4)))


class Size(Enum):
    SMALL = "small"


@dataclass
class Line:
    sku: str
    price: Decimal
    size: Size = Size.SMALL


@dataclass
class Order:
    id: UUID
    day: date
    lines: list[Line]
    seats: frozenset[int]
    note: str | None = None


@dataclass
class Arrival:
    at: datetime


@dataclass
class Taxed:
    cents: int

    def __post_init__(self) -> None:
        self.tax = self.cents // 5


class Invoice(BaseModel, alias_generator=to_camel, populate_by_name=True):
    net_price: Decimal
    issued_at: datetime
    grace: timedelta = timedelta(days=30)
    labels: dict[str, int] = Field(default_factory=dict)

    @computed_field
    def gross(self) -> Decimal:
        return self.net_price * 2


class Login(BaseModel):
    user: str
    password: SecretStr


class Shipment(msgspec.Struct, rename="camel"):
    parcel_id: UUID
    label: bytes


@dataclass
class Stock:
    counts: dict[str, int] = field(default_factory=dict)


class Account(BaseModel):
    balance: Decimal = Decimal(0)
    days: list[date] = Field(default_factory=list)


def copied(model: type[BaseModel]) -> Codec[Any]:
    """The codec that programs had before the client took a model."""
    return Codec(lambda m: m.model_dump(mode="json"), model.model_validate)


INVOICE = Invoice(net_price=Decimal("12.30"), issued_at=AT, labels={"b": 1, "a": 2})
EVENTS: dict[str, tuple[Any, Any]] = {
    "Ordered": (Order, Order(UUID(int=7), AT.date(), [Line("tea é", Decimal("1.50"))], frozenset([2, 1]))),
    "Arrived": (Arrival, Arrival(AT.astimezone(UTC))),
    "WithOffset": (Arrival, Arrival(AT)),
    "WithoutZone": (Arrival, Arrival(AT.replace(tzinfo=None))),
    "Computed": (Taxed, Taxed(1000)),
    "CopiedLine": (copied(Invoice), INVOICE),
    "Aliased": (Invoice, INVOICE),
    "Masked": (copied(Login), Login(user="ann", password="a secret")),
    "Shipped": (Codec(msgspec.to_builtins, lambda v: msgspec.convert(v, Shipment)), Shipment(UUID(int=8), b"\0\xff")),
    "Rounded": (Codec(lambda grams: {"grams": round(grams)}, lambda v: v["grams"]), 2.0),
}
# What the released clients have changed without an option.
OPTIONS: dict[str, dict[str, Any]] = {"WithOffset": {"keep_offsets": False}, "Masked": {"unstored": ["password"]}}
STATES: dict[str, tuple[Any, Any, Callable[[Any], Any]]] = {
    "PlainState": ({"names": []}, None, lambda s: {"names": [*s["names"], "tea"]}),
    "StockState": (Stock(), Stock, lambda s: Stock({"tea": s.counts.get("tea", 0) + 1})),
    "CounterState": (Stock(), Stock, lambda s: Stock(Counter(s.counts) + Counter(["tea"]))),
    "ModelState": (Account(), Account, lambda s: Account(balance=s.balance + 5, days=[*s.days, AT.date()])),
}
evolved: Counter[str] = Counter()


def aggregate_of(name: str) -> Aggregate[Any]:
    initial, codec, step = STATES[name]

    def evolve(state: Any, _: Event) -> Any:
        evolved[name] += 1
        return step(state)

    return Aggregate(initial, evolve, revision=f"{name}-1", snapshot_every=2, snapshot_codec=codec)


def write(db: SierraDB) -> None:
    for name, (kind, data) in EVENTS.items():
        try:
            db.commit([EventType(name, kind, **OPTIONS.get(name, {})).new(name, data)])
        except TypeError:
            print("refused", name)
    for name in STATES:
        for _ in range(3):
            db.decide_stream(name, lambda _, stream=name: [New(stream, "Added")], aggregate=aggregate_of(name))


def read(db: SierraDB) -> None:
    for name, (kind, _) in EVENTS.items():
        for e in db.read(name):
            print("value", name, repr(EventType(name, kind).read(e)))
    for name in STATES:
        print("value", name, repr(db.load(name, aggregate_of(name)).state))
        print("evolved", name, evolved[name])


with SierraDB(sys.argv[1]) as client:
    {"write": write, "read": read}[sys.argv[2]](client)

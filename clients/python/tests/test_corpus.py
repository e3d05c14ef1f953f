"""Types as real programs have them. Each is written and read without an option, and refuses an unknown field."""

import json
import random
from collections import Counter, deque
from dataclasses import asdict, dataclass, field, make_dataclass
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum, IntEnum, IntFlag, StrEnum
from functools import cached_property
from ipaddress import IPv4Address
from pathlib import PurePosixPath
from typing import Annotated, Any, Generic, Literal, NamedTuple, NewType, TypeVar
from uuid import UUID, uuid4
from zoneinfo import ZoneInfo

import pydantic.dataclasses
import pytest
from pydantic import (
    AliasChoices,
    AwareDatetime,
    BaseModel,
    BeforeValidator,
    Field,
    HttpUrl,
    PlainSerializer,
    RootModel,
    StringConstraints,
    TypeAdapter,
    computed_field,
    create_model,
    field_serializer,
    field_validator,
    model_validator,
)
from pydantic.alias_generators import to_camel
from typing_extensions import TypedDict

from sierradb import Codec, EventType, New, Unreadable
from sierradb.pydantic import Binary
from sierradb.testing import given

AT = datetime(2026, 3, 31, 23, 30, 0, 120000, tzinfo=timezone(timedelta(hours=-4)))
IN_BERLIN = datetime(2026, 7, 1, 0, 30, tzinfo=ZoneInfo("Europe/Berlin"))
PRICE = Decimal("1.10")
Item = TypeVar("Item")


class Size(Enum):
    SMALL = "small"


class Currency(StrEnum):
    EUR = "EUR"


class Priority(IntEnum):
    HIGH = 2


class Right(IntFlag):
    READ = 1
    WRITE = 2


@dataclass(frozen=True, slots=True)
class Money:
    amount: Decimal
    currency: Currency = Currency.EUR


@dataclass(kw_only=True)
class Stamped:
    id: UUID = field(default_factory=uuid4)
    at: datetime = field(default_factory=lambda: datetime.now(UTC))


@dataclass
class Refund(Stamped):
    total: Money


@dataclass
class Contact:
    email: str
    phone: str | None = None

    def __post_init__(self):
        self.email = self.email.strip().lower()
        self.domain = self.email.partition("@")[2]


@dataclass
class Basket:
    cents: list[int]

    @cached_property
    def total(self):
        return sum(self.cents)


@pydantic.dataclasses.dataclass
class Rating:
    stars: Annotated[int, Field(ge=1, le=5)]


class Line(BaseModel, alias_generator=to_camel, validate_by_name=True, frozen=True):
    unit_price: Decimal
    item_count: int = 1

    @computed_field
    def line_total(self) -> Decimal:
        return self.unit_price * self.item_count


class Envelope(BaseModel):
    id: UUID = Field(default_factory=uuid4)
    at: AwareDatetime = Field(default_factory=lambda: datetime.now(UTC))


class Invoice(Envelope):
    lines: list[Line]


class Card(BaseModel):
    kind: Literal["card"] = "card"
    last_digits: str


class Cash(BaseModel):
    kind: Literal["cash"] = "cash"
    change: int = 0


class Category(BaseModel):
    name: str
    children: list["Category"] = []


class Page(BaseModel, Generic[Item]):
    items: list[Item]


class Signup(BaseModel):
    email: str

    @field_validator("email")
    @classmethod
    def normalize(cls, email):
        return email.strip().lower()


class Shipment(BaseModel):
    grams: int

    @model_validator(mode="before")
    @classmethod
    def from_kilograms(cls, fields):
        if "kilograms" in fields:
            fields["grams"] = fields.pop("kilograms") * 1000
        return fields


class Labelled(BaseModel):
    labels: set[str]

    @field_serializer("labels")
    def sort(self, labels):
        return sorted(labels)


class Address(TypedDict):
    city: str


class Point(NamedTuple):
    x: int
    y: int


class Temperature:
    def __init__(self, tenths):
        self.tenths = tenths

    def __eq__(self, other):
        return self.tenths == other.tenths


def record(hint, value):
    kind = make_dataclass("Record", [("value", hint)])
    return kind, kind(value)


def model(hint, value, **options):
    kind = create_model("Model", value=(hint, Field(**options)))
    return kind, kind.model_validate({"value": value}, by_name=True)


def own(data):
    return type(data), data


def cached():
    basket = Basket([1, 2])
    assert basket.total == 3
    return own(basket)


def adapted(hint, value):
    adapter = TypeAdapter(hint)
    return Codec(lambda data: adapter.dump_python(data, mode="json"), adapter.validate_python), value


Joined = Annotated[
    list[str], BeforeValidator(lambda v: v.split(",") if isinstance(v, str) else v), PlainSerializer(",".join)
]
# The keys of maps begin with a capital letter, so that the test can tell a map from a class.
CORPUS = {
    "decimal": record(Decimal, PRICE),
    "time with an offset": record(datetime, AT),
    "time with a zone": record(datetime, IN_BERLIN),
    "date": record(date, AT.date()),
    "enum": record(Size, Size.SMALL),
    "enum of numbers": record(Priority, Priority.HIGH),
    "flags": record(Right, Right.READ | Right.WRITE),
    "literal": record(Literal["card", "cash"], "cash"),
    "new type": record(NewType("Sku", str), "tea é🍵"),
    "bytes": record(bytes, b"\0\xff"),
    "whole number as a float": record(float, 2),
    "absent part": record(Money | None, None),
    "present part": record(Money | None, Money(PRICE)),
    "map of records": record(dict[str, Money], {"Net": Money(PRICE), "Tax": Money(Decimal(0))}),
    "set": record(frozenset[UUID], frozenset([UUID(int=2), UUID(int=1)])),
    "set of records": record(frozenset[Money], frozenset([Money(PRICE), Money(Decimal(2))])),
    "nested lists": record(list[list[Money]], [[Money(PRICE)], []]),
    "tuple": record(tuple[int, ...], (2, 1)),
    "inheritance and generated defaults": own(Refund(Money(PRICE))),
    "normalizing class": own(Contact(" Ada@Example.com")),
    "cached property": cached(),
    "dataclass of pydantic": own(Rating(5)),
    "aliases and a computed field": own(Line(unit_price=PRICE, item_count=3)),
    "model with inheritance and generated defaults": own(Invoice(lines=[Line(unit_price=PRICE)] * 2)),
    "recursive model": own(Category(name="tea", children=[Category(name="green")])),
    "generic model": own(Page[Card](items=[Card(last_digits="1234")])),
    "normalizing validator": own(Signup(email=" Ada@Example.com")),
    "validator that renames": own(Shipment(kilograms=2)),
    "serializer of a field": own(Labelled(labels={"b", "a"})),
    "root model": own(RootModel[list[Cash]]([Cash()])),
    "alias": model(int, 5, alias="valueInCents"),
    "former name": model(int, 5, validation_alias=AliasChoices("value", "amount")),
    "tagged union": model(Card | Cash, Cash(change=5), discriminator="kind"),
    "list of unions": model(list[Card | Cash], [Card(last_digits="1234"), Cash()]),
    "union of scalars": model(list[int | str], [5, "5"]),
    "model with a zoned time": model(AwareDatetime, IN_BERLIN),
    "local times": model(tuple[datetime, time, timedelta], (datetime(2026, 1, 1), time(9, 30), timedelta(hours=36))),
    "map with numbers as keys": model(dict[int, Card], {7: Card(last_digits="1234")}),
    "counter and queue": model(tuple[Counter[str], deque[int]], (Counter(["Tea"]), deque([1]))),
    "set of models": model(frozenset[Money], frozenset([Money(PRICE), Money(Decimal(2))])),
    "typed dict": model(Address, {"city": "Oslo"}),
    "named tuple": model(Point, Point(1, 2)),
    "addresses": model(tuple[HttpUrl, IPv4Address, PurePosixPath], ("https://example.com", "192.0.2.1", "/a/b")),
    "constrained text": model(Annotated[str, StringConstraints(strip_whitespace=True, to_upper=True)], " eur "),
    "binary": model(Binary, b"\0\xff"),
    "own serializer": model(Joined, ["a", "b"]),
    "free JSON": model(dict[str, Any], {"Any": [1, None, {"Deep": True}]}),
    "codec by hand": (Codec(lambda t: {"tenths": t.tenths}, lambda v: Temperature(v["tenths"])), Temperature(215)),
    "codec with asdict": (Codec(asdict, lambda v: Basket(v["cents"])), Basket([1, 2])),
    "codec of a library": adapted(list[Money], [Money(PRICE)]),
}


def event_of(value):
    return given(New("s", "Seen", json.dumps(value).encode()))[0]


def records_in(value):
    if isinstance(value, dict) and all(key[0].islower() for key in value):
        yield value
    if isinstance(value, dict | list):
        for part in value.values() if isinstance(value, dict) else value:
            yield from records_in(part)


@pytest.mark.parametrize("name", CORPUS)
def test_a_type_needs_no_option(name, caplog):
    kind, data = CORPUS[name]
    seen = EventType("Seen", kind)
    (e,) = given(seen.new("s", data))
    assert seen.read(e) == data
    for each in records_in(e.data):  # as another language may write it
        fields = [*reversed(each.items()), ("added", None)]
        each.clear()
        each.update(fields)
    assert seen.read(event_of(e.data)) == data
    assert not caplog.text


@pytest.mark.parametrize("name", CORPUS)
def test_an_unknown_field_is_refused_at_each_depth(name):
    kind, data = CORPUS[name]
    seen, chance = EventType("Seen", kind), random.Random(name)
    value = seen.new("s", data).data
    records = list(records_in(value))
    assert records
    for each in records:
        each["added"] = chance.choice([0, "", False, [], {}, 5, "text", {"inner": 1}])
        with pytest.raises(Unreadable, match="has the field added,"):
            seen.read(event_of(value))
        marked = given(New("s", "Seen", value, metadata={"$skippable": ["added"]}))[0]
        assert seen.read(marked) == EventType("Seen", kind, unread="*").read(event_of(value)) == data
        del each["added"]

"""The checks of event types find a stored value that becomes a default, and refuse no correct program."""

import json
import pickle
import re
from contextlib import nullcontext
from dataclasses import asdict, dataclass, make_dataclass
from datetime import datetime
from decimal import Decimal
from functools import partial
from typing import Annotated
from uuid import UUID, uuid4

import pydantic.dataclasses
import pytest
from pydantic import (
    AliasGenerator,
    BaseModel,
    BeforeValidator,
    ConfigDict,
    Field,
    SecretStr,
    WrapValidator,
    computed_field,
    create_model,
)
from pydantic.alias_generators import to_camel

from sierradb import Codec, EventType, New, Unreadable, _difference
from sierradb.testing import given


def stored(data):
    return given(New("s", "Issued", data))[0]


def dropped(event_type, data):
    """The field that makes an event unreadable, or None."""
    try:
        event_type.read(stored(data))
    except Unreadable as refusal:
        return re.search(r"has the field (\S+),", str(refusal))[1]
    return None


def calls_of(monkeypatch, owner, name):
    calls, function = [], getattr(owner, name)
    monkeypatch.setattr(owner, name, lambda *arguments: calls.append(None) or function(*arguments))
    return calls


def readers(hint, default):
    """Each writes the field as creditCents, and reads it by another name."""
    with_field = create_model("Invoice", credit_cents=(hint, Field(default, serialization_alias="creditCents")))
    config = ConfigDict(alias_generator=AliasGenerator(serialization_alias=to_camel))
    with_generator = create_model("Invoice", __config__=config, credit_cents=(hint, default))
    by_hand = Codec(lambda credit: {"creditCents": credit}, lambda value: value.get("credit_cents", default))
    return {"field": with_field, "generator": with_generator, "by hand": by_hand}


@pytest.mark.parametrize("form", ["field", "generator", "by hand"])
@pytest.mark.parametrize("is_nested", [False, True])
@pytest.mark.parametrize(
    ("hint", "default", "value"),
    [
        (int, 0, 500),
        (int, 1, 0),
        (bool, True, False),
        (str, "EUR", "USD"),
        (int | None, None, 500),
        (tuple[str, ...], ("a", "b"), ["a"]),
    ],
)
def test_a_stored_value_does_not_become_its_default(form, is_nested, hint, default, value):
    kind = readers(hint, default)[form]
    if is_nested and form == "by hand":
        part = kind
        kind = Codec(lambda all_: {"all": [*map(part.encode, all_)]}, lambda v: [*map(part.decode, v["all"])])
    elif is_nested:
        kind = create_model("All", all=(list[kind], ...))
    data = {"all": [{"creditCents": value}]} if is_nested else {"creditCents": value}
    assert dropped(EventType("Issued", kind), data) == "creditCents"


def test_a_dataclass_of_pydantic_reads_a_field_with_an_alias():
    @pydantic.dataclasses.dataclass(kw_only=True)
    class Credit:
        credit_cents: int = Field(0, alias="creditCents")

    assert EventType("Issued", Credit, camel_case=True).read(stored({"creditCents": 500})).credit_cents == 500


class Customer(BaseModel):
    id: int


class Invoice(BaseModel, alias_generator=to_camel, validate_by_name=True):
    id: int
    seller: Customer
    net_price: Decimal = Decimal(0)
    at: datetime
    currency: str = "EUR"

    @computed_field
    def number(self) -> str:
        return f"invoice-{self.id}"


@pytest.mark.parametrize("own", [False, True])
def test_a_correct_reader_takes_the_spelling_of_another_language(own):
    codec = Codec(lambda m: m.model_dump(mode="json"), lambda v: Invoice.model_validate_json(json.dumps(v)))
    issued = EventType("Issued", codec if own else Invoice)
    data = {"id": 1, "seller": {"id": 1}, "netPrice": "0", "at": "2026-03-01T10:00:00.000+00:00", "currency": "EUR"}
    assert dropped(issued, data | {"number": "invoice-1"}) is None
    assert dropped(issued, data | {"fee": 0}) == "fee"


class Line(BaseModel, alias_generator=to_camel, validate_by_name=True):
    net_cents: int

    @computed_field
    def gross_cents(self) -> int:
        return self.net_cents * 2


Order = create_model("Order", lines=(list[Line], Field(validation_alias="items")))


@pytest.mark.parametrize("line", [{"net_cents": 100, "gross_cents": 119}, {"netCents": 100, "grossCents": 119}])
@pytest.mark.parametrize("name", ["lines", "items"])
def test_a_computed_field_may_have_another_value_and_hides_no_other_field(name, line):
    issued = EventType("Issued", Order)
    assert issued.read(stored({name: [line]})).lines[0].gross_cents == 200
    assert dropped(issued, {name: [line | {"fee": 5}]}) == "fee"
    assert dropped(issued, {name: [line], "grossCents": 200}) == "grossCents"


def test_a_former_name_beside_the_present_one_is_not_read():
    assert dropped(EventType("Issued", Order), {"lines": [{"netCents": 1}], "items": []}) == "lines"


def test_an_unread_name_hides_no_field_of_a_part_that_is_read():
    order = create_model("Order", lines=(list[Customer], ...), seller=(Customer, ...))
    issued = EventType("Issued", order, unread=["seller"])
    data = {"lines": [{"id": 1, "seller": {"id": 2}}], "seller": {"id": 1}}
    assert dropped(issued, data) is None
    assert dropped(issued, data | {"seller": {"id": 1, "fee": 5}}) == "fee"


def test_each_event_is_checked_although_its_shape_is_known():
    def upcast(old):
        return Price(old["currency"] if old["is_foreign"] else "EUR")

    issued = EventType("Issued", Price, schema=2, upcasters={1: upcast})
    for _ in range(300):
        assert dropped(issued, {"is_foreign": True, "currency": "USD"}) is None
    assert dropped(issued, {"is_foreign": False, "currency": "USD"}) == "currency"


def test_a_model_that_can_not_be_encoded_is_still_read(caplog):
    class Booking(BaseModel, arbitrary_types_allowed=True):
        seat: Annotated[Seat, BeforeValidator(lambda number: Seat(number))]

    assert EventType("Issued", Booking).read(stored({"seat": 7})).seat.number == 7
    assert not caplog.text


@dataclass
class Price:
    currency: str = "EUR"

    def __post_init__(self):
        self.currency = self.currency.upper()


def test_a_value_that_is_converted_to_the_default_is_not_lost(caplog):
    assert EventType("Issued", Price).read(stored({"currency": "eur"})) == Price()
    assert not caplog.text


def or_none(value, parse):
    try:
        return parse(value)
    except Exception:
        return None


@pytest.mark.parametrize(
    ("kind", "value"),
    [
        (Codec(lambda flag: {"x": flag}, lambda v: v.get("x") in (True, "true")), "false"),
        (Codec(lambda at: {"x": at}, lambda v: or_none(v.get("x"), datetime.fromisoformat)), ""),
        (Codec(lambda colour: {"x": colour}, lambda v: "red" if v.get("x") == "red" else None), "mauve"),
        (create_model("Lenient", x=(Annotated[datetime | None, WrapValidator(or_none)], None)), ""),
    ],
)
def test_a_lenient_decoder_has_read_its_field(kind, value):
    assert dropped(EventType("Issued", kind), {"x": value, "fee": 5}) == "fee"


def only_plain(value):
    if type(value) is not dict:
        raise TypeError("the value is no plain dict")
    return value["n"]


def only_known(value):
    return {key: part for key, part in value.items() if key == "n"}["n"]


@pytest.mark.parametrize("decode", [only_plain, only_known, lambda v: (lambda n, **_: n)(**v)])
@pytest.mark.parametrize("fee", [0, 5])
def test_an_unknown_field_is_found_however_a_decoder_gets_its_fields(decode, fee):
    issued = EventType("Issued", Codec(lambda n: {"count": n}, decode))
    assert (dropped(issued, {"n": 1}), dropped(issued, {"n": 1, "fee": fee})) == (None, "fee")


class Closed(BaseModel, extra="forbid"):
    sku: str


class ClosedOrder(BaseModel, extra="forbid"):
    lines: list[Closed]
    note: str = ""


@dataclass
class Item:
    sku: str
    count: int = 1


@dataclass
class Cart:
    lines: list[Item]
    note: str = ""


def cart_of(value):
    return Cart(**value | {"lines": [Item(**line) for line in value["lines"]]})


@pytest.mark.parametrize(
    "declare",
    [
        partial(EventType, "Issued", ClosedOrder),
        partial(EventType, "Issued", Codec(asdict, cart_of)),
        partial(EventType, "Issued", Cart, schema=2, upcasters={1: cart_of}),
    ],
)
def test_code_that_refuses_unknown_fields_passes_over_skippable_ones(declare):
    data = {"note": "kept", "by": "ann", "fax": None, "lines": [{"sku": "a", "note": "new"}, {"sku": "b", "note": ""}]}
    (marked,) = given(New("s", "Issued", data, metadata={"$skippable": ["by", "note"]}))
    for read in declare().read(marked), *(declare(unread=names).read(stored(data)) for names in (["by", "note"], "*")):
        assert (read.note, [line.sku for line in read.lines]) == ("kept", ["a", "b"])
    assert dropped(declare(unread=["note"]), data) == "by"
    with pytest.raises(Unreadable):
        declare(unread="*").read(stored(data | {"lines": [{"note": "new"}]}))


@dataclass
class Gift:
    gift_note: str = ""


class Parcel(BaseModel, alias_generator=to_camel):
    gifts: list[Gift] = []


@pytest.mark.parametrize(("data", "options"), [(Gift(), {"camel_case": True}), (Parcel(), {})])
def test_skippable_refuses_a_name_that_is_not_the_stored_one(data, options):
    with pytest.raises(TypeError, match='gift_note as "giftNote": list that name in skippable'):
        EventType("Sent", type(data), skippable=["gift_note"], **options).new("s", data)
    assert EventType("Sent", type(data), skippable=["giftNote"], **options).new("s", data).skippable == ("giftNote",)


class Contact(BaseModel):
    name: str | None = None
    phone: str | None = None


class Contacts(BaseModel):
    all: list[Contact] = []
    note: str = ""


@pytest.mark.parametrize("options", [{}, {"schema": 2, "upcasters": {1: Contacts.model_validate}}])
def test_a_field_that_is_not_stored_is_read_as_unset(options):
    value = {"all": [{"name": "Ann"}, {"phone": None}]}
    assert EventType("Issued", Contacts, **options).read(stored(value)).model_dump(exclude_unset=True) == value


def test_a_field_that_the_code_looks_up_is_not_withheld_from_it():
    upcasters = {1: lambda old: Item(**old, count=old.get("pieces", 1))}
    with pytest.raises(Unreadable, match="correct the upcaster"):
        EventType("Issued", Item, schema=2, upcasters=upcasters, unread="*").read(stored({"sku": "a", "pieces": 5}))


def test_each_new_event_is_compared_with_its_copy():
    rounded = EventType("Issued", Codec(lambda grams: {"grams": round(grams)}, lambda v: v.pop("grams")))
    for _ in range(300):
        assert rounded.new("s", 2.0).data == {"grams": 2}
    with pytest.raises(TypeError, match="data does not come back"):
        rounded.new("s", 2.25)


@dataclass
class Login:
    user: str
    token: str = ""


def with_attribute():
    data = make_dataclass("Login", [("user", str)])("ann")
    data.token = "secret"
    return type(data), data


def with_field(*token):
    model = create_model("Login", user=(str, ...), token=token)
    return model, model(user="ann", token="secret")


@pytest.mark.parametrize(
    ("kind", "data"),
    [
        with_attribute(),
        with_field(str, Field("", exclude=True)),
        with_field(SecretStr, ...),
        (Codec(lambda d: {"user": d.user}, lambda v: Login(v["user"])), Login("ann", "secret")),
        (Codec(lambda d: [{"user": d[0]["user"]}], list), [{"user": "ann", "token": "secret"}]),
    ],
)
def test_an_omission_must_be_declared(kind, data):
    for others in [], ["user"]:
        with pytest.raises(TypeError, match=r"does not come back .*unstored"):
            EventType("Issued", kind, unstored=others).new("s", data)
    issued = EventType("Issued", kind, unstored=["token"])
    (e,) = given(issued.new("s", data))
    assert b"ann" in e.payload and b"secret" not in e.payload and issued.read(e)


@dataclass
class Ticket:
    id: UUID | None = None

    def __post_init__(self):
        self.id = self.id or uuid4()


@pytest.mark.parametrize("data", [{}, {"id": None}])
def test_a_class_must_not_generate_a_field_that_an_event_lacks(data):
    with pytest.raises(Unreadable, match="id gets a new value at each read"):
        EventType("Issued", Ticket).read(stored(data))


def test_a_new_event_shares_nothing_with_its_caller():
    issued, seats, metadata = EventType("Issued", Codec(lambda v: v, lambda v: v)), [1], {"by": ["ann"]}
    new = issued.new("s", seats, metadata=metadata)
    seats.clear()
    metadata["by"].clear()
    assert (new.data, new.metadata) == ([1], {"by": ["ann"]})
    assert pickle.loads(pickle.dumps(new)) == new


class Seat:
    """It is equal only to itself."""

    def __init__(self, number, note=""):
        self.number, self.note = number, note


@pytest.mark.parametrize("note", ["", "lost"])
def test_a_set_is_compared_whole_and_in_linear_time(note, monkeypatch):
    steps = calls_of(monkeypatch, _difference, "_find")
    seats = EventType("Issued", Codec(lambda all_: [seat.number for seat in all_], lambda v: set(map(Seat, v))))
    with pytest.raises(TypeError, match=r"data\[\] does not come back") if note else nullcontext():
        seats.new("s", {Seat(n, note if n == 500 else "") for n in range(1000)})
    assert len(steps) < 20 * 1000


@pytest.mark.parametrize("name", ["seats", "renamed"])
def test_a_large_map_is_read_again_only_once(name):
    reads = []

    def decode(value):
        reads.append(None)
        return {name: {seat: guest.upper() for seat, guest in value["seats"].items()}}

    EventType("Issued", Codec(dict, decode)).read(stored({"seats": {f"seat{n}": "ann" for n in range(5000)}}))
    assert len(reads) == 2


def test_no_check_fails_for_deep_json_that_comes_back():
    nested = EventType("Issued", Codec(dict, dict))
    assert list(nested.read(stored(b'{"a":' * 800 + b"1" + b"}" * 800))) == ["a"]

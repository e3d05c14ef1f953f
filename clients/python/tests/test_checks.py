"""The checks of event types find a stored value that becomes a default, and cost a correct program little."""

import json
import re
from dataclasses import dataclass, make_dataclass
from datetime import datetime
from decimal import Decimal
from typing import Annotated

import pydantic.dataclasses
import pytest
from pydantic import (
    AliasGenerator,
    BaseModel,
    BeforeValidator,
    ConfigDict,
    Field,
    WrapValidator,
    computed_field,
    create_model,
)
from pydantic.alias_generators import to_camel

from sierradb import Codec, EventType, New, _difference, _event_types
from sierradb.testing import given


def stored(data):
    return given(New("s", "Issued", data))[0]


def dropped(caplog):
    return [re.search(r"has the field (\S+),", text)[1] for text in caplog.messages]


def calls_of(monkeypatch, owner, name):
    calls, function = [], getattr(owner, name)
    monkeypatch.setattr(owner, name, lambda *arguments: calls.append(None) or function(*arguments))
    return calls


def readers(hint, default):
    """Each writes the field as creditCents, and reads it by another name."""
    with_field = create_model("Invoice", credit_cents=(hint, Field(default, serialization_alias="creditCents")))
    config = ConfigDict(alias_generator=AliasGenerator(serialization_alias=to_camel))
    with_generator = create_model("Invoice", __config__=config, credit_cents=(hint, default))
    # An alias_generator would not do: pydantic 2.11 leaves it out of the signature, so the client reads the value.
    aliased = Field(default, alias="creditCents")
    plain = type("Invoice", (), {"__annotations__": {"credit_cents": hint}, "credit_cents": aliased})
    as_dataclass = pydantic.dataclasses.dataclass(plain)
    by_hand = Codec(lambda credit: {"creditCents": credit}, lambda value: value.get("credit_cents", default))
    return {
        "field": (with_field, {}),
        "generator": (with_generator, {}),
        "dataclass": (as_dataclass, {"camel_case": True}),
        "by hand": (by_hand, {}),
    }


@pytest.mark.parametrize("form", ["field", "generator", "dataclass", "by hand"])
@pytest.mark.parametrize("is_nested", [False, True])
@pytest.mark.parametrize("before", [0, 300])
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
def test_a_stored_value_does_not_become_its_default_in_silence(form, is_nested, before, hint, default, value, caplog):
    kind, options = readers(hint, default)[form]
    if is_nested and form == "by hand":
        part = kind
        kind = Codec(lambda all_: {"all": [*map(part.encode, all_)]}, lambda v: [*map(part.decode, v["all"])])
    elif is_nested:
        kind = make_dataclass("All", [("all", list[kind])]) if options else create_model("All", all=(list[kind], ...))
    issued = EventType("Issued", kind, **options)

    def read(credit):
        issued.read(stored({"all": [{"creditCents": credit}]} if is_nested else {"creditCents": credit}))

    for _ in range(before):
        read(default)
    assert not caplog.text
    read(value)
    assert dropped(caplog) == ["creditCents"]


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
def test_a_correct_reader_gets_no_warning_and_few_checks(own, caplog, monkeypatch):
    codec = Codec(lambda m: m.model_dump(mode="json"), lambda v: Invoice.model_validate_json(json.dumps(v)))
    issued = EventType("Issued", codec if own else Invoice)
    checks = calls_of(monkeypatch, issued, "_check")
    data = {"seller": {"id": 1}, "netPrice": "0", "at": "2026-03-01T10:00:00.000+00:00", "currency": "EUR"}
    for n in range(200):
        issued.read(stored(data | {"id": n, "number": f"invoice-{n}"}))
    assert not caplog.text
    assert len(checks) <= 3
    issued.read(stored(data | {"id": 1, "fee": 0}))
    assert dropped(caplog) == ["fee"]


class Line(BaseModel, alias_generator=to_camel, validate_by_name=True):
    net_cents: int

    @computed_field
    def gross_cents(self) -> int:
        return self.net_cents * 2


@pytest.mark.parametrize("own", [False, True])
def test_a_computed_field_may_have_another_value_than_the_stored_one(own, caplog):
    order = create_model("Order", lines=(list[Line], ...))
    issued = EventType("Issued", Codec(lambda m: m.model_dump(mode="json"), order.model_validate) if own else order)
    line = {"net_cents": 100, "gross_cents": 119} if own else {"netCents": 100, "grossCents": 119}
    assert issued.read(stored({"lines": [line]})).lines[0].gross_cents == 200
    assert not caplog.text
    issued.read(stored({"lines": [line | {"fee": 5}]}))
    assert dropped(caplog) == ["fee"]


@pytest.mark.parametrize("wraps", [False, True])
def test_a_computed_field_does_not_hide_a_new_field_of_its_name(wraps, caplog):
    order = create_model("Order", lines=(list[Line], ...))
    wrapping = Codec(lambda m: {"v": m.model_dump(by_alias=True)}, lambda v: order.model_validate(v["v"]))

    def read(data):
        EventType("Issued", wrapping if wraps else order).read(stored({"v": data} if wraps else data))

    read({"lines": [{"netCents": 100, "grossCents": 119}]})
    assert not caplog.text
    read({"lines": [{"netCents": 100, "grossCents": 200}], "grossCents": 200})
    assert dropped(caplog) == ["grossCents"]


def test_a_computed_field_may_be_stored_below_a_former_name(caplog):
    order = create_model("Order", lines=(list[Line], Field(validation_alias="items")))
    EventType("Issued", order).read(stored({"items": [{"netCents": 100, "grossCents": 200, "fee": 5}]}))
    assert dropped(caplog) == ["fee"]


def test_a_field_that_needs_no_warning_hides_no_other_field(caplog):
    order = create_model("Order", __base__=Line, lines=(list[Customer], ...), seller=(Customer, ...))
    issued = EventType("Issued", order, unread=["seller"])
    data = {"netCents": 100, "grossCents": 119, "lines": [{"id": 1, "seller": {"id": 2}}], "seller": {"id": 1}}
    issued.read(stored(data))
    assert not caplog.text
    issued.read(stored(data | {"lines": [{"id": 1, "grossCents": 119}], "seller": {"id": 1, "fee": 5}}))
    assert sorted(dropped(caplog)) == ["fee", "grossCents"]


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
def test_a_lenient_decoder_gets_no_warning_for_a_field_that_it_reads(kind, value, caplog):
    EventType("Issued", kind).read(stored({"x": value, "fee": 5}))
    assert dropped(caplog) == ["fee"]


def with_plain_keys(value):
    if any(type(key) is not str for key in value):
        raise TypeError("a key is no str")
    return value["n"]


@pytest.mark.parametrize("decode", [with_plain_keys, lambda v: [v.pop("fee", 0), v["n"]][1]])
def test_an_unknown_field_gets_a_warning_whatever_a_decoder_does_with_its_key(decode, caplog):
    issued = EventType("Issued", Codec(lambda n: {"n": n}, decode))
    for fee in 0, 5:
        issued.read(stored({"n": 1, "fee": fee}))
    assert dropped(caplog) == ["fee"]


def test_an_upcaster_that_removes_a_field_gets_a_warning(caplog):
    def upcast(old):
        old.pop("fee", None)
        return Price(**old)

    EventType("Issued", Price, schema=2, upcasters={1: upcast}).read(stored({"currency": "USD", "fee": 5}))
    assert dropped(caplog) == ["fee"]


@dataclass
class Stock:
    counts: dict[str, int]

    def __post_init__(self):
        assert self.counts


@pytest.mark.parametrize("schema", [1, 2])
def test_the_keys_of_a_dict_do_not_slow_down_all_reads(schema, monkeypatch):
    counted = EventType("Issued", Stock, schema=schema, upcasters={3 - schema: lambda old: Stock(old["counts"])})
    checks = calls_of(monkeypatch, counted, "_check")
    for n in range(600):
        assert counted.read(stored({"counts": {f"item{n}": 1}})).counts == {f"item{n}": 1}
    assert len(checks) == 102


@pytest.mark.parametrize("visit", [{"at": "2026-03-01T10:00:00.000Z"}, {"at": "2026-03-01T10:00:00Z", "note": "x"}])
def test_the_keys_of_a_dict_do_not_hide_a_new_field(visit, caplog):
    visits = dict[str, create_model("Visit", at=(datetime, ...))]
    issued = EventType("Issued", create_model("Shop", visits=(visits, ...), seller=(Customer, ...)), unread=["note"])
    for n in range(300):
        issued.read(stored({"visits": {f"guest{n}": visit}, "seller": {"id": 1}}))
    issued.read(stored({"visits": {}, "seller": {"id": 1, "fee": 5}}))
    assert dropped(caplog) == ["fee"]


@pytest.mark.parametrize("shapes", [1, 150])
def test_an_upcaster_is_checked_for_each_new_shape_only(shapes, caplog, monkeypatch):
    issued = EventType("Issued", Codec(int, int), schema=2, upcasters={1: lambda v: v["n"]}, unread=["seen"])
    walks = calls_of(monkeypatch, _event_types, "fields_of")
    for n in range(150):
        issued.read(stored({"n": n, "seen": {f"guest{n % shapes}": 1}}))
    assert len(walks) == shapes
    issued.read(stored({"n": 1, "fee": 5}))
    assert dropped(caplog) == ["fee"]


def test_the_parts_of_a_field_that_an_upcaster_drops_are_visited_only_once(monkeypatch):
    issued = EventType("Issued", Codec(int, int), schema=2, upcasters={1: lambda v: v["n"]}, unread=["seen"])
    issued.read(stored({"n": 1, "seen": {"ann": 1}}))
    walks, walk = [], _event_types.fields_of
    monkeypatch.setattr(_event_types, "fields_of", lambda *arguments: walks.append(walk(*arguments)) or walks[-1])
    issued.read(stored({"n": 1, "seen": {"bob": 1}}))
    assert [list(fields) for fields in walks] == [[(), ("n",)]]


def test_a_warning_looks_at_a_sample_and_a_refusal_at_each_event(caplog, monkeypatch):
    comparisons = calls_of(monkeypatch, _event_types, "difference")
    rounded = EventType("Issued", Codec(round, float))
    for n in range(512):
        assert rounded.new("s", 2.25 if n > 256 else 2.0).data == 2
    assert (len(comparisons), caplog.text) == (101, "")
    assert rounded.new("s", 2.25).data == 2
    assert "data does not come back" in caplog.text

    model = create_model("Hidden", note=(str, Field("", exclude=True)))
    hidden = EventType("Issued", model)
    for _ in range(200):
        hidden.new("s", model())
    with pytest.raises(TypeError, match=r"data\.note does not come back"):
        hidden.new("s", model(note="secret"))


class Seat:
    """It is equal only to itself."""

    def __init__(self, number, note=""):
        self.number, self.note = number, note


@pytest.mark.parametrize("note", ["", "lost"])
def test_a_set_is_compared_in_linear_time(note, caplog, monkeypatch):
    steps = calls_of(monkeypatch, _difference, "_find")
    seats = EventType("Issued", Codec(lambda all_: [seat.number for seat in all_], lambda v: set(map(Seat, v))))
    seats.new("s", {Seat(n, note) for n in range(1000)})
    assert len(steps) < 20 * 1000
    assert ("data[] does not come back" in caplog.text) == bool(note)


def test_a_large_event_is_read_again_only_a_few_times():
    reads = []
    names = Codec(dict, lambda value: reads.append(None) or {key: name.upper() for key, name in value.items()})
    EventType("Issued", names).read(stored({f"seat{n}": "ann" for n in range(5000)}))
    assert len(reads) < 100


def test_no_check_fails_for_deep_json():
    nested = EventType("Issued", Codec(len, len))
    assert nested.read(stored(b'{"a":' * 800 + b"1" + b"}" * 800)) == 1

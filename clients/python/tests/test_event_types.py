"""Event types without a server: the shared cases of clients/cases/event-types.json, and what only Python has."""

import json
import re
import traceback
from dataclasses import asdict, dataclass, field, replace
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from enum import Enum
from pathlib import Path
from typing import Literal, NewType
from uuid import UUID
from zoneinfo import ZoneInfo

import pytest
from mypy import api
from pydantic import create_model

from sierradb import (
    Codec,
    EventType,
    Evolver,
    Forgotten,
    New,
    SierraError,
    Unreadable,
    Worker,
    batched,
    ignore,
    ignore_others,
    on,
    projection,
)
from sierradb.testing import given

CASES = json.loads((Path(__file__).parents[2] / "cases" / "event-types.json").read_text("utf-8"))
EPOCH, MILLISECOND = datetime(1970, 1, 1, tzinfo=UTC), timedelta(milliseconds=1)


def record(**hints):
    return dataclass(type("Record", (), {"__annotations__": hints}))


Payment, Note, Timing = record(cents=int), record(note=str | None), record(at=datetime)
Bill, Price, Count, Member = record(lines=list[Payment]), record(amount=Decimal), record(count=int), record(id=UUID)
UPCASTERS = {1: lambda old: Payment(old["euros"] * 100), 3: lambda later: Payment(later["mills"] // 10)}
Paid = EventType("Paid", Payment, schema=2, upcasters=UPCASTERS)
Noted = EventType("Noted", Note)
Tip = record(cents=int, tip=int, fee=int)
# Each type, its data from a text, and the text of its data.
TYPES = {
    "Paid": (Paid, lambda t: Payment(int(t)), lambda d: str(d.cents)),
    "Noted": (Noted, lambda t: Note(None if t == "none" else t), lambda d: "none" if d.note is None else d.note),
    "Remarked": (EventType("Remarked", Note, skippable=["note"]), Note, lambda d: d.note),
    "Tipped": (
        EventType("Tipped", Tip, schema=2, skippable=["tip", "fee"]),
        lambda t: Tip(*map(int, t.split("+"))),
        lambda d: f"{d.cents}+{d.tip}+{d.fee}",
    ),
    "Billed": (
        EventType("Billed", Bill),
        lambda t: Bill([Payment(int(cents)) for cents in t.split("+") if cents]),
        lambda d: "+".join(str(line.cents) for line in d.lines),
    ),
    "Timed": (
        EventType("Timed", Timing),
        lambda t: Timing(EPOCH + int(t) * MILLISECOND),
        lambda d: str((d.at - EPOCH) // MILLISECOND),
    ),
    "Priced": (EventType("Priced", Price), lambda t: Price(Decimal(t)), lambda d: str(d.amount)),
    "Counted": (EventType("Counted", Count), lambda t: Count(int(t)), lambda d: str(d.count)),
    "Joined": (
        EventType("Joined", Member, tags=lambda d: [f"member:{d.id}"]),
        lambda t: Member(UUID(t)),
        lambda d: str(d.id),
    ),
}


def cases(section):
    return pytest.mark.parametrize("case", CASES[section], ids=lambda case: case.get("name"))


def stored(name, case):
    return given(New("s", name, case["payload"].encode(), metadata=case.get("metadata", "").encode()))[0]


def outcome(read):
    try:
        return read()
    except Unreadable as e:
        assert e.code == "UNREADABLE" and "secret" not in str(e)
        return "unreadable"


@cases("read")
def test_read(case):
    event_type, _, text_of = TYPES[case["type"]]
    e = stored(case.get("event", case["type"]), case)
    assert outcome(lambda: text_of(event_type.read(e))) == case.get("gives", "unreadable")


Offer = record(lines=list[Payment], prices=dict[str, Payment], note=str | None)
Line = create_model("Line", cents=(int, ...))
OfferModel = create_model("Offer", lines=(list[Line], ...), prices=(dict[str, Line], ...), note=(str | None, None))


def offer_of(value):
    prices = {name: Payment(price["cents"]) for name, price in value["prices"].items()}
    return Offer([Payment(line["cents"]) for line in value["lines"]], prices, value.get("note"))


OFFERS = {
    "dataclass": (Offer, {}),
    "model": (OfferModel, {}),
    "own codec": (Codec(asdict, offer_of), {}),
    "codec of a library": (Codec(OfferModel.model_dump, OfferModel.model_validate), {}),
    "upcaster": (Offer, {"schema": 2, "upcasters": {1: offer_of}}),
    "upcaster of a library": (OfferModel, {"schema": 2, "upcasters": {1: lambda old: OfferModel(**old)}}),
}


def unknown_field(event_type, e):
    """The field that makes an event unreadable, or None."""
    try:
        event_type.read(e)
    except Unreadable as refusal:
        assert "secret" not in str(refusal)
        return re.search(r"has the field (\S+),.*unread.*skippable", str(refusal))[1]
    return None


@cases("unknown")
@pytest.mark.parametrize("form", OFFERS)
def test_unknown(case, form, caplog):
    kind, options = OFFERS[form]
    offered = EventType("Offered", kind, unread=case.get("unread", ()), **options)
    offered.read(stored("Offered", {"payload": '{"lines":[{"cents":1}],"prices":{"secret":{"cents":2}}}'}))
    e = stored("Offered", case)
    assert [unknown_field(offered, e) for _ in range(2)] == [case.get("field")] * 2
    if "field" not in case and isinstance((e.metadata or {}).get("$skippable"), list):
        assert unknown_field(offered, stored("Offered", {"payload": case["payload"]}))
    assert not caplog.text


@pytest.mark.parametrize(
    ("upcast", "drops"),
    [
        (lambda old: {"cents": old["cents"], "fee": 0}, True),
        (lambda old: old | {"fee": 0}, True),
        (lambda old: {"fee": 0} | old, False),
        (lambda old: {"cents": old["cents"] * 100, "fee": old.get("fee", 0) * 100}, False),
        (lambda old: {"cents": old.pop("cents"), "is_high": old.get("fee") == 99}, False),
    ],
)
def test_an_upcaster_that_drops_a_field_is_refused(upcast, drops):
    paid = EventType("Paid", Codec(dict, dict), schema=2, upcasters={1: upcast})
    events = [stored("Paid", {"payload": json.dumps({"cents": 100, "fee": fee})}) for fee in (0, 10)]
    assert [unknown_field(paid, e) for e in events] == [None, "fee" if drops else None]


@pytest.mark.parametrize(
    ("decode", "dropped"),
    [
        (lambda v: v | {"lines": v["lines"][::-1]}, None),
        (lambda v: {"lines": v["lines"], "charge": v["fee"]}, None),
        (lambda v: v | {"lines": [{key.upper(): n for key, n in line.items()} for line in v["lines"]]}, None),
        (lambda v: {"lines": v["lines"], "charge": 0}, "fee"),
    ],
    ids=["a set", "an alias", "keys in another form", "a new name without an alias"],
)
def test_a_field_that_a_codec_keeps_elsewhere_is_known(decode, dropped):
    split = EventType("Split", Codec(dict, decode))
    for fee in 0, 10:
        e = stored("Split", {"payload": json.dumps({"lines": [{"ann": 1}, {"bob": 2}], "fee": fee})})
        assert unknown_field(split, e) == dropped


def test_a_worker_needs_a_handler():
    with pytest.raises(TypeError, match="selects all events"):
        Worker(ignore(Noted))


@cases("new")
def test_new(case):
    event_type, data_of, text_of = TYPES[case["type"]]
    new = event_type.new("s", data_of(case["value"]))
    if "metadata" in case:
        new = replace(new, metadata=case["metadata"].encode())
    if case.get("refused"):
        with pytest.raises(SierraError, match=r"^INVALIDARG the metadata") as refusal:
            given(new)
        assert "secret" not in str(refusal.value)
        return
    (e,) = given(new)
    assert e.payload.decode() in case["payloads"]
    assert e.metadata == json.loads(case.get("stored", "null"))
    assert list(e.tags) == case.get("tags", [])
    for payload in case["payloads"]:
        assert text_of(event_type.read(replace(e, payload=payload.encode()))) == case["value"]


def cases_for(forgotten, seen):
    notice = {"on": [on(Forgotten, lambda *_: seen.append("forgotten"))], "ignore": [ignore(Forgotten)], "none": []}
    return [on(Paid, lambda _, e: seen.append(str(e.data.cents))), ignore(Noted), *notice[forgotten]]


@cases("readers")
@pytest.mark.parametrize("reader", ["evolver", "worker", "projection"])
def test_reader(case, reader):
    e, seen = stored(case["event"], case), []
    table = cases_for(case["forgotten"], seen)
    if case[reader] == "refused":
        with pytest.raises(TypeError, match=r"ignore\(Forgotten\)"):
            projection([], *table)
        return

    def read():
        if reader == "evolver":
            state = Evolver(*table)("state", e)
            assert seen or state == "state"
        elif reader == "worker":
            Worker(*table)(e)
        else:
            projection([], *table)["apply"](None, e)
        return seen[0] if seen else "skipped"

    assert outcome(read) == case[reader]


@cases("names")
def test_names(case):
    table = cases_for(case["forgotten"], [])
    assert Worker(*table).names == case["names"]
    assert (
        sorted(name for item in projection(["a-"], *table, ignore_others())["query"].items for name in item.names)
        == case["filter"]
    )


class Size(Enum):
    SMALL = "small"


Sku = NewType("Sku", str)


@dataclass(frozen=True, slots=True, kw_only=True)
class Order:
    size: Size
    sku: Sku
    paid: Literal["card", "cash"]
    day: date
    weight: float
    colors: frozenset[str]
    prices: dict[str, Decimal]
    steps: tuple[int, ...]
    notes: list[str] = field(default_factory=lambda: ["none"])


def test_further_field_types_come_back():
    ordered = EventType("Ordered", Order)
    written = {"size": "small", "sku": "tea", "paid": "card", "day": "2026-03-01", "weight": 2}
    written |= {"colors": ["blue", "red"], "prices": {"net": "1000"}, "steps": [2, 1]}
    order = ordered.read(given(New("s", "Ordered", written))[0])
    assert order == Order(
        size=Size.SMALL,
        sku=Sku("tea"),
        paid="card",
        day=date(2026, 3, 1),
        weight=2.0,
        colors=frozenset(["red", "blue"]),
        prices={"net": Decimal("1E+3")},
        steps=(2, 1),
    )
    assert ordered.new("s", order).data == {**written, "notes": ["none"]}


@pytest.mark.parametrize(
    ("hint", "value"),
    [
        (int, True),
        (int, 1e20),
        (float, float("nan")),
        (float, 2**60 + 1),
        (Decimal, 0.1),
        (Decimal, Decimal("NaN")),
        (datetime, datetime(2026, 1, 1)),
        (date, datetime(2026, 1, 1, tzinfo=UTC)),
        (UUID, "secret"),
        (list[str], "secret"),
        (list[str], None),
        (dict[str, int], {1: 1}),
        (Literal["card"], "secret"),
        (Payment, Count(1)),
    ],
)
def test_new_refuses_what_would_not_come_back(hint, value):
    kind = record(item=hint)
    with pytest.raises(TypeError, match="does not fit the event type Seen: item: ") as refused:
        EventType("Seen", kind).new("s", kind(value))
    assert "secret" not in str(refused.value)


@pytest.mark.parametrize("declare", [record, lambda value: create_model("Model", value=value)])
@pytest.mark.parametrize(
    ("hint", "form"), [(float, "#"), (list[float], "[1.5,#]"), (dict[str, float | None], '{"secret":#}')]
)
def test_a_read_rounds_no_whole_number_to_a_float(declare, hint, form):
    kind = EventType("Weighed", declare(value=hint))

    def read(number):
        return kind.read(given(New("s", "Weighed", f'{{"value":{form.replace("#", number)}}}'.encode()))[0])

    for number in "9007199254740993", "-4611686018427387905":
        with pytest.raises(Unreadable, match="a float would round the whole number") as error:
            read(number)
        assert "secret" not in str(error.value)
    for number in "9007199254740992", "4611686018427387904", "4611686018427388000", "0.12345678901234567890123":
        assert repr(float(number)) in repr(read(number))


def test_no_traceback_has_the_error_of_a_codec():
    counted, text = EventType("Counted", Codec(str, int)), "secret"
    with pytest.raises(TypeError) as refused:
        counted.new("s", text)
    with pytest.raises(Unreadable) as unread:
        counted.read(given(New("s", "Counted", text))[0])
    for error in refused.value, unread.value:
        assert text not in "".join(traceback.format_exception(error)) and text in str(error.codec_error)
        assert error.__context__ is None


@pytest.mark.parametrize("kind", [Payment, Note])
def test_new_refuses_none_as_the_whole_data(kind):
    with pytest.raises(TypeError, match="the data is None"):
        EventType("Seen", kind | None).new("s", None)


def test_the_repeated_hour_is_stored():
    at = datetime(2026, 10, 25, 2, 30, fold=1, tzinfo=ZoneInfo("Europe/Berlin"))
    assert TYPES["Timed"][0].new("s", Timing(at)).data == {"at": "2026-10-25T02:30:00+01:00"}


def test_the_schema_changes_no_other_metadata():
    metadata = b'{ "a\\"": {"schema": 1.10}, "sch\\u0065ma" : 2, "n": 1e400, "s": "\\"x\\": 1" }'
    (e,) = given(replace(Paid.new("s", Payment(5)), metadata=metadata))
    assert e.raw_metadata == b'{"a\\"": {"schema": 1.10},"n": 1e400,"s": "\\"x\\": 1","schema":2}'


@dataclass
class Tree:
    children: list["Tree"]


async def later(state, e):
    return state


@pytest.mark.parametrize(
    ("define", "error"),
    [
        (lambda: EventType("Seen", record(item=int | str)), "in Record needs a Codec"),
        (lambda: EventType("Seen", record(item=dict)), "needs a Codec"),
        (lambda: EventType("Seen", Tree), "needs a Codec"),
        (lambda: EventType(Payment, Payment), "needs a name"),
        (lambda: EventType("Paid", Payment, upcasters=UPCASTERS), "higher schema"),
        (lambda: EventType("Paid", Payment, schema="2"), "whole numbers"),
        (lambda: EventType("Paid", Payment, tags=["a"]), "function of the data"),
        (lambda: EventType("Paid", Payment, skippable="*"), "no wildcard"),
        (lambda: Evolver(ignore_others()), "only for a projection"),
        (lambda: on("Paid", print), "takes an event type"),
        (lambda: Evolver(on(Paid, print), ignore(Paid)), "two cases"),
        (lambda: Evolver(on(Paid, later)), "without having run"),
        (lambda: Worker([on(Paid, print)]), "results of on and ignore"),
        (lambda: projection(on(Paid, print), ignore(Forgotten)), "prefixes of its streams first"),
        (lambda: given([New("s", "Seen")]), "argument of its own"),
    ],
)
def test_wrong_definitions_fail_at_the_start(define, error):
    with pytest.raises(TypeError, match=error):
        define()


def test_mypy_refuses_the_typical_mistakes(tmp_path):
    report, errors, status = api.run(
        ["--strict", "--cache-dir", str(tmp_path), str(Path(__file__).with_name("mistakes.py"))]
    )
    assert status == 0, report + errors


def test_batched_keeps_a_replaced_handler_of_forgotten_streams():
    cases = projection([], on(Paid, lambda rows, e: rows.append("paid")), ignore(Forgotten))
    cases["on_forgotten"] = lambda rows, e: rows.append("forgotten")
    saved = []
    apply_batch = batched(cases, lambda *_: [], lambda _, rows, events: saved.extend(rows))["apply_batch"]
    [paid] = given(Paid.new("s", Payment(1)))
    apply_batch(None, [paid, replace(paid, name=Forgotten.name)])
    assert saved == ["paid", "forgotten"]

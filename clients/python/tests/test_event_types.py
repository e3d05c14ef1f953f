"""Event types without a server: the shared cases of clients/cases/event-types.json, and what only Python has."""

import json
import re
from dataclasses import dataclass, field, replace
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from enum import Enum
from pathlib import Path
from typing import Literal, NewType
from uuid import UUID
from zoneinfo import ZoneInfo

import pytest
from mypy import api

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
    on,
    projection,
)
from sierradb._codec import codec_of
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
# Each type, its data from a text, and the text of its data.
TYPES = {
    "Paid": (Paid, lambda t: Payment(int(t)), lambda d: str(d.cents)),
    "Noted": (Noted, lambda t: Note(None if t == "none" else t), lambda d: "none" if d.note is None else d.note),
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


@cases("unknown")
@pytest.mark.parametrize("form", ["dataclass", "own codec", "upcaster"])
def test_unknown(case, form, caplog):
    offer = record(lines=list[Payment], prices=dict[str, Payment], note=str | None)
    codec = codec_of(offer)
    later = {"schema": 2, "upcasters": {1: codec.decode}} if form == "upcaster" else {}
    offered = EventType("Offered", codec if form == "own codec" else offer, unread=case.get("unread", ()), **later)
    for payload in '{"lines":[{"cents":1}],"prices":{"secret":{"cents":2}}}', case["payload"], case["payload"]:
        offered.read(stored("Offered", {"payload": payload}))
    assert re.findall(r"has the field (\S+),", caplog.text) == case["warns"]
    assert "secret" not in caplog.text


@pytest.mark.parametrize(
    ("upcast", "warns"),
    [
        (lambda old: {"cents": old["cents"], "fee": 0}, True),
        (lambda old: old | {"fee": 0}, True),
        (lambda old: {"fee": 0} | old, False),
        (lambda old: {"cents": old["cents"] * 100, "fee": old.get("fee", 0) * 100}, False),
        (lambda old: {"cents": old.pop("cents"), "is_high": old.get("fee") == 99}, False),
    ],
)
def test_an_upcaster_that_drops_a_field_gets_a_warning(upcast, warns, caplog):
    paid = EventType("Paid", Codec(dict, dict), schema=2, upcasters={1: upcast})
    for fee in 0, 10:
        paid.read(stored("Paid", {"payload": json.dumps({"cents": 100, "fee": fee})}))
    assert re.findall(r"has the field (\S+),.*revisions.*rebuild", caplog.text) == ["fee"] * warns


@pytest.mark.parametrize(
    ("decode", "warns"),
    [
        (lambda v: v | {"lines": v["lines"][::-1]}, []),
        (lambda v: {"lines": v["lines"], "charge": v["fee"]}, []),
        (lambda v: v | {"lines": [{key.upper(): n for key, n in line.items()} for line in v["lines"]]}, []),
        (lambda v: {"lines": v["lines"], "charge": 0}, ["fee"]),
    ],
    ids=["a set", "an alias", "keys in another form", "a new name without an alias"],
)
def test_a_field_that_a_codec_keeps_elsewhere_is_known(decode, warns, caplog):
    split = EventType("Split", Codec(dict, decode))
    for fee in 0, 10:
        split.read(stored("Split", {"payload": json.dumps({"lines": [{"ann": 1}, {"bob": 2}], "fee": fee})}))
    assert re.findall(r"has the field (\S+),", caplog.text) == warns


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
        with pytest.raises(SierraError, match=r"^INVALIDARG .*JSON object"):
            given(new)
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
    assert sorted(name for item in projection(["a-"], *table)["query"].items for name in item.names) == case["filter"]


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


def test_errors_of_a_codec_stay_in_the_cause():
    counted = EventType("Counted", Codec(str, int))
    with pytest.raises(TypeError) as refused:
        counted.new("s", "secret")
    with pytest.raises(Unreadable) as unread:
        counted.read(given(New("s", "Counted", "secret"))[0])
    for error in refused.value, unread.value:
        assert "secret" not in str(error) and "secret" in str(error.__cause__)


@pytest.mark.parametrize("kind", [Payment, Note])
def test_new_refuses_none_as_the_whole_data(kind):
    with pytest.raises(TypeError, match="the data is None"):
        EventType("Seen", kind | None).new("s", None)


def test_the_repeated_hour_is_stored():
    at = datetime(2026, 10, 25, 2, 30, fold=1, tzinfo=ZoneInfo("Europe/Berlin"))
    assert TYPES["Timed"][0].new("s", Timing(at)).data == {"at": "2026-10-25T01:30:00Z"}


def test_the_schema_changes_no_other_metadata():
    metadata = b'{ "a\\"": {"schema": 1.10}, "sch\\u0065ma" : 7, "n": 1e400, "s": "\\"x\\": 1" }'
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

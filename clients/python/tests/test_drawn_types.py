"""Draws types, and a value of each. That value comes back equal, or is refused. Older events are read alike each time,
or are refused."""

import random
from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import dataclass, field, fields, is_dataclass, make_dataclass
from datetime import UTC, date, datetime, timedelta, timezone
from decimal import Decimal
from enum import Enum
from functools import cached_property
from itertools import count
from threading import Lock
from typing import Annotated, Any, Literal, NamedTuple
from uuid import UUID, uuid4
from zoneinfo import ZoneInfo

import pytest
from pydantic import BaseModel, Field, OnErrorOmit, PlainSerializer, SecretStr, create_model, model_validator
from pydantic.dataclasses import dataclass as pydantic_dataclass

from sierradb import Aggregate, Codec, EventType, IncompleteHistory, New, Unreadable
from sierradb.pydantic import Binary
from sierradb.testing import given

LATE = datetime(2026, 3, 31, 23, 30, tzinfo=timezone(timedelta(hours=-4)))


class Room(Enum):
    SINGLE = 1


class Drawn(NamedTuple):
    hint: Any
    value: Any
    is_sound: bool = True  # it has nothing that JSON would lose


LEAVES = [
    Drawn(int, 2**62 + 1),
    Drawn(str, "secret"),
    Drawn(float, 0.1),
    Drawn(bytes, b"secret"),
    Drawn(Decimal, Decimal("12.30")),
    Drawn(Room, Room.SINGLE),
    Drawn(UUID, UUID(int=7)),
    Drawn(date, date(2026, 3, 31)),
    Drawn(datetime, LATE),
    Drawn(datetime, datetime(2026, 10, 25, 2, 30, fold=1, tzinfo=ZoneInfo("Europe/Berlin"))),
    Drawn(frozenset[str], frozenset(["a", "secret"])),
]
MODEL_LEAVES = [
    Drawn(timedelta, timedelta(minutes=90)),
    Drawn(SecretStr, SecretStr("secret"), False),
    Drawn(Annotated[float, PlainSerializer(round)], 2.5, False),
    Drawn(Annotated[datetime, PlainSerializer(lambda at: at.astimezone(UTC))], LATE, False),
]


def draw(chance, draw_class, depth):
    if depth == 0 or chance.random() < 0.5:
        return chance.choice(LEAVES + MODEL_LEAVES * (draw_class is draw_model))
    hint, value, is_sound = draw_class(chance, depth - 1) if chance.random() < 0.6 else draw(chance, draw_class, 0)
    forms = [(hint, value), (hint | None, value), (list[hint], [value]), (dict[str, hint], {"secret": value})]
    return Drawn(*chance.choice(forms), is_sound)


def draw_model(chance, depth):
    a, b = draw(chance, draw_model, depth), draw(chance, draw_model, depth)
    marks = [{}, {}, {"alias": "bB"}, {"alias": "bB"}, {"serialization_alias": "bB"}, {"exclude": True}]
    mark = chance.choice(marks)
    base = create_model("Base", a=(a.hint, ...))
    model = create_model("Model", __base__=base, b_b=(b.hint | None, Field(None, **mark)))
    is_declared = chance.random() < 0.85  # or else a field has the base class
    value = model.model_construct(a=a.value, b_b=b.value)
    return Drawn(model if is_declared else base, value, a.is_sound and b.is_sound and is_declared and mark in marks[:4])


def draw_dataclass(chance, depth):
    a, b = draw(chance, draw_dataclass, depth), draw(chance, draw_dataclass, depth)
    options = {"eq": chance.random() < 0.7, "slots": chance.random() < 0.3}
    base = make_dataclass("Base", [("a", a.hint)], **options)
    adds_tax = chance.random() < 0.15
    code = {"__post_init__": lambda self: setattr(self, "cents", self.cents + 200)} if adds_tax else {}
    own = [("b_b", b.hint), ("cents", int, field(default=1000, compare=chance.random() < 0.5))]
    kind = make_dataclass("Record", own, bases=(base,), namespace=code, **options)
    is_declared = chance.random() < 0.85
    is_sound = a.is_sound and b.is_sound and is_declared and not adds_tax
    return Drawn(kind if is_declared else base, kind(a.value, b.value), is_sound)


def shown(value):
    """All that a value has, without the client's own comparison."""
    if isinstance(value, BaseModel):
        return shown(dict(value))
    if is_dataclass(value):
        return {f.name: shown(getattr(value, f.name)) for f in fields(value)}
    if isinstance(value, dict):
        return {key: shown(part) for key, part in value.items()}
    if isinstance(value, list):
        return list(map(shown, value))
    return value.isoformat() if isinstance(value, datetime) else value


def copied(model):
    """The line that the README of 0.9.0 has given."""
    return Codec(lambda m: m.model_dump(mode="json", warnings=False), model.model_validate)


FORMS = {
    "model": (draw_model, lambda kind: EventType("Drawn", kind), True),
    "copied line": (draw_model, lambda kind: EventType("Drawn", copied(kind)), False),
    "dataclass": (draw_dataclass, lambda kind: EventType("Drawn", kind, camel_case=True), True),
}


@pytest.mark.parametrize("form", FORMS)
def test_each_value_comes_back_or_is_refused(form, caplog):
    draw_class, declare, keeps_sound_values = FORMS[form]
    refusals = 0
    for seed in range(120):
        kind, value, is_sound = draw_class(random.Random(seed), 2)
        drawn = declare(kind)
        try:
            (e,) = given(drawn.new("s", value))
        except TypeError as refusal:
            assert "secret" not in str(refusal).replace("_secret_value", ""), seed
            assert not (is_sound and keeps_sound_values), seed
            refusals += 1
            continue
        assert shown(drawn.read(e)) == shown(value), seed
        if form == "copied line":
            assert shown(EventType("Drawn", kind).read(e)) == shown(value), seed
    assert 20 < refusals < 110
    assert not caplog.text


def stored(data):
    return given(New("s", "Paid", data))[0]


def paid(form, hint, **default):
    if form == "dataclass":
        return EventType("Paid", make_dataclass("Paid", [("cents", int), ("extra", hint, field(**default))]))
    model = create_model("Paid", cents=(int, ...), extra=(hint, Field(**default)))
    return EventType("Paid", model if form == "model" else copied(model))


def outcome(event_type, data, caplog):
    caplog.clear()
    try:
        for _ in range(2):
            event_type.read(stored(data))
    except Unreadable as e:
        assert "extra" in str(e) and "secret" not in str(e)
        with pytest.raises(Unreadable):
            event_type.read(stored(data))
        return "refused"
    return caplog.text or "read"


@pytest.mark.parametrize("form", ["dataclass", "model", "copied line"])
def test_a_default_must_not_vary(form, caplog):
    def read(hint, **default):
        return outcome(paid(form, hint, **default), {"cents": 5}, caplog)

    assert read(UUID, default_factory=uuid4) == "refused"
    ticks = count()
    assert read(datetime, default_factory=lambda: datetime.fromtimestamp(next(ticks), UTC)) == "refused"
    assert read(datetime, default_factory=lambda: datetime.now(UTC)) == "refused"
    assert outcome(paid(form, UUID, default_factory=uuid4), {"cents": 5, "extra": str(uuid4())}, caplog) == "read"
    assert read(date, default=date.today()) == "read"
    assert read(list[str], default_factory=lambda: ["none"]) == read(date, default=date(2020, 1, 1)) == "read"


@pytest.mark.parametrize(
    ("hint", "default", "data"), [(UUID, {"default_factory": uuid4}, {}), (datetime, {}, {"extra": "20260331"})]
)
def test_a_model_is_checked_although_pydantic_builds_it_at_its_first_use(hint, default, data, caplog):
    """So it does with a model that names a later class."""
    model = create_model("Paid", __config__={"defer_build": True}, extra=(hint, Field(**default)))
    assert outcome(EventType("Paid", model), data, caplog) == "refused"


@pytest.mark.parametrize("defer_build", [False, True])
def test_a_dataclass_of_pydantic_has_the_defaults_of_its_fields(defer_build, caplog):
    def read(hint, **default):
        namespace = {"__annotations__": {"cents": int, "extra": hint}, "extra": Field(**default)}
        kind = pydantic_dataclass(type("Paid", (), namespace), config={"defer_build": defer_build})
        return outcome(EventType("Paid", kind), {"cents": 5}, caplog)

    assert read(int, default=1, ge=0) == read(list[str], default_factory=list) == "read"
    assert read(int, ge=0) == read(UUID, default_factory=uuid4) == "refused"


class Setting(BaseModel, frozen=True):
    name: str
    value: int | str | date
    rank: int = 0


@pytest.mark.parametrize("kind", [set, frozenset])
def test_a_set_of_models_is_read_in_any_order(kind, caplog):
    settings = paid("model", kind[Setting])
    extra = [{"name": f"n{i // 2}", "value": [i, str(i), "2026-03-31"][i % 3]} for i in range(30)]
    extra[0]["rank"] = 0
    chance = random.Random(1)
    for _ in range(20):
        chance.shuffle(extra)
        assert len(settings.read(stored({"cents": 5, "extra": extra})).extra) == 30
    for fault, text in ({"rank": "7"}, "data.rank is stored with another type"), ({"fee": 1}, "has the field fee"):
        with pytest.raises(Unreadable, match=text):
            settings.read(stored({"cents": 5, "extra": [*extra, {"name": "last", "value": 1} | fault]}))
    times = paid("model", list[create_model("Time", extra=(datetime, ...))])
    assert outcome(times, {"cents": 5, "extra": [{"extra": "20260331"}]}, caplog) == "refused"


@pytest.mark.parametrize(
    ("hint", "value"), [(int, "7"), (list[OnErrorOmit[int]], [1, "x"]), (list[dict[str, int]], [{"ada": "7"}])]
)
def test_an_error_names_the_field_and_not_the_key_of_its_dict(hint, value):
    with pytest.raises(Unreadable, match=r"data\.extra "):
        paid("model", dict[str, hint]).read(stored({"cents": 5, "extra": {"ada": value}}))


def test_an_invalid_element_is_not_omitted(caplog):
    hint = list[OnErrorOmit[Literal["a"]]]
    assert outcome(paid("model", hint), {"cents": 5, "extra": ["a", None, "a"]}, caplog) == "read"
    for extra in ["a", "secret"], ["secret"]:
        assert outcome(paid("model", hint), {"cents": 5, "extra": extra}, caplog) == "refused"
    tolerant = EventType("Paid", create_model("Paid", extra=(hint, ...)), unread=["extra"])
    assert tolerant.read(stored({"extra": ["a", "secret"]})).extra == ["a"]


@pytest.mark.parametrize(
    ("hint", "extra", "rest"),
    [
        (list[OnErrorOmit[int]], [1, "x"], [1]),
        (list[OnErrorOmit[Setting]], [{"kind": "new"}], []),
        (dict[str, OnErrorOmit[int]], {"a": 1, "b": "x"}, {"a": 1}),
        (dict[str, list[OnErrorOmit[int]]], {"a": [1, "x"]}, {"a": [1]}),
    ],
)
def test_an_unread_field_may_omit_any_element(hint, extra, rest):
    with pytest.raises(Unreadable):
        paid("model", hint).read(stored({"cents": 5, "extra": extra}))
    tolerant = EventType("Paid", create_model("Paid", extra=(hint, ...)), unread=["extra"])
    assert tolerant.read(stored({"extra": extra})).extra == rest


@pytest.mark.parametrize("hint", [datetime, timedelta, list[datetime], date])
def test_a_number_is_no_time(hint, caplog):
    data = {"cents": 5, "extra": [86400] if hint == list[datetime] else 86400}
    assert outcome(paid("model", hint), data, caplog) == "refused"
    assert outcome(paid("copied line", hint), data, caplog) == "read"


@pytest.mark.parametrize(("hint", "value"), [(int, "5"), (int, True), (Decimal, 12.3), (bool, 1), (int, "secret")])
def test_a_model_is_strict(hint, value, caplog):
    assert outcome(paid("model", hint), {"cents": 5, "extra": value}, caplog) == "refused"


def test_a_number_in_a_text_is_no_time(caplog):
    for form, wanted in ("model", "refused"), ("copied line", "read"):
        times = paid(form, datetime)
        assert outcome(times, {"cents": 5, "extra": LATE.isoformat()}, caplog) == "read"
        assert outcome(times, {"cents": 5, "extra": "1700000000"}, caplog) == wanted


def test_a_model_reads_a_default_of_another_type_that_it_has_stored():
    class Order(BaseModel):
        discount: Decimal = 0
        _note: str = ""

    order, ordered = Order(), EventType("Ordered", Order)
    assert ordered.read(given(ordered.new("s", order))[0]).discount == 0
    order._note = "secret"
    with pytest.raises(TypeError, match=r"data\._note does not come back"):
        ordered.new("s", order)


@pytest.mark.parametrize("other", [float, int])
def test_a_decimal_in_a_union_does_not_become_another_number(other):
    model = create_model("Paid", amount=(other | Decimal, ...))
    paid = EventType("Paid", model)
    assert paid.new("s", model(amount=other(5))).data == {"amount": 5}
    with pytest.raises(TypeError, match=r"data\.amount does not come back"):
        paid.new("s", model(amount=Decimal("5.00")))


def test_binary_keeps_raw_bytes(db):
    model = create_model("Scanned", photo=(Binary, ...))
    scanned, stream = EventType("Scanned", model), f"scan-{uuid4()}"
    photos = [b"\x00\xff\xfe", b"", b"AP/+", bytes(range(256))]
    db.append_all([scanned.new(stream, model(photo=photo)) for photo in photos])
    events = list(db.read(stream))
    assert events[0].data == {"photo": "AP/+"}
    assert [scanned.read(e).photo for e in events] == photos
    with pytest.raises(Unreadable):
        scanned.read(given(New("s", "Scanned", {"photo": "no Base64!"}))[0])


def test_a_sequence_may_be_a_tuple(caplog):
    model = create_model("Paid", extra=(Sequence[int], ...))
    for form in model, copied(model):
        paid = EventType("Paid", form, schema=2, upcasters={1: lambda old: model(extra=tuple(old["extra"]))})
        for e in given(paid.new("s", model(extra=(1, 2))))[0], stored({"extra": [1, 2]}):
            assert paid.read(e).extra == [1, 2]
    assert not caplog.records


def test_a_model_may_have_validators_and_caches():
    class Stay(BaseModel, strict=True):
        since: datetime

        @model_validator(mode="before")
        @classmethod
        def same(cls, value):
            return value

        @cached_property
        def day(self):
            return self.since.day

    stay, stayed = Stay(since=LATE), EventType("Stayed", Stay)
    assert stay.day == stayed.read(given(stayed.new("s", stay))[0]).day == 31


@dataclass
class Receipt:
    extra: UUID | None = None


def test_an_upcaster_must_not_vary(caplog):
    upcasters = {1: lambda old: Receipt(UUID(old["id"]) if "id" in old else uuid4())}
    receipts = EventType("Paid", Receipt, schema=2, upcasters=upcasters)
    assert outcome(receipts, {"id": str(uuid4())}, caplog) == "read"
    assert outcome(receipts, {}, caplog) == "refused"


@dataclass
class Stay:
    since: datetime | None = None


@pytest.mark.parametrize(("options", "day"), [({}, 31), ({"keep_offsets": False}, 1), ({"keep_offsets": True}, 31)])
def test_offsets(options, day):
    written = EventType("Paid", Stay, **options).new("s", Stay(LATE))
    assert datetime.fromisoformat(written.data["since"]).day == day
    assert EventType("Paid", Stay, **options).read(stored({"since": LATE.isoformat()})).since.day == day


@dataclass
class CachingStay(Stay):
    def __post_init__(self):
        self._day = None

    def arrive(self, since):
        self.since, self._day = since, since.day
        return self


@pytest.mark.parametrize(
    ("kind", "state", "changed"),
    [
        (Stay, Stay(LATE.astimezone(UTC)), None),
        (Stay, Stay(LATE), None),
        (Stay, Stay(LATE.astimezone(ZoneInfo("America/New_York"))), "state.since"),
        (CachingStay, CachingStay().arrive(LATE), "state._day"),
    ],
)
def test_a_state_that_comes_back_exactly_outlasts_a_trim(db, kind, state, changed, caplog):
    stream = f"stay-{uuid4()}"
    stay = Aggregate(kind(), lambda *_: state, revision=str(uuid4()), snapshot_every=1, snapshot_codec=kind)
    for _ in range(3):
        db.decide_stream(stream, lambda _: [New(stream, "Arrived")], aggregate=stay)
    db.trim(stream, keep=2)
    with pytest.raises(IncompleteHistory, match="trust_snapshots") if changed else nullcontext():
        assert db.load(stream, stay.at(1)).state.since.isoformat() == state.since.isoformat()
    assert f"{changed} of " in caplog.text if changed else not caplog.text


class Member:
    def __init__(self):
        self.friends, self.lock, self.on_leave = [], Lock(), self.leave

    def leave(self):
        self.friends.clear()


@pytest.mark.parametrize(("size", "friends", "kind"), [(20, 20, list), (20, 20, set), (2000, 1, list)])
def test_objects_may_know_each_other(size, friends, kind, caplog):
    def club(size):
        members = [Member() for _ in range(size)]
        for i, member in enumerate(members):
            member.friends = kind(members[(i + n + 1) % size] for n in range(friends))
        return members

    founded = EventType("Founded", Codec(len, club))
    assert len(founded.read(given(founded.new("s", club(size)))[0])) == size
    assert not caplog.text


def test_a_mask_hides_no_loss():
    class Masked(str):
        def __repr__(self):
            return "***"

    noted = EventType("Paid", Codec(lambda text: {"text": repr(text)}, lambda value: Masked(value["text"])))
    with pytest.raises(TypeError, match="data does not come back"):
        noted.new("s", Masked("secret"))

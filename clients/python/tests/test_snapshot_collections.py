"""A state may equal its copy from a snapshot, and still answer later events in another way."""

import json
import re
from collections import Counter, defaultdict, deque
from contextlib import nullcontext
from dataclasses import dataclass, field, make_dataclass
from datetime import datetime
from functools import partial
from typing import Any
from uuid import uuid4

import pytest
from pydantic import BaseModel, Field, create_model

from sierradb import Aggregate, Codec, IncompleteHistory, New, SierraDB


class Line(BaseModel):
    count: int = 0


class Price(BaseModel, frozen=True):
    cents: int = 0


class Box:
    """It is equal only to itself."""

    def __init__(self, part=0):
        self.part = part


class Lines(list):
    pass


def model_with(hint, make):
    return create_model("State", part=(hint, Field(default_factory=make)))


def dataclass_with(hint, make):
    return make_dataclass("State", [("part", hint, field(default_factory=make))])


def is_inexact(db, caplog, state, codec):
    stream = f"cart-{uuid4()}"
    cart = Aggregate(state, lambda *_: state, revision="cart-1", snapshot_every=1, snapshot_codec=codec)
    db.append(stream, "Opened")
    db.decide_stream(stream, lambda _: [], aggregate=cart)
    [snapshot] = db.read(f"snapshot-{{{stream}}}")
    part = snapshot.metadata.get("inexact")
    assert f'{part} of "cart-1" does not come back' in caplog.text if part else not caplog.text
    return part is not None and part.startswith("state.part")


@pytest.mark.parametrize(
    ("kind", "is_changed"),
    [
        (dataclass_with(dict[str, int], Counter), True),
        (dataclass_with(dict[str, int], lambda: defaultdict(int)), True),
        (dataclass_with(dict[str, int], lambda: {"b": 1, "a": 2}), False),
        (dataclass_with(list[int], Lines), True),
        (model_with(dict[str, int], Counter), True),
        (model_with(Counter[str], Counter), False),
        (model_with(defaultdict[str, int], lambda: defaultdict(lambda: 42)), True),
        (model_with(defaultdict[str, int], lambda: defaultdict(int)), False),
        (model_with(deque[int], lambda: deque(maxlen=2)), True),
        (model_with(deque[int], deque), False),
        (model_with(list[Line], lambda: [Line()] * 2), True),
        (model_with(deque[Line], lambda: deque([Line()] * 2)), True),
        (model_with(list[list[int]], lambda: [[]] * 2), True),
        (model_with(list[Line], lambda: [Line(), Line()]), False),
        (model_with(list[Price], lambda: [Price()] * 2), False),
    ],
)
def test_a_snapshot_that_loses_rules_or_sharing_is_inexact(db, kind, is_changed, caplog):
    assert is_inexact(db, caplog, kind(), kind) == is_changed


@pytest.mark.parametrize(
    ("part", "decode", "is_changed"),
    [
        ([Box()] * 2, lambda _: [Box(), Box()], True),
        ([Box()] * 2, lambda _: [Box()] * 2, False),
        ({"b": 1, "a": 2}, lambda _: {"a": 2, "b": 1}, True),
    ],
)
def test_the_order_and_the_sharing_behind_an_own_codec(db, part, decode, is_changed, caplog):
    kind = make_dataclass("State", [("part", Any)], namespace={"__eq__": lambda *_: True})
    assert is_inexact(db, caplog, kind(part), Codec(lambda _: 0, lambda v: kind(decode(v)))) == is_changed


@pytest.mark.filterwarnings("error::DeprecationWarning")
def test_the_checks_read_a_deprecated_field_without_its_warning(db, caplog):
    kind = create_model("State", part=(dict[str, int], Field(default_factory=Counter, deprecated=True)))
    assert is_inexact(db, caplog, kind(), kind)


def test_an_offset_with_seconds_does_not_cost_a_state_its_snapshot(db, caplog):
    kind = dataclass_with(datetime, lambda: datetime.fromisoformat("1900-01-01T00:00+08:05:43"))  # that of Shanghai
    assert is_inexact(db, caplog, kind(), kind)


@dataclass
class Stock:
    counts: dict[str, int] = field(default_factory=dict)


def count(stock, e):
    if e.version == 0:
        stock.counts = Counter()
    stock.counts.update({"tea": 1})
    return stock


@pytest.mark.parametrize("allow_deleted", [False, True])
def test_an_inexact_snapshot_is_not_used(db, address, allow_deleted, caplog):
    stream = f"stock-{uuid4()}"
    options = {"revision": "stock-1", "snapshot_every": 2, "snapshot_codec": Stock, "allow_deleted": allow_deleted}
    stock = Aggregate(Stock, count, **options)
    for _ in range(7):
        db.decide_stream(stream, lambda _: [New(stream, "Added")], aggregate=stock)
    assert [e.metadata["version"] for e in db.read(f"snapshot-{{{stream}}}")] == [1, 3, 5]
    caplog.clear()
    with SierraDB(address) as reader:
        assert reader.load(stream, stock).state.counts == {"tea": 7}
        assert re.search(r'state.counts of "stock-1\S*" does not come back', caplog.text)
        db.trim(stream, keep=2)
        with nullcontext() if allow_deleted else pytest.raises(IncompleteHistory):
            assert reader.load(stream, stock.at(5)).state.counts == {"tea": 1}


def test_the_initial_state_shows_that_a_snapshot_without_a_mark_is_inexact(db):
    stream, first = f"stock-{uuid4()}", str(uuid4())
    db.append_all([New(stream, "Added", id=first), New(stream, "Added")])
    about = {"stream": stream, "revision": "stock-1", "version": 0, "id": first}
    db.append(f"snapshot-{{{stream}}}", "Snapshot", {"counts": {"tea": 1}}, metadata=json.dumps(about).encode())
    for counts, total in ({}, 1), (Counter(), 2):
        stock = Aggregate(Stock(counts), count, revision="stock-1", snapshot_every=2, snapshot_codec=Stock)
        assert db.load(stream, stock).state.counts == {"tea": total}


def stock_of(revision, evolve=count, initial=Stock, **options):
    return Aggregate(initial, evolve, revision=revision, snapshot_every=1, snapshot_codec=Stock, **options)


def test_each_aggregate_gets_its_own_warning(db, caplog):
    for revision in "cart-1", "stock-1":
        stream = f"stock-{uuid4()}"
        for _ in range(3):
            db.decide_stream(stream, lambda _, s=stream: [New(s, "Added")], aggregate=stock_of(revision))
    pattern = r'state.counts of "(.*)" does not come back.*correct the state.*trust_snapshots=True, at the risk'
    assert [re.search(pattern, text)[1] for text in caplog.messages] == ["cart-1", "stock-1"]


@pytest.mark.parametrize("initial", [Stock(), Stock(Counter())])
def test_a_trusted_snapshot_is_used_and_keeps_its_mark(db, initial, caplog):
    stream, seen = f"stock-{uuid4()}", []

    def evolve(stock, e):
        seen.append(e.version)
        return Stock(Counter(stock.counts) + Counter(["tea"]))

    trusting = stock_of("stock-1", evolve, initial, trust_snapshots=True)
    for _ in range(4):
        db.decide_stream(stream, lambda _: [New(stream, "Added")], aggregate=trusting)
    assert db.load(stream, trusting.at(3)).state.counts == {"tea": 4}
    assert (seen, caplog.text) == ([0, 1, 2, 3], "")
    db.load(stream, stock_of("stock-1", evolve, initial))
    assert seen[4:] == [0, 1, 2, 3] and "does not come back" in caplog.text


def test_trust_overrides_only_the_mark(db, caplog):
    stream = f"stock-{uuid4()}"
    load = partial(db.load, stream, strict=False)  # the aggregates stand for releases
    options = {"revision": "stock-1", "snapshot_every": 1, "trust_snapshots": True}
    db.append(stream, "Added")
    db.decide_stream(stream, lambda _: [], aggregate=Aggregate({}, lambda *_: {"a": (1,)}, **options))
    assert db.version(f"snapshot-{{{stream}}}") is None and "can't be written" in caplog.text
    db.decide_stream(stream, lambda _: [], aggregate=Aggregate({}, lambda state, _: state, **options), strict=False)
    assert load(Aggregate({"n": 0}, lambda *_: {"n": 1}, **options)).state == {"n": 1}
    assert load(stock_of("stock-1", trust_snapshots=True)).state.counts == {"tea": 1}
    assert "lacks a field" in caplog.text and "does not fit" in caplog.text
    with pytest.raises(TypeError, match="trust_snapshots"):
        stock_of("stock-1", trust_snapshots="false")

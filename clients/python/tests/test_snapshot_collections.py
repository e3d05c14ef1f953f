"""A state may equal its copy from a snapshot, and still answer later events in another way."""

from collections import Counter, defaultdict, deque
from dataclasses import field, make_dataclass
from uuid import uuid4

import pytest
from pydantic import BaseModel, Field, create_model

from sierradb import Aggregate


class Line(BaseModel):
    count: int = 0


class Price(BaseModel, frozen=True):
    cents: int = 0


def model_with(hint, make):
    return create_model("State", part=(hint, Field(default_factory=make)))


def dataclass_with(hint, make):
    return make_dataclass("State", [("part", hint, field(default_factory=make))])


def has_snapshot(db, kind):
    stream = f"cart-{uuid4()}"
    cart = Aggregate(kind, lambda state, _: state, revision="cart-1", snapshot_every=1, snapshot_codec=kind)
    db.append(stream, "Opened")
    db.decide_stream(stream, lambda _: [], aggregate=cart)
    return db.version(f"snapshot-{{{stream}}}") is not None


@pytest.mark.parametrize(
    ("kind", "is_lost"),
    [
        (dataclass_with(dict[str, int], Counter), True),
        (dataclass_with(dict[str, int], lambda: defaultdict(int)), True),
        (dataclass_with(dict[str, int], dict), False),
        (model_with(dict[str, int], Counter), True),
        (model_with(Counter[str], Counter), False),
        (model_with(defaultdict[str, int], lambda: defaultdict(lambda: 42)), True),
        (model_with(defaultdict[str, int], lambda: defaultdict(int)), False),
        (model_with(deque[int], lambda: deque(maxlen=2)), True),
        (model_with(deque[int], deque), False),
    ],
)
def test_a_collection_that_loses_its_rules_gets_a_warning(db, kind, is_lost, caplog):
    assert has_snapshot(db, kind)
    assert ("state.part does not come back" in caplog.text) == is_lost


@pytest.mark.parametrize(
    ("kind", "is_split"),
    [
        (model_with(list[Line], lambda: [Line()] * 2), True),
        (model_with(list[list[int]], lambda: [[]] * 2), True),
        (model_with(list[Line], lambda: [Line(), Line()]), False),
        (model_with(list[Price], lambda: [Price()] * 2), False),
    ],
)
def test_an_object_that_a_model_holds_twice_gets_a_warning(db, kind, is_split, caplog):
    assert has_snapshot(db, kind)
    assert ("holds one object twice" in caplog.text) == is_split


@pytest.mark.filterwarnings("error::DeprecationWarning")
def test_the_checks_read_a_deprecated_field_without_its_warning(db, caplog):
    kind = create_model("State", part=(dict[str, int], Field(default_factory=Counter, deprecated=True)))
    assert has_snapshot(db, kind)
    assert "state.part does not come back" in caplog.text

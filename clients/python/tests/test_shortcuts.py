"""The quick ways of typed events, pages and transactions give the same outcomes as the slower ones."""

import json
import math
import random
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta, timezone
from decimal import Decimal
from enum import Enum
from typing import Annotated, Any, Literal
from uuid import UUID, uuid4

import pytest
from pydantic import BaseModel, ConfigDict, Field, OnErrorOmit, create_model

from awaited import Awaited
from servers import Mock, greeting
from sierradb import EventType, New, SierraDB, SierraError, Unreadable, _core, _difference, _events, _pydantic
from sierradb.testing import given

NOON = datetime(2026, 3, 1, 12, tzinfo=UTC)


class Size(Enum):
    SMALL = "small"


class Rank(Enum):
    FIRST = 1


LEAVES = [
    (int, 5),
    (str, "tea"),
    (bool, True),
    (float, 0.5),
    (UUID, UUID(int=7)),
    (Literal["a", "b"], "a"),
    (Size, Size.SMALL),
    (Annotated[int, Field(gt=0)], 1),
]
RARE_LEAVES = [
    (Decimal, Decimal("1.50")),
    (datetime, NOON),
    (Rank, Rank.FIRST),
    (Literal[1], 1),
    (Any, "any"),
    (list[OnErrorOmit[int]], [1]),
    (dict[int, str], {1: "a"}),
    (Annotated[int, Field(alias="other")], 1),
    (Annotated[int, Field(exclude=True)], 1),
]
ODD = [None, True, 1, 1.0, 2**70, "5", "1772366400", "small", "", "\ud800", math.nan, math.inf, [], ["5"], {}, {"x": 1}]


def draw_model(draw: random.Random, depth: int = 2) -> tuple[Any, Any]:
    hints, values = {}, {}
    for name in "abc"[: draw.randint(1, 3)]:
        is_nested = depth and draw.random() < 0.3
        leaves = RARE_LEAVES if draw.random() < 0.12 else LEAVES
        hint, value = draw_model(draw, depth - 1) if is_nested else draw.choice(leaves)
        wrapped = [(hint | None, value), (list[hint], [value]), (dict[str, hint], {"k": value})]
        hint, values[name] = draw.choice([(hint, value), *(wrapped if leaves is LEAVES else [])])
        hints[name] = hint, values[name] if draw.random() < 0.3 else ...
    config = ConfigDict(extra=draw.choice(["ignore"] * 6 + ["forbid", "allow"]), validate_by_name=True)
    model = create_model("Drawn", __config__=config, **hints)
    return model, model(**values)


def mutated(draw: random.Random, value: Any) -> Any:
    """JSON with one part that is replaced, left out or added."""
    if isinstance(value, list) and value and draw.random() < 0.8:
        return [mutated(draw, value[0])]
    if not isinstance(value, dict) or draw.random() < 0.05:
        return draw.choice(ODD)
    key = draw.choice([*value, *value, "a", "other", "unknown"])
    rest = {name: part for name, part in value.items() if name != key}
    return rest if draw.random() < 0.2 else rest | {key: mutated(draw, value.get(key))}


def outcome(call: Any, *arguments: Any) -> str:
    try:
        return repr(call(*arguments))
    except (TypeError, Unreadable) as e:
        return f"{type(e).__name__}: {e}"


@pytest.mark.parametrize("seed", range(10))
def test_the_bytes_of_a_model_get_the_verdicts_of_the_slower_checks(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    draw = random.Random(seed)
    calls, quick_reads = [], 0
    for _ in range(15):
        model, data = draw_model(draw)
        kind, stored = EventType("Drawn", model), data.model_dump(mode="json", by_alias=True)
        texts = [json.dumps(value) for value in [stored, *(mutated(draw, stored) for _ in range(20))]]
        texts += [f'{text[:-1]}, "a": {json.dumps(draw.choice(ODD))}}}' for text in texts[:3] if '"a"' in text]
        calls += [(kind.read, *given(New("s", "Drawn", text.encode()))) for text in texts]
        quick_reads += sum(kind._model.read(text.encode()) is not None for text in texts)
        changed = [data.model_copy(update={draw.choice("ad"): value}) for value in draw.sample(ODD, 5)]
        calls += [(kind.new, "s", each) for each in (data, *changed)]
    quick = [outcome(*call) for call in calls]
    monkeypatch.setattr(_pydantic.Declaration, "read", lambda *_: None)
    monkeypatch.setattr(_pydantic.Declaration, "write", lambda *_: None)
    monkeypatch.setattr(_difference, "is_identical", lambda *_: False)
    assert quick == [outcome(*call) for call in calls]
    assert quick_reads > 0 or _pydantic._version() < (2, 12)


class Line(BaseModel):
    cents: int


class Discounted(Line):
    percent: int = 0


@dataclass
class Box:
    content: Any


@pytest.mark.parametrize(
    ("value", "copy"),
    [
        (Decimal(1), 1.0),
        (Discounted(cents=1), Line(cents=1)),
        (NOON, NOON.astimezone(timezone(timedelta(hours=1)))),
        ({Decimal(1): 0}, {1.0: 0}),
        ({"a": 1}, {"b": 1}),
        ([1], [1, 1]),
        (object(), object()),
    ],
)
def test_values_that_differ_are_not_identical(value: Any, copy: Any) -> None:
    assert not _difference.is_identical(Box([value]), Box([copy]))


def test_metadata_is_parsed_on_demand_but_hides_no_schema(db: SierraDB) -> None:
    stream, lined = str(uuid4()), EventType("Lined", Line)
    for metadata in b'{"by":"ann"}', b'{"schema":2}', b'{"sch\\u0065ma":2}':
        db.append(stream, "Lined", {"cents": 1}, metadata=metadata)
    plain, *newer = db.read(stream)
    assert lined.read(plain) == Line(cents=1) and "metadata" not in vars(plain)
    assert plain.metadata == {"by": "ann"}
    for e in *newer, replace(plain, metadata={"schema": 2}):
        with pytest.raises(Unreadable, match="unknown schema 2"):
            lined.read(e)


@pytest.mark.parametrize("version", [3, 4, 5])
def test_an_id_is_that_of_the_module_uuid(version: int) -> None:
    for bits in map(random.Random(1).randbytes, [16] * 100):
        assert _events.uuid_of(bits, version) == str(UUID(bytes=bits, version=version))


@pytest.mark.parametrize("client", [SierraDB, Awaited])
def test_a_packed_transaction_is_a_repeat_of_the_other_form(client: Any, address: str, monkeypatch: Any) -> None:
    draw, key = random.Random(1), f"{{{uuid4()}}}"
    events = [
        New(
            f"{key}ä{n}",
            "Größe",
            draw.choice([None, b"", {"n": n}, bytes(127), bytes(128), bytes(20_000)]),
            draw.choice([None, "empty", "any"]),
            draw.choice([None, {"by": "Zoë"}]),
            str(uuid4()),
            draw.choice([None, NOON]),
            tags=draw.choice([[], ["a", "語" * 50]]),
        )
        for n in range(30)
    ]
    events += [New(events[0].stream, "Next", expected=expected, id=str(uuid4())) for expected in (0, "exists")]
    replies, versions_of, db = [], _core.versions_of, client(address)
    monkeypatch.setattr(_core, "versions_of", lambda reply: replies.append(type(reply)) or versions_of(reply))
    first = db.commit(events)
    with pytest.raises(SierraError, match=r"^WRONGVER"):
        db.commit([replace(e, id=None) for e in events])
    monkeypatch.setattr(_core, "EVENTS_MIN", 1000)
    assert db.commit(events) == first
    assert (first.versions, replies) == ([0] * 30 + [1, 2], [bytes, list])
    assert [db.get(e.id).tags for e in events] == [tuple(e.tags) for e in events]
    db.close()


@pytest.mark.parametrize("docs", [b"-NOPERM no right\r\n", b"+Added PACKED.\r\n"])
def test_a_node_is_asked_once_whether_it_takes_packed_appends(docs: bytes) -> None:
    got: list[list[bytes]] = []

    def answer(words: list[bytes]) -> bytes:
        got.append(words)
        return {b"COMMAND": docs, b"EMAPPEND": b"-DISKFULL no room\r\n"}.get(words[0]) or greeting(words)

    with SierraDB(Mock(answer).address) as db:
        for _ in range(2):
            with pytest.raises(SierraError, match=r"^DISKFULL"):
                db.append_all([New("a", "Counted")] * 10)
    assert [words[0] for words in got[-3:]] == [b"COMMAND", b"EMAPPEND", b"EMAPPEND"]
    assert not any(b"PACKED" in words for words in got)

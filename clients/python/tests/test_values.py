"""Times and numbers in the untyped calls: the shared table clients/cases/values.json, and what only Python has."""

import json
import time
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import Path
from uuid import uuid4

import pytest

from sierradb import New, SierraError, since
from sierradb.testing import given

TABLE = json.loads((Path(__file__).parents[2] / "cases" / "values.json").read_text("utf-8"))


def rows(section):
    return pytest.mark.parametrize("row", TABLE[section], ids=lambda row: next(iter(row.values())))


@pytest.fixture(autouse=True)
def five_hours_behind(monkeypatch):
    with monkeypatch.context() as patch:
        patch.setenv("TZ", "EST5")
        time.tzset()
        yield
    time.tzset()


def stored(db, data=None, **options):
    stream = uuid4().hex
    db.append(stream, "Seen", data, **options)
    return next(db.read(stream))


@rows("times")
def test_time(db, row):
    moment = datetime.fromisoformat(row["text"])
    for form in row["text"], moment, moment.timestamp():
        if "milliseconds" not in row:
            with pytest.raises(SierraError, match=r"^INVALIDARG"):
                stored(db, time=form)
            continue
        e = stored(db, time=form)
        assert e.time == row["milliseconds"] / 1000
        assert since(form) == since(e.time) == f"time {row['milliseconds']}"


@rows("times_without_zone")
@pytest.mark.parametrize("form", [str, datetime.fromisoformat])
def test_time_without_a_zone_is_refused_or_local(db, row, form):
    moment, local = form(row["text"]), row["milliseconds"] + 5 * 3_600_000
    for call in lambda: stored(db, time=moment), lambda: since(moment):
        with pytest.raises(SierraError, match="without a zone"):
            call()
    assert stored(db, time=moment, strict=False).time == local / 1000
    assert since(moment, strict=False) == f"time {local}"


@rows("numbers")
def test_number(db, row):
    payload = b'{"n":%s}' % row["json"].encode()
    wanted = int(row["whole"]) if "whole" in row else float(row["float"])
    e = stored(db, payload)
    assert e.payload == payload
    for number in e.data["n"], stored(db, e.data).data["n"]:
        assert (type(number), number) == (type(wanted), wanted)


@rows("payloads")
def test_payload(db, row):
    payload = (row["before"] + row.get("repeat", "") * row.get("times", 0) + row.get("after", "")).encode()
    e = stored(db, payload)
    assert e.payload == payload
    assert isinstance(e.data, bytes) != row["is_json"]


def data_of(text):
    return given(New("s", "Seen", text.encode()))[0].data


def test_json_beyond_the_limits_of_python_keeps_its_value():
    assert data_of("[" + "9" * 5000 + ', {"a": [1.5, "]"]}]') == [10**5000 - 1, {"a": [1.5, "]"]}]
    value = data_of('{"\\"[":[1,' * 4000 + "true" + "]}" * 4000)
    for _ in range(4000):
        one, value = value['"[']
        assert one == 1
    assert value is True
    for inner in "NaN", "[]NaN", "[}", "[],", "-[]", "]":
        assert isinstance(data_of("[" * 9000 + inner + "]" * 9000), bytes)


@pytest.mark.parametrize("value", [Decimal(1), datetime.now(UTC), uuid4()])
def test_a_value_that_json_lacks_names_the_remedy(db, value):
    with pytest.raises(TypeError, match=r"not JSON serializable: declare an EventType.*store it as a str"):
        stored(db, {"value": value})


@pytest.mark.parametrize("body", [object(), "<Request 'http://shop/pay' [POST]>", "<WSGIRequest: POST '/pay'>"])
def test_content_that_is_a_printed_object_is_refused(db, body):
    db.once(uuid4()).with_content(f"/pay{ {'cents': 1} }")
    with pytest.raises(SierraError, match="printed form of an object"):
        db.once(uuid4()).with_content(f"/pay{body}")


@pytest.mark.parametrize("key", [1, None, True, 1.5])
@pytest.mark.parametrize("part", ["data", "metadata"])
def test_a_key_that_json_would_change_is_refused(db, part, key):
    with pytest.raises(TypeError, match="which JSON would change"):
        stored(db, **{part: {"seats": [{key: "ann"}]}})
    assert getattr(stored(db, **{part: {"seats": (1, 2)}}), part) == {"seats": [1, 2]}

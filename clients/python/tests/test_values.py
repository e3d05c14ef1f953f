"""Times and numbers in the untyped calls: the shared table clients/cases/values.json, and what only Python has."""

import json
import time
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import Path
from uuid import uuid4

import pytest

from sierradb import New, SierraError, _positions, since
from sierradb._strict import Strictness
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
def test_time(db, row, caplog):
    moment = datetime.fromisoformat(row["text"])
    for form in row["text"], moment, moment.timestamp():
        if "milliseconds" not in row:
            with pytest.raises(SierraError, match=r"^INVALIDARG"):
                stored(db, time=form)
            continue
        e = stored(db, time=form)
        assert e.time == row["milliseconds"] / 1000
        assert since(form) == since(e.time) == f"time {row['milliseconds']}"
    assert not caplog.records


@rows("times_without_zone")
@pytest.mark.parametrize("form", [str, datetime.fromisoformat])
def test_time_without_a_zone_is_local_and_warns(db, row, form, caplog, monkeypatch):
    monkeypatch.setattr(_positions, "_without_client", Strictness(False))
    local = row["milliseconds"] + 5 * 3_600_000
    for _ in range(2):
        assert stored(db, time=form(row["text"])).time == local / 1000
        assert since(form(row["text"])) == f"time {local}"
    assert ["without a zone" in record.message for record in caplog.records] == [True, True]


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
def test_content_that_is_a_printed_object_warns(db, body, caplog):
    db.once(uuid4()).with_content(f"/pay{ {'cents': 1} }")
    assert not caplog.records
    db.once(uuid4()).with_content(f"/pay{body}")
    assert "printed form of an object" in caplog.text

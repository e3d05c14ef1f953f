"""What the shared cases can't say about pauses and due times."""

import pickle
import uuid
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from awaited import Awaited
from servers import Mock, greeting
from sierradb import START, EventType, Later, New, SierraDB, SierraError
from sierradb.testing import given

RENEWAL = datetime(2100, 1, 1, tzinfo=UTC)


@dataclass
class Plan:
    name: str


Opened = EventType("Opened", Plan)


def test_a_due_time_is_rounded_up() -> None:
    for microseconds in range(0, 3000, 125):
        due = RENEWAL + timedelta(microseconds=microseconds)
        wanted = RENEWAL + timedelta(milliseconds=-(-microseconds // 1000))
        events = given(*(New("a", "Opened", due=form) for form in (due, due.isoformat(), due.timestamp())))
        assert [e.due for e in events] == [wanted.timestamp()] * 3


def test_a_typed_event_has_its_due_time_which_tells_two_requests_apart(db: SierraDB) -> None:
    request = uuid.uuid4()
    db.once(request).commit([Opened.new("account-1", Plan("basic"), due=RENEWAL)])
    with pytest.raises(SierraError, match="IDCONFLICT"):
        db.once(request).commit([Opened.new("account-1", Plan("basic"), due=RENEWAL + timedelta(days=1))])
    assert [e.due for e in db.read("account-1")] == [RENEWAL.timestamp()]


@pytest.mark.parametrize("wrong", [RENEWAL.replace(tzinfo=None), 30, RENEWAL.timestamp() * 1000, "soon"])
def test_a_time_in_a_wrong_form_changes_nothing(db: SierraDB, wrong: Any) -> None:
    db.create_group("g", start=START)
    with pytest.raises(SierraError, match="INVALIDARG"):
        db.append("account-2", "Opened", due=wrong)
    with pytest.raises((SierraError, ValueError), match=r"INVALIDARG|time zone"):
        db.pause_group("g", until=wrong)
    assert db.version("account-2") is None
    assert not db.group_state("g").paused


def test_later_for_a_group_comes_back_from_another_process() -> None:
    assert pickle.loads(pickle.dumps(Later(RENEWAL, group=True))).group


@pytest.mark.parametrize("client", [SierraDB, Awaited])
def test_a_server_of_0_11_gets_no_due_time_which_it_could_store_as_an_event(client: Any) -> None:
    appends = []

    def answer(words: list[bytes]) -> bytes:
        if not words[0].endswith(b"APPEND"):
            return greeting(words, b"0.11.0")
        appends.append(words[1])
        return b"%1\r\n+stream_version\r\n:0\r\n"

    db = client(Mock(answer).address)
    with pytest.raises(SierraError, match=r"INVALIDARG .*ECLUSTER UPGRADE"):
        db.append_all([New("a", "Opened", due=RENEWAL)])
    db.append("DUE", "DUE", b"DUE")
    db.close()
    assert appends == [b"DUE"]

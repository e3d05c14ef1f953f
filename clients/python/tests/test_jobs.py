"""What the shared cases can't say about pauses, due times and moves."""

import pickle
import uuid
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from awaited import Awaited
from servers import Mock, Server, greeting
from sierradb import START, EventType, Job, JobState, Later, New, SierraDB, SierraError, Unknown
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


def test_a_delay_in_place_of_a_time_gets_a_remedy_for_python(db: SierraDB) -> None:
    with pytest.raises(SierraError, match=r"due must be .* got 3600: for a delay, pass datetime.now\(UTC\) plus"):
        db.append("account-2", "Opened", due=3600)
    with pytest.raises(SierraError, match=r"until must be .* got 30: for a delay, pass a timedelta"):
        db.pause_group("g", until=30)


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


@pytest.mark.parametrize("client", [SierraDB, Awaited])
def test_a_move_needs_a_position_and_is_not_repeated_after_a_timeout(client: Any) -> None:
    moves = []

    def answer(words: list[bytes]) -> bytes:
        if words[0] != b"EGROUP":
            return greeting(words)
        moves.append(words)
        return b"-TIMEOUT bucket 0 has not answered\r\n"

    db = client(Mock(answer).address)
    for start in None, "", RENEWAL:
        with pytest.raises(TypeError, match="expected a position"):
            db.move_group("g", start)
    with pytest.raises(Unknown):
        db.move_group("g", START)
    db.close()
    assert len(moves) == 1


def test_the_state_of_a_delayed_job_has_its_run_and_the_fields_of_its_pending_event(server: Server) -> None:
    address = f"127.0.0.1:{server.port}"
    with SierraDB(address) as db, SierraDB(address) as worker:

        def fail(job: Job) -> None:
            worker.close()
            raise OSError("the provider is down")

        db.append("order-1", "Placed")
        db.create_group("g", start=START, prefix="cart-")
        with pytest.raises(SierraError, match='would skip streams with the prefix "cart-"'):
            db.update_group("g", prefix="order-")
        db.update_group("g", prefix="")
        db.move_group("g", START)
        db.work("g", lambda _: None, until_end=True)
        db.move_group("g", START, again="fix-1")
        worker.work("g", fail, delay=3600)
        (e,) = db.pending("g")
        assert not e.idempotency_key  # its id would be the wrong key
        state = db.job_state("g", e.id)
        assert state == JobState("waiting", "delay", "fix-1", "", e.receipt, 1, "failed", e.reason, state.due_in)
        assert round(state.due_in / 3600) == 1

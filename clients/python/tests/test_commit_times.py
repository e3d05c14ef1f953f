"""What the shared cases can't say about commit times."""

from datetime import UTC, date, datetime
from types import SimpleNamespace
from typing import Any

import pytest

from servers import Mock, greeting
from sierradb import START, Aggregate, SierraDB, SierraError
from sierradb._commit_time import version_at

COUNT = Aggregate(0, lambda count, _: count + 1)
NOON = datetime(2040, 1, 1, 12, tzinfo=UTC)


def test_at_refuses_what_is_neither_a_version_nor_a_moment() -> None:
    with pytest.raises(ValueError, match="needs a time zone"):
        COUNT.at(NOON.replace(tzinfo=None))
    for wrong in NOON.timestamp(), NOON.isoformat(), date(2040, 1, 1):
        with pytest.raises(TypeError, match=r"or a datetime.*datetime\.fromtimestamp\(e\.commit_time, UTC\)"):
            COUNT.at(wrong)


def test_jobs_have_commit_times_and_a_version_replaces_a_time(db: SierraDB) -> None:
    db.append("s", "First")
    db.append("s", "Second")
    db.create_group("g", start=START)
    jobs: list[Any] = []
    db.work("g", jobs.append, until_end=True)
    assert all(job.commit_time for job in jobs)
    assert [job.commit_time for job in jobs] == [e.commit_time for e in db.read("s")]
    assert db.load("s", COUNT.at(datetime.fromtimestamp(jobs[-1].commit_time, UTC))).state == 2
    assert (db.load("s", COUNT.at(NOON).at(0)).state, db.load("s", COUNT.at(0).at(NOON)).state) == (1, 2)


def test_only_the_events_around_a_time_need_commit_times() -> None:
    def search(*found: tuple[int, ...]) -> int:
        """Each reply has the version and the commit time of an event, or less."""
        events = [dict(zip([b"stream_version", b"commit_time"], e, strict=False)) for e in found]

        def ask(_: list[Any]) -> Any:
            yield from ()
            e = events.pop(0)
            return {b"events": [e] if e else [], b"has_more": False}

        with pytest.raises(StopIteration) as end:
            next(version_at(SimpleNamespace(ask=ask, ask_stream=ask), "s", None, 50))
        return end.value.value

    assert search((9,), (5, 51), (4, 50)) == 4
    for found, version in ([(9,), ()], 9), ([(9,), (5,)], 5), ([(9, 90), (5, 51), (4,)], 4):
        with pytest.raises(SierraError, match=f"^UNAVAILABLE version {version} .*imported, or is older"):
            search(*found)


def test_a_server_of_0_11_is_not_asked_for_commit_times_and_gives_no_state_at_a_time() -> None:
    commands: list[list[bytes]] = []

    def answer(words: list[bytes]) -> bytes:
        commands.append(words)
        is_read = words[0] in (b"ESCAN", b"EREAD")
        return b"%1\r\n+events\r\n*1\r\n%1\r\n+stream_version\r\n:7\r\n" if is_read else greeting(words)

    with SierraDB(Mock(answer).address) as db, pytest.raises(SierraError, match=r"^UNAVAILABLE version 7 .*by version"):
        db.load("s", COUNT.at(NOON))
    assert not any(b"COMMIT-TIMES" in words for words in commands)

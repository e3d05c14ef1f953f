"""What the shared cases can't say about commit times."""

from datetime import UTC, date, datetime
from typing import Any

import pytest

from servers import Mock, greeting
from sierradb import START, Aggregate, SierraDB, SierraError

COUNT = Aggregate(0, lambda count, _: count + 1)
NOON = datetime(2040, 1, 1, 12, tzinfo=UTC)


def test_at_refuses_what_is_neither_a_version_nor_a_moment() -> None:
    with pytest.raises(ValueError, match="needs a time zone"):
        COUNT.at(NOON.replace(tzinfo=None))
    for wrong in NOON.timestamp(), NOON.isoformat(), date(2040, 1, 1):
        with pytest.raises(TypeError, match="or a datetime"):
            COUNT.at(wrong)


def test_jobs_have_commit_times_and_a_version_replaces_a_time(db: SierraDB) -> None:
    db.append("s", "First")
    db.append("s", "Second")
    db.create_group("g", start=START)
    jobs: list[Any] = []
    db.work("g", jobs.append, until_end=True)
    assert all(job.commit_time for job in jobs)
    assert [job.commit_time for job in jobs] == [e.commit_time for e in db.read("s")]
    assert (db.load("s", COUNT.at(NOON).at(0)).state, db.load("s", COUNT.at(0).at(NOON)).state) == (1, 2)


def test_a_server_of_0_11_is_not_asked_for_commit_times_and_gives_no_state_at_a_time() -> None:
    commands: list[list[bytes]] = []

    def answer(words: list[bytes]) -> bytes:
        commands.append(words)
        return b"%1\r\n+events\r\n*1\r\n%1\r\n+stream_version\r\n:7\r\n" if words[0] == b"ESCAN" else greeting(words)

    with SierraDB(Mock(answer).address) as db, pytest.raises(SierraError, match=r"^UNAVAILABLE version 7 .*by version"):
        db.load("s", COUNT.at(NOON))
    assert not any(b"COMMIT-TIMES" in words for words in commands)

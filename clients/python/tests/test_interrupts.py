"""A call may be interrupted or canceled at any moment, and a client may be closed while a handler runs."""

import asyncio
import itertools
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any

import pytest
import redis

import sierradb
import sierradb.asyncio
from servers import Mock, Server, greeting, in_handler
from sierradb import START, Job, New


class TimeLimit(BaseException):
    pass


def echo(words: list[bytes]) -> bytes:
    """Gives each stream its name as its version."""
    return b":%s\r\n" % words[1] if words[0] == b"ESVER" else greeting(words)


def interrupt_at(point: int) -> None:
    """Raises where a signal handler could: at the start of a function, or after one that is written in C."""
    passed = itertools.count()

    def watch(_frame: object, event: str, _argument: object) -> None:
        if event in ("call", "c_return") and next(passed) == point:
            raise TimeLimit

    sys.setprofile(watch)


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited", "ignore::pytest.PytestUnraisableExceptionWarning")
def test_interrupt_at_each_point(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(redis.Connection, "can_read", lambda *_, **__: False)  # as if each reply were still on its way
    with sierradb.SierraDB(Mock(echo).address) as db:
        interrupted = []
        for point in range(400):
            assert db.version("1") == 1
            try:
                interrupt_at(point)
                db.version("2")
                sys.setprofile(None)
            except TimeLimit:
                interrupted.append(point)
        assert len(interrupted) > 20
        assert len(interrupted) < 400, "the call has more points than the test"


def test_cancellation_at_each_point() -> None:
    async def main() -> None:
        address = Mock(echo).address
        for point in range(60):
            async with sierradb.asyncio.SierraDB(address) as db:
                for _ in "a new connection", "one that has served":
                    call = asyncio.create_task(db.version("2"))
                    for _ in range(point):
                        await asyncio.sleep(0)
                    call.cancel()
                    with suppress(asyncio.CancelledError):
                        assert await call == 2
                    assert await db.version("1") == 1

    asyncio.run(main())


def test_execute_converts_as_redis_py_does(server: Server) -> None:
    with sierradb.SierraDB(server.url) as db:
        assert db.execute("PING") is True
        assert db.execute("INFO", "clients")["connected_clients"] >= 1


def test_a_worker_makes_no_spans_of_redis_py(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    """OpenTelemetry's instrumentation wraps `execute_command`, where each read of an idle worker would be a trace."""
    traced: list[object] = []
    execute: Any = redis.Redis.execute_command

    def instrumented(node: object, *words: object, **options: object) -> object:
        traced.append(words[0])
        return execute(node, *words, **options)

    with sierradb.SierraDB(server.url) as db:
        db.create_group("g", start=START)
        monkeypatch.setattr(redis.Redis, "execute_command", instrumented)
        db.work("g", lambda _: None, until_end=True)
    assert traced == []


def test_close_spares_only_the_handler(server: Server) -> None:
    """The call of another thread fails, but that costs the job no try."""
    db = sierradb.SierraDB(server.url)
    db.create_group("g", start=START, events=["Requested"], tries=1)
    db.append("a", "Requested")

    def handle(job: Job) -> None:
        db.close()
        db.once(job).commit([New("a", e.name + "Again") for e in db.follow(stream="a", until_end=True)])
        with ThreadPoolExecutor() as pool:
            pool.submit(db.append, "a", "Refused").result()

    db.work("g", handle)
    with pytest.raises(sierradb.Closed):
        db.version("a")
    with sierradb.SierraDB(server.url) as other:
        jobs: list[Job] = []
        other.work("g", jobs.append, until_end=True)
        assert [job.tries for job in jobs] == [1]
        assert [e.name for e in other.read("a")] == ["Requested", "RequestedAgain"]


def closed_during_a_call() -> sierradb.SierraDB:
    """A client that is closed while it waits for the reply to ESVER from the first of two nodes."""

    def answer(words: list[bytes]) -> bytes:
        if words[0] == b"ESVER":
            db.close()
        return echo(words) if words[-1] != b"unanswered" else b""

    db = sierradb.SierraDB(f"{Mock(answer).address},{Mock(echo).address}")
    return db


def test_close_causes_no_failover() -> None:
    """A worker has one try for its last acknowledgment, and the next node may be down."""
    db = closed_during_a_call()
    with pytest.raises(sierradb.Closed):
        db.version("unanswered")
    assert db._commands.node == 0


def test_close_spares_the_running_call_of_a_handler() -> None:
    db = closed_during_a_call()
    with in_handler(db):
        assert db.execute("ESVER", "7") == 7


def test_cache_in_one_loop_after_the_other(server: Server) -> None:
    db = sierradb.asyncio.SierraDB(server.url)
    cache = sierradb.Cache(0, lambda count, _: count + 1)

    def decide() -> Any:
        return db.decide(
            "{a}", sierradb.Query(prefixes=["{a}"]), lambda count: [New("{a}", "Counted", count)], cache=cache
        )

    async def main() -> list[int]:
        await asyncio.gather(decide(), decide())
        return [e.data async for e in db.read("{a}")]

    assert [asyncio.run(main()) for _ in range(2)] == [[0, 1], [0, 1, 2, 3]]

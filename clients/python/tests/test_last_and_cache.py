"""`last` and `Cache` in the ways that the shared cases can't use them."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

import sierradb.asyncio
from servers import Server
from sierradb import Cache, Event, New, Query, QueryItem, SierraDB

SEATS = Query([QueryItem(tags=["seat"])], ["{s}"])
TAKE = [New("{s}log", "Taken", tags=["seat"])]


def note(sequences: list[int], e: Event) -> list[int]:
    sequences.append(e.sequence)
    return sequences


def take_one_of(seats: int) -> Any:
    return lambda taken: TAKE if len(taken) < seats else []


def test_threads_and_tasks_share_a_cache(server: Server) -> None:
    cache: Cache[list[int]] = Cache([], note)
    with SierraDB(server.url) as db, ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda _: db.decide("{s}", SEATS, take_one_of(4), cache=cache), range(8)))
    assert cache.snapshot()[0] == [0, 1, 2, 3]

    async def compete() -> None:
        async with sierradb.asyncio.SierraDB(server.url) as db:
            await asyncio.gather(*(db.decide("{s}", SEATS, take_one_of(7), cache=cache) for _ in range(6)))

    asyncio.run(compete())
    assert cache.snapshot()[0] == list(range(7))


def test_thread_overtakes_a_task(server: Server) -> None:
    cache: Cache[list[int]] = Cache([], note)

    async def compete(sync: SierraDB) -> None:
        async with sierradb.asyncio.SierraDB(server.url) as db:
            for _ in range(2):  # the cache gets the first event, and lacks the second
                await db.decide("{s}", SEATS, take_one_of(9), cache=cache)
            task = asyncio.create_task(db.decide("{s}", SEATS, take_one_of(9), cache=cache))
            overtaken = asyncio.Event()

            def overtake() -> None:  # the task waits for its first page by now
                sync.decide("{s}", SEATS, take_one_of(9), cache=cache)
                overtaken.set()

            asyncio.get_running_loop().call_soon(overtake)
            await overtaken.wait()
            await task

    with SierraDB(server.url) as sync:
        asyncio.run(compete(sync))
    assert cache.snapshot()[0] == [0, 1, 2]


def test_failed_event_is_not_counted_twice(server: Server) -> None:
    forgotten = [2]

    def evolve(sequences: list[int], e: Event) -> Any:
        sequences.append(e.sequence)
        return None if e.sequence in forgotten else sequences

    cache: Cache[list[int]] = Cache([], evolve)
    with SierraDB(server.url) as db:
        db.append_all(TAKE * 2)
        db.decide("{s}", SEATS, take_one_of(3), cache=cache)
        with pytest.raises(TypeError, match="return the state"):
            db.decide("{s}", SEATS, take_one_of(3), cache=cache)
        forgotten.clear()
        assert db.decide("{s}", SEATS, take_one_of(3), cache=cache) is None
    assert cache.snapshot()[0] == [0, 1, 2]


def test_last_with_a_start_and_with_mistakes(server: Server) -> None:
    wrong: Any = {"last": 1, "cache": Cache([], note)}
    with SierraDB(server.url) as db:
        db.append_all(TAKE * 3)
        assert [e.sequence for e in db.find("{s}", SEATS, 1, last=5).events] == [1, 2]
        assert db.find("{s}", SEATS, 7, last=1) == db.find("{s}", SEATS, 7)
        with pytest.raises(TypeError, match="last=1"):
            db.find("{s}", SEATS, last=True)
        with pytest.raises(ValueError, match="not both"):
            db.decide("{s}", SEATS, take_one_of(9), **wrong)

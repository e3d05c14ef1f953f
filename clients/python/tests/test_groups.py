"""Workers of a group, against a real server."""

import asyncio
import sys

import pytest

import sierradb
import sierradb.asyncio


class Enough(BaseException):
    """Ends a worker as an interrupt does."""


def test_work(server):
    db = sierradb.SierraDB(server.url)
    for stream, name in [("order-1", "Placed")] * 3 + [("order-1", "Sent"), ("cart-1", "Placed")]:
        db.append(stream, name, {"n": 1})
    db.create_group("billing", start=sierradb.START, prefix="order-", events=["Placed"], tries=2, on_park="overtake")
    seen = []

    def handle(job):
        seen.append((job.version, job.tries))
        if job.version == 1:
            raise ValueError("no such customer")
        if job.version == 2:
            db.append("order-1", "Placed")
            raise sierradb.Park
        if job.version == 4:
            raise Enough

    with pytest.raises(Enough):
        db.work("billing", handle, delay=0.001)
    assert seen == [(0, 1), (1, 1), (1, 2), (2, 1), (4, 1)]
    assert [(job.version, job.tries, job.data) for job in db.parked("billing")] == [(1, 2, {"n": 1}), (2, 1, {"n": 1})]
    state = db.group_state("billing")
    assert (state.lag, state.parked) == (1, 2)

    async def again():
        versions = set()
        async with sierradb.asyncio.SierraDB(server.url) as adb:

            async def note(job):
                versions.add(job.version)
                if len(versions) == 3:
                    await adb.close()

            assert await adb.replay_all("billing") == 2
            await adb.work("billing", note)
        return versions

    assert asyncio.run(again()) == {1, 2, 4}
    db.drop_group("billing")
    with pytest.raises(sierradb.SierraError, match="NOTFOUND"):
        db.work("billing", handle)


def one_try(server, events=5):
    """A client of a store whose group parks an event after one try."""
    db = sierradb.SierraDB(server.url)
    for i in range(events):
        db.append(f"order-{i}", "Placed")
    db.create_group("billing", start=sierradb.START)
    db.update_group("billing", tries=1)
    return db


def left(db):
    state = db.group_state("billing")
    return state.lag, state.pending, state.parked


def test_close_costs_no_try(server):
    db, worker = one_try(server), sierradb.SierraDB(server.url)
    worker.work("billing", lambda _: worker.close())
    assert left(db) == (4, 0, 0)
    assert len(list(db.follow(db.group_position("billing"), until_end=True))) == 4


def test_cancel_costs_no_try(server):
    db = one_try(server)

    async def work():
        async with sierradb.asyncio.SierraDB(server.url) as adb:
            began = asyncio.Event()

            async def handle(_):
                began.set()
                await asyncio.Event().wait()

            task = asyncio.create_task(adb.work("billing", handle))
            await began.wait()
            task.cancel()
            with pytest.raises(asyncio.CancelledError):
                await task

    asyncio.run(work())
    assert left(db) == (5, 0, 0)


@pytest.mark.parametrize("stop", ["close", "close with asyncio", "cancel"])
def test_a_stopped_worker_starts_no_further_job(server, stop):
    db, started, later = one_try(server), [], []

    async def work():
        async with sierradb.asyncio.SierraDB(server.url) as adb:

            async def handle(job):
                started.append(job)
                return task.cancel() if stop == "cancel" else await adb.close()

            task = asyncio.create_task(adb.work("billing", handle))
            await asyncio.wait([task])

    if stop == "close":
        worker = sierradb.SierraDB(server.url)
        worker.work("billing", lambda job: started.append(job) or worker.close())
    else:
        asyncio.run(work())
    db.work("billing", later.append, until_end=True)
    assert len(started) == 1
    assert [job.tries for job in later] == [1] * 4


@pytest.mark.parametrize("awaits", [False, True])
def test_a_worker_ends_when_its_group_is_dropped(server, awaits):
    db = one_try(server, 1)

    def drop(_):
        db.drop_group("billing")

    async def work():
        async with sierradb.asyncio.SierraDB(server.url) as adb:
            await adb.work("billing", drop)

    with pytest.raises(sierradb.SierraError, match=r"^NOTFOUND"):
        asyncio.run(work()) if awaits else db.work("billing", drop)


def test_event_that_ends_its_worker_is_parked(server):
    db = one_try(server)
    with pytest.raises(SystemExit):
        db.work("billing", lambda _: sys.exit(0))
    assert left(db) == (5, 0, 0)
    with pytest.raises(SystemExit):
        db.work("billing", lambda _: sys.exit(1))
    assert left(db) == (4, 0, 1)


def test_handler_that_would_not_run(server):
    db = one_try(server)

    async def later(_):
        pass

    def generates(_):
        yield

    for handle in later, generates, lambda job: later(job), lambda job: generates(job), "a name":
        with pytest.raises(TypeError, match="handle"):
            db.work("billing", handle)
        assert left(db) == (5, 0, 0)
    with pytest.raises(TypeError, match="on_passed"):
        db.follow(on_passed=later)

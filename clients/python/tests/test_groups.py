"""Workers of a group, against a real server."""

import asyncio

import pytest

import sierradb
import sierradb.asyncio


class Enough(BaseException):
    """Ends a worker as an interrupt does."""


def test_work(server):
    db = sierradb.SierraDB(server.url)
    for stream, name in [("order-1", "Placed")] * 3 + [("order-1", "Sent"), ("cart-1", "Placed")]:
        db.append(stream, name, {"n": 1})
    db.create_group("billing", prefix="order-", events=["Placed"], tries=2)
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

            assert await adb.replay("billing") == 2
            await adb.work("billing", note)
        return versions

    assert asyncio.run(again()) == {1, 2, 4}
    db.drop_group("billing")
    with pytest.raises(sierradb.SierraError, match="NOTFOUND"):
        db.work("billing", handle)

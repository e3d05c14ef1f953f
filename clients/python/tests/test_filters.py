"""Filters, times, ranges of partitions and positions that compare, against a real server."""

import asyncio

import pytest

import sierradb
import sierradb.asyncio
from servers import Server
from sierradb import New, reached, since

NAMES = ["Placed", "Shop.Paid, Shop", "Sent", "Placed", "Sent"]
NOON = 1_772_366_400


def fill(db):
    """Each of NAMES a minute after the other, for an order and then for a cart."""
    events = [New(s, name, time=NOON + 60 * i) for i, name in enumerate(NAMES) for s in ("order-{a,b}", "cart-{a,b}")]
    return [db.commit(events[i : i + 2]) for i in range(0, len(events), 2)]


def test_follow(server):
    db = sierradb.SierraDB(server.url)
    last = fill(db)[-1]
    assert (last.versions, last.sequence) == ([4, 4], 8)
    for start, options, versions in [
        (None, {}, [0, 1, 2, 3, 4]),
        (None, {"events": NAMES[:2], "partition": "{a,b}"}, [0, 1, 3]),
        (since(NOON + 1), {"events": "Placed"}, [0, 3]),  # by their commit times
        (None, {"events": ["Lost"]}, []),
    ]:
        passed = []
        events = list(db.follow(start, prefix="order-", until_end=True, on_passed=passed.append, **options))
        assert [(e.stream, e.version) for e in events] == [("order-{a,b}", v) for v in versions]
        assert not any(reached(e.position, last.position) for e in events)
        assert reached(passed[-1], last.position)
    with pytest.raises(sierradb.SierraError, match="another PREFIX"):
        list(db.follow(passed[-1], until_end=True))
    with pytest.raises(ValueError, match="events must be"):
        db.follow(events=[])
    by_sequence = db.follow("3", partition="{a,b}", events=["Sent"], prefix="cart-", until_end=True)
    assert [e.position for e in by_sequence] == ["6", "10"]
    assert [e.version for e in db.follow(since(NOON + 180), stream="cart-{a,b}", until_end=True)] == [0, 1, 2, 3, 4]


def test_on_passed_is_awaited(server):
    last = fill(sierradb.SierraDB(server.url))[-1]

    async def main():
        async with sierradb.asyncio.SierraDB(server.url) as db:

            async def store(position):
                assert reached(position, last.position)
                await db.close()

            return [e.version async for e in db.follow(events=["Placed"], on_passed=store)]

    assert asyncio.run(main()) == [0, 0, 3, 3]


def test_on_passed_has_to_run(server: Server) -> None:
    fill(sierradb.SierraDB(server.url))

    async def main() -> None:
        async with sierradb.asyncio.SierraDB(server.url) as db:
            with pytest.raises(TypeError, match="on_passed has returned a generator"):
                await anext(db.follow(events=["Lost"], until_end=True, on_passed=lambda at: (c for c in at)))

    asyncio.run(main())


def test_read_partition(server):
    db = sierradb.SierraDB(server.url)
    assert db.sequence("{a,b}") is None
    partition = fill(db)[0].partition
    assert db.sequence(partition) == 9
    for arguments, options, sequences in [
        ((), {}, list(range(10))),
        ((2, 5), {}, [2, 3, 4]),
        ((1,), {"limit": 2, "prefix": "order-"}, [2, 4]),
        ((0, 7), {"events": ["Placed"]}, [0, 1, 6]),
        ((10,), {"events": ["Placed"]}, []),
    ]:
        assert [e.sequence for e in db.read_partition("{a,b}", *arguments, **options)] == sequences


def test_reached(server):
    db = sierradb.SierraDB(server.url)
    appended = {s: db.commit([New(s, "A"), New(s, "B")]).position for s in map(str, range(12))}
    whole = set()
    for e in db.follow(until_end=True):
        whole |= {e.stream} if e.name == "B" else set()
        assert {s for s, position in appended.items() if reached(e.position, position)} == whole
    assert reached(e.position.encode(), appended["0"].encode())
    assert not reached(None, appended["0"])
    for wrong in (appended["0"][:-3], "7", ""):
        with pytest.raises(sierradb.SierraError, match="expected a position"):
            reached(e.position, wrong)

"""Concurrent calls of the asyncio client share connections, but never their replies or their failures."""

import asyncio
import random
import threading
import time
from collections import Counter
from functools import partial
from types import SimpleNamespace
from typing import Any

import pytest
import redis

import sierradb
import sierradb.asyncio
from servers import Mock, greeting
from sierradb import SierraError, _core


def test_concurrent_calls_share_one_connection_of_each_kind() -> None:
    """The node answers no append until all reads have their replies."""
    has_read = threading.Event()

    def answer(words: list[bytes]) -> bytes:
        if words[0] == b"EAPPEND":
            assert has_read.wait(30)
            return b"%%1\r\n+stream_version\r\n:%b\r\n" % words[1]
        return b":%b\r\n" % words[1] if words[0] == b"ESVER" else greeting(words)

    async def main() -> None:
        async with sierradb.asyncio.SierraDB(node.address) as db:
            appends = asyncio.gather(*(db.append(str(n), "Counted") for n in range(50)))
            assert await asyncio.gather(*(db.version(str(n)) for n in range(50))) == list(range(50))
            has_read.set()
            assert await appends == list(range(50))

    node = Mock(answer)
    asyncio.run(main())
    assert node.connections == 3, "the first call is alone"


def test_a_call_that_cannot_be_sent_fails_alone() -> None:
    async def main() -> list[Any]:
        node = Mock(lambda words: b":%b\r\n" % words[1] if words[0] == b"ESVER" else greeting(words))
        async with sierradb.asyncio.SierraDB(node.address) as db:
            streams: list[Any] = ["0", "1", None, "3"]
            return await asyncio.gather(*map(db.version, streams), return_exceptions=True)

    *before, error, after = asyncio.run(main())
    assert (before, after) == ([0, 1], 3)
    assert isinstance(error, redis.DataError) and "is a NoneType" in str(error)


def test_a_displaced_append_may_have_been_stored() -> None:
    steps = _core.Commands(patience=0, nodes=1).append(sierradb.New("a", "B"))
    assert next(steps).may_share
    assert not steps.throw(_core.Displaced(was_sent=True)).may_share
    with pytest.raises(sierradb.Unknown):
        steps.throw(redis.ResponseError("DISKFULL no room"))


def test_each_append_of_a_lost_batch_may_have_been_stored() -> None:
    """The node closes the connection once it has got the whole batch, and refuses each repeat."""
    seen: set[bytes] = set()

    def answer(words: list[bytes]) -> bytes:
        if words[0] != b"EAPPEND":
            return greeting(words)
        if words[1] == b"alone" or words[1] in seen:
            return b"-DISKFULL no room\r\n"
        seen.add(words[1])
        if words[1] == b"last":
            raise OSError
        return b""

    async def main() -> list[Any]:
        async with sierradb.asyncio.SierraDB(Mock(answer).address) as db:
            appends = (db.append(stream, "Counted") for stream in ("alone", "first", "second", "last"))
            return list(await asyncio.gather(*appends, return_exceptions=True))

    assert [type(error) for error in asyncio.run(main())] == [SierraError, *[sierradb.Unknown] * 3]


class FaultyNodes:
    """Two nodes with one store, which answer each command with the number of its stream. The plan of a number says what
    goes wrong with it. "lose" closes the connection in the first try, and "poison" does so in each one."""

    def __init__(self, plans: list[str]) -> None:
        self.plans = plans
        self.tries: Counter[int] = Counter()
        self.ids: set[tuple[int, bytes]] = set()
        self.on_try: Any = None
        self.addresses = ",".join(Mock(self.answer).address for _ in range(2))

    def answer(self, words: list[bytes]) -> bytes:
        if words[0] not in (b"EAPPEND", b"ESVER", b"SHOP.ORDER"):
            return greeting(words)
        number = int(words[1])
        self.tries[number] += 1
        plan, is_first = self.plans[number], self.tries[number] == 1
        if words[0] == b"EAPPEND":
            self.ids.add((number, words[4]))
        if plan == "cancel":
            self.on_try(number)
        if plan == "poison" or (plan == "lose" and is_first):
            raise OSError
        if plan == "refuse" or (plan == "fail over" and is_first):
            return b"-%b %d\r\n" % (b"INVALIDARG" if plan == "refuse" else b"UNAVAILABLE", number)
        if words[0] != b"EAPPEND":
            return b":%d\r\n" % number
        padding = b"x" * (300_000 if plan == "large" else 0)
        return b"%%2\r\n+padding\r\n$%d\r\n%b\r\n+stream_version\r\n:%d\r\n" % (len(padding), padding, number)


@pytest.mark.parametrize("seed", range(12))
def test_each_call_gets_its_own_outcome(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    # A client without patience gives up after two seconds, which a busy machine can take for a single try.
    slow_clock = SimpleNamespace(**vars(time) | {"monotonic": lambda: time.monotonic() / 1000})
    monkeypatch.setattr(_core, "time", slow_clock)
    draw = random.Random(seed)
    faults = ["lose", "poison", "refuse", "fail over", "large", "cancel", "cancel early"]
    plans = [draw.choice(faults) if draw.random() < 0.15 else "" for _ in range(150)]
    kinds = draw.choices(["append", "read", "raw"], [5, 5, 1], k=len(plans))
    turns = [draw.choice([0, 0, 0, 1, 5, 30]) for _ in plans]
    nodes = FaultyNodes(plans)

    async def call(db: sierradb.asyncio.SierraDB, number: int) -> Any:
        for _ in range(turns[number]):
            await asyncio.sleep(0)
        if plans[number] == "cancel early" and (task := asyncio.current_task()):
            asyncio.get_running_loop().call_soon(task.cancel)
        if kinds[number] == "append":
            return await db.append(str(number), "Counted")
        return await (db.version(str(number)) if kinds[number] == "read" else db.execute("SHOP.ORDER", number))

    async def main() -> list[Any]:
        loop = asyncio.get_running_loop()
        async with sierradb.asyncio.SierraDB(nodes.addresses) as db:
            db._commands.patience = 0  # so that each call has the fewest tries, but the usual timeouts
            calls = [asyncio.create_task(call(db, number)) for number in range(len(plans))]
            nodes.on_try = lambda number: loop.is_closed() or loop.call_soon_threadsafe(calls[number].cancel)
            return await asyncio.gather(*calls, return_exceptions=True)

    for number, outcome in enumerate(asyncio.run(main())):
        plan, kind = plans[number], kinds[number]
        if plan == "poison" or (plan == "lose" and kind == "raw"):
            assert isinstance(outcome, redis.ConnectionError if kind == "read" else sierradb.Unknown)
        elif plan == "refuse":
            assert isinstance(outcome, SierraError) and str(outcome) == f"INVALIDARG {number}"
        elif plan == "fail over" and kind == "raw":
            assert outcome == number and nodes.tries[number] == 2
        else:
            assert outcome == number or (plan.startswith("cancel") and isinstance(outcome, asyncio.CancelledError))
        assert kind != "raw" or plan == "fail over" or nodes.tries[number] <= 1
    assert len({number for number, _ in nodes.ids}) == len(nodes.ids), "each try of an append has the same id"


def test_a_silent_command_fails_no_other_call_of_its_batch() -> None:
    """The test lets the connection of the batch time out once the node has got all its commands."""
    stalled: set[threading.Thread] = set()  # each serves one connection

    async def main() -> list[Any]:
        loop = asyncio.get_running_loop()
        has_stalled, is_over = asyncio.Event(), threading.Event()

        def answer(words: list[bytes]) -> bytes:
            if words[0] != b"ESVER":
                return greeting(words)
            if words[1] == b"0":
                assert is_over.wait(30)
            if words[1] == b"1":
                stalled.add(threading.current_thread())
            if words[1] == b"3":
                loop.call_soon_threadsafe(has_stalled.set)
            return b"" if threading.current_thread() in stalled else b":%b\r\n" % words[1]

        async with sierradb.asyncio.SierraDB(Mock(answer).address) as db:
            calls = [asyncio.create_task(db.version(str(n))) for n in range(4)]
            await has_stalled.wait()
            (shared,) = (connection for connection, state in db._shared._states.items() if state.owed == 3)
            shared._reader.set_exception(TimeoutError())
            versions = await asyncio.gather(*calls[2:])
            is_over.set()
            calls[1].cancel()
            return [await calls[0], *versions]

    assert asyncio.run(main()) == [0, 2, 3]


def test_a_batch_leaves_a_silent_node_although_its_first_call_is_canceled() -> None:
    """The first node never answers the batch, but would answer a repeat. A reply is the index of its node."""
    stalled: set[threading.Thread] = set()

    async def main() -> list[int | None]:
        loop, has_stalled = asyncio.get_running_loop(), asyncio.Event()

        def answer(index: int, words: list[bytes]) -> bytes:
            if words[0] != b"ESVER":
                return greeting(words)
            if words[1] in (b"alone", b"first"):
                stalled.add(threading.current_thread())
            if words[1] == b"last":
                loop.call_soon_threadsafe(has_stalled.set)
            return b"" if threading.current_thread() in stalled else b":%d\r\n" % index

        async with sierradb.asyncio.SierraDB(",".join(Mock(partial(answer, n)).address for n in (0, 1))) as db:
            alone, first, *others = (asyncio.create_task(db.version(s)) for s in ("alone", "first", "second", "last"))
            await has_stalled.wait()
            first.cancel()
            (shared,) = (connection for connection, state in db._hasty._states.items() if state.owed == 3)
            shared._reader.set_exception(TimeoutError())
            versions = await asyncio.gather(*others)
            alone.cancel()
            return versions

    assert asyncio.run(main()) == [1, 1]

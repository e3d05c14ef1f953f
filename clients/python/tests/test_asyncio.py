"""What only the client for asyncio has: event loops, and calls that wait their turn."""

import asyncio
import socket
from typing import Any
from unittest.mock import AsyncMock, create_autospec
from uuid import uuid4

import pytest
import redis

import sierradb
import sierradb.asyncio
from servers import Mock, Server, greeting


def test_one_loop_after_the_other(server: Server) -> None:
    db = sierradb.asyncio.SierraDB(server.url)
    assert [asyncio.run(db.append("a", "Counted", n)) for n in range(3)] == [0, 1, 2]
    with asyncio.Runner() as first:
        assert first.run(db.version("a")) == 2
        with pytest.raises(RuntimeError, match="another event loop"):
            asyncio.run(db.append("a", "Counted"))
        assert first.run(db.version("a")) == 2
        first.run(db.close())


def test_patience_of_those_that_wait() -> None:
    """Calls behind others don't each have to find out that the server hangs."""
    appends = []

    def answer(words: list[bytes]) -> bytes:
        if words[0] == b"EAPPEND":
            appends.append(words)
            return b""
        return b":0\r\n" if words[0] == b"ESVER" else greeting(words)

    async def main() -> list[Any]:
        async with sierradb.asyncio.SierraDB(Mock(answer).address, patience=1) as db:
            await db.version("a")
            return await asyncio.gather(*(db.append("a", "Counted") for _ in range(320)), return_exceptions=True)

    errors = asyncio.run(main())
    assert all(isinstance(e, sierradb.Unknown | redis.TimeoutError) for e in errors)
    assert sum(isinstance(e, sierradb.Unknown) for e in errors) >= len({words[4] for words in appends})
    assert len(appends) < 320 + 160, "all first tries share batches, but few calls get a second one"


def test_silent_address_of_a_name(monkeypatch: pytest.MonkeyPatch) -> None:
    """A listener whose queue is full drops further attempts to connect, as a host that is switched off does."""
    node = Mock(lambda words: b":7\r\n" if words[0] == b"ESVER" else greeting(words))
    with socket.create_server(("127.0.0.1", 0), backlog=0) as full, socket.create_connection(full.getsockname()):
        found = [(socket.AF_INET, socket.SOCK_STREAM, 0, "", s.getsockname()) for s in (full, node.listener)]
        monkeypatch.setattr(socket, "getaddrinfo", lambda *_: found)
        assert asyncio.run(sierradb.asyncio.SierraDB("localhost").version("a")) == 7


def test_canceled_call_costs_only_its_connection() -> None:
    async def main() -> None:
        loop = asyncio.get_running_loop()
        asked = asyncio.Event()

        def answer(words: list[bytes]) -> bytes:
            if words[0] == b"ETAPPEND":
                loop.call_soon_threadsafe(asked.set)
                return b""
            return b":7\r\n" if words[0] == b"ESVER" else greeting(words)

        first, second = Mock(answer), Mock(answer)
        async with sierradb.asyncio.SierraDB(f"{first.address},{second.address}") as db:
            call = asyncio.create_task(db.append_unless("{s}", sierradb.Query(), [sierradb.New("{s}log", "Sold")]))
            await asked.wait()
            assert await db.version("a") == 7
            call.cancel()
            with pytest.raises(asyncio.CancelledError):
                await call
            assert await asyncio.gather(db.version("a"), db.version("a")) == [7, 7]
        assert (first.connections, second.connections) == (3, 0)

    asyncio.run(main())


@pytest.mark.parametrize("method", ["append", "append_all", "commit", "append_unless", "once"])
def test_a_call_stores_what_it_was_given_when_it_was_made(address: str, method: str) -> None:
    stream = f"{{{uuid4()}}}"
    data, metadata, batch = bytearray(1), {"n": [0]}, list[sierradb.New]()

    def call(db: Any) -> Any:
        if method == "append":
            return db.append(stream, "Counted", data, metadata=metadata)
        if method == "append_unless":
            return db.append_unless(stream, sierradb.Query(prefixes=["none"]), batch, strict=False)
        return db.once(uuid4()).commit(batch) if method == "once" else getattr(db, method)(batch)

    async def main() -> list[sierradb.Event]:
        async with sierradb.asyncio.SierraDB(address) as db:
            calls = []
            for n in range(3):
                data[0] = metadata["n"][0] = n
                batch.append(sierradb.New(stream, "Counted", data, metadata=metadata))
                calls.append(call(db))
                batch.clear()
            await asyncio.gather(*calls)
            return [e async for e in db.read(stream)]

    assert sorted((e.payload[0], *e.metadata["n"]) for e in asyncio.run(main())) == [(0, 0), (1, 1), (2, 2)]


def test_a_mock_of_an_append_can_be_awaited() -> None:
    db = create_autospec(sierradb.asyncio.SierraDB, instance=True)
    assert isinstance(db.append, AsyncMock) and isinstance(db.commit, AsyncMock)

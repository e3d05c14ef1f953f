"""What only the client for asyncio has: event loops, and calls that wait their turn."""

import asyncio
from typing import Any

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
    assert len(appends) < 160

"""Lets one test run with both clients."""

import asyncio
from collections.abc import AsyncGenerator, Iterator
from typing import Any

import sierradb.asyncio


class Awaited:
    """The client for asyncio, with functions that wait."""

    def __init__(self, url: str, **options: Any) -> None:
        self.loop = asyncio.new_event_loop()
        self.db = self.loop.run_until_complete(self.open(url, options))

    async def open(self, url: str, options: dict[str, Any]) -> sierradb.asyncio.SierraDB:
        return sierradb.asyncio.SierraDB(url, **options)

    def __getattr__(self, name: str) -> Any:
        def call(*arguments: Any, **options: Any) -> Any:
            answer = getattr(self.db, name)(*arguments, **options)
            return self.iterate(answer) if isinstance(answer, AsyncGenerator) else self.loop.run_until_complete(answer)

        return call

    def once(self, *arguments: Any) -> "Awaited":
        return self.around(self.db.once(*arguments))

    def step(self, name: str) -> "Awaited":
        return self.around(self.db.step(name))

    def with_content(self, content: str) -> "Awaited":
        return self.around(self.db.with_content(content))

    @property
    def id(self) -> str:
        return self.db.id

    def around(self, view: sierradb.asyncio.Once) -> "Awaited":
        """The same for a view of `once`."""
        awaited = object.__new__(Awaited)
        awaited.loop, awaited.db = self.loop, view
        return awaited

    def iterate(self, items: AsyncGenerator[Any, None]) -> Iterator[Any]:
        try:
            while (item := self.loop.run_until_complete(anext(items, None))) is not None:
                yield item
        finally:
            self.loop.run_until_complete(items.aclose())

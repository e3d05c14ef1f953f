"""Bounds how many commands and batches an asyncio client has in flight."""

import asyncio
from collections import OrderedDict

IN_ORDER_EVERY = 4  # one of so many places always goes to the oldest call, so that none waits for ever
GIVEN_UP = 8  # the line is too long once so many more calls were canceled than have ended


class Places:
    """A semaphore that prefers the newest call while most callers give up.

    In a line that is longer than the callers' patience, each call would reach the server just before its timeout.
    """

    def __init__(self, count: int) -> None:
        self._size = count
        self._free = count
        self._waiting: OrderedDict[asyncio.Future[None], None] = OrderedDict()
        self._canceled = 0
        self._given = 0

    def locked(self) -> bool:
        return self._free == 0

    def is_batching_useful(self) -> bool:
        """A call that is alone would only lose time. While most callers give up, batches would lengthen the line at the
        server, where the client can't reorder it."""
        return self._free < self._size and self._canceled < GIVEN_UP

    async def __aenter__(self) -> None:
        if self._free:
            self._free -= 1
            return
        place: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._waiting[place] = None
        try:
            await place
        except asyncio.CancelledError:
            self._count(is_canceled=True)
            self._waiting.pop(place, None)
            if place.done() and not place.cancelled():
                self._pass_on()
            raise

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._count(is_canceled=kind is asyncio.CancelledError)
        self._pass_on()

    def _count(self, is_canceled: bool) -> None:
        self._canceled = min(self._canceled + 1, 2 * GIVEN_UP) if is_canceled else max(self._canceled - 1, 0)

    def _pass_on(self) -> None:
        self._given += 1
        while self._waiting:
            place, _ = self._waiting.popitem(last=self._canceled >= GIVEN_UP and self._given % IN_ORDER_EVERY != 0)
            if not place.done():
                place.set_result(None)
                return
        self._canceled = 0
        self._free += 1

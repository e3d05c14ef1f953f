"""What a lost lease means to a handler under asyncio."""

import asyncio
import math
import time
from collections.abc import Awaitable

from ._worker import Worker


class LeaseLimit:
    """Cancels the handler of a worker when its lease ends."""

    def __init__(self, worker: Worker) -> None:
        self._worker = worker
        self._timer: asyncio.TimerHandle | None = None
        self._timeout: asyncio.Timeout | None = None  # while a handler runs

    async def run(self, handling: Awaitable[object]) -> object:
        timeout = asyncio.timeout(None)
        try:
            async with timeout as self._timeout:
                self.update()
                return await handling
        except TimeoutError as e:
            if timeout.expired():
                raise TimeoutError("the lease has ended") from e
            raise
        finally:
            self._timeout = None
            self.update()

    def update(self) -> None:
        """Its timer looks again before it cancels: an extension may have come since."""
        if self._timer:
            self._timer.cancel()
        if self._timeout is None or self._timeout.expired():
            return
        left, loop = self._worker.lease_end - time.monotonic(), asyncio.get_running_loop()
        if left <= 0:
            self._timeout.reschedule(loop.time())
        elif left < math.inf:
            self._timer = loop.call_later(left, self.update)

"""Threads and tasks behind one interface, for the coroutines that both clients share."""

import asyncio
import math
import queue
import threading
import time
from collections.abc import Coroutine
from contextlib import AbstractContextManager, nullcontext, suppress
from contextvars import copy_context
from typing import Any, Protocol

from ._cancellation import keeping_cancellation
from ._connections import finish

_LONGEST_WAIT = 1.0  # seconds; on Windows, Ctrl-C reaches the main thread only between two waits
_LONGEST_TURN = 0.002  # seconds after which handlers that await nothing make way for other tasks
_NOTHING = nullcontext()


class Signal(Protocol):
    """Wakes one waiter. A wake that comes before the wait is kept."""

    def wake(self) -> None: ...

    async def wait(self, seconds: float = math.inf) -> bool:
        """Returns False if the time has run out."""


class _ThreadSignal:
    def __init__(self) -> None:
        self._wakes: queue.SimpleQueue[bool] = queue.SimpleQueue()

    def wake(self) -> None:
        if self._wakes.empty():
            self._wakes.put(True)

    async def wait(self, seconds: float = math.inf) -> bool:
        deadline = time.monotonic() + seconds
        while True:
            with suppress(queue.Empty):
                return self._wakes.get(timeout=min(max(seconds, 0), _LONGEST_WAIT))
            seconds = deadline - time.monotonic()
            if seconds <= 0:
                return False


class _TaskSignal:
    def __init__(self) -> None:
        self._event = asyncio.Event()

    def wake(self) -> None:
        self._event.set()

    async def wait(self, seconds: float = math.inf) -> bool:
        if seconds == math.inf:
            await self._event.wait()
        else:
            with suppress(TimeoutError):
                async with asyncio.timeout(seconds):
                    await self._event.wait()
        is_woken = self._event.is_set()
        self._event.clear()
        return is_woken


class Threads:
    """Its coroutines block, and never suspend."""

    awaits = False

    def signal(self) -> Signal:
        return _ThreadSignal()

    def lock(self) -> Any:
        return threading.Lock()

    def start(self, work: Coroutine[Any, Any, None], name: str) -> Any:
        thread = threading.Thread(target=copy_context().run, args=[finish, work], name=name, daemon=True)
        thread.start()
        return thread

    def cancel(self, started: list[Any]) -> None:
        """Nothing can interrupt a thread."""

    def is_canceled(self) -> bool:
        return False

    async def join(self, started: list[Any], seconds: float = math.inf) -> None:
        deadline = time.monotonic() + seconds
        for thread in started:
            while thread.is_alive() and (left := deadline - time.monotonic()) > 0:
                thread.join(min(left, _LONGEST_WAIT))

    def keeping_cancellation(self) -> AbstractContextManager[None]:
        return _NOTHING

    async def make_way(self) -> None:
        """The interpreter switches between threads by itself."""


class Tasks:
    awaits = True

    def __init__(self) -> None:
        self._turn_ends = 0.0

    def signal(self) -> Signal:
        return _TaskSignal()

    def lock(self) -> Any:
        return asyncio.Lock()

    def start(self, work: Coroutine[Any, Any, None], name: str) -> Any:
        return asyncio.create_task(work, name=name)

    def cancel(self, started: list[Any]) -> None:
        for task in started:
            task.cancel()

    def is_canceled(self) -> bool:
        task = asyncio.current_task()
        return bool(task and task.cancelling())

    async def join(self, started: list[Any], seconds: float = math.inf) -> None:
        if started:
            await asyncio.wait(started, timeout=None if seconds == math.inf else seconds)

    def keeping_cancellation(self) -> AbstractContextManager[None]:
        return keeping_cancellation()

    async def make_way(self) -> None:
        """Lets other tasks run, and a cancellation take effect."""
        if time.monotonic() >= self._turn_ends or self.is_canceled():
            await asyncio.sleep(0)
            self._turn_ends = time.monotonic() + _LONGEST_TURN

"""The connections of a pool that no call uses, and the calls that wait for one."""

import asyncio
import threading
import time
from collections import deque
from collections.abc import Callable, Coroutine
from concurrent.futures import CancelledError, Future, InvalidStateError
from contextlib import suppress
from typing import Any

IDLE_AFTER = 10.0  # seconds that a connection stays open at least, if the pool can do without it
WAIT_MAX = 2.0  # seconds after which a waiting call asks the node for a connection again


class Idle:
    """It has no lock, which an interrupt or a fork could leave locked: whoever removes a connection has it."""

    def __init__(self, blocks: bool, drop: Callable[[Any], Coroutine[Any, Any, None]], kept: int) -> None:
        self._blocks = blocks  # the client is the one for threads
        self._drop = drop
        self._kept = kept  # connections that never expire
        self._connections: list[tuple[Any, float]] = []  # each with the time of its return, the oldest first
        self._waiting: deque[Future[Any]] = deque()
        self._timer: threading.Timer | asyncio.TimerHandle | asyncio.Task[None] | None = None

    def take(self) -> Any:
        """The connection that was used last, or None."""
        try:
            return self._connections.pop()[0]
        except IndexError:
            return None

    async def wait(self) -> Any:
        """The next connection that no earlier call waits for, or None after `WAIT_MAX`."""
        turn: Future[Any] = Future()
        try:
            self._waiting.append(turn)
            self._hand_over()
            if self._blocks:
                with suppress(TimeoutError, CancelledError):
                    turn.result(WAIT_MAX)
            else:
                await asyncio.wait([asyncio.wrap_future(turn)], timeout=WAIT_MAX)
        except BaseException:
            if not turn.cancel():
                self.put(turn.result())
            raise
        return None if turn.cancel() else turn.result()

    def put(self, connection: Any) -> None:
        self._connections.append((connection, time.monotonic()))
        self._hand_over()
        self._plan_expiry()

    def close(self) -> None:
        if timer := self._timer:
            timer.cancel()
        for turn in self._waiting.copy():
            turn.cancel()

    def _hand_over(self) -> None:
        while self._waiting and (connection := self.take()):
            try:
                self._waiting.popleft().set_result(connection)
            except (IndexError, InvalidStateError):
                self._connections.append((connection, time.monotonic()))

    def _plan_expiry(self) -> None:
        if self._timer or len(self._connections) <= self._kept:
            return
        if self._blocks:
            self._timer = timer = threading.Timer(IDLE_AFTER, self._begin_expiry)
            timer.daemon = True
            with suppress(RuntimeError):  # no thread starts while the interpreter ends, which must not cost a reply
                timer.start()
        else:
            self._timer = asyncio.get_running_loop().call_later(IDLE_AFTER, self._begin_expiry)

    def _begin_expiry(self) -> None:
        if self._blocks:
            with suppress(StopIteration):
                self._expire().send(None)
        else:
            self._timer = asyncio.create_task(self._expire())

    async def _expire(self) -> None:
        for connection, since in self._connections[: -self._kept or None]:
            if time.monotonic() - since >= IDLE_AFTER:
                with suppress(Exception):  # a call has taken it meanwhile, or it is broken
                    self._connections.remove((connection, since))
                    await self._drop(connection)
        self._timer = None
        self._plan_expiry()

"""A worker of a group, apart from all I/O. Its steps are generators like those of `_core`.

A client calls `take`, runs the handler, and calls `settle`. Meanwhile it calls `keep_alive` from a thread or a task,
but never two of them at once.
"""

import os
import socket
import time
from collections import deque
from contextlib import suppress
from typing import Any

import redis

from ._core import Asked, Commands, Give, Send, Steps, log
from ._events import Closed, SierraError
from ._groups import Job, Park, job

WAIT = 1000  # milliseconds that a read waits for events, and so how long a worker may take to see `close`
ACK_EVERY = 0.1  # seconds for which acknowledgements are gathered while a worker has further events
RENEW_EVERY = 1.0  # seconds between extensions of the leases, unless that is more than a third of the time-out
DELAYS = (1, 10, 100, 600)  # seconds after the first tries; the last is that after all further ones

Dealt = dict[bytes, Any]


class Worker:
    def __init__(
        self, commands: Commands, group: str, name: str | None, count: int, delay: float | None, max_lease: float
    ) -> None:
        if commands.closed:
            raise Closed
        name = name or f"{socket.gethostname()[:100]}-{os.getpid()}"
        self._commands, self._group, self._delay, self._max_lease = commands, group, delay, max_lease
        self._read = ["EGREAD", group, name, "COUNT", count, "BLOCK", WAIT]
        self._waiting: deque[Dealt] = deque()
        self._running: Dealt | None = None
        self._done: list[bytes] = []  # receipts
        self._began = self._acked = self._renewed = 0.0
        self._overdue = False  # the handler has taken longer than max_lease
        self.stopping = False  # its task is canceled
        self.every = 0.0  # see RENEW_EVERY; 0 until a node has told the time-out

    def take(self) -> Steps:
        """Gives the next job whose lease lasts, or nothing once the client is closed."""
        with suppress(Closed):
            while not self._ends():
                if not self._waiting:
                    yield from self._ack()
                    self._waiting = deque((yield from self._ask(self._read))[b"events"])
                    self._acked = self._renewed = time.monotonic()
                if self._waiting and time.monotonic() - self._renewed >= self.every:
                    yield from self._renew()
                if self._waiting and not self._ends():
                    self._running, self._began, self._overdue = self._waiting.popleft(), time.monotonic(), False
                    yield Give(job(self._running))
                    return

    def keep_alive(self) -> Steps:
        """Its errors don't count: the worker renews again before it begins the next job."""
        now = time.monotonic()
        if self._running is None or self._overdue or now - self._renewed < self.every:
            return
        with suppress(Closed, SierraError, redis.RedisError):
            if now - self._began < self._max_lease:
                yield from self._renew()
                return
            self._overdue = True
            log.warning("a handler of group %s takes longer than max_lease: another worker gets its event", self._group)
            yield from self._release()

    def settle(self, error: Exception | None) -> Steps:
        """Tells the group how the running job has gone."""
        e, self._running = self._running, None
        assert e is not None
        with suppress(Closed):
            if error is not None:
                # The later events of its stream go back with it.
                self._waiting = deque(other for other in self._waiting if _stream(other) != _stream(e))
                yield from self._ask(["EGFAIL", self._group, e[b"receipt"], *self._failure(job(e), error)])
                return
            self._done.append(e[b"receipt"])
            if time.monotonic() - self._acked >= ACK_EVERY:
                yield from self._ack()

    def leave(self) -> Steps:
        """Gives back what is not done, at no cost to its tries. It waits for no node that is away."""
        if self._running is not None:
            self._waiting.appendleft(self._running)
            self._running = None
        for name, receipts in ("EGACK", self._done), ("EGRELEASE", [e[b"receipt"] for e in self._waiting]):
            if receipts:
                with suppress(redis.RedisError):
                    yield Send([name, self._group, *receipts], waits=True, parting=True)

    def _ends(self) -> bool:
        return self.stopping or self._commands.closed

    def _ask(self, words: list[Any]) -> Asked:
        """After `close` there is one try, on the connection that the worker has."""
        if self._commands.closed:
            try:
                return (yield Send(words, waits=True, parting=True))
            except redis.RedisError as e:
                raise Closed from e
        return (yield from self._commands.ask(words, endless=True, follows=True, waits=True))

    def _ack(self) -> Asked:
        if self._done:
            yield from self._ask(["EGACK", self._group, *self._done])
        self._done, self._acked = [], time.monotonic()

    def _release(self) -> Asked:
        receipts, self._waiting = [e[b"receipt"] for e in self._waiting], deque()
        if receipts:
            yield from self._ask(["EGRELEASE", self._group, *receipts])

    def _renew(self) -> Asked:
        """Extends the leases, and forgets the waiting events whose leases have ended."""
        yield from self._ack()
        sent, events = time.monotonic(), [*self._waiting, *filter(None, [self._running])]
        try:
            reply = yield from self._ask(["EGEXTEND", self._group, *(e[b"receipt"] for e in events)])
        except SierraError as e:
            if e.code != "ERR":
                raise
            self._renewed, self.every = sent, RENEW_EVERY  # an older release can't tell
            return
        held = set(reply[b"receipts"])
        self._renewed, self.every = sent, min(RENEW_EVERY, reply[b"timeout_ms"] / 3000)
        self._waiting = deque(e for e in self._waiting if e[b"receipt"] in held)

    def _failure(self, failed: Job, error: Exception) -> list[Any]:
        log.warning("event %s of group %s has failed in try %d", failed.id, self._group, failed.tries, exc_info=error)
        before = failed.tries - 1
        if isinstance(error, Park):
            return ["PARK"]
        if self._delay is None:
            return ["DELAY", 1000 * DELAYS[min(before, len(DELAYS) - 1)]]
        return ["DELAY", min(round(self._delay * 1000) << min(before, 6), (1 << 31) - 1)]


def _stream(e: Dealt) -> tuple[bytes, bytes]:
    return e[b"partition_key"], e[b"stream_id"]

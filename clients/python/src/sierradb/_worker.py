"""A worker of a group, apart from all I/O. Its steps are generators like those of `_core`.

A client calls `take`, runs the handler, and calls `settle`. Beside all of these it calls `keep_alive`, from a thread
or a task.
"""

import math
import os
import socket
import threading
import time
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

import redis

from ._core import Asked, Commands, Give, Send, Steps
from ._events import Closed, Duration, SierraError, seconds
from ._groups import Job, Lease, Park, job
from ._strict import log

WAIT = 1000  # milliseconds that a read waits for events, and so how long a worker may take to see `close`
ACK_EVERY = 0.1  # seconds for which acknowledgements are gathered while a worker has further events
RENEW_EVERY = 1.0  # seconds between extensions of the leases, unless that is more than a third of the time-out
DELAYS = (1, 10, 100, 600)  # seconds after the first tries; the last is that after all further ones
REASON_MAX = 1024  # bytes of a reason that a server keeps; more might exceed its limit for an argument
REASONS_PAUSE = 600  # seconds without reasons after a server has refused one; it may be upgraded by then

Dealt = dict[bytes, Any]


@dataclass
class _Batch:
    """The events of one reply."""

    events: list[Dealt]
    renewed: float = field(default_factory=time.monotonic)
    acked: float = field(default_factory=time.monotonic)
    next: int = 0  # index of the event behind the one that the handler has got last
    began: float | None = None  # when that was, until it has returned
    lost: set[bytes] = field(default_factory=set)  # receipts that the worker has no more
    done: list[bytes] = field(default_factory=list)  # those that are not acknowledged yet
    kept: bool = True  # its leases are extended
    lease: Lease = field(default_factory=Lease)  # of the job that the handler has got last
    lock: threading.Lock = field(default_factory=threading.Lock)  # for next, began, lost, done and lease

    def give_up(self, first: int) -> list[bytes]:
        """Takes the events from an index on from the worker, and returns their receipts."""
        receipts = [e[b"receipt"] for e in self.events[first:] if e[b"receipt"] not in self.lost]
        self.lost.update(receipts)
        self.kept = False
        return receipts


class Worker:
    def __init__(
        self, commands: Commands, group: str, name: str | None, count: int, delay: Duration | None, max_lease: Duration
    ) -> None:
        if commands.closed:
            raise Closed
        name = name or f"{socket.gethostname()[:100]}-{os.getpid()}"
        self._commands = commands
        self._group = group
        self._delay = None if delay is None else seconds(delay)
        self._max_lease = seconds(max_lease)
        self._read = ["EGREAD", group, name, "COUNT", count, "BLOCK", WAIT]
        self._batch = _Batch([], kept=False)
        self._timeout = 0.0  # of the group; 0 until a node has told it
        self._older = False  # the last extension was refused by an older release, so the time-out is a guess
        self._reasons_from = -math.inf  # before this time, EGFAIL has no REASON
        self.stopping = False  # its task is canceled

    @property
    def every(self) -> float:
        return min(RENEW_EVERY, self._timeout / 3)

    def take(self) -> Steps:
        """Gives the next job whose lease lasts, or nothing once the client is closed."""
        with suppress(Closed):
            while not self._ends():
                b = self._batch
                if b.next == len(b.events):
                    yield from self._ack(b)
                    b.kept = False
                    events = (yield from self._ask(self._read))[b"events"]
                    self._batch = _Batch(events, kept=bool(events))
                    continue
                # The program may have been paused. An answer that has taken long may be out of date itself.
                for _ in range(3):
                    if time.monotonic() - b.renewed >= self._timeout * 2 / 3:
                        yield from self._renew(b)
                with b.lock:
                    e = b.events[b.next]
                    if self._ends():
                        return
                    b.next += 1
                    if e[b"receipt"] in b.lost:
                        continue
                    taken = job(e)
                    b.began, b.lease = time.monotonic(), taken._lease
                    self._note_lease(b)
                yield Give(taken)
                return

    def keep_alive(self) -> Steps:
        """Its errors don't count: `take` renews leases that may be about to end."""
        b, now = self._batch, time.monotonic()
        if not b.kept or now - b.renewed < self.every:
            return
        with b.lock:
            overdue = b.began is not None and now - b.began >= self._max_lease
            waiting = b.give_up(b.next) if overdue else []
        with suppress(Closed, SierraError, redis.RedisError):
            if overdue:
                log.warning("a handler of group %s takes longer than max_lease: its event goes back", self._group)
            else:
                yield from self._renew(b, endless=False)
            yield from self._ack(b, endless=False)
            if waiting:
                yield from self._ask(["EGRELEASE", self._group, *waiting], endless=False)

    def settle(self, error: Exception | None) -> Steps:
        """Tells the group how the running job has gone."""
        b = self._batch
        e = b.events[b.next - 1]
        with b.lock:
            b.began = None
            if error is None:
                b.done.append(e[b"receipt"])
            else:  # the later events of its stream go back with it
                b.lost.update(other[b"receipt"] for other in b.events[b.next :] if _stream(other) == _stream(e))
        with suppress(Closed):
            if error is not None:
                yield from self._fail(job(e), error)
            elif time.monotonic() - b.acked >= ACK_EVERY:
                yield from self._ack(b)

    def leave(self, fatal: bool) -> Steps:
        """Gives back what is not done, at no cost to its tries. But a running job that is `fatal` to the
        worker has failed: else it would end each further worker, too. It waits for no node that is away."""
        b = self._batch
        with b.lock:
            running = b.began is not None
            failed = [b.events[b.next - 1][b"receipt"]] if running and fatal else []
            untried = b.give_up(b.next - (running and not fatal))
        for name, receipts in ("EGACK", b.done), ("EGFAIL", failed), ("EGRELEASE", untried):
            if receipts:
                with suppress(redis.RedisError):
                    yield Send([name, self._group, *receipts], waits=True, parting=True)

    def _ends(self) -> bool:
        return self.stopping or self._commands.closed

    def _ask(self, words: list[Any], endless: bool = True) -> Asked:
        """After `close` there is one try, on the connection that the worker has."""
        if self._commands.closed:
            try:
                return (yield Send(words, waits=True, parting=True))
            except redis.RedisError as e:
                if str(e).startswith("SYNTAX"):
                    raise SierraError(str(e)) from e
                raise Closed from e
        return (yield from self._commands.ask(words, endless=endless, follows=True, waits=True))

    def _ack(self, b: _Batch, endless: bool = True) -> Asked:
        if done := b.done.copy():
            yield from self._ask(["EGACK", self._group, *done], endless)
        with b.lock:
            told = set(done)
            b.done, b.acked = [receipt for receipt in b.done if receipt not in told], time.monotonic()

    def _renew(self, b: _Batch, endless: bool = True) -> Asked:
        """Extends the leases, and notes which ones have ended."""
        sent, receipts = time.monotonic(), [e[b"receipt"] for e in b.events]
        try:
            reply = yield from self._ask(["EGEXTEND", self._group, *receipts], endless)
            self._timeout, self._older = reply[b"timeout_ms"] / 1000, False
            with b.lock:
                b.lost.update(set(receipts) - set(reply[b"receipts"]))
        except SierraError as e:
            if e.code != "ERR":
                raise
            self._timeout, self._older = self._timeout or 3 * RENEW_EVERY, True  # an older release can't tell
        with b.lock:
            b.renewed = max(b.renewed, sent)
            self._note_lease(b)

    def _note_lease(self, b: _Batch) -> None:
        """Tells the running job when its lease ends, unless that is past. Its caller holds the lock."""
        if b.began is None or b.lease.end <= time.monotonic():
            return
        if b.events[b.next - 1][b"receipt"] in b.lost:
            b.lease.end = b.began
        else:
            b.lease.end = math.inf if self._older else b.renewed + self._timeout

    def _fail(self, failed: Job, error: Exception) -> Asked:
        log.warning("event %s of group %s has failed in try %d", failed.id, self._group, failed.tries, exc_info=error)
        words = ["EGFAIL", self._group, failed.receipt, *self._failure(failed, error)]
        if time.monotonic() >= self._reasons_from:
            try:
                return (yield from self._ask([*words, "REASON", _reason(error)]))
            except SierraError as e:
                if e.code != "SYNTAX":
                    raise
            self._reasons_from = time.monotonic() + REASONS_PAUSE  # an older release, which has done nothing
        return (yield from self._ask(words))

    def _failure(self, failed: Job, error: Exception) -> list[Any]:
        before = failed.tries - 1
        if isinstance(error, Park):
            return ["PARK"]
        if self._delay is None:
            return ["DELAY", 1000 * DELAYS[min(before, len(DELAYS) - 1)]]
        return ["DELAY", min(round(self._delay * 1000) << min(before, 6), (1 << 31) - 1)]


def _reason(error: Exception) -> str:
    text = type(error).__name__
    with suppress(Exception):  # of its __str__
        text += f": {error}" if str(error) else ""
    return text[:REASON_MAX].encode(errors="replace")[:REASON_MAX].decode(errors="ignore")


def _stream(e: Dealt) -> tuple[bytes, bytes]:
    return e[b"partition_key"], e[b"stream_id"]


def is_fatal(error: BaseException) -> bool:
    """Whether what ends a worker counts against its event. A wish to stop does not, nor an error of the client."""
    return not (isinstance(error, KeyboardInterrupt | Exception) or (isinstance(error, SystemExit) and not error.code))

"""A worker of a group, apart from all I/O. Its steps are generators like those of `_core`.

A client calls `take`, runs the handler inside `handling`, and calls `settle`. Beside all of these it calls
`keep_alive`, from a thread or a task.
"""

import logging
import os
import socket
import threading
import time
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

import redis

from ._backlog import described
from ._cases import Cases
from ._core import Asked, Commands, Give, Send, Steps, is_outage
from ._events import Closed, Duration, SierraError, Unknown, seconds
from ._failures import log_failure, reason_of, summary_of
from ._groups import Job, Lease, groups_of, job, leased, state_of
from ._lineage import Tracing
from ._outcome import Handling, Later, Park
from ._strict import is_strict, log

WAIT = 1000  # milliseconds that a read waits for events, and so how long a worker may take to see `close`
WAIT_UNTIL_END = 100  # the same with `until_end`, before the worker looks at the state of the group
SLOW_AFTER = 1.0  # seconds on one event, after which the next extension releases the waiting events
LATER_MIN = 100  # milliseconds, so that a handler which always names a past time does not spin
LATER_MAX = 24 * 86_400_000  # the limit of EGRELEASE
ACK_EVERY = 0.1  # seconds for which acknowledgements are gathered while a worker has further events
RENEW_EVERY = 1.0  # seconds between extensions of the leases, unless that is more than a third of the time-out
PAUSE_PATIENCE = 5.0  # seconds for which a worker tries to pause its group
DELAYS = (1, 10, 100, 600)  # seconds after the first tries; the last is that after all further ones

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
    unwanted: list[bytes] = field(default_factory=list)  # those that are given up, but not released yet
    kept: bool = True  # its leases are extended
    lease: Lease = field(default_factory=Lease)  # of the job that the handler has got last
    lock: threading.Lock = field(default_factory=threading.Lock)  # for next, began, lost, done, unwanted and lease

    def give_up(self, first: int) -> None:
        """Takes the events from an index on from the worker."""
        receipts = [e[b"receipt"] for e in self.events[first:] if e[b"receipt"] not in self.lost]
        self.lost.update(receipts)
        self.unwanted += receipts

    def has_taken(self, duration: float) -> bool:
        """Whether the handler has been at its event for so many seconds."""
        began = self.began
        return began is not None and time.monotonic() - began >= duration


class Worker:
    def __init__(
        self,
        commands: Commands,
        tracing: Tracing | None,
        group: str,
        name: str | None,
        count: int,
        delay: Duration | None,
        max_lease: Duration,
        until_end: bool,
        ids_of: str | None,
        handle: object,
        strict: bool | None,
    ) -> None:
        if commands.closed:
            raise Closed
        if ids_of is not None and not (isinstance(ids_of, str) and ids_of):
            raise TypeError(f"ids_of must be the name of a group: got {ids_of!r}")
        if delay is not None and seconds(delay) > 3600:
            cause = "delay is more than an hour, and doubles with each try"
            commands.strictness.hint(f"{cause}; a number counts seconds, and it is {delay}", strict)
        name = name or f"{socket.gethostname()[:100]}-{os.getpid()}"
        self._commands = commands
        self._tracing = tracing
        self._handle = handle
        self._strict = is_strict(strict)
        self._group = group
        self._ids_of = ids_of or (group.decode(errors="replace") if isinstance(group, bytes) else group)
        self._until_end = until_end
        self._unchecked = handle._handled if isinstance(handle, Cases) else []  # see _check_cases
        self._delay = None if delay is None else seconds(delay)
        self._max_lease = seconds(max_lease)
        self._read = ["EGREAD", group, name, "COUNT", count, "BLOCK", WAIT_UNTIL_END if until_end else WAIT]
        self._batch = _Batch([], kept=False)
        self._timeout = 0.0  # of the group; 0 until a node has told it
        self._has_logged_refusal = False  # of a pause
        self.stopping = False  # its task is canceled

    @property
    def every(self) -> float:
        return min(RENEW_EVERY, self._timeout / 3)

    def take(self) -> Steps:
        """Gives the next job whose lease lasts, or nothing once the client is closed or the end has come."""
        with suppress(Closed):
            if self._unchecked:
                yield from self._check_cases()
            while not self._ends():
                b = self._batch
                if b.next == len(b.events):
                    yield from self._ack(b)
                    yield from self._release(b)
                    b.kept = False
                    events = (yield from self._ask(self._read))[b"events"]
                    self._batch = _Batch(events, kept=bool(events))
                    if self._until_end and not events and (yield from self._has_ended()):
                        return
                    continue
                # The program may have been paused. An answer that has taken long may be out of date itself.
                for _ in range(3):
                    if time.monotonic() - b.renewed >= self._timeout * 2 / 3:
                        yield from self._renew(b)
                with b.lock:
                    e = b.events[b.next]
                    if self._ends():
                        break
                    b.next += 1
                    if e[b"receipt"] in b.lost:
                        continue
                    taken = leased(e)
                    b.began, b.lease = time.monotonic(), taken._lease
                    self._note_lease(b)
                yield Give(taken)
                return
        if self._until_end and not self.stopping:  # the end of such a loop says that all is done
            raise Closed

    def _check_cases(self) -> Asked:
        """It only warns, because the workers with a new case are deployed before the filter is changed."""
        names, self._unchecked = self._unchecked, []
        with suppress(SierraError):  # the first read reports what is wrong
            for listed in groups_of((yield from self._ask(["EGROUP", "LIST"]))):
                lists = [item.names for item in listed.query.items] if listed.query else [listed.events or []]
                skipped = [name for name in names if lists and all(some and name not in some for some in lists)]
                if listed.name == self._group and skipped:
                    self._commands.strictness.hint(
                        f'the group "{listed.name}" skips events for which its worker has a case; '
                        f"add {', '.join(skipped)} to its filter with update_group. Skipped events don't come again, "
                        "so if some are stored, move those cases to a new group instead"
                    )

    def handling(self, taken: Job) -> Handling:
        return Handling(self._commands, self._tracing, self._group, self._ids_of, taken, self._strict)

    def keep_alive(self) -> Steps:
        """Its errors don't count: `take` renews leases that may be about to end."""
        b, now = self._batch, time.monotonic()
        if not b.kept or now - b.renewed < self.every:
            return
        with suppress(Closed, SierraError, redis.RedisError):
            if b.has_taken(self._max_lease):
                b.kept = False
                log.warning("a handler of group %s takes longer than max_lease: its event goes back", self._group)
            else:
                yield from self._renew(b, endless=False)
            with b.lock:
                if b.has_taken(min(SLOW_AFTER, self._max_lease)):
                    b.give_up(b.next)
            yield from self._ack(b, endless=False)
            yield from self._release(b, endless=False)

    def settle(self, error: Exception | None) -> Steps:
        """Tells the group how the running job has gone."""
        b = self._batch
        e = b.events[b.next - 1]
        if isinstance(error, Later) and error.group and (yield from self._pause(error)):
            with b.lock:  # only now, or another worker would take the jobs
                b.began = None
                b.give_up(b.next - 1)
            return
        with b.lock:
            b.began = None
            if error is None:
                b.done.append(e[b"receipt"])
            elif self._commands.closed and isinstance(error, Closed | Unknown | redis.ConnectionError):
                b.give_up(b.next - 1)  # `close` has ended a call that the handler has left to another thread
                return
            else:  # the later events of its stream go back with it
                b.lost.update(other[b"receipt"] for other in b.events[b.next :] if _stream(other) == _stream(e))
        with suppress(Closed):
            if isinstance(error, Later):
                yield from self._postpone(job(e), error)
            elif error is not None:
                failed = job(e)
                self._log_failure(failed, error)
                how = [*self._failure(failed, error), "REASON", reason_of(error, self._handle)]
                yield from self._ask(["EGFAIL", self._group, failed.receipt, *how])
            elif time.monotonic() - b.acked >= ACK_EVERY:
                yield from self._ack(b)

    def leave(self, fatal: bool) -> Steps:
        """Gives back what is not done, at no cost to its tries. But a running job that is `fatal` to the
        worker has failed: else it would end each further worker, too. It waits for no node that is away."""
        b = self._batch
        with b.lock:
            running = b.began is not None
            failed = [b.events[b.next - 1][b"receipt"]] if running and fatal else []
            b.give_up(b.next - (running and not fatal))
            b.kept = False
        for name, receipts in ("EGACK", b.done), ("EGFAIL", failed), ("EGRELEASE", b.unwanted):
            if receipts:
                with suppress(redis.RedisError):
                    yield Send([name, self._group, *receipts], waits=True)

    def _ends(self) -> bool:
        return self.stopping or self._commands.closed

    def _has_ended(self) -> Asked:
        state = state_of((yield from self._ask(["EGROUP", "STATE", self._group])))
        return state.lag == 0 and state.delayed == 0 and state.due is None

    def _ask(self, words: list[Any], endless: bool = True, timeout: float | None = None) -> Asked:
        """After `close` there is one try."""
        if self._commands.closed:
            try:
                return (yield Send(words, waits=True))
            except redis.RedisError as e:
                raise Closed from e
        endless = endless and not self._until_end
        return (yield from self._commands.ask(words, endless=endless, follows=True, waits=True, timeout=timeout))

    def _ack(self, b: _Batch, endless: bool = True) -> Asked:
        if done := b.done.copy():
            yield from self._ask(["EGACK", self._group, *done], endless)
        with b.lock:
            told = set(done)
            b.done, b.acked = [receipt for receipt in b.done if receipt not in told], time.monotonic()

    def _release(self, b: _Batch, endless: bool = True) -> Asked:
        if not (told := b.unwanted.copy()):
            return
        yield from self._ask(["EGRELEASE", self._group, *told], endless)
        with b.lock:
            b.unwanted = [receipt for receipt in b.unwanted if receipt not in told]

    def _renew(self, b: _Batch, endless: bool = True) -> Asked:
        """Extends the leases, and notes which ones have ended."""
        sent, receipts = time.monotonic(), [e[b"receipt"] for e in b.events]
        reply = yield from self._ask(["EGEXTEND", self._group, *receipts], endless)
        self._timeout = reply[b"timeout_ms"] / 1000
        with b.lock:
            b.lost.update(set(receipts) - set(reply[b"receipts"]))
            b.renewed = max(b.renewed, sent)
            self._note_lease(b)

    def _note_lease(self, b: _Batch) -> None:
        """Tells the running job when its lease ends, unless that is past. Its caller holds the lock."""
        if b.began is None or b.lease.end <= time.monotonic():
            return
        if b.events[b.next - 1][b"receipt"] in b.lost:
            b.lease.end = b.began
        else:
            b.lease.end = b.renewed + self._timeout

    def _postpone(self, waiting: Job, later: Later) -> Asked:
        yield from self._ask(["EGRELEASE", self._group, "DELAY", _wait_of(later), waiting.receipt])

    def _pause(self, later: Later) -> Asked:
        """Returns whether the group is paused. It sends a duration, because the clock of the server may differ."""
        try:
            yield from self._ask(["EGROUP", "PAUSE", self._group, "FOR", _wait_of(later)], False, PAUSE_PATIENCE)
        except (SierraError, redis.RedisError) as e:
            if not self._has_logged_refusal:
                log.warning('a handler could not pause the group "%s", so only its own event waits: %s', self._group, e)
            self._has_logged_refusal = True
            return False
        return True

    def _log_failure(self, failed: Job, error: Exception) -> None:
        line = f"{described(failed)} of group {self._group} has failed in try {failed.tries}: "
        line += summary_of(error, self._handle)
        if is_outage(error):
            log.warning("%s", line)
        else:
            log_failure(logging.WARNING, line, error, self._commands.log_error_texts)

    def _failure(self, failed: Job, error: Exception) -> list[Any]:
        before = failed.tries - 1
        if isinstance(error, Park):
            return ["PARK"]
        if self._delay is None:
            return ["DELAY", 1000 * DELAYS[min(before, len(DELAYS) - 1)]]
        return ["DELAY", min(round(self._delay * 1000) << min(before, 6), (1 << 31) - 1)]


def _wait_of(later: Later) -> int:
    return min(max(round(1000 * (later.time - time.time())), LATER_MIN), LATER_MAX)


def _stream(e: Dealt) -> tuple[bytes, bytes]:
    return e[b"partition_key"], e[b"stream_id"]


def is_fatal(error: BaseException) -> bool:
    """Whether what ends a worker counts against its event. A wish to stop does not, nor an error of the client."""
    return not (isinstance(error, KeyboardInterrupt | Exception) or (isinstance(error, SystemExit) and not error.code))

"""A worker of a group. Both clients share these coroutines, as they share those of `_connections`.

Its parts run side by side, as threads or tasks, around one `Schedule`. Each slot runs one handler at a time. The reader
fetches jobs, the reporter tells the group how they have ended, and the renewer extends their leases.
"""

import inspect
import logging
import math
import os
import socket
import threading
import time
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

import redis

from ._backlog import described
from ._callbacks import refuse_deferred, refuse_unfinished
from ._cases import Cases
from ._connections import PING_EVERY, Connections, WorkerConnections
from ._core import Asked, Commands, Send, is_outage
from ._events import Closed, Duration, SierraError, Unknown, seconds
from ._failures import log_failure, reason_of, summary_of
from ._groups import Job, groups_of, leased, state_of
from ._lineage import Tracing
from ._outcome import Handling, Later, Park
from ._runtime import Signal, Tasks, Threads
from ._schedule import HELD_MAX, Held, Schedule
from ._strict import is_strict, log

WAIT = 1000  # milliseconds that a read waits for events, and so how long a worker may take to see `close`
WAIT_UNTIL_END = 100  # the same with `until_end`, before the worker looks at the state of the group
LATER_MIN = 100  # milliseconds, so that a handler which always names a past time does not spin
LATER_MAX = 24 * 86_400_000  # the limit of EGRELEASE
RENEW_EVERY = 1.0  # seconds between extensions of the leases, unless that is more than a third of the time-out
PAUSE_PATIENCE = 5.0  # seconds for which a worker tries to pause its group
LEAVE_PATIENCE = 3.0  # seconds for which a worker that ends waits for the commands under way, and then for its last
DELAYS = (1, 10, 100, 600)  # seconds after the first tries; the last is that after all further ones

_REFUSALS = (SierraError, redis.RedisError)


@dataclass(frozen=True)
class Host:
    """What a worker needs of either client."""

    commands: Commands
    tracing: Tracing | None
    runtime: Threads | Tasks
    ask: Callable[[Asked, WorkerConnections], Awaitable[Any]]
    open: Callable[[], Connections]


class Worker:
    def __init__(
        self,
        host: Host,
        group: str,
        handle: Callable[[Job], object],
        name: str | None,
        concurrency: int,
        count: int | None,
        delay: Duration | None,
        max_lease: Duration,
        until_end: bool,
        ids_of: str | None,
        strict: bool | None,
    ) -> None:
        commands, runtime = host.commands, host.runtime
        refuse_deferred("handle", handle, awaits=runtime.awaits)
        if commands.closed:
            raise Closed
        if ids_of is not None and not (isinstance(ids_of, str) and ids_of):
            raise TypeError(f"ids_of must be the name of a group: got {ids_of!r}")
        if type(concurrency) is not int or not 1 <= concurrency <= HELD_MAX:
            raise ValueError(f"concurrency must be a whole number from 1 to {HELD_MAX}: got {concurrency!r}")
        if count is not None and (type(count) is not int or count < 1):
            raise ValueError(f"count must be a whole number from 1 on, or be left out: got {count!r}")
        if delay is not None and seconds(delay) > 3600:
            cause = "delay is more than an hour, and doubles with each try"
            commands.strictness.hint(f"{cause}; a number counts seconds, and it is {delay}", strict)
        self._host, self._commands, self._runtime = host, commands, runtime
        self._group = group
        self._handle = handle
        self._name = name or f"{socket.gethostname()[:100]}-{os.getpid()}"
        self._concurrency = concurrency
        self._count = count or HELD_MAX
        self._delay = None if delay is None else seconds(delay)
        self._until_end = until_end
        self._ids_of = ids_of or (group.decode(errors="replace") if isinstance(group, bytes) else group)
        self._strict = is_strict(strict)
        self._own = WorkerConnections(host.open(), host.open(), runtime.lock(), self._held)
        self._has_logged_refusal = False  # of a pause
        self._reader, self._reporter, self._renewer, self._caller = (runtime.signal() for _ in range(4))
        self._lock = threading.Lock()  # for all that follows; nothing is awaited under it
        self._jobs = Schedule(concurrency, seconds(max_lease))
        self._idle: list[Signal] = []  # of the slots without a job
        self._turns: list[Signal] = []  # of the commands for the second connection
        self._report_at = math.inf  # when the reporter wakes by itself
        self._pause_count = 0
        self._is_stopping = False  # no further job starts
        self._is_leaving = False  # the handlers have ended
        self._error: BaseException | None = None  # which `run` raises

    async def run(self) -> None:
        """With one slot, the handlers run in the caller's thread or task."""
        runtime = self._runtime
        slots: list[Any] = []
        senders: list[Any] = []
        renewers: list[Any] = []
        try:
            try:
                self._start(self._renew, "leases", renewers)
                self._start(self._report, "reports", senders)
                self._start(self._read, "reads", senders)
                if self._concurrency == 1:
                    await self._serve()
                else:
                    for _ in range(self._concurrency):
                        self._start(self._serve, "jobs", slots)
                    await self._caller.wait()
                    await runtime.join(slots)
            except BaseException as e:
                self._stop(e)
                runtime.cancel(slots)
                await runtime.join(slots)
            self._leave()
            await runtime.join(senders, LEAVE_PATIENCE)  # to cut a read short would fail the events of its reply
            self._start(self._report_once, "reports", senders)
            await runtime.join(senders[-1:], LEAVE_PATIENCE)
        finally:
            self._leave()
            runtime.cancel([*senders, *renewers])
            await self._own.close()
        await runtime.join([*senders, *renewers], LEAVE_PATIENCE)
        if self._error is not None:
            raise self._error

    def _start(self, part: Callable[[], Coroutine[Any, Any, None]], name: str, started: list[Any]) -> None:
        async def guarded() -> None:
            try:
                await part()
            except BaseException as e:
                if not self._is_leaving:
                    self._stop(None if isinstance(e, Closed) and not self._until_end else e)

        started.append(self._runtime.start(guarded(), f"sierradb {name}"))

    def _stop(self, error: BaseException | None) -> None:
        """The first error counts, unless an interrupt follows it."""
        with self._lock:
            is_interrupt = error is not None and not isinstance(error, Exception)
            if self._error is None or (is_interrupt and isinstance(self._error, Exception)):
                self._error = error
            self._is_stopping = True
            self._notify()

    def _held(self) -> set[bytes]:
        with self._lock:
            return self._jobs.held()

    def _leave(self) -> None:
        self._is_leaving = self._own.is_leaving = True
        for signal in self._reader, self._reporter, self._renewer:
            signal.wake()

    def _notify(self) -> None:
        """Wakes the parts that have work after a change. Its caller holds the lock."""
        jobs, now = self._jobs, time.monotonic()
        if self._commands.closed and not self._is_stopping:
            self._is_stopping = True
            if self._until_end and self._error is None:  # the end of such a loop says that all is done
                self._error = Closed()
        if self._is_stopping:
            jobs.release_waiting()
            self._caller.wake()
        elif jobs.wanted():
            self._reader.wake()
        if self._idle:
            for _ in range(len(self._idle) if self._is_stopping else min(len(self._idle), jobs.startable(now))):
                self._idle.pop().wake()
        if jobs.tell_at() < self._report_at:
            self._reporter.wake()
        if jobs.awaits_renewal(now):
            self._renewer.wake()

    async def _serve(self) -> None:
        """One slot."""
        signal = self._runtime.signal()
        while True:
            held = None
            try:
                with self._lock:
                    ends = self._is_stopping or self._commands.closed
                    held = None if ends else self._jobs.start(time.monotonic())
                    if not (ends or held):
                        self._idle.append(signal)
                    self._notify()
                if ends:
                    return
                if held is None:
                    await signal.wait()
                    continue
                await self._run_handler(held)
            except BaseException as e:  # an interrupt may also come before the handler has begun
                if held:
                    self._abandon(held, e)
                raise
            await self._runtime.make_way()

    async def _run_handler(self, held: Held) -> None:
        commands, job = self._commands, leased(held.dealt, held.lease)
        result, error = None, None
        try:
            handling = Handling(commands, self._host.tracing, self._group, self._ids_of, job, self._strict)
            with self._runtime.keeping_cancellation(), handling:
                returned = self._handle(job)
                result = await returned if self._runtime.awaits and inspect.isawaitable(returned) else returned
                handling.take(result)
        except Exception as e:
            error = e
        if result is not None:
            refuse_unfinished("handle", result)
        if error is None:
            with self._lock:
                self._jobs.finish(held, time.monotonic())
        elif isinstance(error, Later) and error.group:
            with self._lock:
                self._jobs.pauses.append((held, _wait_of(error)))
        elif commands.closed and isinstance(error, Closed | Unknown | redis.ConnectionError):
            with self._lock:  # `close` has ended a call that the handler has left to another thread
                self._jobs.release(held)
        else:
            command = self._postponement(held, _wait_of(error)) if isinstance(error, Later) else self._fail(job, error)
            with self._lock:
                self._jobs.fail(held, command, time.monotonic())

    def _abandon(self, held: Held, error: BaseException) -> None:
        """Gives back the job whose handler ends the worker. If it would end each further worker, too, it has failed."""
        jobs = self._jobs
        with self._lock:
            self._is_stopping = True
            if jobs.running.get(held.stream) is not held or any(held is pausing for pausing, _ in jobs.pauses):
                return
            if _is_fatal(error) and not self._runtime.is_canceled():
                jobs.fail(held, ["EGFAIL", self._group, held.receipt], time.monotonic())
            else:
                jobs.release(held)

    def _postponement(self, held: Held, milliseconds: int) -> list[Any]:
        return ["EGRELEASE", self._group, "DELAY", milliseconds, held.receipt]

    def _fail(self, job: Job, error: Exception) -> list[Any]:
        """Logs a failure, and returns the command that reports it."""
        line = f"{described(job)} of group {self._group} has failed in try {job.tries}: "
        line += summary_of(error, self._handle)
        if is_outage(error):
            log.warning("%s", line)
        else:
            log_failure(logging.WARNING, line, error, self._commands.log_error_texts)
        how = ["PARK"] if isinstance(error, Park) else ["DELAY", _delay_of(job.tries, self._delay)]
        return ["EGFAIL", self._group, job.receipt, *how, "REASON", reason_of(error, self._handle)]

    async def _read(self) -> None:
        if isinstance(self._handle, Cases) and self._handle._handled:
            await self._check_cases(self._handle._handled)
        options = ["BLOCK", WAIT_UNTIL_END if self._until_end else WAIT]
        if self._concurrency > 1:
            options.append("WITHSUSPECT")
        while not self._is_stopping:
            with self._lock:
                count, pause_count = min(self._jobs.wanted(), self._count), self._pause_count
            if not count:
                if not await self._reader.wait(PING_EVERY):
                    await self._own.ping()
                continue
            if self._commands.closed:
                raise Closed
            events = (await self._ask(["EGREAD", self._group, self._name, "COUNT", count, *options]))[b"events"]
            with self._lock:
                self._jobs.receive(events, time.monotonic())
                if pause_count != self._pause_count:  # they may have been handed out before the pause
                    self._jobs.release_waiting()
                is_idle = not (events or self._jobs.running or self._jobs.waiting)
                self._notify()
            if self._until_end and is_idle and await self._has_ended():
                with self._lock:
                    self._is_stopping = True
                    self._notify()

    async def _check_cases(self, names: list[str]) -> None:
        """It only warns, because the workers with a new case are deployed before the filter is changed."""
        with suppress(SierraError):  # the first read reports what is wrong
            for listed in groups_of(await self._ask_in_turn(["EGROUP", "LIST"])):
                lists = [item.names for item in listed.query.items] if listed.query else [listed.events or []]
                skipped = [name for name in names if lists and all(some and name not in some for some in lists)]
                if listed.name == self._group and skipped:
                    self._commands.strictness.hint(
                        f'the group "{listed.name}" skips events for which its worker has a case; '
                        f"add {', '.join(skipped)} to its filter with update_group. Skipped events don't come again, "
                        "so if some are stored, move those cases to a new group instead"
                    )

    async def _has_ended(self) -> bool:
        state = state_of(await self._ask_in_turn(["EGROUP", "STATE", self._group]))
        return state.lag == 0 and state.delayed == 0 and state.due is None

    async def _report(self) -> None:
        while not self._is_leaving:
            with self._lock:
                left = self._jobs.tell_at() - time.monotonic()
                self._report_at = self._jobs.tell_at() if left > 0 else -math.inf
            if left > 0:
                await self._reporter.wait(left)
            else:
                await self._report_once()

    async def _report_once(self) -> None:
        jobs = self._jobs
        with self._lock:
            done, jobs.ack_at = jobs.done.copy(), math.inf
        if done:
            await self._tell(["EGACK", self._group, *done])
            with self._lock:
                jobs.note_acknowledged(len(done))
                self._notify()
        for held, milliseconds in jobs.pauses.copy():
            await self._pause(held, milliseconds)
        if failures := jobs.failures.copy():
            for _, command in failures:
                await self._tell(command)
            self._confirm(jobs.failures, len(failures))
        if unwanted := jobs.unwanted.copy():
            try:
                await self._tell(["EGRELEASE", self._group, *unwanted])
            except _REFUSALS:
                if not jobs.running:
                    raise
                await self._reporter.wait(self._renewal_interval())
            else:
                self._confirm(jobs.unwanted, len(unwanted))

    def _confirm(self, reports: list[Any], count: int) -> None:
        """Only the reporter removes entries, so the first ones are those that it has sent."""
        with self._lock:
            del reports[:count]
            self._notify()

    async def _tell(self, words: list[Any]) -> None:
        try:
            await self._ask_in_turn(words)
        except _REFUSALS:
            if not self._is_leaving:
                raise

    async def _pause(self, held: Held, milliseconds: int) -> None:
        """It sends a duration, because the clock of the server may differ."""
        is_paused = True
        try:
            await self._ask_in_turn(["EGROUP", "PAUSE", self._group, "FOR", milliseconds], PAUSE_PATIENCE)
        except _REFUSALS as e:
            if not self._has_logged_refusal:
                log.warning('a handler could not pause the group "%s", so only its own event waits: %s', self._group, e)
            self._has_logged_refusal, is_paused = True, False
        with self._lock:
            self._jobs.pauses.remove((held, milliseconds))
            if is_paused:  # only now, or another worker would take the jobs
                self._pause_count += 1
                self._jobs.release(held)
                self._jobs.release_waiting()
            else:
                self._jobs.fail(held, self._postponement(held, milliseconds), time.monotonic())
            self._notify()

    def _renewal_interval(self) -> float:
        return min(RENEW_EVERY, self._jobs.timeout / 3) or RENEW_EVERY

    async def _renew(self) -> None:
        jobs = self._jobs
        while not self._is_leaving:
            with self._lock:
                now = time.monotonic()
                left = jobs.renewed + self._renewal_interval() - now
                is_due = left <= 0 or jobs.is_stale(now)
                overdue = jobs.mark_overdue(now)
                receipts = jobs.receipts() if is_due else []
                holds_up_work = jobs.awaits_renewal(now)
                self._notify()
            for _ in range(overdue):
                log.warning("a handler of group %s takes longer than max_lease: its event goes back", self._group)
            if not (receipts and await self._extend(receipts, holds_up_work)):
                await self._renewer.wait(self._renewal_interval() / 2 if is_due else left)

    async def _extend(self, receipts: list[bytes], holds_up_work: bool) -> bool:
        """Returns whether it has succeeded. A failure ends the worker only if that can't go on without the renewal."""
        sent = time.monotonic()
        try:
            reply = await self._ask_in_turn(["EGEXTEND", self._group, *receipts], None if holds_up_work else 0)
        except _REFUSALS:
            if holds_up_work:
                raise
            return False
        with self._lock:
            now = time.monotonic()
            self._jobs.tries = reply.get(b"tries", 0)
            self._jobs.note_renewal(set(receipts) - set(reply[b"receipts"]), reply[b"timeout_ms"] / 1000, sent, now)
            self._jobs.release_slow(now)
            self._notify()
        return True

    async def _ask_in_turn(self, words: list[Any], patience: float | None = None) -> Any:
        """The commands share one connection. Only behind one that gets no reply, they take another, or leases would
        end."""
        turn = self._runtime.signal()
        with self._lock:
            self._turns.append(turn)
        try:
            if self._turns[0] is not turn:
                await turn.wait(self._renewal_interval() / 2)
            return await self._ask(words, patience)
        finally:
            with self._lock:
                self._turns.remove(turn)
                if self._turns:
                    self._turns[0].wake()

    async def _ask(self, words: list[Any], patience: float | None = None) -> Any:
        """Without a patience, it outlasts any outage, unless the worker has `until_end`. After `close` there is one
        try."""
        if self._commands.closed:
            return await self._host.ask(_try_once(words), self._own)
        endless = patience is None and not self._until_end
        asking = self._commands.ask(words, endless=endless, follows=True, waits=True, timeout=patience)
        return await self._host.ask(asking, self._own)


def _try_once(words: list[Any]) -> Asked:
    try:
        return (yield Send(words, waits=True))
    except redis.RedisError as e:
        raise Closed from e


def _wait_of(later: Later) -> int:
    return min(max(round(1000 * (later.time - time.time())), LATER_MIN), LATER_MAX)


def _delay_of(tries: int, delay: float | None) -> int:
    """The milliseconds after a failed try."""
    if delay is None:
        return 1000 * DELAYS[min(tries, len(DELAYS)) - 1]
    return min(round(delay * 1000) << min(tries - 1, 6), (1 << 31) - 1)


def _is_fatal(error: BaseException) -> bool:
    """Whether what ends a worker counts against its event. A wish to stop does not, nor an error of the client."""
    return not (isinstance(error, KeyboardInterrupt | Exception) or (isinstance(error, SystemExit) and not error.code))

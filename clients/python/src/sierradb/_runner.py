"""Feeds a read model. docs/decisions/0277 explains the algorithm.

Both clients share these coroutines, as they share those of `_connections`.
"""

import logging
import time
from functools import partial
from typing import Any

from ._backlog import ALLOW_DELETED, Backlog, described, page_of
from ._checkpoints import RunCheckpoint
from ._connections import Connections
from ._core import PAGE, is_outage
from ._events import Closed, Event, SierraError
from ._failures import log_failure, summary_of
from ._filter_change import Checked
from ._forget import FORGOTTEN
from ._forks import ForkGuard
from ._model import Model
from ._pages import refuse_trimmed, reporting_trims
from ._positions import digest_of, split_checkpoint
from ._progress import note_commit
from ._projection import Work
from ._report import Reporter
from ._strict import log

_BLOCK = 1000  # milliseconds; less than a standby waits, since a read that skips events moves the checkpoint only then
_LOOK_EVERY, _LOOKS = 0.5, 3  # a standby takes over once the checkpoint has stood still for so many looks
_TRIES_UNTIL_END = 3
_REMIND_EVERY = 30  # tries, which take a minute
_FINAL = {"WRONGPOS", "INCOMPLETE", "INCONSISTENT", "INVALIDARG", "SYNTAX", "NOPERM", "NOAUTH", "WRONGPASS"}


class Runner:
    """One instance of a read model. With `until_end`, it ends when the model has caught up."""

    def __init__(self, model: Model, until_end: bool = False) -> None:
        self._model, self._client = model, model.client
        self._strictness = model.client.commands.strictness
        self._forks = ForkGuard(model.name)
        self._checkpoint = RunCheckpoint(model.checkpoint, self._forks)
        self._until_end = until_end
        self._at = Checked()  # the checkpoint, as this instance has last seen it
        self._failures = 0  # since the last progress
        self._logged: set[str] = set()  # the kinds of those failures
        self.stopping = False

    async def run(self) -> None:
        try:
            await self._take_turns()
        finally:
            self.stopping = True
            self._forks.close()

    async def _take_turns(self) -> None:
        if self._client.commands.closed:
            raise Closed
        self._check_name()
        goal = await self._model.backlog(self._model.projection.selects) if self._until_end else None
        while not self._has_ended():
            async with self._client.connect(self._model.name) as own:
                reporter = Reporter(partial(self._ask_briefly, own))
                try:
                    if await self._follow(own, reporter, goal):
                        return
                except Exception as e:
                    await reporter.failure(e)
                    await self._back_off(e)
                    continue
            try:
                if await self._stand_by(goal):
                    return
            except Exception as e:
                await self._back_off(e)
        if self._until_end:
            raise Closed

    async def _ask_briefly(self, own: Connections, words: list[Any]) -> Any:
        return await self._client.ask(self._client.commands.ask(words, once=True, timeout=1.0), own)

    def _check_name(self) -> None:
        name, projection = self._model.name, self._model.projection
        if self._client.handlers.setdefault(name, projection.code) != projection.code:
            self._strictness.suspect(
                f"two handlers run as the read model {name}; in one database, each gets only a part of the events, so "
                "give each its own name. If they have separate databases, pass strict=False",
                projection.is_strict,
            )

    async def _follow(self, own: Connections, reporter: Reporter, goal: Backlog | None) -> bool:
        """Applies events until another instance is faster. It returns True once the model has reached the goal."""
        self._at = await self._check(await self._checkpoint.load())
        position = self._at.position
        held: list[Event] = []  # the events of a transaction that may go on in the next page
        only = self._model.projection.filter
        block, patience = (1, None) if self._until_end else (_BLOCK, 1.0)
        while not self._has_ended():
            words = ["EPREAD", "*", "FROM", position or 0, *only, "COUNT", PAGE, "BLOCK", block]
            words += ["PACKED", "WITHPOSITIONS", *reporting_trims(self._model.projection.allows_deleted)]
            asking = self._client.commands.ask(words, waits=True, follows=True, timeout=patience)
            reply = await self._client.ask(asking, own)
            if "outage" in self._logged:
                self._logged.remove("outage")
                log.warning("a server answers the read model %s again", self._model.name)
            if b"trimmed" in reply:  # another instance may have read those events in time
                await self._checkpoint.await_lock(self._at.stored)
                if await self._checkpoint.load() != self._at.stored:
                    return False
            refuse_trimmed(reply, ALLOW_DELETED)
            page = page_of(reply)
            events, position = held + page.events, page.position
            cut = _start_of_transaction(events, len(events) - 1) if page.more and events else len(events)
            whole, held = events[:cut], events[cut:]
            if held and not whole:
                continue
            won = await self._commit(whole, whole[-1].position if held else position, reporter)
            await reporter.progress()
            self._checkpoint.writes.report(self._model.name)
            if not won:
                return False
            if goal and (not page.more or (goal.may_end_before(position) and not await goal.search(self._at.position))):
                return True
        return False

    async def _check(self, stored: str) -> Checked:
        patience = None if self._until_end else 1.0  # so that an outage does not hold up `stop`
        return await self._model.filter_check.check(stored, partial(self._model.probe, patience=patience))

    async def _commit(self, events: list[Event], position: str, reporter: Reporter) -> bool:
        """Returns False if the checkpoint was elsewhere. It halves a batch that fails, down to one transaction."""
        at, to = self._at.stored, self._model.filter_check.after(self._at, events, position)
        work = Work(self._model.projection, events, self._model.checkpoint.idle_millis / 1000)
        writes = self._checkpoint.writes
        watched = sum(map(self._model.projection.selects, events)) if writes.is_active else 0
        try:
            if to.stored == at:  # the database may have lost commits, in a failover or a restore
                won = await self._checkpoint.load() == at
            else:
                won = await self._checkpoint.swap(at, to.stored, work, watched)
        except Exception as e:
            if isinstance(e, SierraError) and e.code == "INCONSISTENT":
                raise
            writes.has_retried |= work.event is not None
            if await self._checkpoint.load() != at:  # a conflict, or a commit whose reply was lost
                return False
            if work.event is None:
                raise
            cut = _start_of_transaction(events, len(events) // 2) or _start_of_transaction(events, len(events) - 1)
            if cut == 0:
                summary = summary_of(e, self._model.projection.handler_of(work.event))
                await reporter.stuck(work.event, summary)
                raise self._stuck(events, work.event, to.stored, summary) from e
        else:
            if won:
                note_commit(self._model.name, to.position)
                self._log_beginning(at, to.stored)
            self._at, self._failures, self._model.failure = to, 0, None
            self._logged.clear()
            return won
        first, rest = events[:cut], events[cut:]
        return await self._commit(first, first[-1].position, reporter) and await self._commit(rest, position, reporter)

    def _stuck(self, transaction: list[Event], last: Event, to: str, summary: str) -> SierraError:
        """`to` is the checkpoint behind the transaction."""
        text = (
            f"STUCK the read model {self._model.name} can't apply the transaction of {described(last)}: "
            f"{summary}\nCorrect this reader and deploy it. Only as a last resort, correct the event by "
            'replacing it: see "Correct a wrong event" in docs/guides/changes.md'
        )
        if all(e.name != FORGOTTEN for e in transaction):
            statement = self._checkpoint.statement(self._at.stored, to)
            text += f"\nTo go on without this transaction, which a rebuild meets again, call skip, or run:\n{statement}"
        return SierraError(text)

    def _log_beginning(self, at: str, to: str) -> None:
        """Reports a first batch that is wrong for tables with older rows."""
        name = self._model.name
        if not at:
            log.warning("the read model %s has no checkpoint, and starts from the first event", name)
        elif not digest_of(split_checkpoint(at)[1]) and digest_of(split_checkpoint(to)[1]):
            log.warning("the read model %s continues with a new filter, and keeps the rows of earlier events", name)

    async def _stand_by(self, goal: Backlog | None) -> bool:
        """Waits while another instance moves the checkpoint. It returns True if that one has reached the goal."""
        looks, seen = 0, None
        while not self._has_ended():
            at = await self._checkpoint.load()
            if goal and not await goal.search((await self._check(at)).position):
                return True
            looks, seen = looks + 1 if at == seen else 0, at
            if looks > _LOOKS:
                break
            if looks == _LOOKS:
                await self._checkpoint.await_lock(at)  # the other instance may only be slow
            else:
                await self._pause(_LOOK_EVERY)
        return False

    async def _back_off(self, error: Exception) -> None:
        if isinstance(error, Closed):
            return
        self._model.failure = error
        self._failures += 1
        if self._failures == _TRIES_UNTIL_END:  # a model that stays stuck completes no batch
            self._checkpoint.writes.report(self._model.name)
        is_final = isinstance(error, SierraError) and error.code in _FINAL
        if is_final or (self._until_end and self._failures == _TRIES_UNTIL_END):
            raise error
        self._log_failure(error)
        await self._pause(min(0.05 * 2 ** min(self._failures, 6), 2))

    def _log_failure(self, error: Exception) -> None:
        """Logs each kind of failure once. Only that of a handler gets a traceback, and an outage gets no reminders."""
        kind = type(error).__name__
        is_stuck = False
        if is_outage(error):
            kind = "outage"
        elif isinstance(error, SierraError):
            is_stuck = error.code == "STUCK"
            kind = str(error).partition("): ")[0]  # the text of the handler's error may differ in each try
        line = f"the read model {self._model.name} will try again: {error if is_stuck else _one_line(error)}"
        is_due = kind != "outage" and isinstance(error, SierraError) and self._failures % _REMIND_EVERY == 0
        if kind not in self._logged and is_stuck and error.__cause__:
            log_failure(logging.WARNING, line, error.__cause__, self._client.commands.log_error_texts)
        elif kind not in self._logged or is_due:
            log.warning("%s", line)
        self._logged.add(kind)

    async def _pause(self, seconds: float) -> None:
        deadline = time.monotonic() + seconds
        while not self._has_ended() and (left := deadline - time.monotonic()) > 0:
            await self._client.sleep(min(left, 0.25))

    def _has_ended(self) -> bool:
        return self.stopping or self._client.commands.closed


def _one_line(error: Exception) -> str:
    """The text of an error that has come from no handler. One of a pool or a framework is followed by that of the
    database, if it wraps that."""
    text = str(error) or type(error).__name__
    if not isinstance(error, SierraError) and error.__cause__ and str(error.__cause__) not in text:
        text += f": {error.__cause__}"
    return " ".join(text.split())


def _start_of_transaction(events: list[Event], i: int) -> int:
    while i > 0 and events[i - 1].transaction == events[i].transaction:
        i -= 1
    return i

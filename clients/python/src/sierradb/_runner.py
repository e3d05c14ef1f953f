"""Feeds a read model, and tells what it lacks. docs/decisions/0277 explains the algorithm.

Both clients share these coroutines, as they share those of `_connections`.
"""

import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any

from ._checkpoints import Checkpoint
from ._connections import Connections
from ._core import LATEST, PAGE, Asked, Commands
from ._events import Closed, Event, SierraError
from ._forget import ERASED
from ._pages import PACKED_WITH_POSITIONS, Page, events_of
from ._positions import places_of, reached
from ._projection import Projection, Work
from ._strict import log

_PROBES = "read-models:probe"  # a node does not take a connection with such a name for a reader that falls behind
_BLOCK = 1000  # milliseconds; less than a standby waits, since a read that skips events moves the checkpoint only then
_LOOK_EVERY, _LOOKS = 0.5, 3  # a standby takes over once the checkpoint has stood still for so many looks
_TRIES_UNTIL_END = 3
_FINAL = {"WRONGPOS", "INCONSISTENT", "INVALIDARG", "SYNTAX", "NOPERM", "NOAUTH", "WRONGPASS"}


@dataclass
class Client:
    """What the read models of either client share."""

    commands: Commands
    ask: Callable[[Asked, Connections], Awaitable[Any]]
    sleep: Callable[[float], Awaitable[None]]
    open: Callable[[dict[str, Any], str], Connections]  # takes the options and the name of the connections
    following: Callable[[], set[Connections]]  # what the client closes at its end
    _probes: Connections | None = None

    def probes(self) -> Connections:
        if self._probes is None or self._probes not in self.following():  # or they are of an earlier event loop
            usual, _, _ = self.commands.options()
            self._probes = probes = self.open(usual, _PROBES)
            self.following().add(probes)
        return self._probes

    @asynccontextmanager
    async def connect(self, name: str) -> AsyncIterator[Connections]:
        _, _, waiting = self.commands.options()
        own = self.open(waiting, name)
        self.following().add(own)
        try:
            yield own
        finally:
            self.following().discard(own)
            await own.close()


class Model:
    def __init__(self, client: Client, checkpoint: Checkpoint, projection: Projection) -> None:
        self.client, self.checkpoint, self.projection = client, checkpoint, projection
        self.name = checkpoint.name
        self.failure: Exception | None = None  # of the last try in this process

    async def wait(self, patience: float) -> None:
        deadline = time.monotonic() + patience
        end = await self.end(patience)
        pause = 0.002
        while missing := await self.first_missing(end, self.projection.selects, deadline - time.monotonic()):
            if time.monotonic() >= deadline:
                cause = self.failure or "check that an instance runs, and read its log"
                raise SierraError(f"BEHIND the read model {self.name} still lacks {_described(missing)}: {cause}")
            await self.client.sleep(pause)
            pause = min(2 * pause, 0.2)

    async def lag(self) -> float:
        missing = await self.first_missing(await self.end(), lambda e: e.name != ERASED and self.projection.selects(e))
        return max(time.time() - missing.time, 0.001) if missing else 0.0

    async def end(self, patience: float | None = None) -> str:
        reply = await self._probe(["EPREAD", "*", "FROM", LATEST, "COUNT", 0], patience)
        return str(reply[b"position"].decode())

    async def first_missing(
        self, end: str, counts: Callable[[Event], bool], patience: float | None = None
    ) -> Event | None:
        """The first event between the checkpoint and an end. It leaves out each bucket that it has read to that end,
        so that later appends can't prolong the search."""
        ends = places_of(end)
        buckets = set(range(len(ends)))
        at, partitions, count = await self.checkpoint.load(), "*", 1
        while True:
            page = _page(await self._probe(self.read(partitions, at, count), patience, PACKED_WITH_POSITIONS))
            for e in page.events:
                bucket = e.partition % len(ends)
                if counts(e) and places_of(e.position)[bucket] <= ends[bucket]:
                    return e
            places = places_of(page.position)
            unread = {bucket for bucket in buckets if places[bucket] < ends[bucket]}
            if not (page.more and unread):
                return None
            if unread != buckets:
                total = (await self._probe(["HELLO"], patience))[b"num_partitions"]
                partitions = ",".join(str(p) for p in range(total) if p % len(ends) in unread)
            at, buckets, count = page.position, unread, 100

    def read(self, partitions: str, at: str, count: int) -> list[Any]:
        return ["EPREAD", partitions, "FROM", at or 0, *self.projection.filter, "COUNT", count]

    async def _probe(self, words: list[Any], patience: float | None, packed: tuple[str, ...] = ()) -> Any:
        asking = self.client.commands.ask(words, packed=packed, timeout=patience)
        return await self.client.ask(asking, self.client.probes())


class Runner:
    """One instance of a read model. With `until_end`, it ends when the model has caught up."""

    def __init__(self, model: Model, until_end: bool = False) -> None:
        self._model, self._client, self._checkpoint = model, model.client, model.checkpoint
        self._until_end = until_end
        self._at = ""  # the checkpoint, as this instance has last seen it
        self._failures = 0  # since the last progress
        self.stopping = False

    async def run(self) -> None:
        try:
            await self._take_turns()
        finally:
            self.stopping = True

    async def _take_turns(self) -> None:
        if self._client.commands.closed:
            raise Closed
        end = await self._model.end() if self._until_end else ""
        while not self._has_ended():
            async with self._client.connect(self._model.name) as own:
                try:
                    if await self._follow(own, end):
                        return
                except Exception as e:
                    await self._back_off(e)
                    continue
            try:
                if await self._stand_by(end):
                    return
            except Exception as e:
                await self._back_off(e)
        if self._until_end:
            raise Closed

    async def _follow(self, own: Connections, end: str) -> bool:
        """Applies events until another instance is faster. It returns True once the model has reached a given end."""
        self._at = position = await self._checkpoint.load()
        held: list[Event] = []  # the events of a transaction that may go on in the next page
        block, patience = (1, None) if self._until_end else (_BLOCK, 1.0)
        while not self._has_ended():
            words = [*self._model.read("*", position, PAGE), "BLOCK", block]
            asking = self._client.commands.ask(
                words, waits=True, follows=True, packed=PACKED_WITH_POSITIONS, timeout=patience
            )
            page = _page(await self._client.ask(asking, own))
            events, position = held + page.events, page.position
            cut = _start_of_transaction(events, len(events) - 1) if page.more and events else len(events)
            whole, held = events[:cut], events[cut:]
            if held and not whole:
                continue
            if not await self._commit(whole, whole[-1].position if held else position):
                return False
            if end and (not page.more or (not reached(end, position) and await self._has_all(end))):
                return True
        return False

    async def _commit(self, events: list[Event], to: str) -> bool:
        """Returns False if the checkpoint was elsewhere. It halves a batch that fails, down to one transaction."""
        work = Work(self._model.projection, events)
        try:
            if to == self._at:  # the database may have lost commits, in a failover or a restore
                won = await self._checkpoint.load() == to
            else:
                won = await self._checkpoint.swap(self._at, to, work)
        except Exception as e:
            if await self._checkpoint.load() != self._at:  # a conflict, or a commit whose reply was lost
                return False
            if work.event is None:
                raise
            cut = _start_of_transaction(events, len(events) // 2) or _start_of_transaction(events, len(events) - 1)
            if cut == 0:
                where = f"the read model {self._model.name} can't apply the transaction of {_described(work.event)}"
                raise SierraError(f"STUCK {where}: {type(e).__name__}: {e}") from e
        else:
            self._at, self._failures, self._model.failure = to, 0, None
            return won
        return await self._commit(events[:cut], events[cut - 1].position) and await self._commit(events[cut:], to)

    async def _stand_by(self, end: str) -> bool:
        """Waits while another instance moves the checkpoint. It returns True if that one has reached a given end."""
        looks, seen = 0, None
        while not self._has_ended():
            if end and await self._has_all(end):
                return True
            at = await self._checkpoint.load()
            looks, seen = looks + 1 if at == seen else 0, at
            if looks > _LOOKS:
                break
            if looks == _LOOKS:
                await self._checkpoint.await_lock(at)  # the other instance may only be slow
            else:
                await self._pause(_LOOK_EVERY)
        return False

    async def _has_all(self, end: str) -> bool:
        return not await self._model.first_missing(end, self._model.projection.selects)

    async def _back_off(self, error: Exception) -> None:
        if isinstance(error, Closed):
            return
        is_news = str(error) != str(self._model.failure) or self._failures % 30 == 0
        self._model.failure = error
        self._failures += 1
        is_final = isinstance(error, SierraError) and error.code in _FINAL
        if is_final or (self._until_end and self._failures == _TRIES_UNTIL_END):
            raise error
        if is_news:
            log.warning("the read model %s will try again: %s", self._model.name, error, exc_info=error.__cause__)
        await self._pause(min(0.05 * 2 ** min(self._failures, 6), 2))

    async def _pause(self, seconds: float) -> None:
        deadline = time.monotonic() + seconds
        while not self._has_ended() and (left := deadline - time.monotonic()) > 0:
            await self._client.sleep(min(left, 0.25))

    def _has_ended(self) -> bool:
        return self.stopping or self._client.commands.closed


def _page(reply: dict[bytes, Any]) -> Page:
    return Page(events_of(reply, positions=True), reply[b"position"].decode(), reply[b"has_more"])


def _start_of_transaction(events: list[Event], i: int) -> int:
    while i > 0 and events[i - 1].transaction == events[i].transaction:
        i -= 1
    return i


def _described(e: Event) -> str:
    return f"the event {e.id} ({e.name}, version {e.version} of {e.stream})"

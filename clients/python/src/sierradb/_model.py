"""What the instances of a read model in one process share, and how a program waits for them.

Both clients share these coroutines, as they share those of `_connections`.
"""

import asyncio
import concurrent.futures
import threading
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Hashable
from contextlib import asynccontextmanager
from contextvars import copy_context
from dataclasses import dataclass, field, replace
from typing import Any

from ._backlog import Backlog, SharedProbe, described
from ._checkpoints import Checkpoint
from ._connections import Connections, finish
from ._core import PAGE, Asked, Commands
from ._events import Event, Key, SierraError, keyed
from ._filter_change import FilterCheck
from ._forget import ERASED
from ._progress import Watch
from ._projection import Projection
from ._report import reported_failure
from ._selection import partition_key_of

_PROBES = "read-models:probe"  # a node does not take a connection with such a name for a reader that falls behind
_LONGEST_POLL = 0.2
_LAST_LOOK, _ONLY_LOOK = 0.25, 1.0  # seconds that a wait may take beyond its timeout, and with a timeout of 0
_OWN_POOL = (
    "wait has got no connection of the model's database in time; if requests wait while they hold all connections of "
    "its pool, give the model a small pool of its own"
)


@dataclass
class Client:
    """What the read models of either client share."""

    commands: Commands
    ask: Callable[[Asked, Connections], Awaitable[Any]]
    sleep: Callable[[float], Awaitable[None]]
    open: Callable[[dict[str, Any], str], Connections]  # takes the options and the name of the connections
    following: Callable[[], set[Connections]]  # what the client closes at its end
    handlers: dict[str, Hashable] = field(default_factory=dict)  # the code that has first run under each name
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
        self.filter_check = FilterCheck(self.name, projection)
        self.failure: Exception | None = None  # of the last try in this process
        self.latest_probe: SharedProbe | None = None

    async def lag(self) -> float:
        backlog = await self.backlog(lambda e: e.name != ERASED and self.projection.selects(e))
        missing = await backlog.search(await self._position())
        return max(time.time() - missing.time, 0.001) if missing else 0.0

    async def backlog(self, counts: Callable[[Event], bool]) -> Backlog:
        reload = None if self.projection.allows_deleted else self._position
        backlog = Backlog(self.probe, self.projection.filter, counts, reload)
        await backlog.read_ends()
        return backlog

    async def _position(self) -> str:
        return (await self.filter_check.check(await self.checkpoint.position(), self.probe)).position

    async def probe(self, words: list[Any], patience: float | None = None) -> Any:
        asking = self.client.commands.ask(words, timeout=patience)
        return await self.client.ask(asking, self.client.probes())


class Wait:
    """One call of `wait`. A blocking driver runs in the caller's thread if its connection may be bound to that."""

    def __init__(self, model: Model, timeout: float) -> None:
        self._model = model
        self._awaits = model.projection.awaits
        self._deadline = time.monotonic() + min(max(timeout, 0), threading.TIMEOUT_MAX / 2)
        self._limit = self._deadline + (_LAST_LOOK if timeout > 0 else _ONLY_LOOK)
        reload = None if model.projection.allows_deleted else self._position
        self._backlog = Backlog(self._ask, model.projection.filter, model.projection.selects, reload)
        self._is_borrowing = False
        self._reported: str | None = None  # by another process, while the checkpoint has stood still

    async def run(self, stream: str | None, key: Key) -> None:
        if stream is None and key is not None:
            raise ValueError("partition_key goes with a stream")
        with Watch(self._model.name, self._may_end_at, self._awaits) as watch:
            if not self._awaits:
                await self._poll(stream, key, watch)
                return
            try:
                async with asyncio.timeout(self._time_left()) as limit:
                    await self._poll(stream, key, watch)
            except TimeoutError:
                if limit.expired():
                    raise self._behind() from None
                raise

    def _may_end_at(self, position: str) -> bool:
        """Any commit may be enough while the backlog is being measured."""
        return not self._backlog.first or self._backlog.is_reached_by(position)

    async def _poll(self, stream: str | None, key: Key, watch: Watch) -> None:
        """Only a runner in another process needs the polling."""
        if stream is not None and await self._exists(stream, key):
            self._backlog.partitions = ",".join([partition_key_of(stream, key)] * 2)  # a list gets positions
            await self._backlog.measure(await self._position())
        else:
            await self._measure_shared()
        pause = 0.002
        at, searched = None, None
        while self._backlog.first:
            left = self._deadline - time.monotonic()
            if left <= 0:
                raise self._behind()
            await watch.pause(min(pause, left))
            before, at = at, await self._position()
            if self._backlog.is_reached_by(at):
                return
            is_long = pause > _LONGEST_POLL / 2
            if at != before:
                self._reported = None
            elif is_long and not (self._reported or self._model.failure):
                self._reported = await reported_failure(self._ask, self._model.name)
            if is_long and at == before != searched:  # a runner stops at a trim anywhere in its next page
                searched = at
                await self._backlog.search(at, PAGE)
            # With exact ends, only a long wait asks a node again: the events may be deleted.
            elif not self._backlog.is_exact or is_long:
                await self._backlog.search(at)
            pause = min(2 * pause, _LONGEST_POLL)

    async def _exists(self, stream: str, key: Key) -> bool:
        try:
            return await self._ask(["ESVER", stream, *keyed(key)]) is not None
        except SierraError as e:
            if e.code != "WRONGKEY":
                raise
            return False

    async def _measure_shared(self) -> None:
        """It needs no lock: a probe is published before it begins, and a race only makes two of them."""
        earlier = self._model.latest_probe  # may have missed an event that was acknowledged before this call
        if earlier:
            await self._join(earlier)
        own = SharedProbe()
        later = self._model.latest_probe
        if later is None or later is earlier:
            self._model.latest_probe = own
        elif shared := await self._join(later):
            self._backlog = replace(shared, ask=self._ask, reload=self._backlog.reload)
            return
        try:
            await self._backlog.measure(await self._position())
            own.result = replace(self._backlog)
        finally:
            own.over.set_result(None)

    async def _join(self, probe: SharedProbe) -> Backlog | None:
        left = min(probe.time_left(), self._deadline - time.monotonic())
        if left > 0 and self._awaits:
            await asyncio.wait([asyncio.wrap_future(probe.over)], timeout=left)
        elif left > 0:
            concurrent.futures.wait([probe.over], left)
        return probe.result

    async def _position(self) -> str:
        checked = await self._model.filter_check.check(await self._stored(), self._ask, self._backlog.partitions)
        return checked.position

    async def _stored(self) -> str:
        """An empty pool must not hold the caller beyond its timeout, since the runner may need its connection."""
        checkpoint = self._model.checkpoint
        self._is_borrowing = True
        reading = checkpoint.position(self._note_borrowed)
        try:
            if self._awaits or not checkpoint.serves_any_thread:
                return await reading
            reply = _in_thread(reading)
            if concurrent.futures.wait([reply], self._look_time()).done:
                return str(reply.result())
        except Exception as e:
            if self._is_borrowing and self._time_left() < 0:
                e.add_note(_OWN_POOL)
            raise
        raise self._behind()

    def _note_borrowed(self) -> None:
        self._is_borrowing = False

    def _look_time(self) -> float:
        return max(self._time_left(), _LAST_LOOK)  # a blocking driver may have used up the time

    async def _ask(self, words: list[Any]) -> Any:
        left = self._look_time()
        asking = self._model.probe(words, patience=1.2 * left)  # so that BEHIND comes first
        if self._awaits:
            return await asking
        reply = _in_thread(asking)  # a silent connection holds its thread for the timeout of its socket
        if not concurrent.futures.wait([reply], left).done:
            raise self._behind()
        return reply.result()

    def _time_left(self) -> float:
        return self._limit - time.monotonic()

    def _behind(self) -> SierraError:
        state = "may lack events: SierraDB or its database has not answered in time"
        if self._backlog.first:
            cause = self._model.failure or self._reported or "check that an instance runs, and read its log"
            state = f"still lacks {described(self._backlog.first)}: {cause}"
        if self._is_borrowing:
            state += f"; {_OWN_POOL}"
        return SierraError(f"BEHIND the read model {self._model.name} {state}")


def _in_thread(work: Coroutine[Any, Any, Any]) -> concurrent.futures.Future[Any]:
    """Runs a coroutine that never suspends in a thread that does not keep the process alive."""
    result: concurrent.futures.Future[Any] = concurrent.futures.Future()

    def run() -> None:
        try:
            result.set_result(finish(work))
        except Exception as e:
            result.set_exception(e)

    threading.Thread(target=copy_context().run, args=[run], name=_PROBES, daemon=True).start()
    return result

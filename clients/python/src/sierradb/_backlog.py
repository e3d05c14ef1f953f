"""The search for the events that a read model lacks.

Both clients share these coroutines, as they share those of `_connections`.
"""

import time
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from dataclasses import dataclass, field
from typing import Any, TypeAlias

from ._core import LATEST
from ._events import Event
from ._pages import Page, events_of, refuse_trimmed, reporting_trims
from ._positions import places_of

ALLOW_DELETED = "give the read model allow_deleted=True"
_PAGE = 100
_LONGEST_SHARE = 1.0  # seconds for which a probe holds up other calls at most, since its connection may be dead

Ask: TypeAlias = Callable[[list[Any]], Awaitable[Any]]  # takes a command


@dataclass
class Backlog:
    """The events that existed at one moment, and that a read model may still lack."""

    ask: Ask
    filter: list[str]
    counts: Callable[[Event], bool]
    reload: Callable[[], Awaitable[str]] | None = None  # reads the checkpoint, unless the model allows deleted events
    partitions: str = "*"
    until: str = LATEST  # or a position without a filter, which a node translates after a split of the buckets
    ends: list[tuple[int, int, int]] = field(default_factory=list)  # by bucket
    is_exact: bool = False  # each end is that of an event, which the checkpoint reaches unless it is deleted
    first: Event | None = None  # the first that was missing at the last search

    async def measure(self, checkpoint: str) -> None:
        """Finds what the model lacks now. Unless that is more than a page, it asks each bucket once."""
        page = await self._read(self.partitions, checkpoint, _PAGE, checkpoint)
        if isinstance(page, str):
            await self.measure(page)
            return
        if page.more:
            await self.read_ends()
            await self.search(checkpoint)
            return
        self.ends = [(0, 0, 0)] * len(places_of(page.position))
        self.is_exact = True
        missing = [e for e in page.events if self.counts(e)]
        self.first = missing[0] if missing else None
        for bucket, last in {e.partition % len(self.ends): e for e in missing}.items():
            self.ends[bucket] = places_of(last.position)[bucket]

    async def read_ends(self) -> None:
        reply = await self.ask(["EPREAD", self.partitions, "FROM", self.until, "COUNT", 0])
        self.ends = places_of(reply[b"position"].decode())
        self.is_exact = False

    async def search(self, checkpoint: str, count: int = 1) -> Event | None:
        """The first event between a checkpoint and the ends. It leaves out each bucket that it has read to its end, so
        that later appends can't prolong the search. `count` is the size of its first page."""
        at, partitions, total = checkpoint, self.partitions, 0
        unread = set(range(len(self.ends)))
        while True:
            page = await self._read(partitions, at, count, checkpoint)
            if isinstance(page, str):
                return await self.search(page)
            places = places_of(page.position)
            if len(places) != len(self.ends):  # the buckets were split, and the new ends cover all that the old did
                await self.read_ends()
                return await self.search(checkpoint)
            missing = next((e for e in page.events if self.counts(e) and self._is_due(e)), None)
            unread = {bucket for bucket in unread if places[bucket] < self.ends[bucket]}
            if missing or not (page.more and unread):
                self.first = missing
                return missing
            if self.partitions == "*":
                total = total or (await self.ask(["HELLO"]))[b"num_partitions"]
                listed = [str(p) for p in range(total) if p % len(places) in unread]
                partitions = ",".join([*listed, listed[0]])  # of a list, the server returns positions
            at, count = page.position, _PAGE

    def is_reached_by(self, position: str) -> bool:
        places = places_of(position) if position else []
        return len(places) == len(self.ends) and all(at >= end for at, end in zip(places, self.ends, strict=True))

    def may_end_before(self, position: str) -> bool:
        places = places_of(position)
        return len(places) != len(self.ends) or any(at > end for at, end in zip(places, self.ends, strict=True))

    def _is_due(self, e: Event) -> bool:
        bucket = e.partition % len(self.ends)
        return places_of(e.position)[bucket] <= self.ends[bucket]

    async def _read(self, partitions: str, at: str, count: int, checkpoint: str) -> Page | str:
        """A page, or a newer checkpoint to begin again from: the model may have applied events before their trim."""
        words = ["EPREAD", partitions, "FROM", at or 0, *self.filter, "COUNT", count, "PACKED", "WITHPOSITIONS"]
        reply = await self.ask([*words, *reporting_trims(self.reload is None)])
        if b"trimmed" in reply and self.reload and (newer := await self.reload()) != checkpoint:
            return newer
        refuse_trimmed(reply, ALLOW_DELETED)
        return page_of(reply)


def page_of(reply: dict[bytes, Any]) -> Page:
    return Page(events_of(reply, with_positions=True), reply[b"position"].decode(), reply[b"has_more"])


def described(e: Event) -> str:
    return f"the event {e.id} ({e.name}, version {e.version} of {e.stream})"


class SharedProbe:
    """Measures the backlog for all calls that began before it."""

    def __init__(self) -> None:
        self.over: Future[None] = Future()
        self.over.set_running_or_notify_cancel()  # so that no waiter can cancel it
        self.result: Backlog | None = None
        self._expiry = time.monotonic() + _LONGEST_SHARE

    def time_left(self) -> float:
        """For how long other calls wait for it."""
        return 0 if self.over.done() else self._expiry - time.monotonic()

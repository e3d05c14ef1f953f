"""Checks that a checkpoint has passed no event which a read model wants. docs/internals/positions.md has the rules.

The checkpoint of an exhaustive model lists the types of which it has skipped no event. Any other has only a digest of
its filter, so the client asks a node which smaller filter would fit.
"""

import hashlib
from dataclasses import dataclass
from itertools import chain, combinations, islice

from ._backlog import Ask, Backlog, described
from ._events import Event, SierraError
from ._positions import TYPES, digest_of, refilter, split_checkpoint, with_digest
from ._projection import Projection
from ._query import Query, QueryItem, filter_of

_TRIES = 300  # enough for one of 300 names, two of 24, three of 12, or all of 8
_REBUILD = "rebuild it under a new name"


@dataclass(frozen=True)
class Checked:
    """A checkpoint from which this instance may go on."""

    stored: str = ""
    position: str = ""  # as the filter of the model takes it
    types: frozenset[str] = frozenset()  # hashes
    digest: bytes = b""  # of a filter with names, while an exhaustive model keeps that form


class FilterCheck:
    def __init__(self, name: str, projection: Projection) -> None:
        self._name, self._projection = name, projection
        self._hashes = {name: _hash(name) for name in projection.names}
        self._gained: dict[tuple[bool, bytes], tuple[str, ...] | None] = {}  # by the form and digest of a checkpoint
        self._searched: dict[tuple[str, ...], str] = {}  # a position before which some names have no event

    async def check(self, stored: str, ask: Ask, partitions: str = "*") -> Checked:
        """Raises INVALIDARG with the remedy unless the model may go on from a checkpoint."""
        listed, position = split_checkpoint(stored)
        is_exhaustive, digest = self._projection.is_exhaustive, digest_of(position)
        if listed is not None and not is_exhaustive:
            raise self._refusal(f"has the checkpoint of an exhaustive model: leave out ignore_others(), or {_REBUILD}")
        key = listed is not None, digest
        if key not in self._gained:
            self._gained[key] = await self._find_gained(position, listed is not None, ask, partitions) if digest else ()
        gained = self._gained[key]
        if gained is None:
            raise self._refusal(f"has a filter that has changed since its checkpoint was stored: {_REBUILD}")
        if listed is not None:
            gained = tuple(name for name, hashed in self._hashes.items() if hashed not in listed)
        if gained:
            await self._check_gained(gained, position, ask)
        if listed is not None or not (is_exhaustive and digest):
            return Checked(stored, position, frozenset(listed or ()))
        types = frozenset(hashed for name, hashed in self._hashes.items() if name not in gained)
        return Checked(stored, refilter(position), types, digest)

    def after(self, before: Checked, events: list[Event], position: str) -> Checked:
        """The checkpoint after a batch."""
        if not self._projection.is_exhaustive:
            return Checked(position, position)
        handled, met = frozenset(self._hashes.values()), set(map(_hash, {e.name for e in events}))
        if before.digest and met & handled <= before.types:  # so that a release that selects by name can still go on
            return Checked(with_digest(position, before.digest), position, before.types, before.digest)
        types = (before.types - met) | handled  # a type that only other instances handle stays until this one skips it
        return Checked(f"{TYPES}{','.join(sorted(types))} {position}", position, types)

    async def _check_gained(self, gained: tuple[str, ...], position: str, ask: Ask) -> None:
        change, plain = f"has gained {', '.join(gained)}, and its checkpoint has passed", refilter(position)
        start = self._searched.get(gained, "")
        if start != plain and (e := await self._first_event(gained, start, plain, ask)):
            raise self._refusal(f"{change} {described(e)}, and has skipped that or another of its type: {_REBUILD}")
        self._searched[gained] = plain
        if not self._projection.is_exhaustive:
            # The statement changes nothing once an old instance has moved the checkpoint, perhaps past such an event.
            raise self._refusal(
                f"{change} no such event. To keep its tables, make it a projection without ignore_others(), or stop "
                f"its old instances, and run: UPDATE sierradb_checkpoints SET position = '{plain}' WHERE name = "
                f"'{self._name}' AND position = '{position}'"
            )

    async def _find_gained(self, position: str, is_listed: bool, ask: Ask, partitions: str) -> tuple[str, ...] | None:
        """The names without which the filter fits a position, or None."""
        projection = self._projection
        if await _fits(projection.filter if is_listed else projection.filter_without(()), position, ask, partitions):
            return ()
        if is_listed:
            return None
        unused = projection.names  # only a name without an earlier event can be gained without a rebuild
        while unused and (e := await self._first_event(unused, "", refilter(position), ask)):
            unused = tuple(name for name in unused if name != e.name)
        for names in unused, projection.names:
            subsets = chain.from_iterable(combinations(names, size) for size in range(1, len(names) + 1))
            for gained in islice(subsets, _TRIES):
                if await _fits(projection.filter_without(gained), position, ask, partitions):
                    return gained
        return None

    async def _first_event(self, names: tuple[str, ...], start: str, end: str, ask: Ask) -> Event | None:
        only = filter_of(Query([QueryItem(names)], self._projection.query.prefixes))
        backlog = Backlog(ask, only, self._projection.selects, until=end)
        await backlog.read_ends()
        return await backlog.search(start)

    def _refusal(self, text: str) -> SierraError:
        return SierraError(f"INVALIDARG the read model {self._name} {text}")


async def _fits(only: list[str], position: str, ask: Ask, partitions: str) -> bool:
    """It asks only for the caller's partitions, since a wait for one stream must not need the other buckets."""
    try:
        await ask(["EPREAD", partitions, "FROM", position, *only, "COUNT", 0])
    except SierraError as e:
        if "another PREFIX, EVENTS or TAG" not in str(e):
            raise
        return False
    return True


def _hash(name: str) -> str:
    return hashlib.sha256(name.encode(errors="surrogateescape")).hexdigest()[:8]

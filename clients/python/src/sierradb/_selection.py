"""What a follow loop reads, and the command that reads it."""

import hashlib
import re
import uuid
from collections.abc import Iterable
from dataclasses import dataclass, replace

from ._events import Event, Key, SierraError, Stream, hash_tag, keyed, uuid_of

Streams = Iterable[str | Stream]

_NAMESPACE = uuid.UUID("219bd637-e279-53e9-9e2b-eabe5d9120cc").bytes  # of the partition keys that stream ids give
_PREFIXES_MAX = 64  # of a filter


@dataclass(frozen=True)
class Selection:
    command: list[str]  # EREAD and a stream, or EPREAD and partitions
    filter: list[str]
    partition: int | str | None = None  # if the loop reads just one
    streams: frozenset[tuple[str, str]] = frozenset()  # the ids and keys to pick from what the command returns

    def pick(self, events: list[Event]) -> list[Event]:
        if not self.streams:
            return events
        picked = [e for e in events if (e.stream, e.key) in self.streams]
        if picked and picked[-1].more:
            picked[-1] = replace(picked[-1], more=False)
        return picked


def select(
    stream: str | None, streams: Streams | None, key: Key, partition: int | str | None, only: list[str]
) -> Selection:
    """`only` is the filter, as `narrowing` returns it."""
    if isinstance(stream, list | tuple | set | frozenset):
        raise TypeError(f"stream is a {type(stream).__name__}, expected one id: give several as streams=[...]")
    if stream is None and streams is None:
        if key is not None:
            raise ValueError("partition_key goes with a stream: to follow the partition of a key, give it as partition")
        # Of a list of partitions, the server returns positions.
        return Selection(["EPREAD", "*" if partition is None else f"{partition},{partition}"], only, partition)
    if partition is not None:
        raise ValueError("follow takes a stream or a partition, not both")
    if only:
        raise ValueError("prefix, events and query filter a partition or the whole store, and not a stream")
    if stream is None:
        return _several([streams] if isinstance(streams, str | Stream) else streams or (), key)
    if streams is not None:
        raise ValueError("follow takes stream or streams, not both")
    return Selection(["EREAD", stream, *keyed(key)], [])


def _several(streams: Streams, key: Key) -> Selection:
    """No command returns pages of several streams, so the loop reads their partitions, with their ids as prefixes."""
    wanted = sorted({_identity(stream, key) for stream in streams})
    if not wanted or not all(id for id, _ in wanted):
        raise SierraError("INVALIDARG no stream to follow, or one without an id")
    if len(wanted) > _PREFIXES_MAX:
        return Selection(["EPREAD", "*"], [], streams=frozenset(wanted))
    keys = [key for _, key in wanted]
    prefixes = [word for id in sorted({id for id, _ in wanted}) for word in ("PREFIX", id)]
    return Selection(["EPREAD", ",".join([*keys, keys[0]])], prefixes, streams=frozenset(wanted))


def _identity(stream: str | Stream, key: Key) -> tuple[str, str]:
    """The id and the partition key of a stream, as its events have them."""
    if isinstance(stream, Stream):
        return stream.id, stream.key
    if not isinstance(stream, str):
        raise TypeError(f"streams has a {type(stream).__name__}, expected a stream id or a Stream")
    return stream, partition_key_of(stream, key)


def partition_key_of(stream: str, key: Key) -> str:
    """The partition key of a stream, as its events have it."""
    if key is None:
        return _key_of(stream)
    if name := re.fullmatch(r"\{(.+)\}", str(key), re.DOTALL):  # a name for the server, even if it looks like a UUID
        return _key_of(name[1])
    try:
        return str(uuid.UUID(str(key)))
    except ValueError:
        raise SierraError(f"INVALIDARG partition_key must be a UUID or a name in braces, got {key!r}") from None


def _key_of(stream: str) -> str:
    """The partition key that a stream id gives: the version 5 UUID of its key in braces, or of the whole id."""
    digest = hashlib.sha1(_NAMESPACE + hash_tag(stream).encode(), usedforsecurity=False).digest()
    return uuid_of(digest[:16], version=5)

"""Forgets streams. Each step may be repeated, and so may the whole."""

import math
import time
from collections.abc import Iterable

from ._core import LATEST, Asking, Commands
from ._events import Duration, Key, Stream, keyed, seconds
from ._forget import FORGOTTEN, Deletion, await_deleted, deleted, trim
from ._notice import append_notice
from ._snapshot import erase_snapshots


def forget(commands: Commands, streams: Iterable[str | Stream], key: Key, timeout: Duration | None) -> Asking[Deletion]:
    if isinstance(streams, str | bytes):
        raise TypeError("forget_all takes a list of streams, got a single one: call forget")
    deadline = math.inf if timeout is None else time.monotonic() + seconds(timeout)
    named = [(s.id, s.key) if isinstance(s, Stream) else (s, key) for s in streams]
    if not named:
        return Deletion(True, {})
    position = yield from begin_forget(commands, named)
    has_archive = yield from _has_archive(commands, position)
    proof = await_deleted(commands, position, backup=False, erased=has_archive, now=not has_archive, deadline=deadline)
    return (yield from proof)


def begin_forget(commands: Commands, named: list[tuple[str, Key]]) -> Asking[str]:
    """Erases streams with their partition keys, and returns a position that covers all erasures."""
    for stream, key in named:
        # This deletes no event, but fails for a wrong stream or key, or a missing right, before read models are told.
        yield from trim(commands, stream, before=0, partition_key=key, erase=True)
    for stream, key in named:
        version = yield from append_notice(commands, stream, FORGOTTEN, key)
        reply = yield from commands.ask(["ETRIM", stream, "MINVERSION", version, *keyed(key), "ERASE"])
        position: str = reply[b"position"].decode()
        if b"snapshots" not in reply:  # a server of 0.11.0 leaves them
            # The snapshots are in the bucket of their stream, so this position covers both erasures.
            position = (yield from erase_snapshots(commands, stream, partition_key=key)).position
    if len(named) > 1:  # the position of an erasure covers only its bucket
        position = (yield from commands.ask(["EPREAD", "*", "FROM", LATEST, "COUNT", 0]))[b"position"].decode()
    return position


def is_forgotten(commands: Commands, position: str) -> Asking[bool]:
    has_archive = yield from _has_archive(commands, position)
    return bool((yield from deleted(commands, position, backup=False, erased=has_archive, now=not has_archive)))


def _has_archive(commands: Commands, position: str) -> Asking[bool]:
    """With an archive, a proof must not send NOW. That could compact the trims of others before it has their events."""
    state = yield from deleted(commands, position, now=False, backup=False, erased=False)
    return state.backup_done is not None

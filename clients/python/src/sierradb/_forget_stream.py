"""Forgets a stream. Each step may be repeated, and so may the whole."""

from ._core import Asking, Commands
from ._events import Key
from ._forget import FORGOTTEN, Deletion, await_deleted, deleted, trim
from ._notice import append_notice
from ._snapshot import erase_snapshots


def forget(commands: Commands, stream: str, key: Key) -> Asking[Deletion]:
    # This deletes no event, but fails for a wrong stream or key, or a missing right, before read models are told.
    yield from trim(commands, stream, before=0, partition_key=key, erase=True)
    version = yield from append_notice(commands, stream, FORGOTTEN, key)
    yield from trim(commands, stream, before=version, partition_key=key, erase=True)
    # The snapshots are in the bucket of their stream, so this position covers both erasures.
    position = (yield from erase_snapshots(commands, stream, partition_key=key)).position
    state = yield from deleted(commands, position, now=False, backup=False, erased=False)
    has_archive = state.backup_done is not None
    # NOW could compact the trims of others before the archive has their events.
    return (yield from await_deleted(commands, position, backup=False, erased=has_archive, now=not has_archive))

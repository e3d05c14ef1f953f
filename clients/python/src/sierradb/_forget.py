"""The commands that delete. They are generators like those of `_core`, and may be sent twice like them: that ends as if
only the second had been carried out."""

import math
import time
from dataclasses import dataclass, field

from ._core import Asking, Commands
from ._events import Key, SierraError, keyed

ERASED = "$erased"  # the name of an event that has lost its content
FORGOTTEN = "Forgotten"  # the name of the notice that `forget` appends
QUIET_MAX = 60  # seconds after which await_deleted says what it waits for


@dataclass(frozen=True)
class Trimmed:
    """What `trim` has left of a stream. `count` events were deleted by its last try. `position` is for `deleted`."""

    first_version: int
    count: int
    position: str


@dataclass(frozen=True)
class Erased:
    """The event that `erase` has taken the content of. `position` is for `deleted`."""

    stream: str
    version: int
    position: str


@dataclass(frozen=True)
class Deletion:
    """Whether what was deleted has left the files of all nodes. `waiting` says why not, by node. `backup_done`
    and `backup_reason` say the same of the archive, and are None on a server without one. After a call with
    `erased=True`, `erased_done` and `erased_reason` say that of the erasures alone. `backup_versions` says that the S3
    bucket keeps old versions, which these cover from store format 8 on. The object is true if it is `done`; after a
    call with `erased=True` or `backup=True`, it must be `erased_done` or `backup_done` too."""

    done: bool
    waiting: dict[int, str]
    backup_done: bool | None = None
    backup_reason: str | None = None
    _awaits_backup: bool = field(default=False, repr=False, compare=False)
    erased_done: bool | None = field(default=None, kw_only=True)
    erased_reason: str | None = field(default=None, kw_only=True)
    backup_versions: bool = field(default=False, kw_only=True)

    def __bool__(self) -> bool:
        return self.done and not self._awaits_backup and self.erased_done is not False


def trim(
    commands: Commands,
    stream: str,
    *,
    keep: int | None = None,
    before: int | None = None,
    partition_key: Key = None,
    erase: bool = False,
) -> Asking[Trimmed]:
    if (keep is None) == (before is None):
        raise ValueError("trim takes either keep, how many of the last events stay, or before, a version")
    limit = ["MINVERSION", before] if keep is None else ["MAXLEN", keep]
    reply = yield from commands.ask(["ETRIM", stream, *limit, *keyed(partition_key), *(["ERASE"] if erase else [])])
    return Trimmed(reply[b"first_version"], reply[b"trimmed"], reply[b"position"].decode())


def erase(commands: Commands, id: str) -> Asking[Erased]:
    reply = yield from commands.ask(["EERASE", str(id)])
    return Erased(reply[b"stream_id"].decode(), reply[b"stream_version"], reply[b"position"].decode())


def deleted(commands: Commands, position: str, *, now: bool, backup: bool, erased: bool) -> Asking[Deletion]:
    options = [word for word, is_given in (("NOW", now), ("BACKUP", backup), ("ERASED", erased)) if is_given]
    reply = yield from commands.ask(["EDELETED", position, *options])
    waiting = {n[b"node"]: n[b"reason"].decode() for n in reply[b"nodes"] if not n[b"done"]}
    backup_done = bool(reply[b"backup_done"]) if b"backup_done" in reply else None
    backup_reason = reply[b"backup_reason"].decode() if backup_done is False else None
    erased_done = bool(reply[b"erased_done"]) if erased else None
    return Deletion(
        bool(reply[b"done"]),
        waiting,
        backup_done,
        backup_reason,
        backup and not backup_done,
        erased_done=erased_done,
        erased_reason=reply[b"erased_reason"].decode() if erased_done is False else None,
        backup_versions=bool(reply.get(b"backup_versions")),
    )


def await_deleted(
    commands: Commands, position: str, *, backup: bool, erased: bool, now: bool = True, deadline: float = math.inf
) -> Asking[Deletion]:
    began = time.monotonic()
    pause = 0.01
    while not (deletion := (yield from deleted(commands, position, now=now, backup=backup, erased=erased))):
        left = deadline - time.monotonic()
        if left <= 0:
            raise SierraError(f"TIMEOUT the erased data has not left all files yet, so repeat the call: {deletion}")
        if time.monotonic() - began > QUIET_MAX:
            reasons = [f"node {node}: {reason}" for node, reason in deletion.waiting.items()]
            if reason := deletion.erased_reason or (backup and deletion.backup_reason):
                reasons.append(f"the archive: {reason}")
            commands.strictness.warn_once(f"it goes on; {', '.join(reasons)}", "await_deleted has waited for a minute")
        yield min(pause, left)
        pause = min(2 * pause, 1.0)
    return deletion


def first_version(commands: Commands, stream: str, *, partition_key: Key) -> Asking[int]:
    page = yield from commands.ask_stream(["ESCAN", stream, "-", "+", "COUNT", 1, *keyed(partition_key)])
    return int(page.get(b"first_version", 0))

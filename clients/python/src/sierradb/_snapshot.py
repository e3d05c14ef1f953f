"""The snapshots of aggregates. clients/cases/README.md specifies their bytes, which all clients share."""

from typing import Any, NamedTuple

import redis

from ._codec import Codec
from ._core import Asked, Asking, Commands
from ._events import (
    Closed,
    Event,
    Key,
    New,
    SierraError,
    Unknown,
    WrongVersion,
    event,
    hash_tag,
    keyed,
    named,
    quoted,
    words,
)
from ._forget import Trimmed, trim
from ._history import Anchor
from ._notice import append_notice
from ._selection import partition_key_of
from ._snapshot_state import check_unshared, payload_of, state_of

STREAM_MAX = 255  # bytes of a stream id
NAME = "Snapshot"
RECENT = 4  # among so many snapshots a load looks for its revision, since two take turns during a deployment
# The user lacks the right, the id of the stream is too long, or the snapshot is corrupt.
UNREADABLE = ("NOPERM", "INVALIDARG", "READERR")


class Snapshot(NamedTuple):
    state: Any
    last: Anchor  # the last event in the state
    inexact: str = ""  # the part that the writer of a stored snapshot has seen come back changed


class Snapshots:
    """The snapshots of one stream, for one load. They only save time, so a failure is no error."""

    def __init__(
        self, commands: Commands, stream: str, key: Key, revision: str, codec: Codec[Any] | None, ignored: list[str]
    ) -> None:
        self._ignored = ignored  # the names that the evolver ignores
        self._codec = codec
        self._commands = commands
        self._source = stream
        self._revision = revision
        self._stream = snapshots_of(stream)
        self._key = keyed(partition_key_of(stream, key))  # with one key, no restore leaves a snapshot ahead
        self._is_readable = False
        self._version: int | None = None
        self._other = ""  # the revision of a recent snapshot, if none has the wanted one

    def read(self) -> Asked:
        """Returns the last snapshot of the revision, if that is recent and fits."""
        start: int | str = "+"
        for _ in range(RECENT):
            e = yield from self._read_one(start)
            if e is None or e.name != NAME:  # Reset and $erased hide older snapshots
                break
            revision = e.metadata.get("revision") if isinstance(e.metadata, dict) else None
            if revision == self._revision:
                self._other = ""
                return self._snapshot_of(e)
            self._other = revision if isinstance(revision, str) else ""
            if not self._other or e.version == 0:
                break
            start = e.version - 1
        return None

    def _read_one(self, start: int | str) -> Asking[Event | None]:
        """Reads no more than it must, because a snapshot may be large."""
        try:
            page = yield from self._commands.ask_stream(["ESCAN", self._stream, start, "-", "COUNT", 1, *self._key])
        except SierraError as e:
            if e.code not in UNREADABLE:
                raise
            self._warn("a snapshot can't be read, so the whole stream is read", e)
            return None
        found = event(page[b"events"][0]) if page[b"events"] else None
        if not self._is_readable:
            self._is_readable = True
            length = found.version + 1 if found else page.get(b"first_version")
            self._version = length - 1 if length else None
        return found

    def write(self, snapshot: Snapshot, is_trusted: bool) -> Asked:
        if not self._is_readable:
            return
        more = f',"ignored":[{",".join(map(quoted, self._ignored))}]' if self._ignored else ""
        try:
            payload, part = payload_of(snapshot.state, "state", self._codec)
            check_unshared(snapshot.state)
            # The snapshot is stored all the same, because a trimmed stream depends on it.
            more = f',"inexact":{quoted(part)}{more}' if part else more
            if part and not is_trusted:
                warn_of_inexact(self._commands, part, self._revision)
            metadata = (
                f'{{"stream":{quoted(self._source)},"revision":{quoted(self._revision)},'
                f'"version":{snapshot.last.version},"id":"{snapshot.last.id}"{more}}}'
            )
            new = named(New(self._stream, NAME, payload, self._version, metadata.encode()))
            yield from self._commands.ask(["EAPPEND", *words(new), *self._key], [new])
        except (WrongVersion, Closed):
            pass  # another client has just written a snapshot, or the program is ending
        except (TypeError, SierraError, Unknown, redis.RedisError) as e:
            self._warn("a snapshot can't be written, so loads get slower", e)
        else:
            if self._other:
                self._commands.strictness.warn_once(
                    "the last snapshots were of another revision; that is expected once for each stream after a new "
                    f"revision, and otherwise let retention keep {RECENT} snapshots: "
                    f'"{self._stream}" had "{self._other}", and now has "{self._revision}"',
                    "loads get slower without snapshots",
                )

    def _snapshot_of(self, e: Event) -> Snapshot | None:
        fields = e.metadata if isinstance(e.metadata, dict) else {}
        if fields.get("stream") != self._source or not e.payload or isinstance(e.data, bytes):
            return None
        version, id = fields.get("version"), fields.get("id")
        if type(version) is not int or not 0 <= version < 1 << 53 or not isinstance(id, str):
            return None
        ignored = fields.get("ignored")
        if isinstance(ignored, list) and (lacking := [str(name) for name in ignored if name not in self._ignored]):
            cause = f"the writer of a snapshot has ignored {', '.join(lacking)}, so the whole stream is read"
            self._warn(cause, "change the revision")
            return None
        try:
            state = state_of(e.data, self._codec) if self._codec else e.data
            return Snapshot(state, Anchor(version, id), str(fields.get("inexact") or ""))
        except Exception as error:
            remedy = f"change the revision whenever the state changes: {type(error).__name__}"
            self._warn("a snapshot does not fit the snapshot_codec, so the whole stream is read", remedy)
            return None

    def _warn(self, cause: str, error: Exception | str) -> None:
        self._commands.strictness.hint(f'{cause} (revision "{self._revision}"); "{self._stream}": {error}')


def warn_of_inexact(commands: Commands, part: str, revision: str | None) -> None:
    commands.strictness.hint(
        f'{part} of "{revision}" does not come back from a snapshot as it is, so loads read all events, and '
        "fail if some are deleted; correct the state: use plain dicts and lists, give times a fixed offset, hold no "
        "object twice, and make a cache a cached_property, as help(Aggregate) explains. If no result depends on the "
        "change, give the aggregate trust_snapshots=True, at the risk of wrong states without a warning"
    )


def snapshots_of(stream: str) -> str:
    return f"snapshot-{{{stream}}}" if hash_tag(stream) == stream else f"snapshot-{stream}"


def can_have_snapshots(stream: str) -> bool:
    return len(snapshots_of(stream).encode()) <= STREAM_MAX


def erase_snapshots(commands: Commands, stream: str, *, partition_key: Key) -> Asking[Trimmed]:
    # This deletes nothing, but fails for a wrong stream or key, which would leave the real snapshots.
    checked = yield from trim(commands, stream, before=0, partition_key=partition_key)
    if not can_have_snapshots(stream):
        return Trimmed(0, 0, checked.position)
    key = partition_key_of(stream, partition_key)
    snapshots = snapshots_of(stream)
    yield from append_notice(commands, snapshots, "Reset", key)
    return (yield from trim(commands, snapshots, keep=0, partition_key=key, erase=True))

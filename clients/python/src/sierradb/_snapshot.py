"""The snapshots of aggregates. clients/cases/README.md specifies their bytes, which all clients share."""

import json
from typing import Any, NamedTuple

import redis

from ._core import Asked, Asking, Commands
from ._events import (
    Closed,
    Event,
    Key,
    New,
    SierraError,
    Unknown,
    WrongVersion,
    compact,
    event,
    keyed,
    named,
    quoted,
    words,
)
from ._forget import Trimmed, trim
from ._history import Anchor
from ._notice import append_notice
from ._selection import partition_key_of
from ._snapshot_expiry import check_new_snapshot, snapshots_of

NAME = "Snapshot"
RECENT = 4  # among so many snapshots a load looks for its revision, since two take turns during a deployment
# The user lacks the right, the id of the stream is too long, or the snapshot is corrupt.
UNREADABLE = ("NOPERM", "INVALIDARG", "READERR")


class Snapshot(NamedTuple):
    state: Any
    last: Anchor  # the last event in the state


class Snapshots:
    """The snapshots of one stream, for one load. They only save time, so a failure is no error."""

    def __init__(self, commands: Commands, stream: str, key: Key, revision: str) -> None:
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
            page = yield from self._commands.ask(["ESCAN", self._stream, start, "-", "COUNT", 1, *self._key])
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

    def write(self, snapshot: Snapshot) -> Asked:
        if not self._is_readable:
            return
        metadata = (
            f'{{"stream":{quoted(self._source)},"revision":{quoted(self._revision)},'
            f'"version":{snapshot.last.version},"id":"{snapshot.last.id}"}}'
        )
        try:
            payload = payload_of(snapshot.state, "state")
            _check_unshared(snapshot.state)
            new = named(New(self._stream, NAME, payload, self._version, metadata.encode()))
            yield from self._commands.ask(["EAPPEND", *words(new), *self._key], [new])
        except (WrongVersion, Closed):
            pass  # another client has just written a snapshot, or the program is ending
        except (TypeError, SierraError, Unknown, redis.RedisError) as e:
            self._warn("a snapshot can't be written, so loads get slower", e)
        else:
            yield from check_new_snapshot(self._commands, self._source, self._revision)
            if self._other:
                self._commands.strictness.doubt(
                    "the last snapshots were of another revision; that is expected once for each stream after a new "
                    f"revision, and otherwise let retention keep {RECENT} snapshots: "
                    f'"{self._stream}" had "{self._other}", and now has "{self._revision}"'
                )

    def _snapshot_of(self, e: Event) -> Snapshot | None:
        fields = e.metadata if isinstance(e.metadata, dict) else {}
        if fields.get("stream") != self._source:
            return None
        version, id = fields.get("version"), fields.get("id")
        if type(version) is not int or not 0 <= version < 1 << 53 or not isinstance(id, str):
            return None
        return Snapshot(e.data, Anchor(version, id)) if e.payload and not isinstance(e.data, bytes) else None

    def _warn(self, cause: str, error: Exception) -> None:
        self._commands.strictness.doubt(f'{cause}; "{self._stream}": {error}')


def erase_snapshots(commands: Commands, stream: str, *, partition_key: Key) -> Asking[Trimmed]:
    # This deletes nothing, but fails for a wrong stream or key, which would leave the real snapshots.
    yield from trim(commands, stream, before=0, partition_key=partition_key)
    key = partition_key_of(stream, partition_key)
    snapshots = snapshots_of(stream)
    yield from append_notice(commands, snapshots, "Reset", key)
    return (yield from trim(commands, snapshots, keep=0, partition_key=key, erase=True))


def payload_of(state: Any, what: str) -> bytes:
    """The JSON of a state. It raises TypeError if the state would not come back as it is."""
    try:
        payload = compact(state) or b"null"
        if _is_copy(state, json.loads(payload)):
            return payload
    except (TypeError, ValueError, RecursionError):
        pass  # the same is wrong with it
    raise TypeError(
        f"{what} does not come back from JSON as it is: with snapshots, a state consists of dict with str keys, list, "
        "str, int, float, bool and None, and has no subclass of them"
    )


def _check_unshared(state: Any) -> None:
    seen = set()
    parts = [state]
    while parts:
        part = parts.pop()
        if not isinstance(part, dict | list):
            continue
        if id(part) in seen:
            raise TypeError(
                "the state holds one object twice, and JSON would make two of it: keep an id or a copy in the second "
                "place, and change the revision"
            )
        seen.add(id(part))
        parts.extend(part.values() if isinstance(part, dict) else part)


def _is_copy(state: Any, copy: Any) -> bool:
    if type(state) is not type(copy):
        return False
    if isinstance(state, dict):
        return _is_copy(list(state), list(copy)) and _is_copy(list(state.values()), list(copy.values()))
    if isinstance(state, list):
        return len(state) == len(copy) and all(map(_is_copy, state, copy))
    return bool(state == copy)

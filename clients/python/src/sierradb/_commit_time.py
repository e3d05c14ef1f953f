"""Finds the version that a stream had at a time. These are generators like those of `_core`."""

from typing import Any, NamedTuple

from ._core import Asking, Commands
from ._events import IncompleteHistory, Key, SierraError, keyed

_ROUNDS = 3  # of the search, if a trim or a correction of the clocks comes between its reads


class _Committed(NamedTuple):
    version: int
    time: int | None  # milliseconds since 1970


def version_at(commands: Commands, stream: str, key: Key, time: int) -> Asking[int | None]:
    """The version of the last event whose commit time is at most `time`, or None if the stream had no event yet. It
    checks the events on both sides of that time, because a node goes by timestamps where it has no commit times."""
    for _ in range(_ROUNDS):
        page = yield from commands.ask_stream(["ESCAN", stream, "+", "-", "COUNT", 1, *keyed(key)])
        last = _first_of(page)
        if last is None:
            if first_version := page.get(b"first_version"):
                raise _trimmed(stream, first_version)
            return None
        if last.time is not None and last.time <= time:
            return last.version
        later = yield from _first_after(commands, stream, key, time)
        # If the node finds no later event, the last one either lacks a commit time, or has changed.
        if _time_of(later or last, stream) <= time or later is None:
            continue
        if later.version == 0:
            return None
        page = yield from commands.ask_stream(["ESCAN", stream, later.version - 1, later.version - 1, *keyed(key)])
        before = _first_of(page)
        if before is None:
            raise _trimmed(stream, later.version)
        if _time_of(before, stream) <= time:
            return before.version
    raise _unavailable(f'the commit times of the stream "{stream}" keep changing')


def _first_after(commands: Commands, stream: str, key: Key, time: int) -> Asking[_Committed | None]:
    start = ["TIME", time + 1]
    while True:
        page = yield from commands.ask(["EREAD", stream, "FROM", *start, "COUNT", 1, *keyed(key)])
        if page[b"events"] or not page[b"has_more"]:
            return _first_of(page)
        start = [page[b"position"]]


def _first_of(page: dict[bytes, Any]) -> _Committed | None:
    if not page[b"events"]:
        return None
    e = page[b"events"][0]
    return _Committed(e[b"stream_version"], e.get(b"commit_time"))


def _time_of(e: _Committed, stream: str) -> int:
    if e.time is None:
        raise _unavailable(
            f'version {e.version} of the stream "{stream}" has no commit time, usually because it was imported, or is '
            "older than the store's commit times"
        )
    return e.time


def _trimmed(stream: str, first_version: int) -> IncompleteHistory:
    what = f'the events of the stream "{stream}" before version {first_version} are trimmed'
    return IncompleteHistory(f"{what}, and its version at that time is unknown", "load it by version")


def _unavailable(what: str) -> SierraError:
    return SierraError(
        f"UNAVAILABLE {what}: load it by version; or, if `sierradb status` reports a doubt about the clocks, try again "
        "when that has ended"
    )

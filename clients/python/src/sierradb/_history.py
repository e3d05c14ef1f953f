"""Reads the events of a stream for a decision, and notices those that are deleted."""

import math
from collections.abc import Callable
from typing import NamedTuple

from ._core import PAGE, Asked, Commands
from ._events import Event, Key, keyed
from ._forget import ERASED
from ._pages import events_of


class Anchor(NamedTuple):
    """The event after which a read begins."""

    version: int
    id: str


def visit(
    commands: Commands,
    stream: str,
    key: Key,
    on_event: Callable[[Event], None],
    on_deleted: Callable[[str], None],
    anchor: Anchor | None = None,
    until: float = math.inf,
) -> Asked:
    """Visits the events after `anchor`, or all, and returns the version of the stream, or None if it never had an
    event. The result is also None, and nothing was visited, if the event of the anchor is no longer stored.
    `on_deleted` gets a phrase that names what is missing. An erased event is passed to `on_event` after that.
    The stream counts as ending at the version `until`."""
    start = anchor.version if anchor else 0

    def skip_to(version: int) -> int:
        if version > start and start <= until:
            on_deleted(f'the events of the stream "{stream}" before version {version} are trimmed or forgotten')
        return max(start, version)

    while True:
        count = int(min(PAGE, until + 1 - start))
        page = yield from commands.ask_stream(["EREAD", stream, "FROM", start, "COUNT", count, *keyed(key), "PACKED"])
        events = events_of(page)
        if anchor:
            if not events or (events[0].version, events[0].id) != anchor or events[0].name == ERASED:
                return None
            del events[0]
            start += 1
            anchor = None
        for e in events:
            if e.version > start:
                start = skip_to(e.version)
            if start > until:  # after a gap, a page reaches further than it was meant to
                break
            start += 1
            if e.name == ERASED:
                on_deleted(f'the event with version {e.version} of the stream "{stream}" is erased')
            on_event(e)
        start = skip_to(page.get(b"first_version", 0))  # no event may be left to show the gap
        if start > until:
            return int(until)
        if not page[b"has_more"]:
            return start - 1 if start else None

"""The commands that read partitions, or go on from a position. They are generators like those of `_core`."""

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple, TypeAlias

from ._core import LATEST, PAGE, WAIT, Asked, Commands, Give, GiveEach, Steps
from ._events import Closed, SierraError, event
from ._pages import Page, events_of, refuse_trimmed, reporting_trims
from ._positions import SINCE, check_since
from ._selection import Selection
from ._strict import is_strict

OnLost: TypeAlias = Callable[[dict[int, int]], object]


class Loss(NamedTuple):
    """Comes in place of a page, and asks the client to call `on_lost` with the first lost sequences."""

    on_lost: OnLost
    sequences: dict[int, int]


def read_partition(
    commands: Commands,
    partition: int | str,
    start: int,
    stop: int | None,
    limit: int | None,
    only: list[str],
    allow_deleted: bool,
) -> Steps:
    options = [*only, "PACKED", *reporting_trims(allow_deleted)]
    more = True
    while more and limit != 0 and (stop is None or start < stop):
        count = min(PAGE, limit or PAGE, PAGE if stop is None else stop - start)
        page = yield from commands.ask(["EPREAD", partition, "FROM", start, "COUNT", count, *options])
        refuse_trimmed(page)
        events = events_of(page)
        yield GiveEach([e for e in events if stop is None or e.sequence < stop])
        limit = limit and limit - len(events)
        start, more = page.get(b"next_sequence", events[-1].sequence + 1 if events else start), page[b"has_more"]


def pages(
    commands: Commands,
    position: str | None,
    what: Selection,
    until_end: bool,
    on_lost: OnLost | None,
    singly: bool,
    strict: bool | None = None,
    allow_deleted: bool = True,
) -> Steps:
    """Gives the pages after a position. With `singly`, the client passes on their events one by one."""
    # A program that stores the empty position of an event would begin again at each start.
    positions = singly or is_strict(strict)
    if commands.has_ended(endless=not until_end):
        raise Closed
    followed = what.command[1:2] if what.command[0] == "EREAD" else [id for id, _ in what.streams]
    commands.strictness.check_stream_ids(followed, strict)
    if followed and not allow_deleted:
        raise ValueError("allow_deleted=False goes with a partition or the whole store: select the streams by a prefix")
    check_since(commands.strictness, position, strict)
    place, command, only = _text(position or "0"), what.command, what.filter
    # Only from a sequence on, a partition is named alone: of a list, the server returns positions.
    numbered = what.partition is not None and place.isdecimal() and int(place) > 0
    if numbered:
        command = ["EPREAD", str(what.partition)]
    ask = partial(commands.ask, endless=not until_end, follows=True)
    packed = ["PACKED", "WITHPOSITIONS"] if positions and not numbered else ["PACKED"]
    packed += reporting_trims(allow_deleted)
    try:
        if place == LATEST or place.startswith(SINCE):  # a lost connection must not move it
            place = (yield from ask([*command, "FROM", *place.split(), "COUNT", 0]))[b"position"].decode()
        elif command[0] == "EREAD" and place.isdecimal():
            place = (yield from _since(ask, command[1], command[2:], int(place), positions)).decode()
        # With BLOCK, a node answers in time however many trimmed events it has to pass over.
        options = ["COUNT", PAGE, "BLOCK", 1 if until_end else WAIT]
        more = False
        while True:
            try:
                reply = yield from ask([*command, "FROM", place, *options, *only, *packed], waits=not until_end)
            except SierraError as e:
                if e.code != "WRONGPOS" or not on_lost:
                    raise
                place = yield from _resume(ask, [*command, "FROM", place, *only], e, on_lost)
                more = True
                continue
            refuse_trimmed(reply)
            page = _by_sequence(reply, place, positions) if numbered else _by_position(reply, what, positions)
            # A program that goes by the `more` of pages has to learn that the loop has caught up.
            if page.events or page.position != place or (more and not page.more and not singly):
                yield Give(page)
            place, more = page.position, page.more
            if until_end and not more:
                return
    except Closed:
        if until_end:  # what is there has not all been seen
            raise


def _resume(ask: Callable[[list[Any]], Asked], read: list[Any], refusal: SierraError, on_lost: OnLost) -> Asked:
    """Tells the program what is lost of the position that a read was refused for, and returns where to go on."""
    reply = yield from ask([*read, "COUNT", 0, "RESUME"])
    if not reply[b"lost"]:
        raise refusal
    yield Give(Loss(on_lost, {lost[b"partition_id"]: lost[b"sequence"] for lost in reply[b"lost"]}))
    place = reply[b"position"].decode()
    yield Give(Page([], place, True))
    return place


def _text(position: object) -> str:
    """A checkpoint may come back from its database as bytes, or as a number."""
    return str(position, "ascii", "replace") if isinstance(position, bytes | bytearray | memoryview) else str(position)


def _by_position(reply: dict[bytes, Any], what: Selection, positions: bool) -> Page:
    return Page(what.pick(events_of(reply, positions)), reply[b"position"].decode(), reply[b"has_more"])


def _by_sequence(reply: dict[bytes, Any], place: str, positions: bool) -> Page:
    """A page whose positions are the sequences that come next."""
    events = events_of(reply)
    if positions:
        events = [replace(e, position=str(e.sequence + 1), more=e is not events[-1]) for e in events]
    end = reply.get(b"next_sequence", events[-1].sequence + 1 if events else place)
    return Page(events, str(end), reply[b"has_more"])


def _since(ask: Callable[[list[Any]], Asked], stream: str, key: list[str], at: int, positions: bool) -> Asked:
    """Gives the events from a version on that are there, and returns the position behind them. A version does not
    say to which history it belongs: so only who has stored one begins with it, and goes on from a position."""
    place = (yield from ask(["EREAD", stream, "FROM", LATEST, "COUNT", 0, *key]))[b"position"]
    last = yield from ask(["ESVER", stream, *key])
    later = yield from ask(["EREAD", stream, "FROM", place, "COUNT", 1, *key])
    for e in later[b"events"]:  # came in between: it tells its own place
        last, place = e[b"stream_version"], e[b"position"]
    end = 0 if last is None else last + 1
    if at > end:
        raise SierraError(f"WRONGPOS stream {stream!r} ends before version {at}: the store is another, or an older one")
    if at == 0 < end:  # all of them, with a position each
        for first in (yield from ask(["ESCAN", stream, 0, last, "COUNT", 1, *key]))[b"events"]:
            home = f"{first[b'partition_id']}-{first[b'partition_id']}"
            return (yield from ask(["EPREAD", home, "FROM", 0, "COUNT", 0]))[b"position"]
    while at < end:
        events = (yield from ask(["ESCAN", stream, at, last, "COUNT", PAGE, *key]))[b"events"]
        if not events:  # the rest is trimmed
            break
        given = []
        for e in events:
            at = e[b"stream_version"] + 1
            behind = str(at) if at < end else place.decode()
            given.append(event(e, behind, e is not events[-1]) if positions else event(e))
        yield Give(Page(given, behind, at < end))
    return place

"""The commands that read partitions, or go on from a position. They are generators like those of `_core`."""

from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

from ._core import LATEST, PAGE, WAIT, Asked, Commands, Give, Steps
from ._events import Closed, Key, SierraError, event, keyed
from ._positions import SINCE


class Passed(NamedTuple):
    """Is given in place of an event if the position has moved without one."""

    position: str


def read_partition(
    commands: Commands, partition: int | str, start: int, stop: int | None, limit: int | None, only: list[str]
) -> Steps:
    more = True
    while more and limit != 0 and (stop is None or start < stop):
        count = min(PAGE, limit or PAGE, PAGE if stop is None else stop - start)
        page = yield from commands.ask(["EPREAD", partition, "FROM", start, "COUNT", count, *only])
        for e in page[b"events"]:
            start = e[b"partition_sequence"] + 1
            if stop is not None and start > stop:
                return
            limit = limit and limit - 1
            yield Give(event(e))
        start, more = page.get(b"next_sequence", start), page[b"has_more"]


def follow(
    commands: Commands,
    position: str | None,
    stream: str | None,
    partition: int | str | None,
    only: list[str],
    until_end: bool,
    key: Key = None,
) -> Steps:
    if stream is not None and (partition is not None or only):
        raise ValueError("follow takes a stream or a partition, not both; prefix, events and query go with no stream")
    if stream is None and key is not None:
        raise ValueError("partition_key goes with a stream: to follow the partition of a key, give it as partition")
    if commands.closed:
        raise Closed
    place: Any = position or "0"
    # Only from a sequence on, a partition is named alone: of a list, the server returns positions.
    numbered = partition is not None and str(place).isdecimal() and int(place) > 0
    partitions = "*" if partition is None else partition if numbered else f"{partition},{partition}"
    what = ["EPREAD", partitions] if stream is None else ["EREAD", stream, *keyed(key)]
    ask = partial(commands.ask, endless=not until_end, follows=True)
    try:
        if place == LATEST or str(place).startswith(SINCE):  # a lost connection must not move it
            place = (yield from ask([*what, "FROM", *place.split(), "COUNT", 0]))[b"position"].decode()
        elif stream is not None and str(place).isdecimal():
            place = (yield from _since(ask, stream, keyed(key), int(place))).decode()
        # With BLOCK, a node answers in time however many trimmed events it has to pass over.
        options = ["COUNT", PAGE, *only, "BLOCK", 1 if until_end else WAIT]
        while True:
            page = yield from ask([*what, "FROM", place, *options], waits=not until_end)
            last = len(page[b"events"]) - 1  # has_more does not say that another event comes
            for i, e in enumerate(page[b"events"]):
                if commands.closed:
                    raise Closed
                place = str(e[b"partition_sequence"] + 1) if numbered else e[b"position"].decode()
                yield Give(event(e, place, i < last))
            given, place = place, str(page.get(b"next_sequence", place)) if numbered else page[b"position"].decode()
            if place != given:
                yield Give(Passed(place))
            if until_end and not page[b"has_more"]:
                return
    except Closed:
        if until_end:  # what is there has not all been seen
            raise


def _since(ask: Callable[[list[Any]], Asked], stream: str, key: list[str], at: int) -> Asked:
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
        for e in events:
            at = e[b"stream_version"] + 1
            yield Give(event(e, str(at) if at < end else place.decode(), e is not events[-1]))
    return place

"""Conditional appends, and the reads that they follow. They are generators like those of `_core`."""

import math
import random
import time
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from ._core import PAGE, Asked, Commands, Give, Steps
from ._events import Event, New, SierraError, event, listed
from ._query import Query, checked_filter
from ._strict import ConditionCheck

# How often a decision is sent although no new event matches. A condition that had too many events to check succeeds
# from a later sequence, but a transaction that is too large gets the same error every time.
ATTEMPTS = 3


@dataclass(frozen=True)
class Found:
    """The result of `find`. `next_sequence` is where the search ended: give it to `append_unless` as `start`."""

    events: list[Event]
    next_sequence: int


class Decision(NamedTuple):
    """Is given in place of a result when the caller's function has to turn `matching` into `events`."""

    matching: list[Event]
    events: list[New]

    def take(self, result: Any) -> None:
        if isinstance(result, New):
            result = [result]
        if result is not None and (events := list(result)):
            self.events.extend(listed(events))


def find(commands: Commands, key: str, query: Query, start: int, strict: bool | None) -> Steps:
    key, only = _scope(commands, key, query, strict)
    yield Give((yield from _find(commands, key, only, start)))


def append_unless(
    commands: Commands, key: str, query: Query, events: Sequence[New], start: int, strict: bool | None
) -> Steps:
    if not isinstance(start, int):
        raise TypeError(f"start is a {type(start).__name__}, expected a sequence number")
    only = checked_filter(commands.strictness, query, strict)  # the server compares the key with the prefixes
    yield Give((yield from _append(commands, _checked(key), only, events, start, strict)))


def decide(commands: Commands, key: str, query: Query, strict: bool | None) -> Steps:
    key, only = _scope(commands, key, query, strict)
    decision, start, attempts, pause, deadline = None, 0, 0, 0.0, math.inf
    while True:
        found = yield from _find(commands, key, only, 0)  # events of an earlier round may have been deleted
        if decision is None or (found.events and found.events[-1].sequence >= start):
            decision, attempts = Decision(found.events, []), 0
            yield Give(decision)
            _check_prefixes(tuple(query.prefixes), decision.events)
        start = found.next_sequence
        try:
            appended = None
            if decision.events:
                appended = yield from _append(commands, key, only, decision.events, start, strict)
        except SierraError as e:
            attempts += 1
            if e.code not in ("MATCHED", "TOOLARGE") or attempts == ATTEMPTS or time.monotonic() > deadline:
                raise
        else:
            yield Give(appended)
            return
        deadline = min(deadline, time.monotonic() + commands.patience)
        if pause:
            yield random.uniform(pause / 2, pause)  # so that rivals don't meet again
        pause = min(max(2 * pause, 0.01), 1.0)


def _scope(commands: Commands, key: str, query: Query, strict: bool | None) -> tuple[str, list[str]]:
    """The key and the filter of a search."""
    key = _checked(key)
    only = checked_filter(commands.strictness, query, strict)
    commands.strictness.check_scope(key, query.prefixes, strict)
    return key, only


def _check_prefixes(prefixes: tuple[str, ...], events: list[New]) -> None:
    """Refuses a decision that the prefixes of its own query would hide from the next one."""
    streams = [e.stream.decode(errors="replace") if isinstance(e.stream, bytes) else str(e.stream) for e in events]
    if prefixes and streams and not any(stream.startswith(prefixes) for stream in streams):
        raise SierraError(
            f'INVALIDARG the stream "{streams[0]}" begins with no prefix of the query, so the condition can\'t see it: '
            "correct the prefix, which includes the braces, or add one"
        )


def _checked(key: str) -> str:
    """A partition id would do for the read, and fail only after the decision."""
    if not (key := str(key)).startswith("{") and len(key) < 32:
        raise SierraError(f"INVALIDARG partition key {key!r}: expected a name in braces, as {{school}}, or a UUID")
    return key


def _find(commands: Commands, key: str, only: list[str], start: int) -> Asked:
    events: list[Event] = []
    only = only or ["PREFIX", ""]  # only a filtered page has next_sequence, which lies behind trimmed events, too
    while True:
        page = yield from commands.ask(["EPREAD", key, "FROM", start, *only, "COUNT", PAGE], seeks_newer=True)
        events += map(event, page[b"events"])
        start = page.get(b"next_sequence", events[-1].sequence + 1 if page[b"events"] else start)
        if not page[b"has_more"]:
            return Found(events, start)


def _append(
    commands: Commands, key: str, only: list[str], events: Sequence[New], start: int, strict: bool | None
) -> Asked:
    check = ConditionCheck(commands.strictness, strict) if strict is None or strict else None
    options = ["WITHPOSITION", "UNLESS", *only, "FROM", start]
    appended = yield from commands.transaction(events, options, strict, key, check)
    if check and check.verdict:
        commands.strictness.warn_once(check.verdict)
    return appended

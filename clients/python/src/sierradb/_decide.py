"""Conditional appends, and the reads that they follow. They are generators like those of `_core`."""

import copy
import hashlib
import math
import random
import time
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple, TypeAlias

from ._cache import Cache, Checkpoint, State
from ._core import PAGE, Asked, Commands, Give, Steps
from ._events import Event, New, SierraError, event, listed
from ._query import Query, checked_filter
from ._strict import ConditionCheck

# How often a decision is sent although no new event matches. A condition that had too many events to check succeeds
# from a later sequence, but a transaction that is too large gets the same error every time.
ATTEMPTS = 3

Decider: TypeAlias = Callable[[State], Sequence[New] | None]
AsyncDecider: TypeAlias = Callable[[State], Awaitable[Sequence[New] | None] | Sequence[New] | None]


@dataclass(frozen=True)
class Found:
    """The result of `find`. `next_sequence` is where the search ended: give it to `append_unless` as `start`."""

    events: list[Event]
    next_sequence: int


class Decision(NamedTuple):
    """Is given in place of a result when the caller's function has to turn `matching` into `events`."""

    matching: Any  # the events, or the state of a cache
    events: list[New]

    def take(self, result: Any) -> None:
        if isinstance(result, New):
            result = [result]
        if result is not None and (events := list(result)):
            self.events.extend(listed(events))


class Basis(NamedTuple):
    """What a search has found for a decision. `last` is the sequence of the last matching event, or -1."""

    matching: Any
    last: int
    next_sequence: int


def find(commands: Commands, key: str, query: Query, start: int, last: int | None, strict: bool | None) -> Steps:
    key, only = _scope(commands, key, query, strict)
    yield Give((yield from _find(commands, key, only, start, last)))


def append_unless(
    commands: Commands, key: str, query: Query, events: Sequence[New], start: int, strict: bool | None
) -> Steps:
    if not isinstance(start, int):
        raise TypeError(f"start is a {type(start).__name__}, expected a sequence number")
    only = checked_filter(commands.strictness, query, strict)  # the server compares the key with the prefixes
    yield Give((yield from _append(commands, _checked(key), only, events, start, strict)))


def check_cache(cache: Cache[Any] | None, last: int | None) -> None:
    if cache is not None and not isinstance(cache, Cache):
        raise TypeError(f"cache is a {type(cache).__name__}, expected Cache(state, evolve)")
    if cache is not None and last is not None:
        raise ValueError("give last or cache, not both: a cache gets all matching events")


def decide(
    commands: Commands, key: str, query: Query, last: int | None, cache: Cache[Any] | None, strict: bool | None
) -> Steps:
    key, only = _scope(commands, key, query, strict)
    decision, start, attempts, pause, deadline = None, 0, 0, 0.0, math.inf
    while True:
        found = yield from (_update(commands, key, only, cache) if cache else _search(commands, key, only, last))
        if decision is None or found.last >= start:
            decision, attempts = Decision(found.matching, []), 0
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


def _search(commands: Commands, key: str, only: list[str], last: int | None) -> Asked:
    found = yield from _find(commands, key, only, 0, last)  # events of an earlier round may have been deleted
    return Basis(found.events, found.events[-1].sequence if found.events else -1, found.next_sequence)


def _find(commands: Commands, key: str, only: list[str], start: int, last: int | None) -> Asked:
    if last is not None:
        if isinstance(last, bool) or not isinstance(last, int):
            raise TypeError(f"last is a {type(last).__name__}, expected a number of events, as in last=1")
        if last < 1:
            raise SierraError(f"INVALIDARG last must be at least 1, got {last}")
        try:
            return (yield from _find_backward(commands, key, only, start, last))
        except SierraError as e:
            if e.code != "SYNTAX":  # that is the answer of a node before 0.5.0
                raise
    events: list[Event] = []
    more = True
    while more:
        page, start, more = yield from _page(commands, key, only, start)
        events += page
    return Found(events[-last:] if last else events, start)


def _filter(only: list[str]) -> list[str]:
    """Only a filtered page has next_sequence, which lies behind trimmed events, too."""
    return only or ["PREFIX", ""]


def _page(commands: Commands, key: str, only: list[str], start: int) -> Asked:
    """Gives the next matching events, the sequence after them, and whether there may be more."""
    page = yield from commands.ask(["EPREAD", key, "FROM", start, *_filter(only), "COUNT", PAGE], seeks_newer=True)
    events = [event(e) for e in page[b"events"]]
    return events, page.get(b"next_sequence", events[-1].sequence + 1 if events else start), bool(page[b"has_more"])


def _find_backward(commands: Commands, key: str, only: list[str], start: int, last: int) -> Asked:
    page = yield from commands.ask(["EPSCAN", key, "+", start, *_filter(only), "COUNT", min(last, PAGE)])
    end = max(page[b"next_sequence"], start)  # later pages end earlier
    events = [event(e) for e in page[b"events"]]
    while page[b"has_more"] and len(events) < last and page[b"next_start"] >= start:
        count = min(last - len(events), PAGE)
        page = yield from commands.ask(["EPSCAN", key, page[b"next_start"], "-", *_filter(only), "COUNT", count])
        events += map(event, page[b"events"])
    return Found([e for e in reversed(events) if e.sequence >= start], end)


def _update(commands: Commands, key: str, only: list[str], cache: Cache[Any]) -> Asked:
    """Adds the new events to a cache. The read begins at the last event that the state has, and so shows whether that
    event is still stored: a restore gives its sequence to another event."""
    scope = hashlib.sha256("\0".join([key, *_filter(only)]).encode()).hexdigest()[:16]
    state, last, changes = cache._content()
    events: list[Event] = []
    if last and last.scope == scope:
        events, start, more = yield from _page(commands, key, only, last.sequence)
    if events and Checkpoint(events[0].sequence, events[0].id, scope) == last:
        del events[0]
    else:
        state, last = copy.deepcopy(cache._initial), None
        events, start, more = yield from _page(commands, key, only, 0)
    while True:
        content = cache._fold(state, last, changes, events, scope)
        if content is None:
            return (yield from _update(commands, key, only, cache))
        state, last, changes = content
        if not more:
            return Basis(state, last.sequence if last else -1, start)
        events, start, more = yield from _page(commands, key, only, start)


def _append(
    commands: Commands, key: str, only: list[str], events: Sequence[New], start: int, strict: bool | None
) -> Asked:
    check = ConditionCheck(commands.strictness, strict) if strict is None or strict else None
    options = ["WITHPOSITION", "UNLESS", *only, "FROM", start]
    appended = yield from commands.transaction(events, options, strict, key, check)
    if check and check.verdict:
        commands.strictness.warn_once(check.verdict)
    return appended

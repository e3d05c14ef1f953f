"""Conditional appends, and the reads that they follow. They are generators like those of `_core`."""

import hashlib
import inspect
import math
import random
import time
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, NamedTuple, TypeAlias

from ._cache import Cache, Checkpoint
from ._callbacks import refuse_unfinished
from ._core import PAGE, Asked, Asking, Commands, Effects, Give, Steps
from ._events import Appended, Event, New, SierraError, event, listed
from ._pages import WITHTRIMMED, events_of, refuse_trimmed, reporting_trims
from ._query import Query, checked_filter, filter_of, has_prefix_of, matches
from ._state import CHANGED, SHARED, State, watch
from ._strict import Strictness, is_strict

# How often a decision is sent although no new event matches. A condition that had too many events to check succeeds
# from a later sequence, but a transaction that is too large gets the same error every time.
ATTEMPTS = 3

Returned: TypeAlias = Sequence[New] | None
AsyncReturned: TypeAlias = Awaitable[Returned] | Returned
Decider: TypeAlias = Callable[[State], Returned]
AsyncDecider: TypeAlias = Callable[[State], AsyncReturned]


@dataclass(frozen=True)
class Found:
    """The result of `find`. `next_sequence` is where the search ended: give it to `append_unless` as `start`."""

    events: list[Event]
    next_sequence: int


class Decision:
    """Is given in place of a result when the caller's function has to turn `matching` into events. Inside `with`, the
    client passes that function to `call`, and its result to `take`."""

    def __init__(self, matching: Any, catches: bool) -> None:
        self._matching = matching  # the events, or a state
        self._catches = catches
        self.events: list[New] | None = None
        self.error: Exception | None = None

    def __enter__(self) -> None:
        pass

    def __exit__(self, _: object, error: BaseException | None, __: object) -> bool:
        if self._catches and isinstance(error, Exception):
            self.error = error
        return self.error is not None

    def call(self, decider: Callable[[Any], Any] | None) -> Any:
        if decider is None:
            raise TypeError("decider must be callable, got None")
        return decider(self._matching)

    def take(self, result: Any) -> None:
        if inspect.iscoroutine(result):
            refuse_unfinished("decider", result)
        if result is not None:
            events = [result] if isinstance(result, New) else list(result)
            self.events = listed(events) if events else []


class Refusal(Exception):
    """Tells `once` that the decider has raised an error, which may be of any type."""

    def __init__(self, error: Exception) -> None:
        self.error = error


class _Scope(NamedTuple):
    """What a search reads."""

    key: str
    filter: list[str]  # only a filtered page has next_sequence, which lies behind trimmed events, too
    trims: list[str]  # the words by which a page reports them


class _Page(NamedTuple):
    """The next matching events, and the sequence after them."""

    events: list[Event]
    next_sequence: int
    more: bool
    has_passed_trim: bool


class Basis(NamedTuple):
    """What a search has found for a decision. `last` is the sequence of the last matching event, or -1."""

    matching: Any
    last: int
    next_sequence: int


def find(
    commands: Commands, key: str, query: Query, start: int, last: int | None, allow_deleted: bool, strict: bool | None
) -> Steps:
    yield Give((yield from _find(commands, _scope(commands, key, query, allow_deleted, strict), start, last)))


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
    commands: Commands,
    key: str,
    query: Query,
    last: int | None,
    cache: Cache[Any] | None,
    allow_deleted: bool,
    strict: bool | None,
    effects: Effects | None = None,
) -> Asking[Appended | None]:
    scope = _scope(commands, key, query, allow_deleted, strict)
    is_once = effects is not None
    if last is not None and len(query.items) > 1:
        cause = "last counts the events of all items together, so the events of one item can hide those of another"
        remedy = "use a query with one item, or a cache. If that is meant, pass strict=False"
        commands.strictness.suspect(f"{cause}; {remedy}", strict)
    if cache and inspect.isroutine(cache._initial()):
        commands.strictness.suspect("the state of a cache is a function, which is not called; pass a value", strict)
    is_watched = cache is not None and commands.watches_states
    check_initial = watch(cache._initial() if cache and is_watched else None, SHARED)
    events: list[New] = []
    start, attempts, pause, deadline = 0, 0, 0.0, math.inf
    while True:
        found = yield from (_update(commands, scope, cache) if cache else _search(commands, scope, last))
        if not events or found.last >= start:
            check_initial()
            check_state = watch(found.matching if is_watched else None, CHANGED)
            events = yield from ask_decider(commands.strictness, found.matching, strict, is_once)
            check_state()
            if not events:
                return None
            attempts = 0
            _check_prefixes(query, events)
            if is_once or any(matches(query, e) for e in events):  # else the node's strict check names the cause
                check_guarded(commands.strictness, events, partial(matches, query), strict)
        start = found.next_sequence
        try:
            return (yield from _append(commands, scope.key, filter_of(query), events, start, strict, effects))
        except SierraError as e:
            attempts += 1
            if e.code not in ("MATCHED", "TOOLARGE") or attempts == ATTEMPTS or time.monotonic() > deadline:
                raise
        deadline = min(deadline, time.monotonic() + commands.patience)
        pause = yield from back_off(pause)


def back_off(pause: float) -> Asked:
    """Waits so that rivals don't meet again, and returns the next pause."""
    if pause:
        yield random.uniform(pause / 2, pause)
    return min(max(2 * pause, 0.01), 1.0)


def ask_decider(strictness: Strictness, matching: Any, strict: bool | None, is_once: bool) -> Asked:
    """Has the client call the decider, and returns its events."""
    decision = Decision(matching, catches=is_once)
    yield Give(decision)
    if decision.error is not None:
        raise Refusal(decision.error)
    if decision.events is None:
        text = (
            "the decider has returned None, as it does if it lacks a return; return its events, or return [] for none"
        )
        strictness.suspect(text, strict)
    return decision.events or []


def check_guarded(
    strictness: Strictness, events: list[New], is_matched: Callable[[New], bool], strict: bool | None
) -> None:
    """Refuses an event that neither matches the query nor is of a stream with an expected version: two writers could
    decide on the same state, and both append it."""
    guarded = {e.stream for e in events if str(e.expected).lower() not in ("any", "exists")}
    for e in events:
        if e.stream not in guarded and not is_matched(e):
            text = (
                f'a decision has an event that its condition does not guard; give "{e.name}" of the stream '
                f'"{e.stream}" an expected version or, in decide, the names and tags of the query. If no rule depends '
                "on that event, pass strict=False"
            )
            strictness.suspect(text, strict)


def _scope(commands: Commands, key: str, query: Query, allow_deleted: bool, strict: bool | None) -> _Scope:
    key = _checked(key)
    only = checked_filter(commands.strictness, query, strict)
    commands.strictness.check_scope(key, query.prefixes, strict)
    return _Scope(key, only or ["PREFIX", ""], reporting_trims(allow_deleted))


def _check_prefixes(query: Query, events: list[New]) -> None:
    """Refuses a decision that the prefixes of its own query would hide from the next one."""
    if not any(has_prefix_of(query, e.stream) for e in events):
        raise SierraError(
            f'INVALIDARG the stream "{events[0].stream}" begins with no prefix of the query, so the condition can\'t '
            "see it: correct the prefix, which includes the braces, or add one"
        )


def _checked(key: str) -> str:
    """A partition id would do for the read, and fail only after the decision."""
    if not (key := str(key)).startswith("{") and len(key) < 32:
        raise SierraError(f"INVALIDARG partition key {key!r}: expected a name in braces, as {{school}}, or a UUID")
    return key


def _search(commands: Commands, scope: _Scope, last: int | None) -> Asked:
    found = yield from _find(commands, scope, 0, last)  # events of an earlier round may have been deleted
    return Basis(found.events, found.events[-1].sequence if found.events else -1, found.next_sequence)


def _find(commands: Commands, scope: _Scope, start: int, last: int | None) -> Asked:
    if last is not None:
        if isinstance(last, bool) or not isinstance(last, int):
            raise TypeError(f"last is a {type(last).__name__}, expected a number of events, as in last=1")
        if last < 1:
            raise SierraError(f"INVALIDARG last must be at least 1, got {last}")
        found: Found = yield from _find_backward(commands, scope, start, last)
        if scope.trims:  # EPSCAN reports none. One before the oldest of enough events changes nothing.
            yield from _find(commands, scope, found.events[0].sequence if len(found.events) == last else start, None)
        return found
    events: list[Event] = []
    more = True
    while more:
        page, start, more, _ = yield from _page(commands, scope, start, scope.trims)
        events += page
    return Found(events, start)


def _page(commands: Commands, scope: _Scope, start: int, trims: list[str]) -> Asked:
    """A cache asks for `trims` even if the scope allows deleted events."""
    words = ["EPREAD", scope.key, "FROM", start, *scope.filter, "COUNT", PAGE, "PACKED", *trims]
    page = yield from commands.ask(words)
    if scope.trims:
        refuse_trimmed(page)
    events = events_of(page)
    end = page.get(b"next_sequence", events[-1].sequence + 1 if events else start)
    return _Page(events, end, bool(page[b"has_more"]), b"trimmed" in page)


def _find_backward(commands: Commands, scope: _Scope, start: int, last: int) -> Asked:
    page = yield from commands.ask(["EPSCAN", scope.key, "+", start, *scope.filter, "COUNT", min(last, PAGE)])
    end = max(page[b"next_sequence"], start)  # later pages end earlier
    events = [event(e) for e in page[b"events"]]
    while page[b"has_more"] and len(events) < last and page[b"next_start"] >= start:
        count = min(last - len(events), PAGE)
        page = yield from commands.ask(["EPSCAN", scope.key, page[b"next_start"], "-", *scope.filter, "COUNT", count])
        events += map(event, page[b"events"])
    return Found([e for e in reversed(events) if e.sequence >= start], end)


def _update(commands: Commands, scope: _Scope, cache: Cache[Any]) -> Asked:
    """Adds the new events to a cache. The read begins at the last event that the state has, and so shows whether that
    event is still stored: a restore gives its sequence to another event."""
    whole, trimmed = _digest(scope.key, *scope.filter), _digest(scope.key, *scope.filter, "TRIMMED")
    state, last, changes = cache._content()
    digest = last.scope if last else whole
    page = None
    if last and (digest == whole or (digest == trimmed and not scope.trims)):
        page = yield from _page(commands, scope, last.sequence, [WITHTRIMMED])
    if page and page.events and Checkpoint(page.events[0].sequence, page.events[0].id, digest) == last:
        del page.events[0]
    else:
        state, last, digest = cache._initial(), None, whole
        page = yield from _page(commands, scope, 0, [WITHTRIMMED])
    while True:
        digest = trimmed if page.has_passed_trim else digest
        content = cache._fold(state, last, changes, page.events, digest)
        if content is None:
            return (yield from _update(commands, scope, cache))
        state, last, changes = content
        if not page.more:
            return Basis(state, last.sequence if last else -1, page.next_sequence)
        page = yield from _page(commands, scope, page.next_sequence, [WITHTRIMMED])


def _digest(*words: str) -> str:
    return hashlib.sha256("\0".join(words).encode()).hexdigest()[:16]


def _append(
    commands: Commands,
    key: str,
    only: list[str],
    events: Sequence[New],
    start: int,
    strict: bool | None,
    effects: Effects | None = None,
) -> Asking[Appended]:
    check = "STRICT" if is_strict(strict) else "UNCHECKED"  # a store in format 7 checks nothing by default
    options = ["WITHPOSITION", "UNLESS", check, *only, "FROM", start]
    return (yield from commands.transaction(events, options, strict, key, effects))

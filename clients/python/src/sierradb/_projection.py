"""Which events a read model gets, and which of its handlers gets each."""

import inspect
from collections.abc import Callable, Iterable
from itertools import groupby
from typing import Any, TypeAlias

from ._callbacks import refuse_deferred, refuse_unfinished
from ._cases import IGNORE, Origin, is_queued, origin_of
from ._events import Event, SierraError, event_with, texts, without_data
from ._forget import ERASED, FORGOTTEN
from ._query import Query, QueryItem, filter_of, matches, narrowing
from ._queue import StatementQueue
from ._revisions import code_of
from ._sessions import Session
from ._strict import VERDICT, Strictness, check_flag, is_strict

Apply: TypeAlias = Callable[[Any, Event], object]
ApplyBatch: TypeAlias = Callable[[Any, list[Event]], object]

_SNAPSHOTS = "snapshot-"
_SPECIAL = frozenset([FORGOTTEN, ERASED, "Snapshot", "Reset"])  # the names that `selects` may refuse


def query_of(
    strictness: Strictness, prefix: str, events: Iterable[str] | None, query: Query | None, strict: bool | None
) -> Query:
    names = None if events is None else texts("events", events)
    narrowing(strictness, None, prefix, names, query, strict)
    return query or Query([QueryItem(names)] if names else [], [prefix] if prefix else [])


class Projection:
    def __init__(
        self,
        query: Query,
        apply: Apply | None,
        apply_batch: ApplyBatch | None,
        on_forgotten: Apply | None,
        erased: bool,
        allow_deleted: bool,
        strict: bool | None,
        awaits: bool,
    ) -> None:
        if (apply is None) == (apply_batch is None):
            raise TypeError("a read model takes either apply or apply_batch")
        for name, handler in ("apply", apply), ("apply_batch", apply_batch), ("on_forgotten", on_forgotten):
            refuse_deferred(name, handler, awaits=awaits)
        origin = origin_of(apply or apply_batch)
        _check_cases(origin, query)
        if origin is None and on_forgotten is None:
            raise TypeError(
                "a read model must say what becomes of a forgotten stream: pass on_forgotten, a function that removes "
                "its rows, or IGNORE if the tables have no personal data"
            )
        self.is_exhaustive = origin is not None and not origin.cases._ignores_others
        if on_forgotten is None and origin and origin.ignores_notices:
            on_forgotten = IGNORE
        self._takes_for_notice = on_forgotten is not IGNORE or origin is not None  # also a case that ignores it
        self.query = query
        self._apply, self._apply_batch, self._on_forgotten = apply, apply_batch, on_forgotten
        self.code = code_of(origin.cases if origin else apply or apply_batch)
        self.allows_deleted = bool(check_flag("allow_deleted", allow_deleted))
        self.is_strict = is_strict(strict)
        self._erased = erased
        self.awaits = awaits
        self.is_queued = is_queued(apply)
        self._snapshots = any(prefix.startswith(_SNAPSHOTS) for prefix in query.prefixes)
        self.names = tuple(sorted({name for item in query.items for name in item.names} - {FORGOTTEN}))
        self._ignored = frozenset(origin.cases._ignored if origin and self.is_exhaustive else ()) - {FORGOTTEN}
        self._special = _SPECIAL | self._ignored
        self.filter = filter_of(Query([], query.prefixes)) if self.is_exhaustive else self.filter_without(())

    def filter_without(self, names: tuple[str, ...]) -> list[str]:
        """The filter of the query, if it lacked some names. A checkpoint is valid with one filter only, so the filter
        has the notice even before a handler wants it."""
        items = []
        for item in self.query.items:
            left = [name for name in item.names if name not in names]
            if left or not item.names:
                items.append(QueryItem(left, item.tags))
        notices = QueryItem([FORGOTTEN, ERASED] if self._erased else [FORGOTTEN])
        return filter_of(Query([*items, notices], self.query.prefixes) if self.query.items else self.query)

    def selects(self, e: Event) -> bool:
        """Whether a handler gets an event that has passed the filter."""
        if e.name not in _SPECIAL or e.name in self._ignored:
            return e.name not in self._ignored
        if e.name == FORGOTTEN:  # an event with data is no notice, so IGNORE must not hide it
            return self._on_forgotten is not IGNORE or (bool(e.payload) and matches(self.query, e))
        return (self._snapshots or not e.stream.startswith(_SNAPSHOTS)) and (self._erased or e.name != ERASED)

    def false_notice(self, events: list[Event]) -> Event | None:
        """An event of the program that a handler would take for the notice of `forget`."""
        if not self._takes_for_notice or not self.is_strict:
            return None
        return next((e for e in events if e.name == FORGOTTEN and e.payload), None)

    def handler_of(self, e: Event) -> object:
        """The function of the program that has got an event."""
        each = self._on_forgotten if e.name == FORGOTTEN and self._on_forgotten is not IGNORE else self._apply
        origin = origin_of(each)
        case = origin.cases._handlers.get(e.name) if origin else None
        return case[1] if case else each or self._apply_batch

    def calls(self, events: list[Event]) -> Iterable[tuple[Any, Iterable[Any]]]:
        """The handlers for some events in their order, each with the arguments of its calls."""
        runs: Iterable[tuple[bool, Iterable[Event]]] = [(False, events)] if events else []
        if not self._special.isdisjoint([e.name for e in events]):
            has_callback = self._on_forgotten not in (None, IGNORE)  # a batched projection gets notices in its batches
            runs = groupby(filter(self.selects, events), lambda e: has_callback and e.name == FORGOTTEN)
        for is_notice, run in runs:
            given = [_for_handler(e) for e in run]
            each = self._on_forgotten if is_notice else self._apply
            yield (self._apply_batch, [given]) if each is None else (each, given)


def _check_cases(origin: Origin | None, query: Query) -> None:
    """A model is exhaustive only if it has both the handler and the query of its projection."""
    declared = origin or origin_of(query)
    if declared and not declared.cases._ignores_others and (origin is None or origin.items != query.items):
        raise TypeError(
            "a projection with another query or handler would pass over the types without a case: add the case "
            "ignore_others(), or keep its query, and wrap its handler with functools.wraps"
        )


def _for_handler(e: Event) -> Event:
    """A copy whose `data` and `metadata` a handler may change, since a retry needs the event as it is stored."""
    fields = vars(e).copy()
    fields.pop("metadata", None)
    return event_with(fields)


class Work:
    """One try at a batch. `event` is the one that a handler got last, or the first of those that it got together."""

    def __init__(self, projection: Projection, events: list[Event], idle_timeout: float) -> None:
        self._calls = projection.calls(events)
        self._false_notice = projection.false_notice(events)
        self._awaits = projection.awaits
        self._is_queued = projection.is_queued
        self._idle_timeout = idle_timeout
        self.event: Event | None = None

    async def __call__(self, session: Session) -> None:
        if self._false_notice:
            self.event = self._false_notice
            raise SierraError(
                f"{VERDICT}an event named Forgotten has data, but would count as the notice of forget; give your own "
                "events another name. If it is a notice, give the read model strict=False"
            )
        connection = _Watched(session.connection) if self._awaits else session.connection
        if not self._is_queued:
            await self._call_handlers(session, connection, connection)
            return
        queue = StatementQueue(session, connection, self._awaits, self._idle_timeout)
        try:
            await self._call_handlers(session, queue, connection)
        finally:
            queue._has_ended = True
        await queue._send()

    async def _call_handlers(self, session: Session, context: Any, connection: Any) -> None:
        for handler, arguments in self._calls:
            for argument in arguments:
                self.event = argument[0] if type(argument) is list else argument
                result = handler(context, argument)
                if self._awaits and result is not None and inspect.isawaitable(result):
                    result = await result
                    connection._check_awaited()
                elif self._awaits and not self._is_queued:
                    text = "a handler can't have awaited its statements: define it with `async def`"
                    raise without_data(TypeError(text))
                if result is not None:
                    refuse_unfinished("a handler", result)
                await session.flush()  # or what the next handler sees would depend on where the batch begins
                if self._is_queued and context._is_due():
                    await context._send()


class _Watched:
    """A connection for asyncio. A statement that nobody awaits never runs, and its event would count as applied."""

    def __init__(self, connection: Any) -> None:
        self._connection = connection
        self._calls: list[Any] = []

    def __getattr__(self, name: str) -> Any:
        attribute = getattr(self._connection, name)
        if not inspect.ismethod(attribute):
            return attribute

        def call(*args: Any, **options: Any) -> Any:
            result = attribute(*args, **options)
            coroutine = getattr(result, "_coro", result)  # aiosqlite wraps it
            if inspect.iscoroutine(coroutine):
                self._calls.append(coroutine)
            return result

        return call

    def _check_awaited(self) -> None:
        calls, self._calls = self._calls, []
        unfinished = [call for call in calls if inspect.getcoroutinestate(call) != inspect.CORO_CLOSED]
        for call in unfinished:
            if inspect.getcoroutinestate(call) == inspect.CORO_CREATED:
                call.close()  # a task would run it outside the transaction
        if unfinished:
            raise without_data(TypeError(f"a handler has returned without awaiting {unfinished[0].__qualname__}"))

"""Handlers by event type. They become the callbacks and the filters that the calls of the clients take."""

import inspect
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import wraps
from typing import Any, Generic, NamedTuple, TypedDict, TypeVar

from ._callbacks import refuse_deferred, refuse_unfinished
from ._codec import Data
from ._event_types import EventType, Typed, unreadable
from ._events import Event, event_with
from ._forget import ERASED, FORGOTTEN
from ._groups import Job
from ._query import Query, QueryItem
from ._state import State

Context = TypeVar("Context", contravariant=True)  # the state, the job or the connection
Result = TypeVar("Result", covariant=True)


@dataclass(frozen=True)
class Case(Generic[Context, Result]):
    """What a reader does with some event types. Get it from `on`, `ignore` or `ignore_others`."""

    types: Sequence[EventType[Any]]
    handle: Callable[[Context, Typed[Any]], Result] | None
    is_for_others: bool = False


def on(event_type: EventType[Data], handle: Callable[[Context, Typed[Data]], Result]) -> Case[Context, Result]:
    """Calls `handle` for the events of a type, with the state, the job or the connection, and with the event."""
    refuse_deferred("the handler of a case", False if handle is None else handle, awaits=True)
    return Case(_checked([event_type]), handle)


def ignore(*event_types: EventType[Any]) -> Case[Any, Any]:
    """Skips the events of some types, without reading their data."""
    return Case(_checked(event_types), None)


def ignore_others() -> Case[Any, Any]:
    """Lets a projection pass over the types without a case. It then selects its events by name, so it needs a rebuild
    when it gains a case for a type that it has passed."""
    return Case((), None, is_for_others=True)


def _checked(event_types: Sequence[EventType[Any]]) -> Sequence[EventType[Any]]:
    for given in event_types:
        if not isinstance(given, EventType):
            raise TypeError(f'a case takes an event type, such as EventType("Paid", Payment): got {given!r}')
    return event_types


class Cases:
    """The cases of one reader. It fails on what it does not understand, and skips only what has no content."""

    def __init__(self, cases: Sequence[Case[Any, Any]], is_projection: bool = False) -> None:
        self._ignores_others = False
        self._handlers: dict[str, tuple[Callable[[Event], Any], Callable[[Any, Any], Any]]] = {}
        self._declared: set[str] = set()
        for case in cases:
            if not isinstance(case, Case):
                raise TypeError(f"expected the results of on and ignore, got a {type(case).__name__}")
            if case.is_for_others and not is_projection:
                raise TypeError("ignore_others is only for a projection: list the other types with ignore")
            self._ignores_others |= case.is_for_others
            for event_type in case.types:
                if event_type.name in self._declared:
                    raise TypeError(f"the event type {event_type.name} has two cases: keep one of them")
                self._declared.add(event_type.name)
                if case.handle is not None:
                    self._handlers[event_type.name] = event_type.read, case.handle

    @property
    def _handled(self) -> list[str]:
        return sorted(self._handlers)

    @property
    def _ignored(self) -> list[str]:
        return sorted(self._declared.difference(self._handlers))

    def _run(self, context: Any, e: Event, is_own: bool = False) -> Any:
        """If the event `is_own`, nobody else sees it, so it becomes the typed event without a copy."""
        found = self._handlers.get(e.name)
        if found is None:
            if e.name in self._declared or e.name in (ERASED, FORGOTTEN) or self._ignores_others:
                return self._skip(context)
            raise unreadable(e, "has no case: add one with on, or with ignore")
        read, handle = found
        data = read(e)
        typed = e if is_own else event_with(e.__dict__.copy())
        typed.__dict__["data"] = data
        object.__setattr__(typed, "__class__", Typed)
        return handle(context, typed)

    def _skip(self, context: Any) -> Any:
        return _SKIPPED


class Evolver(Cases, Generic[State]):
    """The `evolve` of an `Aggregate` or a `Cache`, or for `functools.reduce` over the events of a decision. Each
    handler returns the next state. An event without a case raises `Unreadable`, unless it is erased or a notice.
    Let its query select by tags alone, because a list of names would hide a new type from an old instance."""

    def __init__(self, *cases: Case[State, State]) -> None:
        super().__init__(cases)
        for case in cases:
            refuse_deferred("a handler of an Evolver", case.handle)

    def _skip(self, context: Any) -> Any:
        return context

    def __call__(self, state: State, e: Event) -> State:
        evolved: State = self._run(state, e)
        return evolved


class Worker(Cases):
    """A handler for `work` of either client. Create its group with `events=worker.names`. An event without a case
    fails with `Unreadable`, unless it is erased or a notice."""

    def __init__(self, *cases: Case[Job, object]) -> None:
        super().__init__(cases)
        if not self._handlers:
            raise TypeError("a Worker needs a case from on, because a group without names selects all events")

    @property
    def names(self) -> list[str]:
        """The sorted names of the types that have a handler, for the filter of a group."""
        return self._handled

    def __call__(self, job: Job) -> Any:
        return self._run(job, job)


class _Skipped:
    """A result for both clients: the one for asyncio awaits it, and the blocking one would refuse a coroutine."""

    def __await__(self) -> Iterator[None]:
        return iter(())


_SKIPPED = _Skipped()
_ORIGIN = "_sierradb_origin"  # an attribute of the handler and of the query of a projection
_QUEUED = "_sierradb_queued"  # an attribute of the handler


class _Ignore:
    def __call__(self, connection: Any, e: Event) -> Any:
        return _SKIPPED

    def __repr__(self) -> str:
        return "IGNORE"


IGNORE: Callable[[Any, Event], Any] = _Ignore()
"""The `on_forgotten` of a read model whose tables have no personal data. No handler then gets the notices."""


class Origin(NamedTuple):
    """What a handler or a query knows of its projection."""

    cases: Cases
    items: Sequence[QueryItem]
    ignores_notices: bool


class ProjectionArguments(TypedDict):
    query: Query
    apply: Callable[[Any, Event], Any]
    on_forgotten: Callable[[Any, Event], Any]


def projection(prefixes: Sequence[str], *cases: Case[Any, object]) -> ProjectionArguments:
    """The arguments of a read model for the streams with some prefixes, or for all if there are none:
    `db.read_model(name, connect, **projection(...))`. A loop over `follow` uses its "query" and its "apply". One of the
    cases must be for `Forgotten`, because the filter would otherwise hide that personal data has to go.

    The model reads all events of its prefixes, and is STUCK at a type without a case, unless one case is
    `ignore_others()`. In return, it keeps its tables when it gains a case for a new type, and old and new instances can
    run side by side."""
    if isinstance(prefixes, Case):
        raise TypeError('projection takes the prefixes of its streams first, as in ["order-"], or [] for all streams')
    table = Cases(cases, is_projection=True)
    if FORGOTTEN not in table._declared:
        raise TypeError(
            "a projection must say what becomes of a forgotten stream: add on(Forgotten, remove), or ignore(Forgotten) "
            "if its tables have no personal data"
        )

    def apply(connection: Any, e: Event) -> Any:
        return table._run(connection, e)

    # The runner adds the same item for the notice, so this is the filter of a model with these names in any client.
    names = [name for name in table._handled if name != FORGOTTEN]
    query = Query([*([QueryItem(names)] if names else []), QueryItem([FORGOTTEN])], prefixes)
    ignores_notices = FORGOTTEN in table._ignored
    vars(apply)[_ORIGIN] = vars(query)[_ORIGIN] = Origin(table, query.items, ignores_notices)
    return {"query": query, "apply": apply, "on_forgotten": IGNORE if ignores_notices else apply}


class BatchArguments(TypedDict):
    query: Query
    apply_batch: Callable[[Any, list[Event]], Any]


def batched(
    cases: ProjectionArguments, load: Callable[[Any, list[Event]], Any], save: Callable[[Any, Any, list[Event]], object]
) -> BatchArguments:
    """Lets a projection change rows in memory, so that a batch takes a few statements. `load(connection, events)`
    returns the rows, which each case gets in place of the connection, and `save(connection, rows, events)` stores
    them. For asyncio, define these two with `async def`, and the cases without.

    That pays for a model with one row for each stream if the handlers must read their rows, if a batch changes the same
    rows many times, or if the driver sends one statement at a time. examples/orders.py has such a model. When you adapt
    it:

    - In `save`, name the columns and update the rows, and delete those that a handler has removed. If `save` replaced
      whole rows, an old instance would silently reset a column that the next release adds.
    - Name each new column in `load`, in the INSERT and in its SET.
    - Pass each value as the driver expects it in any INSERT, such as `Jsonb(value)` for a JSONB column.
    - Declare a unique column as UNIQUE DEFERRABLE INITIALLY DEFERRED. `save` writes its rows in no particular order, so
      a plain UNIQUE can stop the model when a value moves from one row to another."""
    refuse_deferred("load", load, awaits=True)
    refuse_deferred("save", save, awaits=True)
    apply = cases["apply"]
    if is_queued(apply):
        raise TypeError("batched takes the result of projection, and does not go with queued")
    on_forgotten = cases.get("on_forgotten", apply)

    def finish(connection: Any, rows: Any, events: list[Event]) -> Any:
        for e in events:
            handler = on_forgotten if e.name == FORGOTTEN else apply
            if (result := handler(rows, e)) is not None:
                refuse_unfinished("a case of a batched projection", result)
        return save(connection, rows, events)

    async def finish_later(connection: Any, loading: Any, events: list[Event]) -> Any:
        return await finish(connection, await loading, events)

    def apply_batch(connection: Any, events: list[Event]) -> Any:
        rows = load(connection, events)
        return (finish_later if inspect.isawaitable(rows) else finish)(connection, rows, events)

    if origin := origin_of(apply):
        vars(apply_batch)[_ORIGIN] = origin._replace(ignores_notices=on_forgotten is IGNORE)
    return {"query": cases["query"], "apply_batch": apply_batch}


def queued(cases: ProjectionArguments) -> ProjectionArguments:
    """Gives each case of a projection a `StatementQueue` in place of the connection. Its `queue(statement, values)`
    returns at once, and the runner sends the statements of a batch together, as far as the driver can. A case that
    must read calls `connection()`, which first sends what is queued. With asyncio, only such a case is `async`.

    With psycopg, a queue is one pipeline. With any other driver, the repeats of one statement share an `executemany`.
    Run a statement that changes the schema on `connection()`, because a driver may prepare all statements of a queue
    before it runs the first. The client notices a missing `await` on the connection, but not on a cursor."""
    if "apply" not in cases:
        raise TypeError("queued takes the result of projection, and does not go with batched")

    @wraps(cases["apply"])
    def apply(queue: Any, e: Event) -> Any:
        return cases["apply"](queue, e)

    vars(apply)[_QUEUED] = True
    return {**cases, "apply": apply}


def is_queued(handler: object) -> bool:
    return getattr(handler, _QUEUED, False) is True


def origin_of(part: object) -> Origin | None:
    """Takes a handler or a query."""
    origin = getattr(part, _ORIGIN, None)
    return origin if isinstance(origin, Origin) else None

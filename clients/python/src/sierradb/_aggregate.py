"""The state of one stream, loaded from its last snapshot on."""

import inspect
from collections.abc import Callable
from typing import Generic, NamedTuple

from ._callbacks import refuse_deferred, refuse_unfinished
from ._core import Asking, Commands
from ._events import Event, IncompleteHistory, Key
from ._forget import ERASED, FORGOTTEN
from ._history import Anchor, visit
from ._snapshot import Snapshot, Snapshots, payload_of
from ._state import SHARED, State, maker_of, watch
from ._strict import check_flag


class Aggregate(Generic[State]):
    """Says how the events of a stream become a state, for `load` and `decide_stream`. It keeps nothing between calls,
    so one serves all streams. `initial` is the state without events, of which each load gets a deep copy, or a class
    to call. `evolve` returns the state after one more event, and may change the state that it gets. It may return None
    only if `initial` is None.

    A decision that has read `snapshot_every` events since the last snapshot writes a new one, so the state must then
    be JSON. Only snapshots with the same `revision` are used. Give it a name and a number, such as "balance-1", and
    raise the number whenever `initial` or `evolve` changes.

    With `allow_deleted`, a load passes over trimmed and erased events, in place of raising `IncompleteHistory`."""

    def __init__(
        self,
        initial: State | type[State],
        evolve: Callable[[State, Event], State],
        *,
        revision: str | None = None,
        snapshot_every: int | None = None,
        allow_deleted: bool = False,
    ) -> None:
        if inspect.isroutine(initial):
            raise TypeError("initial is a function, expected the state without events, or its class")
        refuse_deferred("evolve", False if evolve is None else evolve)
        check_flag("allow_deleted", allow_deleted)
        self._initial: Callable[[], State] = maker_of(initial)
        self._evolve = evolve
        self._may_be_none = initial is None
        self._revision = revision
        self._every = snapshot_every or 0
        self._allow_deleted = allow_deleted
        if revision is None and snapshot_every is None:
            return
        if not isinstance(revision, str) or not revision:
            raise TypeError('revision must be a text that no other aggregate of the same streams has, as "balance-1"')
        if type(snapshot_every) is not int or snapshot_every < 1:
            raise TypeError("snapshot_every must be a number of events, such as 100")
        payload_of(self._initial(), "initial")
        if allow_deleted:  # a state that may lack deleted events must not reach an aggregate that refuses those
            self._revision = f"{revision}+allow-deleted"


class Loaded(NamedTuple, Generic[State]):
    """The state of a stream, and the version to expect in an append. That is None if the stream never had an event."""

    state: State
    version: int | None


class _Fold(Generic[State]):
    """A state while its events are read."""

    def __init__(self, aggregate: Aggregate[State], state: State) -> None:
        self._aggregate = aggregate
        self.state = state
        self.count = 0
        self.last: Event | None = None  # unless it is erased: no load would take a snapshot of that

    def add(self, e: Event) -> None:
        self.count += 1
        self.last = None if e.name == ERASED else e
        if self.last is None:
            return
        try:
            self.state = self._aggregate._evolve(self.state, e)
        except Exception as error:
            if e.name == FORGOTTEN:
                error.add_note("evolve has got the notice Forgotten, which has no data: return a state for that name")
            raise
        refuse_unfinished("evolve", self.state)
        if self.state is None and not self._aggregate._may_be_none:
            raise TypeError(f"evolve has returned None for {e.name}: return the state, even if it is the same object")

    def miss(self, what: str) -> None:
        if not self._aggregate._allow_deleted:
            raise IncompleteHistory(what, "give the aggregate allow_deleted=True")


def load(
    commands: Commands, stream: str, aggregate: Aggregate[State], key: Key, strict: bool | None, saves: bool = False
) -> Asking[Loaded[State]]:
    """Only a decision `saves` a new snapshot, before its decider can change the state."""
    if not isinstance(aggregate, Aggregate):
        raise TypeError(f"aggregate is a {type(aggregate).__name__}, expected Aggregate(initial, evolve)")
    commands.strictness.check_stream_ids([stream], True if strict is None else strict)
    check_initial = watch(aggregate._initial() if commands.watches_states else None, SHARED)
    snapshots = Snapshots(commands, stream, key, aggregate._revision) if aggregate._revision else None
    version = None
    if snapshots and (snapshot := (yield from snapshots.read())):
        fold = _Fold(aggregate, snapshot.state)
        version = yield from visit(commands, stream, key, fold.add, fold.miss, snapshot.last)
    if version is None:
        fold = _Fold(aggregate, aggregate._initial())
        version = yield from visit(commands, stream, key, fold.add, fold.miss)
    check_initial()
    if saves and snapshots and fold.last and fold.count >= aggregate._every:
        yield from snapshots.write(Snapshot(fold.state, Anchor(fold.last.version, fold.last.id)))
    return Loaded(fold.state, version)

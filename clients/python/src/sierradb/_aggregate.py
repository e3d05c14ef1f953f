"""The state of one stream, loaded from its last snapshot on."""

import copy
import inspect
import math
from collections.abc import Callable
from datetime import datetime
from typing import Generic, NamedTuple, Self

from ._callbacks import refuse_deferred, refuse_unfinished
from ._cases import Evolver
from ._codec import Codec, Form
from ._commit_time import version_at
from ._core import Asking, Commands
from ._events import (
    TIME_MIN,
    Event,
    IncompleteHistory,
    Key,
    SierraError,
    WrongVersion,
    lacks_zone,
    milliseconds,
    without_data,
)
from ._forget import ERASED, FORGOTTEN
from ._history import Anchor, visit
from ._pydantic import codec_for
from ._revisions import RECENT, fingerprint, note_revision
from ._snapshot import Snapshot, Snapshots, warn_of_inexact
from ._snapshot_state import lacking_fields, payload_of
from ._state import SHARED, State, maker_of, watch
from ._strict import check_flag


class Aggregate(Generic[State]):
    """Says how the events of a stream become a state, for `load` and `decide_stream`. It keeps nothing between calls,
    so one serves all streams. `initial` is the state without events, of which each load gets a deep copy, or a class
    to call. `evolve` returns the state after one more event, and may change the state that it gets. It may return None
    only if `initial` is None.

    A decision that has read `snapshot_every` events since the last snapshot writes a new one, so the state must then
    be JSON, or have a `snapshot_codec`: its dataclass or model of pydantic, or a `Codec`. A snapshot that does not fit
    that is ignored. A state that would not come back equal gets no snapshot. Any other change, as of a `Counter` into a
    `dict`, gets a warning, and no load uses that snapshot, so a load fails once earlier events are deleted.
    `trust_snapshots` declares such changes harmless.

    Only snapshots with the same `revision` are used. Give it the name of the aggregate and a number, such as
    "balance-1", and raise the number whenever `initial`, `evolve` or an upcaster changes.

    With `allow_deleted`, a load passes over trimmed and erased events, in place of raising `IncompleteHistory`.

    These corrections make a state come back from its snapshot exactly:

    - Declare a field that only caches a computed value as a `cached_property`.
    - Use a plain `dict` or `list` in place of a `Counter`, a `defaultdict` or a `deque` with `maxlen`. In a model of
      pydantic, `Counter[str]` works, too.
    - Give a time a fixed offset in place of a `ZoneInfo`, and keep the zone's name in a field of its own.
    - If the state holds an object twice, keep its id or a copy in the second place.

    After a correction, loads use a stream's next snapshot. Unless the part was only a cache, also change the revision,
    because an earlier snapshot may be wrong without a mark. Keep the old revision for trimmed streams, which can't be
    loaded without their snapshots.

    With `trust_snapshots`, a change that does affect a result makes loads wrong without a warning. If that option was a
    mistake, remove it and change the revision, because later snapshots were computed from a wrong state. If events are
    deleted, the option also lets a load use a snapshot that lacks a key of `initial`, and the state then lacks that
    key. A state whose copy is unequal still gets no snapshot, and one that does not fit the codec is passed over."""

    def __init__(
        self,
        initial: State | type[State],
        evolve: Callable[[State, Event], State],
        *,
        revision: str | None = None,
        snapshot_every: int | None = None,
        snapshot_codec: type[State] | Codec[State] | None = None,
        allow_deleted: bool = False,
        trust_snapshots: bool = False,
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
        self._trusts = bool(check_flag("trust_snapshots", trust_snapshots))
        self._version: int | None = None  # of `at`
        self._time: int | None = None  # of `at`, in milliseconds since 1970
        self._codec = None if snapshot_codec is None else codec_for(snapshot_codec, Form(is_state=True))
        if revision is None and snapshot_every is None and snapshot_codec is None:
            return
        if not isinstance(revision, str) or not revision:
            raise TypeError('revision must be a text that no other aggregate of the same streams has, as "balance-1"')
        if type(snapshot_every) is not int or snapshot_every < 1:
            raise TypeError("snapshot_every must be a number of events, such as 100")
        self._model = self._initial()  # which no load changes
        payload, self._inexact = payload_of(self._model, "initial", self._codec)  # older snapshots have no such mark
        self._fingerprint = fingerprint(payload, evolve)
        if allow_deleted:  # a state that may lack deleted events must not reach an aggregate that refuses those
            self._revision = f"{revision}+allow-deleted"

    def at(self, version: int | datetime) -> Self:
        """The aggregate at one version, such as that of an ETag. `load` gives the state after the event with that
        version, or fails with NOTFOUND. `decide_stream` raises `WrongVersion` unless the stream is at that version.

        With a datetime that has a zone, `load` gives the state after the events whose `commit_time` is not later, and
        before the first event the initial state with the version None. An event's own `time` never counts, and an
        import gives its events new commit times. For the last moments, an append that is under way can still change the
        result. If the last of these events may be trimmed, `load` raises `IncompleteHistory`, even with
        `allow_deleted`. If an event around that time has no commit time, it fails with UNAVAILABLE. `decide_stream`
        refuses such an aggregate."""
        aggregate = copy.copy(self)
        if isinstance(version, datetime):
            if lacks_zone(version):
                raise ValueError(f"at needs a time zone, which {version!r} lacks: give it one, such as tzinfo=UTC")
            if version.timestamp() < TIME_MIN:
                raise SierraError(
                    f"INVALIDARG at has got the time {version}: pass one from 1973 on, and check its unit"
                )
            aggregate._version, aggregate._time = None, milliseconds(version)
        elif type(version) is int and version >= 0:
            aggregate._version, aggregate._time = version, None
        else:
            raise TypeError(
                f"at takes the version of an event, a whole number from 0 on, or a datetime: got {version!r}. For a "
                "time in seconds, such as e.commit_time, pass datetime.fromtimestamp(e.commit_time, UTC)"
            )
        return aggregate


class Loaded(NamedTuple, Generic[State]):
    """The state of a stream, and the version to expect in an append. That is None if the stream never had an event."""

    state: State
    version: int | None


class _Fold(Generic[State]):
    """A state while its events are read."""

    def __init__(self, aggregate: Aggregate[State], state: State) -> None:
        self._aggregate = aggregate
        self._cases = aggregate._evolve if type(aggregate._evolve) is Evolver else None  # which have a faster way
        self.state = state
        self.count = 0
        self.last: Event | None = None  # unless it is erased: no load would take a snapshot of that

    def add(self, e: Event) -> None:
        self.count += 1
        self.last = None if e.name == ERASED else e
        if self.last is None:
            return
        try:
            if self._cases is None:
                self.state = self._aggregate._evolve(self.state, e)
            else:
                self.state = self._cases._run(self.state, e, True)
        except Exception as error:
            if e.name == FORGOTTEN:
                error.add_note("evolve has got the notice Forgotten, which has no data: return a state for that name")
            raise
        refuse_unfinished("evolve", self.state)
        if self.state is None and not self._aggregate._may_be_none:
            remedy = "return the state, even if it is the same object"
            raise without_data(TypeError(f"evolve has returned None for {e.name}: {remedy}"))

    def miss(self, what: str) -> None:
        if not self._aggregate._allow_deleted:
            raise IncompleteHistory(what, "give the aggregate allow_deleted=True")


def load(
    commands: Commands, stream: str, aggregate: Aggregate[State], key: Key, strict: bool | None, decides: bool = False
) -> Asking[Loaded[State]]:
    """Only a load that `decides` saves a new snapshot, before its decider can change the state."""
    if not isinstance(aggregate, Aggregate):
        raise TypeError(f"aggregate is a {type(aggregate).__name__}, expected Aggregate(initial, evolve)")
    commands.strictness.check_stream_ids([stream], strict)
    check_initial = watch(aggregate._initial() if commands.watches_states else None, SHARED)
    wanted = aggregate._version
    if aggregate._time is not None:
        if decides:
            raise SierraError("INVALIDARG a decision needs the present state: leave out at, or give it a version")
        wanted = yield from version_at(commands, stream, key, aggregate._time)
        if wanted is None:
            return Loaded(aggregate._initial(), None)
    until = math.inf if wanted is None or decides else wanted  # a decision must see whether the stream has moved on
    snapshots = None
    if aggregate._revision:
        note_revision(commands.strictness, stream, aggregate._revision, aggregate._fingerprint, strict)
        ignored = aggregate._evolve._ignored if isinstance(aggregate._evolve, Evolver) else []
        snapshots = Snapshots(commands, stream, key, aggregate._revision, aggregate._codec, ignored)
    version = None
    found = (yield from snapshots.read()) if snapshots else None
    is_in_range = found and found.last.version <= until
    if found and is_in_range and (snapshot := (yield from _completed(commands, stream, key, aggregate, found))):
        fold = _Fold(aggregate, snapshot.state)
        version = yield from visit(commands, stream, key, fold.add, fold.miss, snapshot.last, until)
    if version is None:
        fold = _Fold(aggregate, aggregate._initial())
        version = yield from visit(commands, stream, key, fold.add, fold.miss, None, until)
    check_initial()
    if wanted is not None and version != wanted:
        actual = "it is empty" if version is None else f"its version is {version}"
        if decides:
            raise WrongVersion(f"WRONGVER the stream is expected at version {wanted}, but {actual}")
        raise SierraError(f'NOTFOUND the stream "{stream}" has no version {wanted}: {actual}')
    if decides and snapshots and fold.last and fold.count >= aggregate._every:
        yield from snapshots.write(Snapshot(fold.state, Anchor(fold.last.version, fold.last.id)), aggregate._trusts)
    return Loaded(fold.state, version)


def _completed(
    commands: Commands, stream: str, key: Key, aggregate: Aggregate[State], snapshot: Snapshot
) -> Asking[Snapshot | None]:
    """Replaces a snapshot that is inexact, or lacks a field of the initial state, by the state that its events give. If
    that state lacks the field, too, `evolve` has removed it, and the client uses such snapshots from then on."""
    removed, revision = commands.strictness.removed_fields, (aggregate._revision,)
    lacking = lacking_fields(snapshot.state, aggregate._model, revision)
    if not aggregate._trusts and (part := snapshot.inexact or aggregate._inexact):
        warn_of_inexact(commands, part, aggregate._revision)
    elif lacking <= removed:
        return snapshot

    def miss(what: str) -> None:
        if aggregate._trusts or not aggregate._allow_deleted:
            raise IncompleteHistory(
                f"{what}, and their snapshot {'is inexact' if lacking <= removed else 'lacks a field'}",
                "give the aggregate allow_deleted=True. If the snapshot is right, give it trust_snapshots=True instead",
            )

    whole = _Fold(aggregate, aggregate._initial())
    try:
        yield from visit(commands, stream, key, whole.add, miss, None, snapshot.last.version)
    except IncompleteHistory:
        if not aggregate._trusts:
            raise
        cause = f'trust_snapshots uses a snapshot that lacks a field of the initial state of "{aggregate._revision}"'
        commands.strictness.hint(f"{cause}; its events are deleted, so check that evolve does not need that field")
        return snapshot
    if len(removed) >= RECENT:
        removed.clear()
    removed |= lacking_fields(whole.state, aggregate._model, revision)
    if not lacking <= removed:
        cause = f'a snapshot lacks a field of the initial state, so it is not used (revision "{aggregate._revision}")'
        commands.strictness.hint(f"{cause}; change the revision")
    return Snapshot(whole.state, Anchor(whole.last.version, whole.last.id)) if whole.last else None

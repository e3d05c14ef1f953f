"""Transactions that are stored once, however often their cause is handled. Both clients use the same view."""

import re
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from typing import Any, Generic, Self, TypeVar, overload

from . import _decide, _decide_stream, _reuse
from ._aggregate import Aggregate
from ._cache import Cache
from ._cause import Cause
from ._core import Asked, Commands
from ._events import (
    Appended,
    Event,
    IncompleteHistory,
    Key,
    New,
    SierraError,
    Unreadable,
    WrongVersion,
    changed,
    compact,
    event,
    listed,
    stored_due,
)
from ._lineage import Correlating, names_other_cause, request_hash_in, with_lineage
from ._query import Query, has_prefix_of
from ._selection import partition_key_of
from ._state import State

# What the calls of a view return, and what its deciders return. With asyncio, they can be awaited.
Committed = TypeVar("Committed")
Decided = TypeVar("Decided")
Returned = TypeVar("Returned")


@dataclass(frozen=True)
class Handled:
    """The result of a call of `once`. `appended` says where its events stand, unless it is `repeated`."""

    appended: Appended | None

    @property
    def repeated(self) -> bool:
        """Whether the call has found that an earlier transaction of its step stands. A repeat with exactly the same
        events gets the first result instead, so False does not prove that this call was the first."""
        return self.appended is None


class Call:
    """Holds a step for its transaction. A second transaction of the step would be taken for a repeat of the first, or
    the first for a repeat of the second. So only an error that proves that nothing was stored frees the step, and none
    does once a decision has looked for its earlier effect."""

    def __init__(self, cause: Cause, step: str) -> None:
        self._cause = cause
        self._step = step
        self._token = object()
        self.keeps_step = False
        cause.calls.add(self._token)  # at once, so that a worker notices a call that nobody awaits

    def __enter__(self) -> None:
        if self._cause.steps.setdefault(self._step, self._token) is not self._token:  # atomic among threads
            self._cause.note_failure(None)
            self._cause.calls.discard(self._token)
            raise SierraError(
                f'INVALIDARG the step "{self._step}" of this cause is taken by an earlier call, even if that has '
                "failed: give each transaction, also a fallback, a step of its own that is the same in each try, as in "
                'once.step("invoice"). To repeat a call, let the job fail, or call db.once(request) again'
            )

    def __exit__(self, _: object, failure: BaseException | None, __: object) -> None:
        if failure is None:
            self._cause.succeeded.add(self._step)
        else:
            self._cause.note_failure(self._step)
        if isinstance(failure, SierraError) and not self.keeps_step:
            del self._cause.steps[self._step]
        self._cause.calls.discard(self._token)


class View(Generic[Committed, Decided, Returned]):
    """The calls of `once`. `run` is the client's function that carries one out."""

    def __init__(
        self,
        commands: Commands,
        options: Correlating,
        run: Callable[..., Any],
        cause: Cause,
        step: str,
        content: bytes | None = None,
    ) -> None:
        if not isinstance(step, str):
            raise TypeError(f'step is a {type(step).__name__}, expected a text that each try repeats, as "invoice"')
        self._commands = commands
        self._options = options
        self._run = run
        self._cause = cause
        self._step = step
        self._content = content
        self._id = cause.id_of(step, 0)

    @property
    def id(self) -> str:
        """The id of the transaction's first event."""
        return self._id

    def step(self, name: str) -> Self:
        """Another transaction of the same cause."""
        return type(self)(self._commands, self._options, self._run, self._cause, name, self._content)

    def with_content(self, content: str | bytes) -> Self:
        """The same transaction for a request with some content, such as its path and its body. A call then fails with
        IDCONFLICT if the id was used with other content, or for another stream or key. It stores a hash in the
        metadata, and first looks for that in all partitions. That hash outlives `forget`, so pass an HMAC of content
        that has personal data.

        The search for the hash needs all buckets, so the call fails while one is unavailable.

        Two simultaneous requests with the same id and different content can both succeed if they write to different
        partitions. Nothing is checked if the first call's first event is deleted, has no hash, or is one that the user
        may not read. A commit with other data then still fails with IDCONFLICT while the first call's events exist."""
        if not isinstance(content, str | bytes):
            raise TypeError(f"content is a {type(content).__name__}, expected a text or bytes that each try repeats")
        _reuse.check_text(self._commands.strictness, content)
        raw = content.encode() if isinstance(content, str) else content
        return type(self)(self._commands, self._options, self._run, self._cause, self._step, raw)

    def commit(self, events: Sequence[New], *, strict: bool | None = None) -> Committed:
        """Appends all events or none. If a job comes again, its first events stand. So do those of a request that comes
        again with the same `with_content`, if the first keeps its name and is readable. Any other request that comes
        again with other events fails with IDCONFLICT, because its id was probably used for two requests. Events count
        as the same if their types read the stored ones as the same data, as after a release that renames a field."""
        events = listed(events)
        holding = self._holding(Call(self._cause, self._step), "append", events[0].stream)
        appending = self._checking_reuse(events[0].stream, strict, self._append(events, strict))
        committed: Committed = self._run(appending, holding=holding)
        return committed

    @overload
    def decide(
        self,
        key: str,
        query: Query,
        decider: Callable[[list[Event]], Returned],
        *,
        last: int | None = None,
        allow_deleted: bool = False,
        strict: bool | None = None,
    ) -> Decided: ...

    @overload
    def decide(
        self,
        key: str,
        query: Query,
        decider: Callable[[State], Returned],
        *,
        cache: Cache[State],
        allow_deleted: bool = False,
        strict: bool | None = None,
    ) -> Decided: ...

    def decide(
        self,
        key: str,
        query: Query,
        decider: Callable[[Any], Returned],
        *,
        last: int | None = None,
        cache: Cache[Any] | None = None,
        allow_deleted: bool = False,
        strict: bool | None = None,
    ) -> Decided:
        """`decide` of the client. The first outcome stands, even if `decider` now raises or returns something else."""
        _decide.check_cache(cache, last)
        effects = partial(self._effects, key, strict)
        deciding = _decide.decide(self._commands, key, query, last, cache, allow_deleted, strict, effects)
        is_stored = self._is_stored("", key, partial(has_prefix_of, query))
        decided: Decided = self._decide(key, strict, deciding, is_stored, decider, cache)
        return decided

    @overload
    def decide_stream(
        self,
        stream: str,
        decider: Callable[[list[Event]], Returned],
        *,
        partition_key: Key = None,
        allow_deleted: bool = False,
        strict: bool | None = None,
    ) -> Decided: ...

    @overload
    def decide_stream(
        self,
        stream: str,
        decider: Callable[[State], Returned],
        *,
        aggregate: Aggregate[State],
        partition_key: Key = None,
        strict: bool | None = None,
    ) -> Decided: ...

    def decide_stream(
        self,
        stream: str,
        decider: Callable[[Any], Returned],
        *,
        aggregate: Aggregate[Any] | None = None,
        partition_key: Key = None,
        allow_deleted: bool = False,
        strict: bool | None = None,
    ) -> Decided:
        """`decide_stream` of the client. The first outcome stands, as in `decide`."""
        effects = partial(self._effects, stream, strict)
        deciding = _decide_stream.decide_stream(
            self._commands, stream, aggregate, partition_key, allow_deleted, strict, effects
        )
        is_stored = self._is_stored(stream, partition_key, lambda other: other == stream)
        decided: Decided = self._decide(stream, strict, deciding, is_stored, decider)
        return decided

    def _decide(self, target: str, strict: bool | None, deciding: Asked, is_stored: Asked, *arguments: Any) -> Any:
        call = Call(self._cause, self._step)
        checked = self._checking_reuse(target, strict, _decide_once(call, deciding, is_stored))
        return self._run(checked, *arguments, holding=self._holding(call, "decide", target))

    @contextmanager
    def _holding(self, call: Call, operation: str, target: str) -> Iterator[None]:
        with call, self._commands.spans.around(operation, target):
            yield

    def _checking_reuse(self, target: str, strict: bool | None, asking: Asked) -> Asked:
        id = self.id
        request_hash = _reuse.hash_of(id, target, self._content)
        yield from _reuse.check_content(self._commands, id, request_hash)
        if not self._cause.group:
            _reuse.check_target(self._commands.strictness, id, target, strict)
        handled = yield from asking
        if handled and handled.repeated:  # the other request may have come after the first check
            yield from _reuse.check_content(self._commands, id, request_hash)
        if handled and not self._cause.group:
            _reuse.note_target(self._commands.strictness, id, target)
        return handled

    def _append(self, events: list[New], strict: bool | None) -> Asked:
        effects = partial(self._effects, events[0].stream, strict)
        try:
            return Handled((yield from self._commands.transaction(events, ["WITHPOSITION"], strict, effects=effects)))
        except SierraError as e:
            if _difference(e) == "metadata" or (_difference(e) == "content" and self._cause.group):
                return Handled(None)
            if _difference(e) == "content":
                request_hash = _reuse.hash_of(self.id, events[0].stream, self._content)
                if (yield from _reuse.check_content(self._commands, self.id, request_hash)) == events[0].name:
                    return Handled(None)
                if self._content is None and (yield from self._is_stored_alike(events)):
                    return Handled(None)
            raise

    def _is_stored_alike(self, events: list[New]) -> Asked:
        """Whether another release has stored these events, and no further one, in another form."""
        if all(new._type is None for new in events):
            return False
        key = partition_key_of(events[0].stream, events[0].partition_key)
        for n, new in enumerate(events):
            reply = yield from _look_up(self._commands, self._cause.id_of(self._step, n), key)
            if not reply or not _is_alike(event(reply), new):
                return False
        return not (yield from _look_up(self._commands, self._cause.id_of(self._step, len(events)), key))

    def _effects(self, target: str, strict: bool | None, events: list[New]) -> list[New]:
        lineage = self._cause.lineage
        if self._content is not None:
            lineage = lineage._replace(request_hash=_reuse.hash_of(self.id, target, self._content))
        if self._options.tracing is not None:
            lineage = lineage._replace(trace=self._options.tracing.current() or lineage.trace)
        effects = []
        for n, e in enumerate(events):
            if e.id is not None:
                raise SierraError(f"INVALIDARG event {n} has an id, which once sets itself: leave it out")
            if names_other_cause(e, lineage):
                remedy = "once sets $causationId itself, so copy only your own fields from the cause's metadata"
                self._commands.strictness.suspect(f"the metadata of an event names another cause; {remedy}", strict)
            # A request may come again to a client in another language, whose JSON has no white space.
            effect = changed(e, id=self._cause.id_of(self._step, n) if n else self.id, data=compact(e.data))
            effects.append(with_lineage(effect, lineage, self._options.correlation_tag))
        if lineage.request_hash and request_hash_in(effects[0].metadata) != lineage.request_hash:
            raise SierraError(
                "INVALIDARG with_content can't store its hash: give the first event metadata that is a JSON object "
                "without $requestHash, or none"
            )
        return effects

    def _is_stored(self, stream: str, key: Key, is_in_scope: Callable[[str], bool]) -> Asked:
        """Anybody who can read the cause can compute the ids, so only an event in the scope of the decision counts."""
        key = partition_key_of(stream, key)
        n = 0
        while e := (yield from _look_up(self._commands, self._cause.id_of(self._step, n), key)):
            if e[b"partition_key"].decode() == key and is_in_scope(e[b"stream_id"].decode()):
                return True
            n += 1
        return False


def _decide_once(call: Call, deciding: Asked, is_stored: Asked) -> Asked:
    """If a decision appends nothing, its own earlier effect may be why."""
    error: Exception | None = None
    try:
        if appended := (yield from deciding):
            return Handled(appended)
    except _decide.Refusal as refusal:
        error = refusal.error
    except SierraError as e:
        if _difference(e) in ("metadata", "content"):
            return Handled(None)
        if e.code != "IDCONFLICT" and not isinstance(e, IncompleteHistory | Unreadable | WrongVersion):
            raise
        error = e
    call.keeps_step = True
    if (yield from is_stored):
        return Handled(None)
    if error is not None:
        raise error
    return None


def _is_alike(e: Event, new: New) -> bool:
    if (e.stream, e.name, e.due) != (new.stream, new.name, stored_due(new)):
        return False
    return e.payload == (compact(new.data) or b"") if new._type is None else bool(new._type._is_read_as(e, new))


def _difference(e: SierraError) -> str:
    """What an IDCONFLICT says that the events differ in."""
    found = re.search(r"; it differs in: (\w+)", str(e))
    return found[1] if found and e.code == "IDCONFLICT" else ""


def _look_up(commands: Commands, id: str, key: str) -> Asked:
    """The event with an id in the partition of a key. A user who may read only some streams gets NOPERM for none."""
    try:
        return (yield from commands.ask(["EGET", id, "PARTITION_KEY", key]))
    except SierraError as e:
        if e.code != "NOPERM":
            raise
        return None

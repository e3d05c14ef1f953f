"""Load, decide and append with an expected version. It is a generator like those of `_core`."""

import math
import time
from typing import Any

from ._aggregate import Aggregate, Loaded, load
from ._core import Asked, Asking, Commands, Effects
from ._decide import ask_decider, back_off, check_guarded
from ._events import Appended, Event, IncompleteHistory, Key, New, SierraError, WrongVersion, changed, keyed
from ._history import visit
from ._strict import check_flag


def decide_stream(
    commands: Commands,
    stream: str,
    aggregate: Aggregate[Any] | None,
    key: Key,
    allow_deleted: bool,
    strict: bool | None,
    effects: Effects | None = None,
) -> Asking[Appended | None]:
    if check_flag("allow_deleted", allow_deleted) and aggregate is not None:
        raise TypeError("give allow_deleted=True to the aggregate, whose snapshots depend on it, and not to the call")
    pause = 0.0
    deadline = math.inf
    while True:
        if aggregate is None:
            state, version = yield from _history(commands, stream, key, allow_deleted, strict)
        else:
            state, version = yield from load(commands, stream, aggregate, key, strict, decides=True)
        decision = yield from ask_decider(commands.strictness, state, strict, is_once=effects is not None)
        if not decision:
            return None
        events = _expecting(stream, key, version, decision)
        check_guarded(commands.strictness, events, lambda _: False, strict)
        try:
            return (yield from commands.transaction(events, ["WITHPOSITION"], strict, effects=effects))
        except WrongVersion:
            current = yield from commands.ask_stream(["ESVER", stream, *keyed(key)])
            # With the same version, the error is about another stream of the decision.
            if current == version or time.monotonic() > deadline:
                raise
        deadline = min(deadline, time.monotonic() + commands.patience)
        pause = yield from back_off(pause)


def _history(commands: Commands, stream: str, key: Key, allow_deleted: bool, strict: bool | None) -> Asked:
    def on_deleted(what: str) -> None:
        if not allow_deleted:
            raise IncompleteHistory(what, "pass allow_deleted=True")

    commands.strictness.check_stream_ids([stream], strict)
    events: list[Event] = []
    version = yield from visit(commands, stream, key, events.append, on_deleted)
    return Loaded(events, version)


def _expecting(stream: str, key: Key, version: int | None, decision: list[New]) -> list[New]:
    """The decision, with the events of the stream bound to the versions after `version`. Each of them has an
    expectation, because append.strict_versioning demands that."""
    if all(e.stream != stream for e in decision):
        raise SierraError(
            f'INVALIDARG no event of the decision is of the stream "{stream}", so its version can\'t be checked: '
            "correct the stream of the events"
        )
    events = []
    for i, e in enumerate(decision):
        if e.partition_key is not None and str(e.partition_key).lower() != str(key).lower():
            raise SierraError(f"INVALIDARG event {i} has a partition key of its own: give the key to decide_stream")
        if e.stream != stream:
            events.append(changed(e, partition_key=key))
            continue
        if e.expected != "any":
            raise SierraError(
                f"INVALIDARG event {i} has an expected version, which decide_stream sets itself: leave it out"
            )
        events.append(changed(e, partition_key=key, expected=version))
        version = 0 if version is None else version + 1
    return events

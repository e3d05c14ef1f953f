"""Load, decide and append with an expected version. It is a generator like those of `_core`."""

import math
import time
from dataclasses import replace
from typing import Any

from ._aggregate import Aggregate, Loaded, load
from ._core import Asked, Asking, Commands, Effects
from ._decide import ask_decider, back_off, check_guarded
from ._events import Appended, Event, IncompleteHistory, Key, New, SierraError, WrongVersion, keyed
from ._history import visit


def decide_stream(
    commands: Commands,
    stream: str,
    aggregate: Aggregate[Any] | None,
    key: Key,
    strict: bool | None,
    effects: Effects | None = None,
) -> Asking[Appended | None]:
    is_once = effects is not None
    refuses = is_once or aggregate is not None
    if refuses and strict is None:
        strict = True
    pause = 0.0
    deadline = math.inf
    while True:
        if aggregate is None:
            state, version = yield from _history(commands, stream, key, strict, is_once)
        else:
            state, version = yield from load(commands, stream, aggregate, key, strict, decides=True)
        decision = yield from ask_decider(commands.strictness, state, strict, is_once, refuses)
        if not decision:
            return None
        events = _expecting(stream, key, version, decision)
        check_guarded(commands.strictness, events, lambda _: False, strict, refuses)
        try:
            return (yield from commands.transaction(events, ["WITHPOSITION"], strict, effects=effects))
        except WrongVersion:
            current = yield from commands.ask(["ESVER", stream, *keyed(key)])
            # With the same version, the error is about another stream of the decision.
            if current == version or time.monotonic() > deadline:
                raise
        deadline = min(deadline, time.monotonic() + commands.patience)
        pause = yield from back_off(pause)


def _history(commands: Commands, stream: str, key: Key, strict: bool | None, is_once: bool) -> Asked:
    """Only `once` refuses a history with deleted events, since a decision on the others can be right."""

    def on_deleted(what: str) -> None:
        if is_once and strict:
            raise IncompleteHistory(what, "pass strict=False")
        remedy = "Use an aggregate, which refuses that, or pass strict=False if no deleted event matters"
        commands.strictness.doubt(f"decide_stream decides on an incomplete history; {what}. {remedy}", strict)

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
            events.append(replace(e, partition_key=key))
            continue
        if e.expected != "any":
            raise SierraError(
                f"INVALIDARG event {i} has an expected version, which decide_stream sets itself: leave it out"
            )
        events.append(replace(e, partition_key=key, expected=version))
        version = 0 if version is None else version + 1
    return events

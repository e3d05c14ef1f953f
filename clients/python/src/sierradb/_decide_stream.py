"""Load, decide and append with an expected version. It is a generator like those of `_core`."""

import math
import random
import time
from dataclasses import replace

from ._core import PAGE, Asked, Commands, Give, Steps
from ._decide import Decision
from ._events import Event, Key, New, SierraError, WrongVersion, keyed
from ._pages import PACKED, events_of


def decide_stream(commands: Commands, stream: str, key: Key, strict: bool | None) -> Steps:
    version: int | None = None
    pause = 0.0
    deadline = math.inf
    while True:
        history = yield from _history(commands, stream, key, strict)
        if history:
            version = history[-1].version
        decision = Decision(history, [])
        yield Give(decision)
        if not decision.events:
            yield Give(None)
            return
        events = _expecting(stream, key, version, decision.events)
        try:
            appended = yield from commands.transaction(events, ["WITHPOSITION"], strict)
        except WrongVersion:
            # A read does not show the version of a stream whose events were all deleted.
            current = yield from commands.ask(["ESVER", stream, *keyed(key)])
            if current == version:  # the error is about another stream of the decision
                raise
            if time.monotonic() > deadline:
                raise
            version = current
        else:
            yield Give(appended)
            return
        deadline = min(deadline, time.monotonic() + commands.patience)
        if pause:
            yield random.uniform(pause / 2, pause)  # so that rivals don't meet again
        pause = min(max(2 * pause, 0.01), 1.0)


def _history(commands: Commands, stream: str, key: Key, strict: bool | None) -> Asked:
    commands.strictness.check_stream_ids([stream], strict)
    events: list[Event] = []
    while True:
        start = events[-1].version + 1 if events else 0
        page = yield from commands.ask(["EREAD", stream, "FROM", start, "COUNT", PAGE, *keyed(key)], packed=PACKED)
        more = events_of(page)
        events += more
        if not (more and page[b"has_more"]):
            return events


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

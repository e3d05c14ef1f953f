"""The commands of groups. They are generators like those of `_core`."""

import os
import socket
import time
from collections.abc import Iterable
from dataclasses import dataclass, fields
from functools import partial
from typing import Any

from ._core import WAIT, Commands, Give, Steps, log
from ._events import Closed, Event, event
from ._follow import narrowing

ACK_EVERY = 0.1  # seconds for which acknowledgements are gathered while a worker has further events


@dataclass(frozen=True)
class Job(Event):
    """An event that a group has handed out. `tries` says how often, with this time."""

    tries: int = 0


@dataclass(frozen=True)
class GroupState:
    """`lag` counts the events that are neither done nor parked, and the oldest was stored `behind` seconds ago.
    Workers have `pending` of them, and `delayed` wait for their next try."""

    lag: int
    behind: float
    pending: int
    delayed: int
    parked: int


class Park(Exception):
    """Raised by a handler, it parks the event without further tries."""


@dataclass
class Turn:
    """Is given to the client, which calls the handler and notes what that has raised."""

    job: Job
    error: Exception | None = None


def create(
    commands: Commands,
    group: str,
    prefix: str,
    events: Iterable[str] | None,
    start: str | None,
    timeout: float,
    tries: int,
) -> Steps:
    settings = ["FROM", *(start or "0").split(), "TIMEOUT", round(timeout * 1000), "TRIES", tries]
    yield Give((yield from commands.ask(["EGROUP", "CREATE", group, *narrowing(prefix, events), *settings])))


def order(commands: Commands, subcommand: str, group: str) -> Steps:
    yield Give((yield from commands.ask(["EGROUP", subcommand, group])))


def state(commands: Commands, group: str) -> Steps:
    s = yield from commands.ask(["EGROUP", "STATE", group])
    yield Give(GroupState(s[b"lag"], s[b"lag_ms"] / 1000, s[b"pending"], s[b"delayed"], s[b"parked"]))


def parked(commands: Commands, group: str) -> Steps:
    at, more = 0, True
    while more:
        page = yield from commands.ask(["EGROUP", "PARKED", group, "FROM", at])
        for e in page[b"events"]:
            yield Give(_job(e))
        at, more = page[b"next"], page[b"has_more"]


def work(commands: Commands, group: str, name: str | None, count: int, delay: float) -> Steps:
    if commands.closed:
        raise Closed
    ask = partial(commands.ask, endless=True, follows=True, waits=True)
    read = ["EGREAD", group, name or f"{socket.gethostname()[:100]}-{os.getpid()}", "COUNT", count, "BLOCK", WAIT]
    try:
        while True:
            events = (yield from ask(read))[b"events"]
            done, failed, since = [], set(), time.monotonic()
            for e in events:
                stream = e[b"partition_key"], e[b"stream_id"]
                if commands.closed or stream in failed:  # then it has gone back with the one that failed
                    continue
                yield Give(turn := Turn(_job(e)))
                if turn.error is None:
                    done.append(e[b"receipt"])
                else:
                    failed.add(stream)
                    yield from ask(["EGFAIL", group, e[b"receipt"], *_failure(group, turn, delay)])
                if done and time.monotonic() - since >= ACK_EVERY:
                    yield from ask(["EGACK", group, *done])
                    done, since = [], time.monotonic()
            if done:
                yield from ask(["EGACK", group, *done])
    except Closed:
        return


def _failure(group: str, turn: Turn, delay: float) -> list[Any]:
    job = turn.job
    log.warning("event %s of group %s has failed in try %d", job.id, group, job.tries, exc_info=turn.error)
    if isinstance(turn.error, Park):
        return ["PARK"]
    return ["DELAY", min(round(delay * 1000) << min(job.tries - 1, 6), (1 << 31) - 1)]


def _job(e: dict[bytes, Any]) -> Job:
    read = event(e)
    return Job(**{f.name: getattr(read, f.name) for f in fields(read)}, tries=e[b"tries"])

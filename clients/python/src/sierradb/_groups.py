"""The commands of groups. They are generators like those of `_core`."""

from collections.abc import Iterable
from dataclasses import dataclass, fields
from typing import Any

from ._core import Commands, Give, Steps
from ._events import Event, SierraError, event
from ._follow import narrowing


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


def update(commands: Commands, group: str, timeout: float | None, tries: int | None) -> Steps:
    settings: list[Any] = [] if timeout is None else ["TIMEOUT", round(timeout * 1000)]
    if tries is not None:
        settings += ["TRIES", tries]
    yield Give((yield from commands.ask(["EGROUP", "UPDATE", group, *settings])))


def position(commands: Commands, group: str) -> Steps:
    at = (yield from commands.ask(["EGROUP", "STATE", group])).get(b"position")
    if at is None:
        raise SierraError("ERR a group has no position while a node of an older release leads")
    yield Give(at.decode())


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
            yield Give(job(e))
        at, more = page[b"next"], page[b"has_more"]


def job(e: dict[bytes, Any]) -> Job:
    read = event(e)
    return Job(**{f.name: getattr(read, f.name) for f in fields(read)}, tries=e[b"tries"])

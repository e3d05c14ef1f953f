"""The commands of groups. They are generators like those of `_core`."""

import math
import time
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, fields
from functools import cached_property
from typing import Any

from ._core import Commands, Give, Steps
from ._events import Duration, Event, SierraError, event, seconds
from ._positions import check_since
from ._query import narrowing


@dataclass
class Lease:
    end: float = math.inf  # by time.monotonic; infinite while it is not known


@dataclass(frozen=True)
class Job(Event):
    """An event that a group has handed out, or has parked. `tries` says how often, with this time.

    `receipt` names a parked event for `replay_events` and `discard_events`. `cause` is why it was parked: "failed",
    "timeout" or "disconnected". `reason` is the exception of its handler. Each is empty if the server has none."""

    tries: int = 0
    receipt: str = ""
    cause: str = ""
    reason: str = ""

    @cached_property
    def _lease(self) -> Lease:
        return Lease()

    @property
    def lease_lost(self) -> bool:
        """Whether the event may be with another worker by now. A handler that takes long should look, and give up."""
        return time.monotonic() >= self._lease.end


@dataclass(frozen=True)
class GroupState:
    """`lag` counts the events that are neither done nor parked, and the oldest was stored `behind` seconds ago.
    Workers have `pending` of them, and `delayed` wait for their next try. `missed` events were trimmed or expired
    before they were handled; an older release says 0."""

    lag: int
    behind: float
    pending: int
    delayed: int
    parked: int
    missed: int = 0


@dataclass(frozen=True)
class Group:
    """A group and its settings, as `create_group` takes them."""

    name: str
    prefix: str
    events: list[str] | None
    timeout: float  # seconds
    tries: int


class Park(Exception):
    """Raised by a handler, it parks the event without further tries. Its text is the reason."""


def create(
    commands: Commands,
    group: str,
    prefix: str,
    events: Iterable[str] | None,
    start: str | None,
    timeout: Duration,
    tries: int,
    strict: bool | None,
) -> Steps:
    if start and not isinstance(start, str | bytes):
        raise TypeError(f"start is a {type(start).__name__}, expected a position, LATEST or since(time)")
    only = narrowing(commands.strictness, None, prefix, events, None, strict)
    check_since(commands.strictness, start, strict)
    settings = ["FROM", *(start or "0").split(), *_timeout(commands, timeout, strict), "TRIES", tries]
    yield Give((yield from commands.ask(["EGROUP", "CREATE", group, *only, *settings])))


def update(commands: Commands, group: str, timeout: Duration | None, tries: int | None) -> Steps:
    settings: list[Any] = [] if timeout is None else _timeout(commands, timeout, None)
    if tries is not None:
        settings += ["TRIES", tries]
    yield Give((yield from commands.ask(["EGROUP", "UPDATE", group, *settings])))


def _timeout(commands: Commands, timeout: Duration, strict: bool | None) -> list[Any]:
    if isinstance(timeout, int | float) and timeout > 3600:
        remedy = f"{timeout} counts as seconds: give a timedelta, such as timedelta(seconds=30)"
        commands.strictness.suspect(f"the timeout of a group seems to be in milliseconds; {remedy}", strict)
    return ["TIMEOUT", round(seconds(timeout) * 1000)]


def groups(commands: Commands) -> Steps:
    def group(g: dict[bytes, Any]) -> Group:
        events = g[b"events"] and [name.decode() for name in g[b"events"]]
        return Group(g[b"group"].decode(), g[b"prefix"].decode(), events, g[b"timeout_ms"] / 1000, g[b"tries"])

    yield Give([group(g) for g in (yield from commands.ask(["EGROUP", "LIST"]))])


def position(commands: Commands, group: str) -> Steps:
    at = (yield from commands.ask(["EGROUP", "STATE", group])).get(b"position")
    if at is None:
        raise SierraError("ERR a group has no position while a node of an older release leads")
    yield Give(at.decode())


def order(commands: Commands, subcommand: str, group: str, *which: str) -> Steps:
    yield Give((yield from commands.ask(["EGROUP", subcommand, group, *which])))


def unpark(commands: Commands, subcommand: str, group: str, receipts: Sequence[str]) -> Steps:
    """Sends nothing that a server would take for all events."""
    for receipt in receipts:
        if not isinstance(receipt, str):
            raise TypeError(f"a receipt must be a str, got {type(receipt).__name__}")
        if receipt.upper() == "ALL":
            raise SierraError("INVALIDARG ALL is not a receipt")
    if receipts:
        yield from order(commands, subcommand, group, *receipts)
    else:
        yield Give(0)


def state(commands: Commands, group: str) -> Steps:
    s = yield from commands.ask(["EGROUP", "STATE", group])
    yield Give(
        GroupState(s[b"lag"], s[b"lag_ms"] / 1000, s[b"pending"], s[b"delayed"], s[b"parked"], s.get(b"missed", 0))
    )


def parked(commands: Commands, group: str) -> Steps:
    at, more = 0, True
    while more:
        page = yield from commands.ask(["EGROUP", "PARKED", group, "FROM", at])
        for e in page[b"events"]:
            yield Give(job(e))
        at, more = page[b"next"], page[b"has_more"]


def job(e: dict[bytes, Any]) -> Job:
    read = event(e)
    receipt, cause, reason = ((e.get(key) or b"").decode(errors="replace") for key in (b"receipt", b"cause", b"reason"))
    common = {f.name: getattr(read, f.name) for f in fields(read)}
    return Job(**common, tries=e[b"tries"], receipt=receipt, cause=cause, reason=reason)

"""The commands of groups. They are generators like those of `_core`."""

import math
import re
import time
import uuid
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, fields
from datetime import timedelta
from functools import cached_property
from typing import Any, Final, Literal

from ._core import START, Asking, Commands, Give, Steps
from ._events import OMITTED, Duration, Event, SierraError, Time, fields_of, lacks_zone, scheduled_milliseconds, seconds
from ._id_from import id_from
from ._positions import check_since
from ._query import Query, QueryItem, narrowing
from ._strict import check_flag, is_strict

# From here on, a timeout is probably meant as a delay.
LONG_TIMEOUT = 300  # seconds

DUE: Final = "due"  # as the `after` of a group: it goes by the due time of each event

After = timedelta | Literal["due"]
OnPark = Literal["hold", "overtake"]


@dataclass
class Lease:
    end: float = math.inf  # by time.monotonic; infinite while it is not known


@dataclass(frozen=True)
class Job(Event):
    """An event that a group has handed out, or has parked. `tries` says how often, with this time.

    `receipt` names a parked event for `replay_events` and `discard_events`. `cause` is why it was parked: "failed",
    "timeout" or "disconnected". `reason` has the type of its handler's error, and the place that has raised it. Each
    is empty if the server has none.

    Only the job of a handler has the other two fields. `run` names the run in which `move_group` repeats it.
    `idempotency_key` is a UUID for calls to other systems, which is the same in each try. It is the `id`, or in a run
    another one."""

    tries: int = 0
    receipt: str = ""
    cause: str = ""
    reason: str = ""
    run: str | None = field(default=None, kw_only=True)
    idempotency_key: str = field(default="", kw_only=True)

    @cached_property
    def _lease(self) -> Lease:
        return Lease()

    @property
    def lease_lost(self) -> bool:
        """Whether the event may be with another worker by now. A handler that takes long should look, and give up."""
        return time.monotonic() >= self._lease.end


@dataclass(frozen=True)
class PendingEvent(Job):
    """The first event of a stream that is "leased" to the worker `consumer`, or "delayed", for `due_in` more seconds.
    `cause` and `reason` are those of its last failure, and `receipt` names it for `retry_events`."""

    state: str = ""
    consumer: str = ""
    due_in: float = 0


@dataclass(frozen=True)
class JobState:
    """An event is "done" only if a worker has acknowledged it. It is "unknown" if it may also have been skipped, or is
    erased. Only a "waiting" event has `why`. One that is leased, parked or delayed has the fields that `pending` and
    `parked` give. `due_in` is the seconds until its lease or its delay ends, or until it is due."""

    state: Literal["unselected", "waiting", "leased", "parked", "discarded", "done", "unknown"]
    why: Literal["worker", "due", "delay", "stream", "parked", "paused"] | None = None
    run: str | None = None
    consumer: str = ""
    receipt: str = ""
    tries: int = 0
    cause: str = ""
    reason: str = ""
    due_in: float | None = None


@dataclass(frozen=True)
class GroupConsumer:
    """A worker that holds `pending` events, and has sent its last request `idle` seconds ago."""

    name: str
    pending: int
    idle: float


@dataclass(frozen=True)
class GroupState:
    """`lag` counts the events that are neither done nor parked, and the oldest was stored `behind` seconds ago.
    Workers have `pending` of them, and `delayed` wait for their next try. `missed` events were trimmed or expired
    before they were handled.

    `due` is the seconds until the next event is due, while a group with `after` waits for one. In `full_buckets`
    buckets, leased and delayed events take all the room of the group, which delivers no others there.

    A parked event holds back each of `held` streams, whose events are no `lag`. `delayed_behind` is as `behind`, for
    the oldest delayed event. Only a pause that ends by itself has `paused_until`, in seconds since 1970."""

    lag: int
    behind: float
    pending: int
    delayed: int
    parked: int
    missed: int = 0
    due: float | None = None
    full_buckets: int = 0
    held: int = 0
    delayed_behind: float = 0
    on_park: OnPark = "hold"
    paused: bool = False
    paused_until: float | None = None


@dataclass(frozen=True)
class Group:
    """A group and its settings, as `create_group` takes them. It has a `query` only if `prefix` and `events` can't
    express its filter. `paused` and `paused_until` are those of its state."""

    name: str
    prefix: str
    events: list[str] | None
    timeout: float  # seconds
    tries: int
    query: Query | None = None
    after: After | None = None
    on_park: OnPark = "hold"
    paused: bool = False
    paused_until: float | None = None


def create_group(
    commands: Commands,
    group: str,
    *,
    prefix: str,
    events: Iterable[str] | None,
    query: Query | None,
    start: str | None,
    after: After,
    force: bool,
    timeout: Duration,
    tries: int,
    on_park: OnPark | None,
    strict: bool | None,
) -> Asking[None]:
    if start and not isinstance(start, str | bytes):
        raise TypeError(f"start is a {type(start).__name__}, expected a position, START, LATEST or since(time)")
    only = narrowing(commands.strictness, None, prefix, events, query, strict)
    check_since(commands.strictness, start, strict)
    beginning = [] if start is None else ["FROM", *(start or START).split()]
    settings = [*beginning, *_after(after), *_timeout(commands, timeout, strict), "TRIES", tries]
    if check_flag("force", force):
        settings.append("FORCE")
    if on_park is not None:
        settings += ["ONPARK", on_park]
    if after is OMITTED and seconds(timeout) >= LONG_TIMEOUT:
        cause = "the timeout of a group delays no event, and only says how long those of a silent worker wait"
        remedy = "for a delay, pass after. Workers extend their leases, so a slow handler needs no long timeout"
        commands.strictness.hint(f"{cause}; {remedy}", strict)
    yield from commands.ask(["EGROUP", "CREATE", group, *only, *settings])


def _after(after: After) -> list[Any]:
    """Refuses None, too: with a setting that is missing, all timeouts would fire at once."""
    if after is OMITTED:
        return []
    if after == DUE:
        return ["AFTER", "DUE"]
    if not isinstance(after, timedelta) or after < timedelta(milliseconds=1):
        raise ValueError(f"after must be a positive timedelta, such as timedelta(minutes=10), or DUE: got {after!r}")
    return ["AFTER", round(after / timedelta(milliseconds=1))]


def update_group(
    commands: Commands,
    group: str,
    *,
    prefix: str | None,
    events: Iterable[str] | None,
    query: Query | None,
    after: timedelta | None,
    force: bool,
    timeout: Duration | None,
    tries: int | None,
    on_park: OnPark | None,
    strict: bool | None,
) -> Asking[None]:
    settings: list[Any] = narrowing(commands.strictness, None, prefix or "", events, query, strict)
    if prefix == "" and query is None:
        settings = ["PREFIX", "", *settings]
    wanted = _query(settings)
    if query is not None and not query.items:
        settings.append("ALLEVENTS")
    if after is not None:
        settings += ["AFTER", 0] if after == timedelta(0) else _after(after)
    if check_flag("force", force):
        settings.append("FORCE")
    if timeout is not None:
        settings += _timeout(commands, timeout, strict)
    if tries is not None:
        settings += ["TRIES", tries]
    if on_park is not None:
        settings += ["ONPARK", on_park]
    if (_names(wanted) or wanted.prefixes) and is_strict(strict):
        for before in (yield from groups(commands)):
            if before.name == group:
                _refuse_dropped(commands, before, wanted)
    yield from commands.ask(["EGROUP", "UPDATE", group, *settings])


def _refuse_dropped(commands: Commands, before: Group, wanted: Query) -> None:
    """A group does not go back for the events that it skips."""
    dropped: dict[str, list[str]] = {}
    if names := _names(wanted):
        old = _names(before.query) if before.query else before.events
        dropped["names"] = [name for name in old if name not in names] if old else [f"all names but {', '.join(names)}"]
    if prefixes := tuple(wanted.prefixes):
        lost = [p for p in (before.query and before.query.prefixes) or [before.prefix] if not p.startswith(prefixes)]
        dropped["prefixes"] = [f'streams with the prefix "{prefix}"' for prefix in lost]
    for kind, skipped in dropped.items():
        if skipped:
            commands.strictness.suspect(
                f'update_group would drop {kind} from a filter; the group "{before.name}" would skip '
                f"{', '.join(skipped)}. Repeat the {kind} that should stay, or pass strict=False"
            )


def _names(query: Query) -> list[str]:
    """The names that a query selects. The list is empty if it may select any."""
    return [name for item in query.items for name in item.names] if all(item.names for item in query.items) else []


def _timeout(commands: Commands, timeout: Duration, strict: bool | None) -> list[Any]:
    if isinstance(timeout, int | float) and timeout > 3600:
        remedy = f"{timeout} counts as seconds: give a timedelta, such as timedelta(seconds=30)"
        commands.strictness.suspect(f"the timeout of a group seems to be in milliseconds; {remedy}", strict)
    return ["TIMEOUT", round(seconds(timeout) * 1000)]


def pause_group(commands: Commands, group: str, until: Time | timedelta | None) -> Asking[None]:
    end: list[Any] = []
    if isinstance(until, timedelta):
        end = ["FOR", round(until / timedelta(milliseconds=1))]
    elif until is not None:
        if lacks_zone(until):
            raise ValueError(f"until needs a time zone, which {until!r} lacks: use datetime.now(UTC), or a timedelta")
        end = ["UNTIL", scheduled_milliseconds(until, "until", "a timedelta")]
    yield from commands.ask(["EGROUP", "PAUSE", group, *end])


def resume_group(commands: Commands, group: str) -> Asking[None]:
    yield from commands.ask(["EGROUP", "RESUME", group])


def _control(reply: dict[bytes, Any]) -> dict[str, Any]:
    """The fields that the list and the state share. A server of 0.11 lacks them, and holds back no stream."""
    return {
        "on_park": reply.get(b"on_park", b"overtake").decode(),
        "paused": bool(reply.get(b"paused")),
        "paused_until": _seconds_in(reply, b"paused_until"),
    }


def _seconds_in(reply: dict[bytes, Any], key: bytes) -> float | None:
    return reply[key] / 1000 if key in reply else None


def groups(commands: Commands) -> Asking[list[Group]]:
    return groups_of((yield from commands.ask(["EGROUP", "LIST"])))


def groups_of(listed: list[dict[bytes, Any]]) -> list[Group]:
    def group(g: dict[bytes, Any]) -> Group:
        name, timeout = g[b"group"].decode(), g[b"timeout_ms"] / 1000
        delay = timedelta(milliseconds=g[b"after_ms"]) if b"after_ms" in g else None
        common = {"after": DUE if g.get(b"after_due") else delay, **_control(g)}
        if b"filter" in g:
            query = _query([word.decode() for word in g[b"filter"]])
            return Group(name, "", None, timeout, g[b"tries"], query, **common)
        events = g[b"events"] and [name.decode() for name in g[b"events"]]
        return Group(name, g[b"prefix"].decode(), events, timeout, g[b"tries"], **common)

    return [group(g) for g in listed]


def _query(words: list[str]) -> Query:
    """The reverse of `filter_of`."""
    prefixes: list[str] = []
    items: list[tuple[list[str], list[str]]] = [([], [])]
    rest = iter(words)
    for keyword in rest:
        names, tags = items[-1]
        if keyword == "OR":
            items.append(([], []))
        elif keyword == "EVENTS":
            names += [name.replace(",,", ",") for name in re.findall("(?:,,|[^,])+", next(rest))]
        else:
            (prefixes if keyword == "PREFIX" else tags).append(next(rest))
    return Query([QueryItem(names, tags) for names, tags in items if names or tags], prefixes)


def consumers(commands: Commands, group: str) -> Steps:
    listed = yield from commands.ask(["EGROUP", "CONSUMERS", group])
    yield Give([GroupConsumer(c[b"consumer"].decode(), c[b"pending"], c[b"idle_ms"] / 1000) for c in listed])


def position(commands: Commands, group: str) -> Steps:
    yield Give((yield from commands.ask(["EGROUP", "STATE", group]))[b"position"].decode())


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


def group_state(commands: Commands, group: str) -> Asking[GroupState]:
    return state_of((yield from commands.ask(["EGROUP", "STATE", group])))


def state_of(s: dict[bytes, Any]) -> GroupState:
    counts = s[b"pending"], s[b"delayed"], s[b"parked"], s[b"missed"]
    return GroupState(
        s[b"lag"],
        s[b"lag_ms"] / 1000,
        *counts,
        due=_seconds_in(s, b"due_ms"),
        full_buckets=s.get(b"full_buckets", 0),
        held=s.get(b"held", 0),
        delayed_behind=s.get(b"delayed_ms", 0) / 1000,
        **_control(s),
    )


def job_state(commands: Commands, group: str, id: str | uuid.UUID) -> Asking[JobState]:
    reply = yield from commands.ask(["EGROUP", "STATE", group, "EVENT", str(id)])
    names = b"state", b"why", b"run", b"consumer", b"receipt", b"cause", b"reason"
    given = {name.decode(): reply[name].decode(errors="replace") for name in names if reply.get(name)}
    return JobState(**given, tries=reply.get(b"tries", 0), due_in=_seconds_in(reply, b"due_ms"))


def replay_all(commands: Commands, group: str) -> Asking[int]:
    return int((yield from commands.ask(["EGROUP", "REPLAY", group])))


def parked(commands: Commands, group: str) -> Steps:
    return _listed(commands, "PARKED", group, job)


def pending(commands: Commands, group: str) -> Steps:
    return _listed(commands, "PENDING", group, _pending_event)


def _pending_event(e: dict[bytes, Any]) -> PendingEvent:
    read = job(e)
    common = {f.name: getattr(read, f.name) for f in fields(read)}
    consumer = (e[b"consumer"] or b"").decode()
    return PendingEvent(**common, state=e[b"state"].decode(), consumer=consumer, due_in=e[b"due_ms"] / 1000)


def _listed(commands: Commands, subcommand: str, group: str, decode: Callable[[dict[bytes, Any]], Job]) -> Steps:
    at, more = 0, True
    while more:
        page = yield from commands.ask(["EGROUP", subcommand, group, "FROM", at])
        for e in page[b"events"]:
            yield Give(decode(e))
        at, more = page[b"next"], page[b"has_more"]


def job(e: dict[bytes, Any]) -> Job:
    """It does without the __init__ of the dataclass, as `event_with` does."""
    made = object.__new__(Job)
    fields = fields_of(e)
    fields["tries"] = e[b"tries"]
    for name, key in ("receipt", b"receipt"), ("cause", b"cause"), ("reason", b"reason"):
        fields[name] = text.decode("utf-8", "replace") if (text := e.get(key)) else ""
    object.__setattr__(made, "__dict__", fields)
    return made


def leased(e: dict[bytes, Any], lease: Lease) -> Job:
    """The job of a handler. The lists of a group name no run, so their events can't have a key."""
    made = job(e)
    fields, run = made.__dict__, e[b"run"].decode() if b"run" in e else None
    fields["run"], fields["_lease"] = run, lease
    fields["idempotency_key"] = fields["id"] if run is None else id_from(fields["id"], f"run {run}")
    return made

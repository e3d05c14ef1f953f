"""The commands of retention policies. They are generators like those of `_core`."""

from dataclasses import dataclass, field
from datetime import timedelta
from typing import Any

from ._core import Commands, Give, Steps
from ._events import OMITTED, Duration, SierraError
from ._query import check_prefix
from ._strict import check_flag, is_strict

_LONGEST = timedelta.max // timedelta(milliseconds=1)


@dataclass(frozen=True)
class Policy:
    """A retention policy, for either a `prefix` or a `stream`. Unless it is `complete`, only some buckets have it, and
    the call of `keep` has to be repeated. `overruled_by` has the prefixes of wider policies that keep less."""

    prefix: str | None
    stream: str | None
    max_age: timedelta | None
    max_length: int | None
    complete: bool
    overruled_by: list[str]


@dataclass(frozen=True)
class PolicyEffect:
    """What a policy would delete now. `matched` counts the streams that it applies to, also those that lose nothing
    now. `examples` has the ids of up to ten of the streams, and `overrules` the prefixes and stream ids of the policies
    that it would overrule. `overruled_by` has the prefixes of wider policies that keep less, and so delete more than is
    counted. `complete` is false if the server has stopped counting. `missed_by` has the groups whose events would
    expire before their `after` has passed."""

    streams: int
    events: int
    matched: int
    examples: list[str]
    overrules: list[str]
    overruled_by: list[str]
    complete: bool
    missed_by: list[str] = field(default_factory=list)


def keep(
    commands: Commands,
    prefix: str | None,
    stream: str | None,
    all_streams: bool,
    max_age: Duration | None,
    max_length: int | None,
    force: bool,
    strict: bool | None,
) -> Steps:
    words = _streams(prefix, stream, all_streams)
    age = None if max_age is OMITTED else max_age
    length = None if max_length is OMITTED else max_length
    limits = _limits(commands, age, length, strict)
    if not limits and None in (max_age, max_length):
        mistake = "a limit of None removes the policy; check that the setting exists, or leave out the limits"
        commands.strictness.suspect(mistake, strict)
    if check_flag("force", force) and limits:
        limits.append("FORCE")
    elif stream is None and is_strict(strict) and limits:
        limits.append("STRICT")
    effect = f"the policy may have been {'set' if limits else 'removed'} by a try without a reply: look at policies()"
    yield from commands.ask(["EKEEP", *words, *limits], effect=effect)
    yield Give(None)


def dry_run(
    commands: Commands,
    prefix: str | None,
    stream: str | None,
    all_streams: bool,
    max_age: Duration | None,
    max_length: int | None,
) -> Steps:
    words = _streams(prefix, stream, all_streams)
    limits = _limits(commands, max_age, max_length, None)
    if not limits:
        raise ValueError("dry_run needs a limit: give max_age or max_length")
    r = yield from commands.ask(["EKEEP", *words, *limits, "DRYRUN"])
    effect = PolicyEffect(
        streams=r[b"streams"],
        events=r[b"events"],
        matched=r[b"matched"],
        examples=_texts(r[b"examples"]),
        overrules=_texts(r[b"overrules"]),
        overruled_by=_texts(r[b"overruled_by"]),
        complete=bool(r[b"complete"]),
        missed_by=_texts(r[b"missed_by"]),
    )
    yield Give(effect)


def policies(commands: Commands) -> Steps:
    def policy(p: dict[bytes, Any]) -> Policy:
        prefix, stream = (None if p[key] is None else p[key].decode() for key in (b"prefix", b"stream"))
        age = p[b"max_age"] and timedelta(milliseconds=min(p[b"max_age"], _LONGEST))
        return Policy(prefix, stream, age, p[b"max_length"], bool(p[b"complete"]), _texts(p[b"overruled_by"]))

    listed = yield from commands.ask(["EKEEP", "LIST"])
    yield Give([policy(p) for p in listed])


def _streams(prefix: str | None, stream: str | None, all_streams: bool) -> list[Any]:
    if (prefix is not None) + (stream is not None) + bool(check_flag("all_streams", all_streams)) != 1:
        raise ValueError("a policy takes either a prefix, or stream, the id of one stream, or all_streams=True")
    check_prefix(prefix)
    if prefix is not None and not prefix:
        remedy = "if that is meant, pass all_streams=True in place of the prefix"
        raise SierraError(f"INVALIDARG an empty prefix would limit all streams: {remedy}")
    return ["PREFIX", prefix or ""] if stream is None else ["STREAM", stream]


def _limits(commands: Commands, max_age: Duration | None, max_length: int | None, strict: bool | None) -> list[Any]:
    words: list[Any] = []
    if max_age is not None:
        age = max_age.total_seconds() if isinstance(max_age, timedelta) else max_age
        if isinstance(age, bool) or not isinstance(age, int | float) or not 0.001 <= age < 1 << 48:
            raise ValueError(f"max_age must be a timedelta of a second at least: got {max_age!r}")
        if not isinstance(max_age, timedelta):
            mistake = f"max_age has no unit; {max_age} counts as seconds: give a timedelta, such as timedelta(days=30)"
            commands.strictness.suspect(mistake, strict)
        words += ["MAXAGE", round(1000 * age)]
    if max_length is not None:
        words += ["MAXLEN", max_length]
    return words


def _texts(values: list[bytes]) -> list[str]:
    return [value.decode() for value in values]

"""Events and errors, and how they are written in commands and replies."""

import json
import re
import uuid
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import cached_property
from typing import Any, TypeAlias

Expected: TypeAlias = int | str | None  # the last version, None or "empty" for none, "any" or "exists"
Time: TypeAlias = float | datetime | str  # seconds since 1970, as `time.time()` gives them, a datetime or its ISO text
Duration: TypeAlias = float | timedelta  # a number counts seconds
Key: TypeAlias = str | uuid.UUID | None  # the partition key of a stream, None for the one that its id gives


class _Omitted:
    def __repr__(self) -> str:
        return "<omitted>"  # for the signatures in help()


OMITTED: Any = _Omitted()  # the default of an argument for which None may be a setting that is missing


class _UnlockedProperty(cached_property[Any]):
    """A cached_property without the lock that all instances share before Python 3.12."""

    def __get__(self, instance: Any, owner: Any = None) -> Any:
        return self if instance is None else instance.__dict__.setdefault(self.attrname, self.func(instance))


@dataclass(frozen=True)
class Event:
    """An event as it is stored. `payload` is the bytes, and `data` the value that they mean as JSON: what was appended
    as bytes is read from `payload`, what was appended as a value from `data`. Where the payload is no JSON, `data` is
    the bytes, too. `raw_metadata` and `metadata` are the same for the metadata.

    `position` is the place behind the event: store it together with what you made of the event, and `follow(position)`
    goes on from there. It is empty unless `follow`, or `pages` of a strict client, gave the event."""

    id: str
    stream: str
    name: str
    version: int
    time: float  # seconds since 1970
    payload: bytes
    metadata: Any
    partition: int
    sequence: int
    position: str = ""
    more: bool = False  # others follow at once: what you store with the position can wait for them
    raw_metadata: bytes = b""
    tags: tuple[str, ...] = field(default=(), kw_only=True)  # in the order in which they were given
    key: str = field(default="", kw_only=True, compare=False)  # the partition key of its stream
    transaction: str = field(default="", kw_only=True, compare=False)  # the id that the events of one append share

    @_UnlockedProperty
    def data(self) -> Any:
        return value_of(self.payload)


@dataclass(frozen=True)
class New:
    """An event for `append_all`. Without an `id` it gets one, without a `time` that of the server's clock.
    A `Query` finds it by its `tags`: up to 32, each 1 to 255 bytes of UTF-8 without NUL. A `partition_key`, a
    UUID, takes the place of the key that the stream id gives. That of the first event holds for a transaction."""

    stream: str
    name: str
    data: Any = None
    expected: Expected = "any"
    metadata: Any = None
    id: str | None = None
    time: Time | None = None
    tags: Sequence[str] = field(default=(), kw_only=True)
    partition_key: Key = field(default=None, kw_only=True)


@dataclass(frozen=True)
class Appended:
    """Where the events of `commit` stand. `sequence` is that of the first one in their partition. `position` is behind
    the last one, for `reached`; it is empty if a leader of an older version has answered a retry."""

    versions: list[int]
    partition: int
    sequence: int
    position: str


@dataclass(frozen=True)
class Stream:
    """A stream, and the version of its last event. `key` is its partition key."""

    id: str
    version: int
    key: str
    partition: int


class SierraError(Exception):
    """An error that the server answered, whose `code` is one of its table. Nothing was appended."""

    def __init__(self, text: str) -> None:
        super().__init__(text)
        self.code = text.partition(" ")[0]


class WrongVersion(SierraError):
    """The stream is not where it was expected. `current` is its last version, None if it is empty."""

    def __init__(self, text: str) -> None:
        super().__init__(text)
        last = re.search(r"version is (\d+)", text)
        self.current = int(last[1]) if last else None


class Matched(SierraError):
    """An event matches the condition of an append. `sequence` is that of the event."""

    def __init__(self, text: str) -> None:
        super().__init__(text)
        match = re.search(r"sequence (\d+)", text)
        self.sequence = int(match[1]) if match else None


class IncompleteHistory(SierraError):
    """Events that a state depends on are trimmed or erased. The client raises it, with the code INCOMPLETE."""

    def __init__(self, what: str, remedy: str) -> None:
        super().__init__(
            f"INCOMPLETE {what}, so the state would be wrong. If it does not depend on deleted events, {remedy}"
        )
        self._arguments = what, remedy

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), self._arguments


class Closed(SierraError):
    """The client was closed, by `close` or at the end of its `with`."""

    def __init__(self) -> None:
        super().__init__("CLOSED the client was closed")


class Unknown(Exception):
    """The append may have landed. The same events with these `ids` land once, and tell."""

    def __init__(self, ids: list[str], why: Exception) -> None:
        super().__init__(f"outcome of the append of {', '.join(ids)} unknown: {why}")
        self.ids = ids


def listed(events: Iterable[New]) -> list[New]:
    """The events of a transaction, or an error that says how they are written."""
    if isinstance(events, New):
        raise TypeError("append_all takes a list of events, got a single one: write append_all([New(...)])")
    events = list(events)
    for i, event in enumerate(events):
        if not isinstance(event, New):
            raise TypeError(f"events[{i}] is a {type(event).__name__}, expected New(stream, name, ...)")
    if not events:
        raise ValueError("append_all needs at least one event")
    return events


def texts(what: str, values: Iterable[str] | None) -> tuple[str, ...]:
    """Names, tags or prefixes. A string alone is one of them, and not its letters."""
    if isinstance(values, dict):
        raise TypeError(f'{what} is a dict, whose values would be lost; expected strings such as "course:1"')
    values = (values,) if isinstance(values, str) else tuple(values or ())
    for i, value in enumerate(values):
        if not isinstance(value, str):
            raise TypeError(f"{what}[{i}] is a {type(value).__name__}, expected a str")
    return values


def hash_tag(stream: str) -> str:
    """The part of a stream id that decides its partition: what stands in its first braces, or else the whole id."""
    tag = re.search(r"\{([^}]*)\}", stream)
    return (tag and tag[1]) or stream


def named(event: New) -> New:
    """The event with an id, so that it can be sent again."""
    return replace(event, id=str(event.id or uuid.uuid4()), tags=texts("tags", event.tags))


def words(event: New) -> list[Any]:
    """The arguments of an append for an event that `named` has returned."""
    expected = "empty" if event.expected is None else event.expected
    words: list[Any] = [event.stream, event.name, "EVENT_ID", event.id, "EXPECTED_VERSION", expected]
    if event.time is not None:
        words += ["TIMESTAMP", milliseconds(event.time)]
    for word, value in (("PAYLOAD", event.data), ("METADATA", event.metadata)):
        if isinstance(value, bytes | bytearray | memoryview):
            words += [word, bytes(value)]
        elif value is not None:
            words += [word, json.dumps(value, allow_nan=False)]
    return words + [word for tag in event.tags for word in ("TAG", tag)]


def compact(value: Any) -> bytes | None:
    """Bytes as they are, and any other value but None as JSON without white space or needless escapes."""
    if value is None:
        return None
    if isinstance(value, bytes | bytearray | memoryview):
        return bytes(value)
    text = json.dumps(value, allow_nan=False, ensure_ascii=False, separators=(",", ":"))
    return text.encode(errors="backslashreplace")  # that gives half of a surrogate pair its escape in JSON


def quoted(text: str) -> str:
    """A JSON string with the escapes that the clients of all languages write."""
    escaped = text.replace("\\", "\\\\").replace('"', '\\"')
    return '"' + re.sub(r"[\x00-\x1f]", lambda control: f"\\u{ord(control[0]):04x}", escaped) + '"'


def cut(text: str, size: int) -> str:
    """As much of a text as fits into so many bytes of UTF-8."""
    return text[:size].encode(errors="replace")[:size].decode(errors="ignore")


def keyed(key: Key) -> list[str]:
    """The option that names the partition key of a stream."""
    return [] if key is None else ["PARTITION_KEY", str(key)]


def key_of(events: Sequence[New], key: str) -> str:
    """The partition key of a transaction: the given one, or that of its first event."""
    key = key or str(events[0].partition_key or "{" + events[0].stream + "}")
    for i, event in enumerate(events):
        if event.partition_key is not None and str(event.partition_key).lower() != key.lower():
            raise SierraError(f"INVALIDARG event {i} has a partition key of its own, {event.partition_key}")
    return key


def check_order(events: Sequence[New], takes_tags: bool) -> None:
    """A stream whose id is the name of an option would be read as that, unless it comes first."""
    options = {"EVENT_ID", "PARTITION_KEY", "EXPECTED_VERSION", "TIMESTAMP", "PAYLOAD", "METADATA"}
    for event in events[1:]:
        if event.stream.upper() in options or (takes_tags and event.stream.upper() == "TAG"):
            raise SierraError(f"INVALIDARG stream {event.stream!r} can only be that of a transaction's first event")


def event(e: dict[bytes, Any], position: str = "", more: bool = False) -> Event:
    """The event that a reply has."""
    metadata, tags = e[b"metadata"], e.get(b"tags")
    fields = {
        "id": e[b"event_id"].decode(),
        "stream": e[b"stream_id"].decode(),
        "name": e[b"event_name"].decode(),
        "version": e[b"stream_version"],
        "time": e[b"timestamp"] / 1000,
        "payload": e[b"payload"],
        "metadata": value_of(metadata) if metadata else None,
        "partition": e[b"partition_id"],
        "sequence": e[b"partition_sequence"],
        "position": position,
        "more": more,
        "raw_metadata": metadata,
        "tags": tuple(tag.decode() for tag in tags) if tags else (),
        "key": e[b"partition_key"].decode(),
        "transaction": e[b"transaction_id"].decode(),
    }
    return event_with(fields)


def event_with(fields: dict[str, Any]) -> Event:
    """`Event(**fields)` with all fields, but fast: the __init__ of a frozen dataclass makes a call for each field."""
    made = object.__new__(Event)
    object.__setattr__(made, "__dict__", fields)
    return made


def seconds(duration: Duration) -> float:
    if isinstance(duration, str | bytes):
        raise ValueError(f"a duration must be a timedelta or a number of seconds: got the text {duration!r}")
    return duration.total_seconds() if isinstance(duration, timedelta) else duration


def milliseconds(time: Time) -> int:
    try:
        moment = datetime.fromisoformat(time) if isinstance(time, str) else time
        count = (moment.timestamp() if isinstance(moment, datetime) else moment) * 1000
        if -0.5 <= count < 1 << 48:  # false of what is no number, too
            return round(count)
    except (TypeError, ValueError, OverflowError):
        pass  # the same is wrong with it
    expected = "a datetime, its ISO text or seconds since 1970, up to the year 10889"
    raise SierraError(f"INVALIDARG time must be {expected}, got {time!r}")


def _no_number(text: str) -> None:
    raise ValueError(f"JSON has no {text}")


_json = json.JSONDecoder(parse_constant=_no_number)


def value_of(b: bytes) -> Any:
    """JSON as what it means, anything else as it is: whatever somebody has stored, it ends no reader."""
    if not b:
        return None
    try:
        # `_json.decode` would search for the white space with two regular expressions, which is slower.
        text = b.decode().removeprefix("\ufeff").strip(" \t\n\r")
        value, end = _json.raw_decode(text)
    except (ValueError, RecursionError):
        return b
    return value if end == len(text) else b

"""Events and errors, and how they are written in commands and replies."""

import json
import json.scanner
import os
import re
import uuid
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from functools import cached_property
from typing import Any, TypeAlias, TypeVar

from . import _extreme_json

Expected: TypeAlias = int | str | None  # the last version, None or "empty" for none, "any" or "exists"
Time: TypeAlias = float | datetime | str  # seconds since 1970, as `time.time()` gives them, a datetime or its ISO text
Duration: TypeAlias = float | timedelta  # a number counts seconds
Key: TypeAlias = str | uuid.UUID | None  # the partition key of a stream, None for the one that its id gives

Error = TypeVar("Error", bound=BaseException)

SKIPPABLE = "$skippable"  # the field of the metadata that lists what a reader may pass over
# In seconds since 1970, a time before 1973 is a duration, and one after the year 5000 counts milliseconds.
TIME_MIN, TIME_MAX = 1e8, 1e11

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_FLOAT_ERROR = 0.5e-6  # a smaller difference between two times comes from floating point
_BYTES = (bytes, bytearray, memoryview)
is_canonical = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}").fullmatch
_HASH_TAG = re.compile(r"\{([^}]*)\}")
_IMMUTABLE = frozenset([str, int, float, bool, type(None), bytes])


class _Omitted:
    def __repr__(self) -> str:
        return "<omitted>"  # for the signatures in help()


OMITTED: Any = _Omitted()  # the default of an argument for which None may be a setting that is missing


class _Keyword(str):
    """A word of a command that a connection can tell from data with the same text."""


DUE_KEYWORD = _Keyword("DUE")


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
    goes on from there. It is empty unless `follow` or `pages` gave the event.

    `commit_time` is when the store has committed the event, in seconds since 1970, whereas a writer can choose `time`.
    It is None if the event is older than the store's commit times, or while the clocks are in doubt."""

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
    due: float | None = field(default=None, kw_only=True)  # its due time, in seconds since 1970
    commit_time: float | None = field(default=None, kw_only=True, compare=False)
    key: str = field(default="", kw_only=True, compare=False)  # the partition key of its stream
    transaction: str = field(default="", kw_only=True, compare=False)  # the id that the events of one append share

    @_UnlockedProperty
    def data(self) -> Any:
        return value_of(self.payload)


# Few readers look at the metadata, which `once` gives to each event. So a reply leaves that field to this property. In
# the body of the class, it would become the default of the field.
_metadata = _UnlockedProperty(lambda e: value_of(e.raw_metadata))
_metadata.__set_name__(Event, "metadata")
Event.metadata = _metadata


@dataclass(frozen=True)
class New:
    """An event for `append_all`. Without an `id` it gets one, without a `time` that of the server's clock.
    A `Query` finds it by its `tags`: up to 32, each 1 to 255 bytes of UTF-8 without NUL. A `partition_key`, a
    UUID, takes the place of the key that the stream id gives. That of the first event holds for a transaction.
    A group with `after=DUE` delivers the event at the time `due`, or later. All other readers get it at once.
    `EventType.new` sets `schema` and `skippable`, which the append stores in the metadata."""

    stream: str
    name: str
    data: Any = None
    expected: Expected = "any"
    metadata: Any = None
    id: str | None = None
    time: Time | None = None
    tags: Sequence[str] = field(default=(), kw_only=True)
    due: Time | None = field(default=None, kw_only=True)
    partition_key: Key = field(default=None, kw_only=True)
    schema: int | None = field(default=None, kw_only=True)
    skippable: tuple[str, ...] = field(default=(), kw_only=True)
    _type: Any = field(default=None, kw_only=True, repr=False, compare=False)  # by which `once` knows a repeat

    def __getstate__(self) -> dict[str, Any]:
        """An event type has functions, which pickle can't store."""
        return vars(self) | {"_type": None}


@dataclass(frozen=True)
class Appended:
    """Where the events of `commit` stand. `sequence` is that of the first one in their partition. `position` is behind
    the last one, for `reached`."""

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


class _Picklable(Exception):
    """pickle would call the class with the text of the error, and a process pool hangs if that fails."""

    def __reduce__(self) -> tuple[Any, ...]:
        return _without_init, (type(self), self.args), {k: v for k, v in vars(self).items() if k != "codec_error"}


def _without_init(kind: type[Exception], arguments: tuple[Any, ...]) -> Exception:
    return kind.__new__(kind, *arguments)


def without_data(error: Error) -> Error:
    """Marks an error of a built-in type whose text the client has written, so that a log or a reason may have it."""
    vars(error)["_shows_text"] = True
    return error


class SierraError(_Picklable):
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


class Unreadable(SierraError):
    """An event has no case, an unknown schema, a field that its type does not read, or data that does not fit. The
    client raises it, with the code UNREADABLE. Neither its text nor its traceback has data of the event. `codec_error`
    is the error of the codec or the upcaster, if there is one, and may quote the data."""

    codec_error: Exception | None = None


class Closed(SierraError):
    """The client was closed, by `close` or at the end of its `with`."""

    def __init__(self) -> None:
        super().__init__("CLOSED the client was closed")


class Unknown(_Picklable):
    """The append may have landed. The same events with these `ids` land once, and tell."""

    def __init__(self, ids: list[str], why: Exception) -> None:
        super().__init__(f"outcome of the append of {', '.join(ids)} unknown: {why}")
        self.ids = ids


def listed(events: Iterable[New]) -> list[New]:
    """The events of a transaction as they are now, or an error that says how they are written."""
    if isinstance(events, New):
        raise TypeError("append_all takes a list of events, got a single one: write append_all([New(...)])")
    events = list(events)
    for i, event in enumerate(events):
        if not isinstance(event, New):
            raise TypeError(f"events[{i}] is a {type(event).__name__}, expected New(stream, name, ...)")
    if not events:
        raise ValueError("append_all needs at least one event")
    return list(map(fixed, events))


def fixed(event: New) -> New:
    """A copy that shares nothing that the caller could change. The data of a typed event is a copy already."""
    if event._type is not None and event.metadata is None and event.tags == ():
        return event
    data = copied(event.data) if event._type is None else event.data
    tags = event.tags if isinstance(event.tags, str) else texts("tags", event.tags)
    return changed(event, data=data, metadata=copied(event.metadata), tags=tags)


def copied(value: Any) -> Any:
    """A deep copy of bytes, or of a value for JSON. It refuses a key that JSON would turn into a text."""
    if type(value) in _IMMUTABLE:
        return value
    if isinstance(value, dict):
        for key in value:
            if not isinstance(key, str):
                kind = type(key).__name__
                raise without_data(TypeError(f"a key is a {kind}, which JSON would change: convert it with str"))
        return {key: part if type(part) in _IMMUTABLE else copied(part) for key, part in value.items()}
    if isinstance(value, list | tuple):
        return list(map(copied, value))
    return bytes(value) if isinstance(value, bytearray | memoryview) else value


def changed(event: New, **fields: Any) -> New:
    """`dataclasses.replace`, but fast."""
    return new_with(event.__dict__ | fields)


def new_with(fields: dict[str, Any]) -> New:
    """`New(**fields)` with all fields, but fast."""
    made = object.__new__(New)
    object.__setattr__(made, "__dict__", fields)
    return made


def texts(what: str, values: Iterable[str] | None) -> tuple[str, ...]:
    """Names, tags or prefixes. A string alone is one of them, and not its letters."""
    if type(values) is tuple and not values:
        return ()
    if isinstance(values, dict):
        raise TypeError(f'{what} is a dict, whose values would be lost; expected strings such as "course:1"')
    values = (values,) if isinstance(values, str) else tuple(values or ())
    for i, value in enumerate(values):
        if not isinstance(value, str):
            raise TypeError(f"{what}[{i}] is a {type(value).__name__}, expected a str")
    return values


def hash_tag(stream: str) -> str:
    """The part of a stream id that decides its partition: what stands in its first braces, or else the whole id."""
    tag = _HASH_TAG.search(stream)
    return (tag and tag[1]) or stream


def named(event: New) -> New:
    """The event with an id, so that it can be sent again, and with the bytes of its data and its metadata."""
    fields = event.__dict__.copy()
    fields["id"] = str(event.id) if event.id else uuid_of(os.urandom(16), 4)
    fields["data"], fields["metadata"] = _bytes_of(event.data), _bytes_of(metadata_of(event))
    fields["tags"], fields["schema"] = texts("tags", event.tags), None
    return new_with(fields)


def canonical(id: object) -> str:
    """A UUID in the form that a node gives it. It raises ValueError for anything else."""
    text = str(id)
    return text if is_canonical(text) else str(uuid.UUID(text))


def uuid_of(bits: bytes, version: int) -> str:
    """`str(uuid.UUID(bytes=bits, version=version))`, but fast."""
    digits = bits.hex()
    variant = "89ab"[bits[8] >> 4 & 3]
    return f"{digits[:8]}-{digits[8:12]}-{version}{digits[13:16]}-{variant}{digits[17:20]}-{digits[20:]}"


def _bytes_of(value: Any) -> bytes | None:
    """A node compares a repeat with the stored bytes, so their white space must be the same in all releases."""
    if value is None:
        return None
    return bytes(value) if isinstance(value, _BYTES) else json_text(value).encode()


def metadata_of(event: New) -> Any:
    """The metadata to store. It ends with the schema of the event, unless that is 1, and with its skippable fields."""
    if event.schema is None or (event.schema == 1 and event.metadata is None and not event.skippable):
        return event.metadata
    added = [] if event.schema == 1 else [f'"schema":{event.schema}']
    if event.skippable:
        added.append(f'"{SKIPPABLE}":[{",".join(map(quoted, event.skippable))}]')
    stored = compact(event.metadata) or b"{}"
    own = value_of(stored)
    if not isinstance(own, dict):
        if not added:
            return stored
        raise SierraError(f"INVALIDARG the metadata of {event.name} must be a JSON object, because its type adds to it")
    for key, owned in ("schema", event.schema), (SKIPPABLE, list(event.skippable)):
        if own.get(key) not in (None, owned) or own.get(key) is True:
            raise SierraError(
                f"INVALIDARG the metadata of {event.name} has another {key} than its type, which owns that field: "
                "leave it out of copied metadata, or give your own field another name"
            )
    members = [member for key, member in _members(stored.decode()) if key not in ("schema", SKIPPABLE)]
    return ("{" + ",".join(members + added) + "}").encode()


def is_schema(value: Any) -> bool:
    """JavaScript can't tell 2.0 from 2."""
    return type(value) in (int, float) and 0 < value < 1 << 31 and value % 1 == 0


def _members(text: str) -> Iterator[tuple[str, str]]:
    """The key and the text of each member of a valid JSON object. To write its values again could change numbers."""
    end = 0
    while key := _KEY.search(text, end):
        _, end = _json.raw_decode(text, key.end())
        yield json.loads(key[1]), text[key.start() : end]


def words(event: New) -> list[Any]:
    """The arguments of an append for an event that `named` has returned."""
    expected = "empty" if event.expected is None else event.expected
    words: list[Any] = [event.stream, event.name, "EVENT_ID", event.id, "EXPECTED_VERSION", expected]
    if event.time is not None:
        words += ["TIMESTAMP", milliseconds(event.time)]
    if event.due is not None:
        words += [DUE_KEYWORD, due_milliseconds(event.due)]
    if event.data is not None:
        words += ["PAYLOAD", event.data]
    if event.metadata is not None:
        words += ["METADATA", event.metadata]
    for tag in event.tags:
        words += ["TAG", tag]
    return words


def _refuse(value: Any) -> None:
    remedy = "declare an EventType with a dataclass or a Codec"
    if isinstance(value, date | Decimal | uuid.UUID):
        remedy += ", which also reads it back, or store it as a str"
    raise without_data(TypeError(f"Object of type {type(value).__name__} is not JSON serializable: {remedy}"))


# json.dumps would make an encoder for each call.
json_text = json.JSONEncoder(allow_nan=False, default=_refuse).encode
_compact_text = json.JSONEncoder(allow_nan=False, default=_refuse, ensure_ascii=False, separators=(",", ":")).encode


def compact(value: Any) -> bytes | None:
    """Bytes as they are, and any other value but None as JSON without white space or needless escapes."""
    if value is None:
        return None
    if isinstance(value, _BYTES):
        return bytes(value)
    text = _compact_text(value)
    return text.encode(errors="backslashreplace")  # that gives half of a surrogate pair its escape in JSON


def quoted(text: str) -> str:
    """A JSON string with the escapes that the clients of all languages write."""
    escaped = text.replace("\\", "\\\\").replace('"', '\\"')
    if escaped.isprintable():
        return f'"{escaped}"'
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
        word = event.stream.upper()
        if word in options or (takes_tags and word == "TAG") or (word == "DUE" and re.fullmatch(r"\+?\d+", event.name)):
            raise SierraError(f"INVALIDARG stream {event.stream!r} can only be that of a transaction's first event")


def event(e: dict[bytes, Any], position: str = "", more: bool = False) -> Event:
    """The event that a reply has."""
    return event_with(fields_of(e, position, more))


def fields_of(e: dict[bytes, Any], position: str = "", more: bool = False) -> dict[str, Any]:
    tags = e.get(b"tags")
    return {
        "id": e[b"event_id"].decode(),
        "stream": e[b"stream_id"].decode(),
        "name": e[b"event_name"].decode(),
        "version": e[b"stream_version"],
        "time": e[b"timestamp"] / 1000,
        "payload": e[b"payload"],
        "partition": e[b"partition_id"],
        "sequence": e[b"partition_sequence"],
        "position": position,
        "more": more,
        "raw_metadata": e[b"metadata"],
        "tags": tuple(tag.decode() for tag in tags) if tags else (),
        "due": e[b"due"] / 1000 if b"due" in e else None,
        "commit_time": e[b"commit_time"] / 1000 if b"commit_time" in e else None,
        "key": e[b"partition_key"].decode(),
        "transaction": e[b"transaction_id"].decode(),
    }


def event_with(fields: dict[str, Any]) -> Event:
    """`Event(**fields)`, but fast: the __init__ of a frozen dataclass makes a call for each field."""
    made = object.__new__(Event)
    object.__setattr__(made, "__dict__", fields)
    return made


def seconds(duration: Duration) -> float:
    if isinstance(duration, str | bytes):
        raise ValueError(f"a duration must be a timedelta or a number of seconds: got the text {duration!r}")
    return duration.total_seconds() if isinstance(duration, timedelta) else duration


def lacks_zone(time: object) -> bool:
    """Python takes such a time as local, so one that is meant as UTC would be hours off."""
    with suppress(ValueError):
        moment = datetime.fromisoformat(time) if isinstance(time, str) else time
        return isinstance(moment, datetime) and moment.utcoffset() is None
    return False


def milliseconds(time: Time, name: str = "time") -> int:
    """It cuts, as the server does: to round up would put `since` behind an event of the same millisecond."""
    with suppress(TypeError, ValueError, OverflowError, OSError):  # the same is wrong with it
        moment = datetime.fromisoformat(time) if isinstance(time, str) else time
        if isinstance(moment, datetime):
            count = (moment.astimezone(UTC) - _EPOCH) // timedelta(milliseconds=1)
        else:
            count = round(moment * 1000)
            if count / 1000 - float(moment) >= _FLOAT_ERROR:
                count -= 1
        if 0 <= count < 1 << 48:
            return count
    expected = "a datetime, its ISO text or seconds since 1970, up to the year 10889"
    raise SierraError(f"INVALIDARG {name} must be {expected}, got {time!r}")


def scheduled_milliseconds(time: Time, name: str, remedy: str) -> int:
    """Refuses a delay in place of a time. The server does so too, but its error asks for milliseconds."""
    count = milliseconds(time, name)
    if count < TIME_MIN * 1000:
        raise SierraError(f"INVALIDARG {name} must be a time from 1973 on, got {time!r}: for a delay, pass {remedy}")
    return count


def due_milliseconds(due: Time) -> int:
    """It rounds up, so that no job comes early."""
    count = scheduled_milliseconds(due, "due", "datetime.now(UTC) plus a timedelta")
    moment = datetime.fromisoformat(due) if isinstance(due, str) else due
    exact = moment.timestamp() if isinstance(moment, datetime) else float(moment)
    return count + 1 if exact - count / 1000 >= _FLOAT_ERROR else count


def stored_due(event: New) -> float | None:
    """The due time that a reader gets."""
    return None if event.due is None else due_milliseconds(event.due) / 1000


def _no_number(text: str) -> None:
    raise ValueError(f"JSON has no {text}")


_json = json.JSONDecoder(parse_constant=_no_number)
scan = json.scanner.make_scanner(_json)  # type: ignore[arg-type]  # what `raw_decode` calls
_KEY = re.compile(r'("(?:[^"\\]|\\.)*+")\s*:\s*')


def value_of(b: bytes) -> Any:
    """JSON as what it means, anything else as it is: whatever somebody has stored, it ends no reader."""
    if not b:
        return None
    try:
        # `_json.decode` would search for the white space with two regular expressions, which is slower.
        text = b.decode().removeprefix("\ufeff").strip(" \t\n\r")
        value, end = _json.raw_decode(text)
    except (json.JSONDecodeError, UnicodeDecodeError):
        return b
    except (ValueError, RecursionError):  # the text may only exceed a limit of the module json
        with suppress(ValueError):
            return _extreme_json.parse(text)
        return b
    return value if end == len(text) else b

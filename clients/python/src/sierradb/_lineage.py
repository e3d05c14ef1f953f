"""What the events of `once` take over from their cause. clients/cases/README.md specifies the bytes."""

import re
from codecs import BOM_UTF8
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import Any, NamedTuple, Protocol, runtime_checkable

from ._events import New, changed, compact, cut, metadata_of, quoted, texts, value_of
from ._groups import Job
from ._strict import check_flag

TAG_MAX = 255  # bytes


class TraceContext(NamedTuple):
    """A span, in the form of W3C Trace Context."""

    traceparent: str
    tracestate: str = ""


@runtime_checkable
class Tracing(Protocol):
    """Connects a client with a tracer. `sierradb.otel` has these hooks for OpenTelemetry."""

    def current(self) -> TraceContext | None:
        """The span that is active, if there is one."""

    def wrap(self, group: str, job: Job, parent: TraceContext | None) -> AbstractContextManager[object]:
        """The span in which a handler runs. `parent` is the span in which the job's event was appended."""


@dataclass(frozen=True)
class Correlating:
    """The options of a client that concern `once` and handlers."""

    correlation_tag: bool
    tracing: Tracing | None

    def __post_init__(self) -> None:
        check_flag("correlation_tag", self.correlation_tag)
        if self.tracing is not None and not isinstance(self.tracing, Tracing):
            raise TypeError("tracing must have the hooks current and wrap, as in: from sierradb.otel import tracing")


class Lineage(NamedTuple):
    id: str  # of the cause
    correlation: str
    trace: TraceContext | None
    request_hash: str = ""  # of `with_content`


def lineage_of(id: str, raw_metadata: bytes) -> Lineage:
    """The lineage of a cause with an id and metadata."""
    metadata = _parsed(raw_metadata)
    traceparent = _text(metadata, "traceparent")
    trace = TraceContext(traceparent, _text(metadata, "tracestate")) if traceparent else None
    return Lineage(id, _text(metadata, "$correlationId") or id, trace)


def request_hash_in(raw_metadata: bytes) -> str:
    return _text(_parsed(raw_metadata), "$requestHash")


def names_other_cause(e: New, lineage: Lineage) -> bool:
    own = _parsed(_metadata(e))
    return isinstance(own, dict) and own.get("$causationId", lineage.id) != lineage.id


def with_lineage(e: New, lineage: Lineage, tagged: bool) -> New:
    """The event with the metadata and the tags of an effect. The fields of its own metadata stay."""
    metadata = _metadata(e)
    own = _parsed(metadata)
    tags = texts("tags", e.tags)
    if tagged:
        tag = cut("$correlation:" + (_text(own, "$correlationId") or lineage.correlation), TAG_MAX)
        if tag not in tags and "\0" not in tag:  # the server would refuse every try
            tags += (tag,)
    metadata = _spliced(metadata, own, lineage) if isinstance(own, dict) else metadata
    return changed(e, metadata=metadata, tags=tags, schema=None)


def _metadata(e: New) -> bytes:
    return compact(metadata_of(e)) or b"{}"


def _parsed(metadata: bytes) -> Any:
    """The other clients take metadata with a byte order mark as no JSON."""
    if metadata == b"{}":
        return {}
    return None if metadata.startswith(BOM_UTF8) else value_of(metadata)


def _spliced(metadata: bytes, own: dict[str, Any], lineage: Lineage) -> bytes:
    """Inserts the fields that a JSON object lacks. To parse and write it again could change its numbers."""
    wanted = {"$correlationId": lineage.correlation, "$causationId": lineage.id, "$requestHash": lineage.request_hash}
    if lineage.trace and "traceparent" not in own:  # a state belongs to its parent
        wanted |= lineage.trace._asdict()
    added = "".join(f',"{name}":{quoted(value)}' for name, value in wanted.items() if value and name not in own)
    end = metadata.rindex(b"}")
    return metadata[:end] + (added if own else added[1:]).encode() + metadata[end:]


def _text(metadata: Any, name: str) -> str:
    """A field that is a string. JSON can express half of a surrogate pair, which UTF-8 can't."""
    value = metadata.get(name) if isinstance(metadata, dict) else None
    if not isinstance(value, str):
        return ""
    return value if value.isascii() else re.sub("[\ud800-\udfff]", "\ufffd", value)

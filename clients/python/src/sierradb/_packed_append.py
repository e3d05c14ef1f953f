"""The packed form of a transaction, which docs/internals/packed-pages.md defines."""

import struct
from collections.abc import Sequence
from typing import Any

from ._events import New, is_canonical, milliseconds

EVENTS_MIN = 8  # fewer gain nothing beside their round trip
QUESTION = ("COMMAND", "DOCS", "EMAPPEND", "ETAPPEND")
_SHORT = [bytes([number]) for number in range(128)]
_WORDS = {None: b"\5empty", "empty": b"\5empty", "any": b"\3any", "exists": b"\6exists"}  # of an expected version


def size_limit(hello: dict[bytes, Any], docs: Any) -> int:
    """How large packed events may be for a node, which has given these replies to HELLO and `QUESTION`. The other form
    of such events is far from the limits, too, so the form never decides whether the node refuses them. It is 0 if the
    server has a module of its own in place of either command."""
    if repr(docs).count("Added PACKED.") != 2:
        return 0
    return int(min(hello.get(b"max_argument_bytes", 0), hello.get(b"max_command_bytes", 0) // 8))


def packed(events: Sequence[New]) -> bytes | None:
    """Takes events that `named` has returned. It returns None for those that need the other form: a node of 0.11.0
    knows no due time, and only that form lets a node name a mistake in an id or an expected version."""
    parts: list[bytes] = []
    for e in events:
        id, expected = str(e.id), e.expected
        is_expectation = type(expected) is int or expected in (None, "empty", "any", "exists")
        if e.due is not None or not (is_expectation and is_canonical(id)) or len(e.tags) >= len(_SHORT):
            return None
        if type(e.stream) is not str or type(e.name) is not str:
            return None
        stream, name, data, metadata = e.stream.encode(), e.name.encode(), e.data or b"", e.metadata or b""
        parts += (
            _number(len(stream)), stream, _number(len(name)), name, bytes.fromhex(id.replace("-", "")),
            _string(b"%d" % expected) if isinstance(expected, int) else _WORDS[expected],
            b"\0" if e.time is None else _string(b"%d" % milliseconds(e.time)),
            _number(len(data)), data, _number(len(metadata)), metadata, _SHORT[len(e.tags)],
        )  # fmt: skip
        for tag in e.tags:
            parts.append(_string(tag.encode()))
    return b"".join(parts)


def versions_of(events: bytes | list[dict[bytes, Any]]) -> list[int]:
    """Takes that field of the reply to either form."""
    if isinstance(events, bytes):
        return [version for version, _ in struct.iter_unpack("<QQ", events)]
    return [e[b"stream_version"] for e in events]


def _string(text: bytes) -> bytes:
    return _number(len(text)) + text


def _number(number: int) -> bytes:
    return _SHORT[number] if number < 128 else bytes([number & 127 | 128]) + _number(number >> 7)

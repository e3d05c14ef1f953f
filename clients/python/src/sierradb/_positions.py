"""Positions that stand for a time, and which of two positions is further."""

import base64
from collections import deque
from contextlib import suppress
from typing import NamedTuple

from ._events import SierraError, Time, milliseconds
from ._strict import Strictness, check_zone

SINCE = "time "  # before the milliseconds
TYPES = "types "  # begins the checkpoint of an exhaustive read model; hashes, a space and the position follow
_APPENDED = 2  # the first byte of the position of an append; 1 is that of a reader


def since(time: Time, *, strict: bool | None = None) -> str:
    """The position before the events that were stored at a time or later. It goes by their commit time, and not by the
    `time` that a writer has given them. With `strict=False`, a time without a zone is local."""
    check_zone(time, strict)
    return f"{SINCE}{milliseconds(time)}"


def check_since(strictness: Strictness, position: object, strict: bool | None) -> None:
    """Reports a duration that `since` has taken for a time. Tests count from 0, so the first seconds are no mistake."""
    if not (isinstance(position, str) and position.startswith(SINCE)):
        return
    count = position.removeprefix(SINCE)
    if count.isdecimal() and 10 <= int(count) / 1000 < 365 * 86400:
        remedy = "for the last hour, give since(time.time() - 3600)"
        strictness.suspect(f"since takes a time and no duration, and this time is in 1970; {remedy}", strict)


def reached(reader: str | bytes | None, wanted: str | bytes) -> bool:
    """Whether a reader has come as far as an append or another event. `reader` is the position that a read model has
    stored, `wanted` that of `commit`. No server is asked.

    After a restore, the result can be true for an append that the reader has never seen. A read model's wait does not
    have that flaw."""
    if not reader:
        return False
    have, want = _parse(reader), _parse(wanted)
    of_readers = have.partition is None and want.partition is None
    if have.store != want.store or (of_readers and len(have.places) != len(want.places)):
        raise SierraError("WRONGPOS the positions are of two stores")
    if have.partition is not None:
        return have.partition == want.partition and have.places[0] >= want.places[0]
    if want.partition is not None:
        return have.places[want.partition % len(have.places)] >= want.places[0]
    return all(a >= b for a, b in zip(have.places, want.places, strict=True))


def refilter(position: str | bytes | None) -> str:
    """A position from which a reader or a new group with any filter can continue. The events before it stay behind it,
    even if the new filter matches them. No server is asked."""
    _, text = split_checkpoint(position.decode() if isinstance(position, bytes) else position or "")
    return with_digest(text, b"") if digest_of(text) else text


def digest_of(position: str) -> bytes:
    """The digest of the filter that a position is for, or nothing."""
    return _parse(position).digest if position.startswith("A") else b""


def with_digest(position: str, digest: bytes) -> str:
    """The position of a reader, as the filter with a digest takes it."""
    b = bytearray(base64.urlsafe_b64decode(position + "=="))
    rest = deque(b[5:])
    size = 4 * (_number(rest) & 1)
    at = len(b) - len(rest)
    b[at : at + size] = digest
    b[5] = b[5] & ~1 | bool(digest)
    return base64.urlsafe_b64encode(b).decode().rstrip("=")


def split_checkpoint(stored: str) -> tuple[list[str] | None, str]:
    """The hashes of the types that a checkpoint lists, if it has that form, and its position."""
    if not stored.startswith(TYPES):
        return None, stored
    hashes, _, position = stored.removeprefix(TYPES).partition(" ")
    return hashes.split(",") if hashes else [], position


def places_of(position: str) -> list[tuple[int, int, int]]:
    """How far a reader has come in each bucket."""
    return _parse(position).places


class _Position(NamedTuple):
    store: bytes
    partition: int | None  # of an append, which has only the place of that
    digest: bytes  # of the filter of a reader, if it has one
    places: list[tuple[int, int, int]]  # segment, offset and item in the log of each bucket


def _parse(text: str | bytes) -> _Position:
    if not isinstance(text, str | bytes | bytearray):
        raise TypeError(f"expected a position, got {text!r}: append returns a version, and only commit has a position")
    with suppress(ValueError, IndexError):
        _, position = split_checkpoint(text if isinstance(text, str) else text.decode())
        b = base64.urlsafe_b64decode(position.encode() + b"==")
        rest = deque(b[5:])
        partition, digest = None, b""
        if b[0] == _APPENDED:
            partition = _number(rest)
        elif b[0] == 1:
            digest = _digest_in_selection(rest)
        else:
            raise ValueError(b[0])
        places = []
        while rest:
            places.append(_place(rest))
        if places:
            return _Position(b[1:5], partition, digest, places)
    raise SierraError(f"INVALIDARG expected a position that the server has returned, got {text!r}")


def _digest_in_selection(b: deque[int]) -> bytes:
    partitions, narrowed = divmod(_number(b), 2)
    digest = bytes(b.popleft() for _ in range(4 * narrowed))
    for _ in range(partitions + 1):  # and whose turn it is
        _number(b)
    return digest


def _place(b: deque[int]) -> tuple[int, int, int]:
    if (segment := _number(b)) == 0:
        return 0, 0, 0
    offset, has_item = divmod(_number(b), 2)
    item = _number(b) if has_item else 0
    for _ in range(4):  # its checksum
        b.popleft()
    return segment, offset, item


def _number(b: deque[int]) -> int:
    n = shift = 0
    while (byte := b.popleft()) >= 0x80:
        n, shift = n | (byte & 0x7F) << shift, shift + 7
    return n | byte << shift

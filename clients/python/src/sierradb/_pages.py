"""Pages of events, and how they are read from packed replies."""

import struct
from collections.abc import Iterable
from dataclasses import dataclass
from itertools import islice, repeat
from typing import Any

from ._events import Event, IncompleteHistory, event_with
from ._strict import check_flag

WITHTRIMMED = "WITHTRIMMED"  # the last word of an EPREAD whose page must say if it has passed over a trimmed event
_HEAD = "<QQQIIHH"  # later versions of the format may add to it
_COMMIT_TIME = "Q"  # follows that, unless the server is of 0.11.0; 0 stands for none
_DUE = "<IQ"  # the index of an event in its page, and its due time


@dataclass(frozen=True)
class Page:
    """Consecutive events, and the position after them: store it together with what you made of the events. A page has
    no events if the server has only skipped some. `more` is false once the loop has caught up."""

    events: list[Event]
    position: str
    more: bool


def reporting_trims(allow_deleted: bool) -> list[str]:
    """The last words of an EPREAD."""
    return [] if check_flag("allow_deleted", allow_deleted) else [WITHTRIMMED]


def refuse_trimmed(reply: dict[bytes, Any], remedy: str = "pass allow_deleted=True") -> None:
    if (stream := reply.get(b"trimmed")) is not None:
        raise IncompleteHistory(f'events of the stream "{stream.decode()}" were trimmed before they were read', remedy)


def events_of(reply: dict[bytes, Any], with_positions: bool = False) -> list[Event]:
    """The events of a reply to PACKED. With positions, each event also says whether another one follows."""
    size = reply[b"head_size"]
    form = _HEAD + (_COMMIT_TIME if size >= struct.calcsize(_HEAD + _COMMIT_TIME) else "0s")  # that gives b""
    heads = struct.iter_unpack(f"{form}{size - struct.calcsize(form)}x", reply[b"heads"])
    texts, tags = (iter(reply[column].decode().split("\0")) for column in (b"texts", b"tags"))
    positions: Iterable[str] = reply[b"positions"].decode().split("\0") if with_positions else repeat("")
    data, end = reply[b"data"], 0
    events = []
    rows = zip(heads, positions, texts, texts, texts, texts, texts, strict=False)
    for head, position, id, key, transaction, stream, name in rows:
        sequence, version, time, metadata_size, payload_size, partition, tag_count, commit_time = head
        start = end + metadata_size
        metadata, end = data[end:start], start + payload_size
        fields = {
            "id": id,
            "stream": stream,
            "name": name,
            "version": version,
            "time": time / 1000,
            "payload": data[start:end],
            "partition": partition,
            "sequence": sequence,
            "position": position,
            "more": with_positions,
            "raw_metadata": metadata,
            "tags": tuple(islice(tags, tag_count)) if tag_count else (),
            "due": None,
            "commit_time": commit_time / 1000 if commit_time else None,
            "key": key,
            "transaction": transaction or id,
        }
        events.append(event_with(fields))
    if events:
        fields["more"] = False  # of the last event, which keeps this dictionary
    for index, due in struct.iter_unpack(_DUE, reply.get(b"dues", b"")):
        vars(events[index])["due"] = due / 1000
    return events

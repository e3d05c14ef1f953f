"""The program of event_kinds_test.go in Python. Its first argument is dataclass or pydantic."""

import sys
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta, timezone
from decimal import Decimal
from enum import Enum

from pydantic import AwareDatetime, BaseModel
from pydantic.alias_generators import to_camel

from sierradb import EventType, New
from sierradb.pydantic import Binary
from sierradb.testing import given

EPOCH, MILLISECOND = datetime(1970, 1, 1, tzinfo=UTC), timedelta(milliseconds=1)


class Room(Enum):
    SINGLE = "single"
    DOUBLE = "double"


@dataclass
class Sample:
    room: Room
    day: date
    grace_millis: int
    at: datetime
    photo: bytes
    labels: frozenset[str]
    note: str | None
    amount: Decimal
    count: int


class Model(BaseModel, alias_generator=to_camel, validate_by_name=True):
    room: Room
    day: date
    grace_millis: int
    at: AwareDatetime
    photo: Binary
    labels: frozenset[str]
    note: str | None = None
    amount: Decimal
    count: int


def parse(line: str) -> Sample:
    room, day, grace, at, offset, photo, labels, note, amount, count = ("" if w == "-" else w for w in line.split())
    return Sample(
        room=Room(room),
        day=EPOCH.date() + timedelta(int(day)),
        grace_millis=int(grace),
        at=(EPOCH + int(at) * MILLISECOND).astimezone(timezone(timedelta(minutes=int(offset)))),
        photo=bytes.fromhex(photo),
        labels=frozenset(filter(None, labels.split(","))),
        note=note or None,
        amount=Decimal(amount),
        count=int(count),
    )


form, action = sys.argv[1:]
Sampled = EventType("S", Model) if form == "pydantic" else EventType("S", Sample, camel_case=True)
for line in sys.stdin.buffer:
    if action == "write":
        s = parse(line.decode())
        data = Model(**vars(s)) if form == "pydantic" else s
        sys.stdout.buffer.write(given(Sampled.new("s", data))[0].payload + b"\n")
    else:
        s = Sampled.read(given(New("s", "S", line))[0])
        times = (s.day - EPOCH.date()).days, s.grace_millis, (s.at - EPOCH) // MILLISECOND
        texts = s.photo.hex(), ",".join(sorted(s.labels)), s.note
        words = s.room.value, *times, s.at.utcoffset() // timedelta(minutes=1), *(text or "-" for text in texts)
        sys.stdout.buffer.write(" ".join(map(str, (*words, f"{s.amount:f}", s.count))).encode() + b"\n")

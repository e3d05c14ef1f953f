"""What all recorders share: where an application lives, and streams whose records have numbers that only grow."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any, NamedTuple

import redis
from eventsourcing.persistence import DataError, IntegrityError, OperationalError

from sierradb import Expected, New, SierraDB, SierraError, Unknown, WrongVersion


class SierraDBDatastore:
    """The streams of one application. All have {application} in their ids, so they live in one partition: one append
    can span aggregates, and the partition's sequence orders them. `options` are those of `SierraDB`."""

    def __init__(self, url: str, application: str, *, text_ids: bool = False, **options: Any) -> None:
        if not application or {"{", "}"} & set(application):
            raise ValueError(f"application must be a name without braces, got {application!r}")
        self.partition, self.text_ids = f"{{{application}}}", text_ids
        self._url, self._options = url, options
        self.db = self.connect()

    def connect(self) -> SierraDB:
        """Another client, which can be closed alone."""
        return SierraDB(self._url, **self._options)

    def close(self) -> None:
        self.db.close()


@contextmanager
def translated() -> Iterator[None]:
    """Raises the errors of the client as those of the library."""
    try:
        yield
    except SierraError as e:
        raise (DataError if e.code in ("INVALIDARG", "TOOLARGE") else OperationalError)(str(e)) from e
    except (Unknown, redis.RedisError) as e:
        raise OperationalError(str(e)) from e


class Record(NamedTuple):
    """Its number is stored as its metadata: versions of aggregates may begin at 1, and those of snapshots leave numbers
    out. So no number is below the version that SierraDB gives its event."""

    stream: str
    number: int
    name: str
    data: bytes = b""


class SierraDBRecorder:
    def __init__(self, datastore: SierraDBDatastore) -> None:
        self.datastore = datastore

    def last_number(self, stream: str) -> int | None:
        """That of the last record of a stream."""
        return self._end(stream)[0]

    def _end(self, stream: str) -> tuple[int | None, Expected]:
        with translated():
            last = next(self.datastore.db.read(stream, backwards=True), None)
        return (None, None) if last is None else (last.metadata, last.version)

    def insert(self, records: Sequence[Record]) -> list[int]:
        """Appends all records or none, and returns their sequences, counted from 1."""
        while records:
            events = self._checked(records)
            with translated():
                try:
                    first = self.datastore.db.commit(events).sequence + 1
                except WrongVersion:
                    continue  # what was appended meanwhile may have lower numbers
            return list(range(first, first + len(records)))
        return []

    def _checked(self, records: Sequence[Record]) -> list[New]:
        """The events for records, which expect their streams to stay as they are now."""
        events = []
        numbers: dict[str, int | None] = {}
        for stream, number, name, data in records:
            expected: Expected = "any"
            if stream not in numbers:
                numbers[stream], expected = self._end(stream)
            last = numbers[stream]
            if number < 0 or (last is not None and number <= last):
                raise IntegrityError(f"{stream} is at {last}, and {number} does not come after that")
            numbers[stream] = number
            events.append(New(stream, name, data, expected, metadata=number))
        return events

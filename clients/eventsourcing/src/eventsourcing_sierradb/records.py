"""What all recorders share: where an application lives, and streams whose records have numbers that only grow."""

import re
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any, NamedTuple

import redis
from eventsourcing.persistence import DataError, IntegrityError, OperationalError

from sierradb import (
    ERASED,
    FORGOTTEN,
    Closed,
    Event,
    Expected,
    IncompleteHistory,
    New,
    SierraDB,
    SierraError,
    Unknown,
    WrongVersion,
)

# The stream of dynamic consistency boundaries, after {application}, and the one that version 0.1 of this module used.
TAGGED, UNTAGGED = "tagged", "decisions"
# The codes of the errors that a subscription waits out.
TEMPORARY = {"BUSY", "UNAVAILABLE", "LOADING", "NOTLEADER", "TIMEOUT"}
_is_number = re.compile(rb"[1-9][0-9]{0,18}").fullmatch
_RECENT_MAX = 10_000  # streams
# Seconds. After a restore, another record may have the same version, but no restore is that quick.
_RECENT_FOR = 1.0
_ALLOW_DELETED = "If no state depends on deleted events, set SIERRADB_ALLOW_DELETED=y"


def head_of(db: SierraDB, partition: str) -> int:
    """The number of events that a partition has had."""
    last = db.sequence(partition)
    return 0 if last is None else last + 1


class SierraDBDatastore:
    """The streams of one application. All have {application} in their ids, so they live in one partition: one append
    can span aggregates, and the partition's sequence orders them. Reads fail on deleted history, unless
    `allow_deleted`. `options` are those of `SierraDB`."""

    def __init__(
        self, url: str, application: str, *, text_ids: bool = False, allow_deleted: bool = False, **options: Any
    ) -> None:
        if not application or {"{", "}"} & set(application):
            raise ValueError(f"application must be a name without braces, got {application!r}")
        self.partition, self.text_ids = f"{{{application}}}", text_ids
        self.allow_deleted = allow_deleted
        self._url, self._options = url, options
        self.db = self.connect()
        self._seen = 0  # how many events the partition is known to have had
        self._recent: dict[str, tuple[int, int, float]] = {}  # a record of each stream: its number, version and expiry

    def connect(self) -> SierraDB:
        """Another client, which can be closed alone."""
        return SierraDB(self._url, **self._options)

    def head(self) -> int:
        return head_of(self.db, self.partition)

    def miss(self, what: str) -> None:
        """Takes a phrase that names the deleted events which a read has met."""
        if not self.allow_deleted:
            raise DataError(f"INCOMPLETE {what}, so the state would be wrong. {_ALLOW_DELETED}")

    def note(self, sequence: int) -> None:
        """Remembers an event that this program has read or written."""
        self._seen = max(self._seen, sequence + 1)

    def note_record(self, stream: str, number: int, version: int) -> None:
        """Remembers a record that may be the last one of its stream."""
        if len(self._recent) >= _RECENT_MAX:
            self._recent.clear()
        self._recent[stream] = number, version, time.monotonic() + _RECENT_FOR

    def end_before(self, stream: str, number: int) -> tuple[int | None, Expected] | None:
        """The number and the version at which a stream probably ends if a record is the next one, or None if only a
        read can tell. An append that expects that version fails if the guess is wrong."""
        last, version, expiry = self._recent.get(stream, (0, 0, 0.0))
        if number == last + 1 and time.monotonic() < expiry:
            return last, version
        return (None, None) if number in (0, 1) else None

    def has_lost_events(self) -> bool:
        """Whether the partition now ends before an event that was noted, as it can after a restore."""
        return self._seen > self.head()

    def close(self) -> None:
        self.db.close()


@contextmanager
def translated() -> Iterator[None]:
    """Raises the errors of the client as those of the library."""
    try:
        yield
    except IncompleteHistory as e:
        raise DataError(f"{str(e).partition('. If ')[0]}. {_ALLOW_DELETED}") from e
    except SierraError as e:
        raise (DataError if e.code in ("INVALIDARG", "TOOLARGE") else OperationalError)(str(e)) from e
    except (Unknown, redis.RedisError) as e:
        raise OperationalError(str(e)) from e


def kept(events: Iterable[Event]) -> Iterator[Event]:
    """Leaves out erased events: they have lost their topic and their number, so the library can do nothing with one."""
    return (e for e in events if e.name != ERASED)


def is_notice(e: Event) -> bool:
    """Whether `forget` has appended an event. A record of the application with that name has its number."""
    return e.name == FORGOTTEN and not e.payload and type(e.metadata) is not int


def kept_records(events: Iterable[Event]) -> Iterator[Event]:
    """`kept` for the streams of aggregates, which may also have notices."""
    return (e for e in kept(events) if not is_notice(e))


def number_of(e: Event) -> int:
    """An event of another program may lack its number. Aggregates count from 1 unless they say otherwise."""
    if _is_number(e.raw_metadata):  # which saves the parser of JSON
        return int(e.raw_metadata)
    return e.metadata if type(e.metadata) is int else e.version + 1


def refuse_unreached(where: str, seen: int, end: int) -> None:
    """To go on behind a number that was never given would skip all events up to it."""
    if seen > end:
        raise OperationalError(
            f"{where} ends at {end}, so {seen} is a number of another store: this one was imported or restored. "
            "Rebuild the follower's state from the start, or set its position to the last event that both stores have"
        )


def end_of(db: SierraDB, partition: str) -> tuple[str, int]:
    """The position at the end of a partition, and then its head. It waits for a server as long as `db.follow` does."""
    while True:
        try:
            reply = db.execute("EPREAD", f"{partition},{partition}", "FROM", "LATEST", "COUNT", 0)
            return reply[b"position"], head_of(db, partition)
        except (SierraError, redis.ConnectionError, redis.TimeoutError) as e:
            if isinstance(e, SierraError) and e.code not in TEMPORARY:
                raise
        # Only a follower outwaits the client's patience. From the start it gets a page even if there are no events.
        next(db.pages(partition=partition), None)


def follow(db: SierraDB, partition: str, after: int, **only: Any) -> Iterator[Event]:
    """The events of a partition from a sequence on, until `db` is closed. It catches up by sequence, and then goes on
    from a position, because the server refuses only a position after a restore."""
    with suppress(Closed):
        position = "0"
        if after:
            position, head = end_of(db, partition)
            refuse_unreached(partition, after, head)
            pages = db.pages(str(after), partition=partition, **only)
            while after < head and (page := next(pages, None)) is not None:
                yield from page.events
                after = int(page.position)
        yield from (e for e in db.follow(position, partition=partition, **only) if e.sequence >= after)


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
        """That of the last record of a stream that was not deleted."""
        with translated():
            return next(
                (number_of(e) for e in kept(self.datastore.db.read(stream, backwards=True, strict=False))), None
            )

    def _end(self, stream: str, again: bool) -> tuple[int | None, Expected]:
        """The number and the version of the last record. If that is deleted, the number is the lowest that it can have
        had. Most streams without records are new, so only a try that is made `again` asks whether all are trimmed."""
        version = None
        with translated():
            for e in self.datastore.db.read(stream, backwards=True, strict=False):
                if is_notice(e):
                    raise IntegrityError(f"{stream} is forgotten, and takes no further records")
                version = e.version if version is None else version
                if e.name != ERASED:
                    return number_of(e) + version - e.version, version
            if version is None and again and (first := self.datastore.db.first_version(stream)):
                version = first - 1
        return version, version

    def insert(self, records: Sequence[Record]) -> list[int]:
        """Appends all records or none, and returns their sequences, counted from 1."""
        again = False
        while records:
            events, again = self._checked(records, again), True
            with translated():
                try:
                    appended = self.datastore.db.commit(events, strict=False)
                except WrongVersion:
                    continue  # what was appended meanwhile may have lower numbers
            for record, version in zip(records, appended.versions, strict=True):
                self.datastore.note_record(record.stream, record.number, version)
            first = appended.sequence + 1
            self.datastore.note(first + len(records) - 2)
            return list(range(first, first + len(records)))
        return []

    def _check_gap(self, stream: str, number: int) -> None:
        """Is called before a record that leaves numbers out."""

    def _checked(self, records: Sequence[Record], again: bool) -> list[New]:
        """The events for records, which expect their streams to stay as they are now. A first try guesses where a
        stream ends, if it can, so that a save takes one round trip."""
        events = []
        numbers: dict[str, int | None] = {}
        for stream, number, name, data in records:
            expected: Expected = "any"
            if stream not in numbers:
                guess = None if again else self.datastore.end_before(stream, number)
                numbers[stream], expected = guess or self._end(stream, again)
            last = numbers[stream]
            if number < 0 or (last is not None and number <= last):
                raise IntegrityError(f"{stream} is at {last}, and {number} does not come after that")
            if number > (last or 0) + 1:
                self._check_gap(stream, number)
            numbers[stream] = number
            events.append(New(stream, name, data, expected, metadata=number))
        return events

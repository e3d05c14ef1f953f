"""The recorders of aggregates, applications and their followers."""

from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from itertools import islice, takewhile
from typing import Any
from uuid import UUID

from eventsourcing.application import AggregateNotFoundError
from eventsourcing.persistence import (
    AggregateRecorder,
    ApplicationRecorder,
    DataError,
    IntegrityError,
    Notification,
    OperationalError,
    ProcessRecorder,
    StoredEvent,
    Subscription,
    Tracking,
    TrackingRecorder,
)

from sierradb import ERASED, Event

from .records import (
    TAGGED,
    UNTAGGED,
    Record,
    SierraDBDatastore,
    SierraDBRecorder,
    follow,
    is_notice,
    kept_records,
    number_of,
    refuse_unreached,
    translated,
)


class SierraDBAggregateRecorder(SierraDBRecorder, AggregateRecorder):
    """An aggregate is the stream {application}events-ID, and its snapshots are {application}snapshots-ID."""

    def __init__(self, datastore: SierraDBDatastore, purpose: str = "events") -> None:
        super().__init__(datastore)
        self.prefix = f"{datastore.partition}{purpose}-"
        self._snapshots = purpose == "snapshots"

    def records(self, events: Sequence[StoredEvent]) -> list[Record]:
        return [Record(f"{self.prefix}{e.originator_id}", e.originator_version, e.topic, e.state) for e in events]

    def insert_events(self, stored_events: Sequence[StoredEvent], **kwargs: Any) -> Sequence[int] | None:
        if not self._snapshots:
            self.insert(self.records(stored_events))
            return None
        for record in self.records(stored_events):
            # `save` takes snapshots after it has stored its events, so a conflict here would have its caller store them
            # again. The snapshot that is in the way is at least as new, and serves as well.
            with suppress(IntegrityError):
                self.insert([record])
        return None

    def select_events(
        self,
        originator_id: UUID | str,
        *,
        gt: int | None = None,
        lte: int | None = None,
        desc: bool = False,
        limit: int | None = None,
    ) -> Sequence[StoredEvent]:
        db, stream = self.datastore.db, f"{self.prefix}{originator_id}"
        found: Iterable[Event]
        with translated():
            if desc:
                found = (e for e in kept_records(self._back(stream, gt, lte)) if lte is None or number_of(e) <= lte)
                found = takewhile(lambda e: gt is None or number_of(e) > gt, found)
            else:  # what comes behind a snapshot is near the end
                events = db.read(stream, strict=False) if gt is None else reversed(list(self._back(stream, gt, lte)))
                found = self._up_to_end(stream, events, gt, lte)
            selected = list(islice(found, limit))
        if selected:
            last = selected[0 if desc else -1]
            self.datastore.note(last.sequence)
            if lte is None:
                self.datastore.note_record(stream, number_of(last), last.version)
        return [StoredEvent(originator_id, number_of(e), e.name, e.payload) for e in selected]

    def _check_gap(self, stream: str, number: int) -> None:
        """The library accepts a gap between versions when it saves, but can never load the aggregate again."""
        if self._snapshots or not stream.startswith(self.prefix):
            return
        with translated():
            lost = self.datastore.has_lost_events()
        if lost:
            raise OperationalError(
                f"{stream} lacks version {number - 1}, and the store has lost events that this program has seen: "
                "it was restored or replaced. Restart the program, so that it loads its aggregates again"
            )

    def _back(self, stream: str, gt: int | None, lte: int | None) -> Iterator[Event]:
        """Includes the first event that is too old, since it tells the numbers of erased ones behind it."""
        for e in self.datastore.db.read(stream, None if lte is None else max(lte, 0), backwards=True, strict=False):
            yield e
            if gt is not None and e.name != ERASED and number_of(e) <= gt:
                return

    def _up_to_end(self, stream: str, events: Iterable[Event], gt: int | None, lte: int | None) -> Iterator[Event]:
        """The events of a range, or an error if some are deleted. The library notices a gap only by the event behind
        it, and only if the aggregate checks its versions."""
        reached, end, offset = gt, None, 0  # without an event that tells, the lowest that the first version can be
        first_gap = ""
        is_empty = True
        for e in events:
            is_first, is_empty = is_empty, False
            if is_notice(e):
                if gt is not None and not self._snapshots:  # the caller has a state from a cache or a snapshot
                    raise AggregateNotFoundError(f"{stream} is forgotten")
                continue
            if e.name != ERASED:
                offset = number_of(e) - e.version
            number = e.version + offset
            if is_first and e.version > 0 and (gt is None or number > gt + 1):
                first_gap = f"the events of {stream} before version {number} are trimmed"
            if lte is not None and number > lte:
                break
            end = number
            if gt is not None and number <= gt:
                continue
            if e.name == ERASED:
                first_gap = first_gap or f"an event of {stream} is erased"
                continue
            self._check_whole(first_gap)
            reached = number
            yield e
        if gt is None and is_empty and self.datastore.db.first_version(stream):
            first_gap = f"all events of {stream} are trimmed"
        if reached == gt and (gt is None or end is None):  # any other gap at the end is refused below
            self._check_whole(first_gap)
        if self._snapshots or not reached or (lte is not None and reached >= lte):
            return  # from 0 on, an aggregate that is deleted as a whole has no events
        if end is None and (first := self.datastore.db.first_version(stream)):
            end = first - 1 + offset
        if end is not None and end > reached:
            raise DataError(f"the events of {stream} behind version {reached} are deleted, and no snapshot covers them")

    def _check_whole(self, gap: str) -> None:
        if gap and not self._snapshots:
            self.datastore.miss(gap)


class SierraDBApplicationRecorder(SierraDBAggregateRecorder, ApplicationRecorder):
    """The id of a notification is its sequence in the partition, counted from 1. Snapshots, tracking records and other
    streams of the partition leave gaps."""

    def insert_events(self, stored_events: Sequence[StoredEvent], **kwargs: Any) -> Sequence[int] | None:
        return self.insert(self.records(stored_events))

    def notification(self, e: Event) -> Notification:
        text = e.stream.removeprefix(self.prefix)
        originator_id: UUID | str = text
        if not self.datastore.text_ids:
            with suppress(ValueError):  # another program has written it, and must not stop followers of other topics
                originator_id = UUID(text)
        return Notification(originator_id, number_of(e), e.name, e.payload, e.sequence + 1)

    def select_notifications(
        self,
        start: int | None,
        limit: int,
        stop: int | None = None,
        topics: Sequence[str] = (),
        *,
        inclusive_of_start: bool = True,
    ) -> Sequence[Notification]:
        db, first = self.datastore.db, max((start or 0) - inclusive_of_start, 0)
        read = partial(db.read_partition, self.datastore.partition, prefix=self.prefix, events=topics or None)
        found: list[Event] = []
        if not inclusive_of_start:
            self._refuse_unreached(start)
        with translated():
            while (wanted := limit - len(found)) > 0:  # fewer than the limit would say that there are no more
                events = list(read(first, stop, limit=wanted, allow_deleted=self.datastore.allow_deleted))
                found += kept_records(events)
                if len(events) < wanted:
                    break
                first = events[-1].sequence + 1
        return [self.notification(e) for e in found]

    def _refuse_unreached(self, seen: int | None) -> None:
        if seen:
            with translated():
                head = self.datastore.head()
            refuse_unreached(self.datastore.partition, seen, head)

    def max_notification_id(self) -> int | None:
        db, partition = self.datastore.db, self.datastore.partition
        with translated():
            stop = self.datastore.head()
            count = 4
            while stop > 0:
                start = max(stop - count, 0)
                for e in deque(kept_records(db.read_partition(partition, start, stop, prefix=self.prefix)), maxlen=1):
                    return e.sequence + 1
                stop, count = start, 8 * count
        return None

    def subscribe(self, gt: int | None = None, topics: Sequence[str] = ()) -> Subscription[ApplicationRecorder]:
        try:
            self._refuse_unreached(gt)
        except OperationalError as e:
            if e.__cause__ is None:  # else the server has not answered, and a subscription waits for it
                raise
        return SierraDBSubscription(self, gt, topics)


class SierraDBSubscription(Subscription[SierraDBApplicationRecorder]):
    def __init__(
        self, recorder: SierraDBApplicationRecorder, gt: int | None = None, topics: Sequence[str] = ()
    ) -> None:
        super().__init__(recorder, gt, topics)
        self._db = recorder.datastore.connect()
        only = {"prefix": recorder.prefix, "events": topics or None, "allow_deleted": recorder.datastore.allow_deleted}
        self._events = follow(self._db, recorder.datastore.partition, gt or 0, **only)

    def __next__(self) -> Notification:
        if self._has_been_stopped:
            raise StopIteration
        with translated():
            e = next(kept_records(self._events), None)
        if e is None:
            raise StopIteration
        return self._recorder.notification(e)

    def stop(self) -> None:
        super().stop()
        self._db.close()


class SierraDBTrackingRecorder(SierraDBRecorder, TrackingRecorder):
    """How far an upstream application was followed is the last record of {application}tracking-UPSTREAM.

    An import numbers events anew but keeps their ids. So if the upstream is in this store, a record has the id of the
    event as its data, which tells whether its number still means that event."""

    def tracked(self, tracking: Tracking) -> Record:
        """For a view that keeps its state in SierraDB: `insert` it together with the view's own records."""
        name, number = tracking.application_name, tracking.notification_id
        return Record(self._tracking_stream(name), number, "Tracked", self._event_id(name, number).encode())

    def _event_id(self, application_name: str, number: int) -> str:
        """That of a notification, or of a position among decisions. It is empty if this store has neither."""
        if number < 1 or not application_name or {"{", "}"} & set(application_name):
            return ""
        db, partition = self.datastore.db, f"{{{application_name}}}"
        with translated():
            for e in db.read_partition(partition, number - 1, number):
                if e.stream.startswith(f"{partition}events-") or e.stream == partition + TAGGED:
                    return e.id
            decision = next(db.read(partition + UNTAGGED, number - 1, backwards=True), None)
        return decision.id if decision and decision.version == number - 1 else ""

    def _tracking_stream(self, application_name: str) -> str:
        return f"{self.datastore.partition}tracking-{application_name}"

    def insert_tracking(self, tracking: Tracking) -> None:
        self.insert([self.tracked(tracking)])

    def max_tracking_id(self, application_name: str) -> int | None:
        db, stream = self.datastore.db, self._tracking_stream(application_name)
        with translated():
            last = next(kept_records(db.read(stream, backwards=True)), None)
            if last is None:
                return None
            number: int = last.metadata
            tracked = last.payload.decode()
            if not tracked or (there := self._event_id(application_name, number)) == tracked:
                return number
            moved = db.get(tracked)
        if moved is None and not there:  # trimmed in its place
            return number
        if moved is None:
            now = "is deleted: find the last one that was processed, and give its id to resume_tracking"
        else:
            new = (moved.version if moved.stream.endswith("}" + UNTAGGED) else moved.sequence) + 1
            now = f"is {new} now: call resume_tracking(Tracking({application_name!r}, {new}))"
        raise OperationalError(f"an import has renumbered {application_name}; event {number} of {stream} {now}")

    def resume_tracking(self, tracking: Tracking) -> None:
        """Has a stopped follower go on behind a notification, even one with a lower id than it has tracked."""
        stream, number, name, data = self.tracked(tracking)
        with translated():
            self.datastore.db.append(stream, name, data, metadata=number)


class SierraDBProcessRecorder(SierraDBTrackingRecorder, SierraDBApplicationRecorder, ProcessRecorder):
    def insert_events(
        self, stored_events: Sequence[StoredEvent], *, tracking: Tracking | None = None, **kwargs: Any
    ) -> Sequence[int] | None:
        tracked = [] if tracking is None else [self.tracked(tracking)]
        return self.insert(self.records(stored_events) + tracked)[: len(stored_events)]

"""The recorders of aggregates, applications and their followers."""

from collections import deque
from collections.abc import Iterable, Sequence
from functools import partial
from itertools import islice, takewhile
from typing import Any
from uuid import UUID

from eventsourcing.persistence import (
    AggregateRecorder,
    ApplicationRecorder,
    Notification,
    ProcessRecorder,
    StoredEvent,
    Subscription,
    Tracking,
    TrackingRecorder,
)

from sierradb import Event

from .records import Record, SierraDBDatastore, SierraDBRecorder, kept, translated


class SierraDBAggregateRecorder(SierraDBRecorder, AggregateRecorder):
    """An aggregate is the stream {application}events-ID, and its snapshots are {application}snapshots-ID."""

    def __init__(self, datastore: SierraDBDatastore, purpose: str = "events") -> None:
        super().__init__(datastore)
        self.prefix = f"{datastore.partition}{purpose}-"

    def records(self, events: Sequence[StoredEvent]) -> list[Record]:
        return [Record(f"{self.prefix}{e.originator_id}", e.originator_version, e.topic, e.state) for e in events]

    def insert_events(self, stored_events: Sequence[StoredEvent], **kwargs: Any) -> Sequence[int] | None:
        self.insert(self.records(stored_events))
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
            if gt is None and not desc:
                found = takewhile(lambda e: lte is None or e.metadata <= lte, kept(db.read(stream)))
            else:  # what comes behind a snapshot is near the end
                back = kept(db.read(stream, None if lte is None else max(lte, 0), backwards=True))
                newer = takewhile(lambda e: gt is None or e.metadata > gt, back)
                found = (e for e in newer if lte is None or e.metadata <= lte)
                found = found if desc else reversed(list(found))
            return [StoredEvent(originator_id, e.metadata, e.name, e.payload) for e in islice(found, limit)]


class SierraDBApplicationRecorder(SierraDBAggregateRecorder, ApplicationRecorder):
    """The id of a notification is its sequence in the partition, counted from 1. Snapshots, tracking records and other
    streams of the partition leave gaps."""

    def insert_events(self, stored_events: Sequence[StoredEvent], **kwargs: Any) -> Sequence[int] | None:
        return self.insert(self.records(stored_events))

    def notification(self, e: Event) -> Notification:
        text = e.stream.removeprefix(self.prefix)
        originator_id = text if self.datastore.text_ids else UUID(text)
        return Notification(originator_id, e.metadata, e.name, e.payload, e.sequence + 1)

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
        with translated():
            while (wanted := limit - len(found)) > 0:  # fewer than the limit would say that there are no more
                events = list(read(first, stop, limit=wanted))
                found += kept(events)
                if len(events) < wanted:
                    break
                first = events[-1].sequence + 1
        return [self.notification(e) for e in found]

    def max_notification_id(self) -> int | None:
        db, partition = self.datastore.db, self.datastore.partition
        with translated():
            last = db.sequence(partition)
            stop, count = 0 if last is None else last + 1, 4
            while stop > 0:
                start = max(stop - count, 0)
                for e in deque(kept(db.read_partition(partition, start, stop, prefix=self.prefix)), maxlen=1):
                    return e.sequence + 1
                stop, count = start, 8 * count
        return None

    def subscribe(self, gt: int | None = None, topics: Sequence[str] = ()) -> Subscription[ApplicationRecorder]:
        return SierraDBSubscription(self, gt, topics)


class SierraDBSubscription(Subscription[SierraDBApplicationRecorder]):
    def __init__(
        self, recorder: SierraDBApplicationRecorder, gt: int | None = None, topics: Sequence[str] = ()
    ) -> None:
        super().__init__(recorder, gt, topics)
        self._db = recorder.datastore.connect()
        self._events = self._db.follow(
            str(gt or 0), partition=recorder.datastore.partition, prefix=recorder.prefix, events=topics or None
        )

    def __next__(self) -> Notification:
        if self._has_been_stopped:
            raise StopIteration
        with translated():
            e = next(kept(self._events), None)
        if e is None:
            raise StopIteration
        return self._recorder.notification(e)

    def stop(self) -> None:
        super().stop()
        self._db.close()


class SierraDBTrackingRecorder(SierraDBRecorder, TrackingRecorder):
    """How far an upstream application was followed is the last record of {application}tracking-UPSTREAM."""

    def tracked(self, tracking: Tracking) -> Record:
        """For a view that keeps its state in SierraDB: `insert` it together with the view's own records."""
        return Record(self._tracking_stream(tracking.application_name), tracking.notification_id, "Tracked")

    def _tracking_stream(self, application_name: str) -> str:
        return f"{self.datastore.partition}tracking-{application_name}"

    def insert_tracking(self, tracking: Tracking) -> None:
        self.insert([self.tracked(tracking)])

    def max_tracking_id(self, application_name: str) -> int | None:
        return self.last_number(self._tracking_stream(application_name))


class SierraDBProcessRecorder(SierraDBTrackingRecorder, SierraDBApplicationRecorder, ProcessRecorder):
    def insert_events(
        self, stored_events: Sequence[StoredEvent], *, tracking: Tracking | None = None, **kwargs: Any
    ) -> Sequence[int] | None:
        tracked = [] if tracking is None else [self.tracked(tracking)]
        return self.insert(self.records(stored_events) + tracked)[: len(stored_events)]

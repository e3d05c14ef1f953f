"""Dynamic consistency boundaries: PERSISTENCE_MODULE=eventsourcing_sierradb.dcb.

The stream {application}decisions holds all events. Its versions are the positions, and an expected version makes one
step of checking a condition and appending.
"""

from collections.abc import Iterator, Sequence
from itertools import islice, takewhile
from typing import Self, TypeVar

from eventsourcing.dcb.api import (
    DCBAppendCondition,
    DCBEvent,
    DCBQuery,
    DCBReadResponse,
    DCBRecorder,
    DCBSequencedEvent,
    DCBSubscription,
)
from eventsourcing.dcb.persistence import DCBInfrastructureFactory
from eventsourcing.persistence import IntegrityError, ProgrammingError

from sierradb import Event, New, WrongVersion

from . import factory
from .recorders import SierraDBTrackingRecorder
from .records import SierraDBDatastore, kept, refuse_unreached, translated


def _matching(events: Iterator[Event], query: DCBQuery | None) -> Iterator[DCBSequencedEvent]:
    items = query.items if query else []
    for e in kept(events):
        if not items or any((not i.types or e.name in i.types) and set(i.tags) <= set(e.metadata) for i in items):
            yield DCBSequencedEvent(DCBEvent(e.name, e.payload, e.metadata), e.version + 1)


class SierraDBReadResponse(DCBReadResponse):
    def __init__(self, events: Sequence[DCBSequencedEvent], head: int | None) -> None:
        self._events, self._head = iter(events), head

    @property
    def head(self) -> int | None:
        return self._head

    def __next__(self) -> DCBSequencedEvent:
        return next(self._events)


class SierraDBDCBRecorder(DCBRecorder):
    def __init__(self, datastore: SierraDBDatastore) -> None:
        self.datastore, self.stream = datastore, f"{datastore.partition}decisions"

    def _head(self) -> int:
        last = self.datastore.db.version(self.stream)
        return 0 if last is None else last + 1

    def _between(self, query: DCBQuery | None, after: int | None, head: int) -> Iterator[DCBSequencedEvent]:
        return _matching(takewhile(lambda e: e.version < head, self.datastore.db.read(self.stream, after or 0)), query)

    def read(
        self, query: DCBQuery | None = None, *, after: int | None = None, limit: int | None = None
    ) -> DCBReadResponse:
        with translated():
            head = self._head()
            events = list(islice(self._between(query, after, head), limit))
        if limit is not None:
            head = events[-1].position if events else 0
        return SierraDBReadResponse(events, head or None)

    def append(self, events: Sequence[DCBEvent], condition: DCBAppendCondition | None = None) -> int:
        if not events:
            raise ProgrammingError("append needs at least one event")
        db, after = self.datastore.db, (condition and condition.after) or 0
        with translated():
            if condition is None:
                return db.append_all([New(self.stream, e.type, e.data, metadata=e.tags) for e in events])[-1] + 1
            while True:
                head = self._head()
                refuse_unreached(self.stream, after, head)
                if next(self._between(condition.fail_if_events_match, after, head), None):
                    raise IntegrityError(condition)
                behind = enumerate(events, head - 1)
                try:
                    db.append_all([New(self.stream, e.type, e.data, None if v < 0 else v, e.tags) for v, e in behind])
                except WrongVersion:
                    after = max(after, head)  # only what others have appended meanwhile is left to check
                else:
                    return head + len(events)

    def subscribe(self, query: DCBQuery | None = None, *, after: int | None = None) -> DCBSubscription[Self]:
        return SierraDBDCBSubscription(self, query, after)


R = TypeVar("R", bound=SierraDBDCBRecorder)


class SierraDBDCBSubscription(DCBSubscription[R]):
    def __init__(self, recorder: R, query: DCBQuery | None = None, after: int | None = None) -> None:
        super().__init__(recorder, query, after)
        self._db = recorder.datastore.connect()
        self._events = _matching(self._db.follow(str(after or 0), stream=recorder.stream), query)

    def __next__(self) -> DCBSequencedEvent:
        with translated():
            e = None if self._has_been_stopped else next(self._events, None)
        if e is None:
            raise StopIteration
        return e

    def stop(self) -> None:
        super().stop()
        self._db.close()


class SierraDBDCBFactory(factory.BaseSierraDBFactory, DCBInfrastructureFactory[SierraDBTrackingRecorder]):
    def dcb_recorder(self) -> DCBRecorder:
        return SierraDBDCBRecorder(self.datastore)

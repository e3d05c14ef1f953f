"""Dynamic consistency boundaries: PERSISTENCE_MODULE=eventsourcing_sierradb.dcb."""

from collections.abc import Iterator, Sequence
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
from eventsourcing.persistence import OperationalError, ProgrammingError

from . import factory
from ._dcb_tagged import TaggedLog
from ._dcb_untagged import UntaggedLog
from .recorders import SierraDBTrackingRecorder
from .records import TAGGED, SierraDBDatastore, translated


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
        self.datastore = datastore
        self._known: TaggedLog | UntaggedLog | None = None

    @property
    def stream(self) -> str:
        """The stream that holds the application's events."""
        with translated():
            return self._log().stream

    def _log(self) -> TaggedLog | UntaggedLog:
        """An application stays with the layout that it has. One without events is looked at again, because an import
        or an older version of this module may still give it some."""
        if self._known is None:
            tagged, untagged = TaggedLog(self.datastore), UntaggedLog(self.datastore)
            used = [log for log in (tagged, untagged) if self.datastore.db.version(log.stream) is not None]
            if len(used) > 1:
                raise OperationalError(
                    f"both {tagged.stream} and {untagged.stream} have events, and no condition sees both: "
                    "stop the programs with an older version of this module, and move the tags as its README describes"
                )
            if not used:
                return tagged
            self._known = used[0]
        return self._known

    def read(
        self, query: DCBQuery | None = None, *, after: int | None = None, limit: int | None = None
    ) -> DCBReadResponse:
        with translated():
            log = self._log()
            if limit is None:
                events, head = log.read(query, after or 0)
                if not events and log is not self._known:
                    head = 0  # the application was empty, and may yet get the other layout, which counts differently
            else:
                events = log.read_first(query, after or 0, limit)
                head = events[-1].position if events else 0
        return SierraDBReadResponse(events, head or None)

    def append(self, events: Sequence[DCBEvent], condition: DCBAppendCondition | None = None) -> int:
        if not events:
            raise ProgrammingError("append needs at least one event")
        with translated():
            return self._log().append(events, condition)

    def subscribe(self, query: DCBQuery | None = None, *, after: int | None = None) -> DCBSubscription[Self]:
        return SierraDBDCBSubscription(self, query, after)


R = TypeVar("R", bound=SierraDBDCBRecorder)


class SierraDBDCBSubscription(DCBSubscription[R]):
    def __init__(self, recorder: R, query: DCBQuery | None = None, after: int | None = None) -> None:
        super().__init__(recorder, query, after)
        self._db = recorder.datastore.connect()
        self._events = self._follow(query, after or 0)

    def _follow(self, query: DCBQuery | None, after: int) -> Iterator[DCBSequencedEvent]:
        """A generator, so that a subscription can be made while the server is down."""
        yield from self._recorder._log().follow(self._db, query, after)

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
        return SierraDBDCBRecorder(self._datastore_for(TAGGED))

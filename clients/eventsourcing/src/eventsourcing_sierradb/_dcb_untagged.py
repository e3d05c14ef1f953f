"""How version 0.1 of this module stored dynamic consistency boundaries. New applications use `TaggedLog`.

The stream {application}decisions holds all events, with their tags as metadata. Its versions are the positions, and an
expected version makes one step of checking a condition and appending.
"""

from collections.abc import Iterator, Sequence
from itertools import islice, takewhile

from eventsourcing.dcb.api import DCBAppendCondition, DCBEvent, DCBQuery, DCBSequencedEvent
from eventsourcing.persistence import IntegrityError

from sierradb import Event, New, SierraDB, WrongVersion

from .records import UNTAGGED, SierraDBDatastore, kept, refuse_unreached


def _matching(events: Iterator[Event], query: DCBQuery | None) -> Iterator[DCBSequencedEvent]:
    items = query.items if query else []
    for e in kept(events):
        listed = isinstance(e.metadata, list) and all(isinstance(tag, str) for tag in e.metadata)
        tags = e.metadata if listed else list(e.tags)  # another program may have written the event
        if not items or any((not i.types or e.name in i.types) and set(i.tags) <= set(tags) for i in items):
            yield DCBSequencedEvent(DCBEvent(e.name, e.payload, tags), e.version + 1)


class UntaggedLog:
    def __init__(self, datastore: SierraDBDatastore) -> None:
        self.datastore, self.stream = datastore, datastore.partition + UNTAGGED

    def _head(self) -> int:
        last = self.datastore.db.version(self.stream)
        return 0 if last is None else last + 1

    def _between(self, query: DCBQuery | None, after: int, head: int) -> Iterator[DCBSequencedEvent]:
        events = takewhile(lambda e: e.version < head, self.datastore.db.read(self.stream, after))
        return _matching(self._whole(events, after, head), query)

    def _whole(self, events: Iterator[Event], after: int, head: int = 0) -> Iterator[Event]:
        """Notices the versions that are missing from `after` on. A loop that never ends has no `head`."""
        gap = f"events of {self.stream} are trimmed"
        for e in events:
            if e.version > after:
                self.datastore.miss(gap)
            after = e.version + 1
            yield e
        if after < head:
            self.datastore.miss(gap)

    def read(self, query: DCBQuery | None, after: int) -> tuple[list[DCBSequencedEvent], int]:
        head = self._head()
        return list(self._between(query, after, head)), head

    def read_first(self, query: DCBQuery | None, after: int, limit: int) -> list[DCBSequencedEvent]:
        return list(islice(self._between(query, after, self._head()), limit))

    def append(self, events: Sequence[DCBEvent], condition: DCBAppendCondition | None) -> int:
        db, after = self.datastore.db, (condition and condition.after) or 0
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

    def follow(self, db: SierraDB, query: DCBQuery | None, after: int) -> Iterator[DCBSequencedEvent]:
        return _matching(self._whole(db.follow(str(after), stream=self.stream), after), query)

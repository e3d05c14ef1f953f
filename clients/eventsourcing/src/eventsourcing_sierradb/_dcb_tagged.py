"""How an application with dynamic consistency boundaries is stored: as events with tags in one stream.

A position is a sequence of the application's partition, counted from 1.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial

from eventsourcing.dcb.api import DCBAppendCondition, DCBEvent, DCBQuery, DCBSequencedEvent
from eventsourcing.persistence import IntegrityError

from sierradb import Event, New, Query, QueryItem, SierraDB, SierraError

from .records import TAGGED, SierraDBDatastore, follow, kept, refuse_unreached

# A transaction that is too large gets the same error as a condition with too many events to check, but every time.
ATTEMPTS = 3


def _sequenced(events: Iterable[Event]) -> Iterator[DCBSequencedEvent]:
    return (DCBSequencedEvent(DCBEvent(e.name, e.payload, list(e.tags)), e.sequence + 1) for e in kept(events))


class TaggedLog:
    def __init__(self, datastore: SierraDBDatastore) -> None:
        self.datastore, self.key, self.stream = datastore, datastore.partition, datastore.partition + TAGGED

    def _query(self, query: DCBQuery | None) -> Query:
        items = [QueryItem(item.types, item.tags) for item in query.items] if query else []
        return Query([] if QueryItem() in items else items, [self.stream])  # an empty item matches every event

    def read(self, query: DCBQuery | None, after: int) -> tuple[list[DCBSequencedEvent], int]:
        find, allows = self.datastore.db.find, self.datastore.allow_deleted
        found = find(self.key, self._query(query), after, allow_deleted=allows, strict=False)  # a tag may be any text
        # The head must not cover an event that was stored since the search, or a condition would pass over it.
        head = found.next_sequence if found.next_sequence > after else min(after, self.datastore.head())
        return list(_sequenced(found.events)), head

    def read_first(self, query: DCBQuery | None, after: int, limit: int) -> list[DCBSequencedEvent]:
        events: list[DCBSequencedEvent] = []
        read = partial(self.datastore.db.read_partition, allow_deleted=self.datastore.allow_deleted)
        while (wanted := limit - len(events)) > 0:
            page = list(read(self.key, after, limit=wanted, query=self._query(query), strict=False))
            events += _sequenced(page)
            if len(page) < wanted:
                break
            after = page[-1].sequence + 1
        return events

    def append(self, events: Sequence[DCBEvent], condition: DCBAppendCondition | None) -> int:
        db, new = self.datastore.db, [New(self.stream, e.type, e.data, tags=e.tags) for e in events]
        if condition is None:
            return db.commit(new, strict=False).sequence + len(new)  # a tag may be any text
        query, after, too_large = self._query(condition.fail_if_events_match), condition.after or 0, 0
        while True:
            try:
                # The library lets a condition be about other events than those that are appended.
                return db.append_unless(self.key, query, new, after, strict=False).sequence + len(new)
            except SierraError as e:
                too_large += e.code == "TOOLARGE"
                if e.code == "MATCHED" and query.items:
                    raise IntegrityError(condition) from e
                if e.code == "WRONGPOS":
                    refuse_unreached(self.stream, after, self.datastore.head())
                if e.code not in ("MATCHED", "TOOLARGE") or too_large == ATTEMPTS:
                    raise
            # The server had too many events to check, or it matched one that may be erased: read in its place.
            head = self.datastore.head()
            if self.read_first(condition.fail_if_events_match, after, 1):
                raise IntegrityError(condition)
            after = head

    def follow(self, db: SierraDB, query: DCBQuery | None, after: int) -> Iterator[DCBSequencedEvent]:
        allows = self.datastore.allow_deleted
        return _sequenced(follow(db, self.key, after, query=self._query(query), allow_deleted=allows, strict=False))

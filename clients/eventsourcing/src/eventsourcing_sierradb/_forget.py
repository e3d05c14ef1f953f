"""Forgets aggregates, whose events and snapshots are in two streams."""

from contextlib import suppress
from typing import Any
from uuid import UUID

from eventsourcing.application import AggregateNotFoundError, Application

from sierradb import FORGOTTEN, Deletion, Duration, WrongVersion

from .recorders import SierraDBAggregateRecorder
from .records import translated

_STREAM_MAX = 255  # bytes of a stream id


def forget(application: Application[Any], *originator_ids: UUID | str, timeout: Duration | None = None) -> Deletion:
    """Erases the events and the snapshots of some aggregates, and waits until they have left all nodes and the archive.
    The aggregates then count as not found, and their ids can't be used again. If one of them never existed, none is
    forgotten. Repeat a call that has not succeeded, such as one that has ended after `timeout`."""
    recorder = getattr(application, "recorder", None)
    if not isinstance(recorder, SierraDBAggregateRecorder):
        raise TypeError("forget takes an Application with aggregates and PERSISTENCE_MODULE=eventsourcing_sierradb")
    db, partition = recorder.datastore.db, recorder.datastore.partition
    events = [f"{recorder.prefix}{id}" for id in originator_ids]
    snapshots = [f"{partition}snapshots-{id}" for id in originator_ids]
    with translated():
        for id, stream in zip(originator_ids, events, strict=True):
            if db.version(stream, strict=False) is None and not db.first_version(stream):
                raise AggregateNotFoundError(id)
        snapshots = [stream for stream in snapshots if len(stream.encode()) <= _STREAM_MAX]
        for stream in snapshots:
            with suppress(WrongVersion):  # the notice also keeps out a first snapshot that is under way
                db.append(stream, FORGOTTEN, expected="empty", strict=False)
        try:
            return db.forget_all([*events, *snapshots], timeout=timeout)
        finally:
            _evict(application, originator_ids)


def _evict(application: Application[Any], originator_ids: tuple[UUID | str, ...]) -> None:
    cache = application.repository.cache
    if cache is None:
        return
    for id in originator_ids:
        with suppress(KeyError):
            cache.get(id, evict=True)

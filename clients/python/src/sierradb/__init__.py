"""Events in SierraDB: append, read, follow."""

import threading
import time as _time
import uuid
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, closing, nullcontext
from datetime import timedelta
from functools import cached_property, partial
from typing import Any, Self, overload

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from . import (
    _addresses,
    _aggregate,
    _cluster,
    _core,
    _decide,
    _decide_stream,
    _follow,
    _forget,
    _forget_stream,
    _groups,
    _model,
    _move,
    _retention,
    _snapshot,
    _sockets,
    _worker,
)
from ._aggregate import Aggregate, Loaded
from ._cache import Cache
from ._callbacks import refuse_deferred, refuse_unfinished
from ._cases import IGNORE, Case, Evolver, Worker, batched, ignore, ignore_others, on, projection, queued
from ._cause import cause_of
from ._checkpoints import CHECKPOINT_TABLE_SQL, Checkpoint
from ._cluster import Cluster, ClusterBucket, ClusterMove, ClusterNode, ClusterReplica
from ._codec import Codec
from ._connections import Connections, Greet, WorkerConnections, finish
from ._core import LATEST, START, Asking, CertificateRefused, Commands, Result
from ._decide import Decider, Found, Returned
from ._event_types import EventType, Forgotten, Typed
from ._events import (
    OMITTED,
    Appended,
    Closed,
    Duration,
    Event,
    Expected,
    IncompleteHistory,
    Key,
    Matched,
    New,
    SierraError,
    Stream,
    Time,
    Unknown,
    Unreadable,
    WrongVersion,
    fixed,
    listed,
)
from ._forget import ERASED, FORGOTTEN, Deletion, Erased, Trimmed
from ._groups import DUE, Group, GroupConsumer, GroupState, Job, JobState, PendingEvent
from ._id_from import id_from
from ._leaders import Leaders
from ._lineage import Correlating, TraceContext, Tracing
from ._move import MovePreview
from ._once import Handled, View
from ._outcome import Later, Park
from ._pages import Page
from ._positions import reached, refilter, since
from ._projection import Apply, ApplyBatch, Projection, query_of
from ._query import Query, QueryItem, narrowing
from ._queue import StatementQueue
from ._read_model import ReadModel
from ._retention import Policy, PolicyEffect
from ._runtime import Threads
from ._selection import select
from ._spans import CallTracing, TracedCall
from ._state import State
from ._strict import check_flag, refuse_unsafe

__all__ = [
    "CHECKPOINT_TABLE_SQL",
    "DUE",
    "ERASED",
    "FORGOTTEN",
    "IGNORE",
    "LATEST",
    "START",
    "Aggregate",
    "Appended",
    "Cache",
    "CallTracing",
    "Case",
    "CertificateRefused",
    "Closed",
    "Cluster",
    "ClusterBucket",
    "ClusterMove",
    "ClusterNode",
    "ClusterReplica",
    "Codec",
    "Deletion",
    "Duration",
    "Erased",
    "Event",
    "EventType",
    "Evolver",
    "Expected",
    "Forgotten",
    "Found",
    "Group",
    "GroupConsumer",
    "GroupState",
    "Handled",
    "IncompleteHistory",
    "Job",
    "JobState",
    "Later",
    "Loaded",
    "Matched",
    "MovePreview",
    "New",
    "Once",
    "Page",
    "Park",
    "PendingEvent",
    "Policy",
    "PolicyEffect",
    "Query",
    "QueryItem",
    "ReadModel",
    "SierraDB",
    "SierraError",
    "StatementQueue",
    "Stream",
    "Time",
    "TraceContext",
    "TracedCall",
    "Tracing",
    "Trimmed",
    "Typed",
    "Unknown",
    "Unreadable",
    "Worker",
    "WrongVersion",
    "batched",
    "id_from",
    "ignore",
    "ignore_others",
    "on",
    "projection",
    "queued",
    "reached",
    "refilter",
    "since",
]

# help() and tracebacks then name each class as programs import it, and not by its private module.
for _name in __all__:
    if isinstance(_exported := globals().get(_name), type):
        _exported.__module__ = __name__


class Once(View[Handled, Handled | None, Returned]):
    """One transaction, which is stored once however often its cause is handled. Its events get their ids from the cause
    and the step, and `$causationId`, `$correlationId` and the trace context in their metadata. Get it from
    `SierraDB.once`.

    Ids are unique only within a partition, so each repeat must write to the same one: derive the id of a new stream
    from the cause."""


class SierraDB:
    """A client for any number of threads. `sierradb.asyncio` has the same with await. Of a cluster, `url` names all
    nodes: `db1:9090, db2:9090, db3:9090`. If one does not answer, the next is asked. What can pass is tried again for
    `patience`, but for 2 seconds at most until a server has answered. `user`, `password` and `tls` win over the URL,
    `tls_ca` is the file of an authority to trust, and `name` is what CLIENT LIST shows. A password without a name logs
    in as the user "default".

    The client refuses calls that are valid but probably mistakes, such as a prefix that ends with a wildcard.
    `strict=False` switches these checks off for one call. The client's own `strict=True` has no effect.

    The text of an error from a codec, a handler or its SQL may quote an event, so logs and spans have only its type and
    its frames. `log_error_texts` adds these texts, but never to the reasons that a group stores.

    `correlation_tag` gives the events of `once` the tag `$correlation:<id>`, by which the console finds all effects of
    a request. `tracing` runs each handler in a span, and writes the current span into the events of `once`: see
    `sierradb.otel`.

    The tag of `correlation_tag` takes an entry in the index, and leaves room for 31 others. Readers get it, too, so let
    them test for single tags, and not compare the whole list.

    `route_reads=False` sends all reads to the usual node, also those of the buckets that it lacks.

    By default, a busy client reads a stream of such a bucket at the bucket's leader. If that leader is unreachable, or
    silent for half a second, the read goes to the usual node. The client looks for the leader at the addresses in its
    URL. It also tries the addresses that the nodes report, if TLS verifies them, or if it has reached its usual node at
    the reported address, so that no tunnel or proxy is in between. A server gets the password only after it has shown
    the id of the expected node. If no address works, the usual node serves all reads, and the client logs no warning.

    A call is retried after a lost connection, and after BUSY, UNAVAILABLE, NOTLEADER, TIMEOUT and DBOPFAILED. The
    client gives a connection up if its node neither sends nor takes a byte for 15 seconds. With several addresses, a
    lower `patience` shortens that time.

    Each thread has a connection of its own. Additional connections are closed after 10 to 20 idle seconds.

    With `?spread=true` at the end of `url`, the client tries the nodes in a random order. That order is the same for
    all clients of the process, and of the processes that it forks afterwards."""

    def __init__(
        self,
        url: str = "redis://localhost:9090",
        *,
        strict: bool = True,
        patience: Duration = 30,
        user: str | None = None,
        password: str | None = None,
        tls: bool = False,
        tls_ca: _addresses.File | None = None,
        name: str | None = None,
        correlation_tag: bool = False,
        tracing: Tracing | None = None,
        log_error_texts: bool = False,
        route_reads: bool = True,
    ) -> None:
        refuse_unsafe("strict", strict, True, "every client is strict, so pass it to the calls that need it")
        self._correlating = Correlating(correlation_tag, tracing)
        self._urls = _addresses.nodes(url, user, password, tls, tls_ca, name)
        self._commands = Commands(patience, len(self._urls), tracing, self._urls[0], log_error_texts)
        self._commands.take_options(url)
        self._usual, hasty, self._waiting = self._commands.options()
        self._shared, self._hasty = self._open(self._usual), self._open(hasty)
        self._commands.shared = self._shared, self._hasty
        if check_flag("route_reads", route_reads):
            self._commands.leaders = Leaders(self._commands, self._urls, self._opener, Threads())
        self._following: set[Connections] = set()
        self._closed = threading.Event()

    def append(
        self,
        stream: str,
        name: str,
        data: Any = None,
        *,
        expected: Expected = "any",
        metadata: Any = None,
        id: str | None = None,
        time: Time | None = None,
        due: Time | None = None,
        tags: Sequence[str] = (),
        partition_key: Key = None,
        strict: bool | None = None,
    ) -> int:
        """Appends an event and returns its version. Bytes are stored as they are, all else as JSON."""
        new = New(stream, name, data, expected, metadata, id, time, due=due, tags=tags, partition_key=partition_key)
        with self._commands.spans.around("append", stream):
            version: int = next(self._drive(self._commands.append(fixed(new), strict)))
        return version

    def append_all(self, events: Sequence[New], *, strict: bool | None = None) -> list[int]:
        """Appends all events or none, and returns their versions. The streams have to live
        together: `order-{9}` and `invoice-{9}` do."""
        events = listed(events)
        with self._commands.spans.around("append", events[0].stream):
            appended: Appended = next(self._drive(self._commands.commit(events, strict=strict)))
        return appended.versions

    def commit(self, events: Sequence[New], *, strict: bool | None = None) -> Appended:
        """The same as `append_all`, but says where the events stand."""
        events = listed(events)
        with self._commands.spans.around("append", events[0].stream):
            appended: Appended = next(self._drive(self._commands.commit(events, "WITHPOSITION", strict=strict)))
        return appended

    def once(self, cause: Job | str | uuid.UUID, step: str = "", *, strict: bool | None = None) -> Once:
        """A view for one transaction that is stored once, however often its cause is handled. The cause is the job of a
        handler, or the UUID of a request. Each further transaction of a cause needs a `step` of its own. Make one view
        for each request, and call its `step` for further ones: a second view can't be told from a repeat. With
        `strict=False`, a handler may pass the id of its job as that of a request."""
        known = cause_of(self._commands.strictness, cause, strict)
        return Once(self._commands, self._correlating, self._result, known, step)

    def find(
        self,
        key: str,
        query: Query,
        start: int = 0,
        *,
        last: int | None = None,
        allow_deleted: bool = True,
        strict: bool | None = None,
    ) -> Found:
        """The events that match a query in the partition of `key`, from the sequence `start` on. The key is in braces,
        such as "{school}", or a UUID. Other keys share the partition: a prefix in the query excludes their streams.
        `last` limits the result to so many of the last events, oldest first, and the earlier ones are not read. With
        `allow_deleted=False`, trimmed events raise `IncompleteHistory`, as in `decide`."""
        steps = _decide.find(self._commands, key, query, start, last, allow_deleted, strict)
        found: Found = next(self._drive(steps))
        return found

    def append_unless(
        self, key: str, query: Query, events: Sequence[New], start: int = 0, *, strict: bool | None = None
    ) -> Appended:
        """`commit` with a condition: raises `Matched` if `find(key, query, start)` would find an event. The condition
        sees no other partition than that of `key`, and each stream id must contain that key.

        The server checks that the condition can see its own rule: the key is in braces, the query has prefixes with
        that key, and one of the events matches the query. `strict=False` switches that check off, for a rule
        that is about other events, such as "ship unless cancelled"."""
        events = listed(events)
        with self._commands.spans.around("append", events[0].stream):
            appended: Appended = next(
                self._drive(_decide.append_unless(self._commands, key, query, events, start, strict))
            )
        return appended

    @overload
    def decide(
        self,
        key: str,
        query: Query,
        decider: Decider[list[Event]],
        *,
        last: int | None = None,
        allow_deleted: bool = False,
        strict: bool | None = None,
    ) -> Appended | None: ...

    @overload
    def decide(
        self,
        key: str,
        query: Query,
        decider: Decider[State],
        *,
        cache: Cache[State],
        allow_deleted: bool = False,
        strict: bool | None = None,
    ) -> Appended | None: ...

    def decide(
        self,
        key: str,
        query: Query,
        decider: Decider[Any],
        *,
        last: int | None = None,
        cache: Cache[Any] | None = None,
        allow_deleted: bool = False,
        strict: bool | None = None,
    ) -> Appended | None:
        """Calls `decider` with the events that `find` returns, and appends those that it returns, unless another
        matching event was stored meanwhile. In that case `decider` is called again after a new search, so it should
        have no side effects. If it returns no events, the result is None. If other writers win for `patience` seconds,
        `Matched` is raised. A lost reply never makes a decision count twice: its events are sent again with the same
        ids. `strict` is that of `append_unless`, and `last` that of `find`. With a `cache`, only new events are read,
        and `decider` gets the state of the cache, which it must not change.

        It raises `IncompleteHistory` if a trimmed event of the key and the prefixes may have matched, unless
        `allow_deleted`. Erased events don't count.

        A trimmed event counts only if it could change the result. With `last`, it must lie after the oldest event
        found, unless there are fewer than that many. With a cache, it must lie after the cache's last event.

        The call is refused if none of the new events is in a stream with a prefix of the query, or if an operator has
        accepted a loss of events in the partition. For these cases, call `find` and `append_unless` yourself. After a
        loss, start the search at the sequence that the error READERR names."""
        _decide.check_cache(cache, last)
        deciding = _decide.decide(self._commands, key, query, last, cache, allow_deleted, strict)
        with self._commands.spans.around("decide", key):
            return self._result(deciding, decider, cache)

    def read(
        self,
        stream: str,
        start: int | None = None,
        *,
        stop: int | None = None,
        limit: int | None = None,
        backwards: bool = False,
        partition_key: Key = None,
        strict: bool | None = None,
    ) -> Iterator[Event]:
        """The events of a stream, from a version on or back from it, up to but not including `stop`."""
        return self._drive(self._commands.read(stream, start, backwards, stop, limit, partition_key, strict))

    @overload
    def decide_stream(
        self,
        stream: str,
        decider: Decider[list[Event]],
        *,
        partition_key: Key = None,
        allow_deleted: bool = False,
        strict: bool | None = None,
    ) -> Appended | None: ...

    @overload
    def decide_stream(
        self,
        stream: str,
        decider: Decider[State],
        *,
        aggregate: Aggregate[State],
        partition_key: Key = None,
        strict: bool | None = None,
    ) -> Appended | None: ...

    def decide_stream(
        self,
        stream: str,
        decider: Decider[Any],
        *,
        aggregate: Aggregate[Any] | None = None,
        partition_key: Key = None,
        allow_deleted: bool = False,
        strict: bool | None = None,
    ) -> Appended | None:
        """`decide` for the events of one stream, whose version is the condition. At least one new event must be of that
        stream, and has no `expected` of its own; an event of another stream needs one. If other writers win for
        `patience`, `WrongVersion` is raised. With an `aggregate`, `decider` gets the state that `load` would return.

        It raises `IncompleteHistory` if events of the stream are trimmed or erased, unless the aggregate or, without
        one, the call has `allow_deleted`."""
        deciding = _decide_stream.decide_stream(self._commands, stream, aggregate, partition_key, allow_deleted, strict)
        with self._commands.spans.around("decide", stream):
            return self._result(deciding, decider)

    def load(
        self, stream: str, aggregate: Aggregate[State], *, partition_key: Key = None, strict: bool | None = None
    ) -> Loaded[State]:
        """The state of a stream, from its last snapshot on. It raises `IncompleteHistory` if events that it needs are
        trimmed or erased."""
        with self._commands.spans.around("load", stream):
            return self._result(_aggregate.load(self._commands, stream, aggregate, partition_key, strict))

    def read_partition(
        self,
        partition: int | str,
        start: int = 0,
        stop: int | None = None,
        *,
        limit: int | None = None,
        prefix: str = "",
        events: Iterable[str] | None = None,
        query: Query | None = None,
        allow_deleted: bool = True,
        strict: bool | None = None,
    ) -> Iterator[Event]:
        """The events of a partition with sequences from `start` up to, but not including, `stop`. `allow_deleted` is
        that of `follow`."""
        only = narrowing(self._commands.strictness, partition, prefix, events, query, strict)
        return self._drive(_follow.read_partition(self._commands, partition, start, stop, limit, only, allow_deleted))

    def sequence(self, partition: int | str) -> int | None:
        """The sequence of the last event of a partition, None if it is empty."""
        last: int | None = next(self._drive(self._commands.sequence(partition)))
        return last

    def get(self, id: str) -> Event | None:
        """The event with an id, None if there is none."""
        event: Event | None = next(self._drive(self._commands.get(id)))
        return event

    def version(self, stream: str, *, partition_key: Key = None, strict: bool | None = None) -> int | None:
        """The version of the last event of a stream, None if it is empty."""
        last: int | None = next(self._drive(self._commands.version(stream, partition_key, strict)))
        return last

    def streams(self, prefix: str = "") -> Iterator[Stream]:
        """The streams whose ids begin with a prefix, in order."""
        return self._drive(self._commands.streams(prefix))

    def follow(
        self,
        position: str | None = None,
        *,
        stream: str | None = None,
        streams: Iterable[str | Stream] | None = None,
        partition_key: Key = None,
        partition: int | str | None = None,
        until_end: bool = False,
        prefix: str = "",
        events: Iterable[str] | None = None,
        query: Query | None = None,
        on_passed: Callable[[str], object] | None = None,
        on_lost: Callable[[dict[int, int]], object] | None = None,
        allow_deleted: bool = True,
        strict: bool | None = None,
    ) -> Iterator[Event]:
        """Every event behind a position, then each new one, until `close`: of the whole store, a `stream`, several
        `streams` or a `partition`. With `until_end` the loop ends when there are no more. With `prefix` and `events`,
        or a `query`, the server passes over other events, and `on_passed` gets the position if that has moved without
        an event.

        Without `until_end`, the loop reconnects after any outage. Only a permanent error makes it raise, such as
        READERR for corrupt data.

        With `on_lost`, the loop goes on from a position whose events a restore or a recovery has removed. The callback
        gets the first lost sequence of each affected partition, and must discard what the program has from there on.
        If the program ends before it has stored a later position, the callback runs again at its next start.

        With `allow_deleted=False`, a loop over the store or a partition raises `IncompleteHistory` in place of passing
        over trimmed events of its prefixes. Erased events don't count.

        An event that was appended after the reply to another one, or after reading it, comes
        after that one, whatever their streams.

        The user needs the right to read the streams or the prefix. With `streams`, the client sends each id as a
        prefix, so order-1 and order-2 need a right such as `read=order-*`, and more than 64 streams need `read=*`. A
        slow loop delays no other client, because it reads only a little ahead. The server reports its lag."""
        refuse_deferred("on_passed", on_passed)
        refuse_deferred("on_lost", on_lost)
        only = narrowing(self._commands.strictness, partition, prefix, events, query, strict)
        what = select(stream, streams, partition_key, partition, only)
        steps = _follow.pages(
            self._commands, position, what, until_end, on_lost, singly=True, strict=strict, allow_deleted=allow_deleted
        )
        return self._follow(steps, until_end, on_passed)

    def pages(
        self,
        position: str | None = None,
        *,
        stream: str | None = None,
        streams: Iterable[str | Stream] | None = None,
        partition_key: Key = None,
        partition: int | str | None = None,
        until_end: bool = False,
        prefix: str = "",
        events: Iterable[str] | None = None,
        query: Query | None = None,
        on_lost: Callable[[dict[int, int]], object] | None = None,
        allow_deleted: bool = True,
        strict: bool | None = None,
    ) -> Iterator[Page]:
        """`follow` in pages of up to 1,000 events, each page with one position: the fast way to rebuild a read model.
        A page without events takes the place of `on_passed`. With `strict=False`, the events have no positions of
        their own, which is faster.

        A page may end inside a transaction. A loop that starts at the end of the store yields no page until the
        position moves."""
        only = narrowing(self._commands.strictness, partition, prefix, events, query, strict)
        what = select(stream, streams, partition_key, partition, only)
        refuse_deferred("on_lost", on_lost)
        steps = _follow.pages(
            self._commands, position, what, until_end, on_lost, singly=False, strict=strict, allow_deleted=allow_deleted
        )
        return self._pages(steps, until_end)

    def read_model(
        self,
        name: str,
        connect: Callable[[], Any],
        apply: Apply | None = None,
        *,
        apply_batch: ApplyBatch | None = None,
        on_forgotten: Apply | None = None,
        prefix: str = "",
        events: Iterable[str] | None = None,
        query: Query | None = None,
        erased: bool = False,
        allow_deleted: bool = False,
        idle_timeout: Duration = 10,
        exhaustive: bool = True,
        create_table: bool = False,
        strict: bool | None = None,
    ) -> ReadModel:
        """Defines a read model in an SQL database, which also gets its checkpoint. A new name begins at the first
        event. `connect()` returns a new connection, or a context manager that lends one, as `pool.connection` does.
        It may also be a `sessionmaker` of SQLAlchemy.

        `apply(connection, event)` or `apply_batch(connection, events)` runs in a transaction, which it must neither
        commit nor roll back. `**projection(...)` gives these arguments from cases by event type, and
        `**queued(projection(...))` saves the round trip of each statement.
        `on_forgotten(connection, event)` gets the notice of `forget` for each stream with the model's prefixes. A model
        without cases must give it, or `IGNORE`.
        Erased events are left out without `erased`, and snapshots unless a prefix begins with "snapshot-".
        PostgreSQL ends a transaction that is idle for `idle_timeout`, as that of a frozen instance is.

        The model stops with `IncompleteHistory` if events of its prefixes were trimmed before it has read them, unless
        `allow_deleted`. A migration must create its table of checkpoints: see `CHECKPOINT_TABLE_SQL`.

        `exhaustive=True` and `create_table=False` have no effect.

        The filter must leave room for one more item within the server's limits, because the runner adds one for the
        notice of `forget`."""
        refuse_unsafe("exhaustive", exhaustive, True, "add the case ignore_others() to the projection")
        refuse_unsafe("create_table", create_table, False, "let a migration run CHECKPOINT_TABLE_SQL")
        query = query_of(self._commands.strictness, prefix, events, query, strict)
        projection = Projection(query, apply, apply_batch, on_forgotten, erased, allow_deleted, strict, awaits=False)
        checkpoint = Checkpoint(name, connect, idle_timeout, awaits=False)
        return ReadModel(_model.Model(self._for_models, checkpoint, projection))

    def wait_for_cluster(self, patience: Duration) -> None:
        """Waits until a node answers and has opened its database. After `patience`, it raises the last error.
        A program that may start before its cluster calls it first, because other calls give up after 2 seconds."""
        next(self._drive(self._commands.wait_for_cluster(patience)))

    def end(self) -> str:
        """The position behind all events that are there. `follow` gets from it what is appended from now on."""
        position: str = next(self._drive(self._commands.end()))
        return position

    def first_version(self, stream: str, *, partition_key: Key = None) -> int:
        """The first version of a stream that was not trimmed: that of its next event if all were."""
        return self._result(_forget.first_version(self._commands, stream, partition_key=partition_key))

    def trim(
        self,
        stream: str,
        *,
        keep: int | None = None,
        before: int | None = None,
        partition_key: Key = None,
        erase: bool = False,
    ) -> Trimmed:
        """Deletes the events of a stream but for the last `keep`, or those `before` a version. Versions go on. With
        `erase`, no restore undoes that, even for the events that were trimmed before, and the stream loses all its
        snapshots."""
        return self._result(
            _forget.trim(self._commands, stream, keep=keep, before=before, partition_key=partition_key, erase=erase)
        )

    def erase(self, id: str) -> Erased:
        """Deletes the content of an event, and all snapshots of its stream. Readers get an event with the name `ERASED`
        in its place."""
        return self._result(_forget.erase(self._commands, id))

    def forget(self, stream: str, *, partition_key: Key = None, timeout: Duration | None = None) -> Deletion:
        """Appends the notice `FORGOTTEN` for read models, erases the stream's earlier events and its snapshots, and
        waits until they have left all nodes and the archive. After `timeout`, that wait ends with TIMEOUT. Repeat a
        call that has not succeeded."""
        return self._result(_forget_stream.forget(self._commands, [stream], partition_key, timeout))

    def forget_all(self, streams: Iterable[str | Stream], *, timeout: Duration | None = None) -> Deletion:
        """`forget` for several streams, with one proof for all. A proof takes seconds, and rewrites files. If one of
        the streams does not exist, none is forgotten. Give a stream with a partition key as `streams` returns it."""
        return self._result(_forget_stream.forget(self._commands, streams, None, timeout))

    def begin_forget(self, stream: str, *, partition_key: Key = None) -> str:
        """`forget` without its wait, which lasts for as long as a node is down. No read gives the events once the call
        has returned. Its result is a position for `is_forgotten`."""
        return self._result(_forget_stream.begin_forget(self._commands, [(stream, partition_key)]))

    def is_forgotten(self, position: str) -> bool:
        """Whether what `begin_forget` has erased has left all nodes and the archive. If not, the nodes begin that at
        once, so ask again in a few seconds."""
        return self._result(_forget_stream.is_forgotten(self._commands, position))

    def erase_snapshots(self, stream: str, *, partition_key: Key = None) -> Trimmed:
        """Erases the snapshots of a stream, if it has any, and keeps its events. That is for snapshots with a wrong
        state: an erasure of events takes the snapshots by itself. It first appends an empty event to the snapshots, so
        that a decision that is under way can't store that state again. The count includes that event."""
        return self._result(_snapshot.erase_snapshots(self._commands, stream, partition_key=partition_key))

    def deleted(self, position: str, *, now: bool = False, backup: bool = False, erased: bool = False) -> Deletion:
        """Whether the deletions up to a position have left the files. With `now`, the nodes begin that at once. With
        `erased`, they also remove the erasures from the archive. With `backup`, they remove all deletions from it, and
        no restore can undo any of them. The position of a deletion is about its bucket only: `end` gives one for all
        buckets."""
        return self._result(_forget.deleted(self._commands, position, now=now, backup=backup, erased=erased))

    def await_deleted(self, position: str, *, backup: bool = False, erased: bool = False) -> Deletion:
        """Has the nodes remove the deletions up to a position from their files at once, and waits until they have, or
        until `close`. With `erased` or `backup`, it also waits for the archive: see `deleted`."""
        return self._result(_forget.await_deleted(self._commands, position, backup=backup, erased=erased))

    def keep(
        self,
        prefix: str | None = None,
        *,
        stream: str | None = None,
        all_streams: bool = False,
        max_age: Duration | None = OMITTED,
        max_length: int | None = OMITTED,
        force: bool = False,
        strict: bool | None = None,
    ) -> None:
        """Sets the retention policy of the streams whose ids begin with a prefix, of one `stream`, or of `all_streams`.
        It replaces both limits, and without limits it removes that policy. All policies that match a stream apply, so
        without `force` the server refuses a new policy that overrules another one or is overruled. It also refuses one
        that cancels the timeouts of a group, lacks a limit of the policy that it replaces, or whose prefix is the id of
        a stream."""
        steps = _retention.keep(self._commands, prefix, stream, all_streams, max_age, max_length, force, strict)
        next(self._drive(steps))

    def dry_run(
        self,
        prefix: str | None = None,
        *,
        stream: str | None = None,
        all_streams: bool = False,
        max_age: timedelta | None = None,
        max_length: int | None = None,
    ) -> PolicyEffect:
        """Counts what `keep` would delete, and changes nothing."""
        effect: PolicyEffect = next(
            self._drive(_retention.dry_run(self._commands, prefix, stream, all_streams, max_age, max_length))
        )
        return effect

    def policies(self) -> list[Policy]:
        """The retention policies."""
        policies: list[Policy] = next(self._drive(_retention.policies(self._commands)))
        return policies

    def create_group(
        self,
        group: str,
        *,
        prefix: str = "",
        events: Iterable[str] | None = None,
        query: Query | None = None,
        start: str | None = None,
        after: _groups.After = OMITTED,
        force: bool = False,
        timeout: Duration = 30,
        tries: int = 5,
        on_park: _groups.OnPark | None = None,
        strict: bool | None = None,
    ) -> None:
        """Makes a group that wants the events behind the position `start`, unless it exists with the same settings. A
        new group needs `start`: `LATEST` skips the stored events, and `START` delivers them all.

        A `query` takes the place of `prefix` and `events`. With `after`, the group delivers each event only that long
        after it was stored, which makes timeouts. A worker may be silent about its events for `timeout` seconds. After
        `tries` an event is parked. `force` creates the group even if a retention policy deletes its events before
        `after` has passed. A parked event holds back the later events of its stream, unless `on_park` is "overtake".

        With `after=DUE`, the group delivers each event at its `due` time, and one without such a time at once."""
        self._result(
            _groups.create_group(
                self._commands,
                group,
                prefix=prefix,
                events=events,
                query=query,
                start=start,
                after=after,
                force=force,
                timeout=timeout,
                tries=tries,
                on_park=on_park,
                strict=strict,
            )
        )

    def update_group(
        self,
        group: str,
        *,
        prefix: str | None = None,
        events: Iterable[str] | None = None,
        query: Query | None = None,
        after: timedelta | None = None,
        force: bool = False,
        timeout: Duration | None = None,
        tries: int | None = None,
        on_park: _groups.OnPark | None = None,
        strict: bool | None = None,
    ) -> None:
        """Changes settings of a group, which keeps its progress. `events`, or the items of `query`, replace all names
        and tags of its filter, and select all events that are stored after the call has returned. `Query()` selects
        every event of the group's streams. If the group selects by tag, names alone fail with INVALIDARG: pass a query
        that repeats the tags. `prefix`, or the prefixes of a query that has some, replace all prefixes, and an empty
        one selects all streams. A change that drops names or prefixes is refused, unless `strict` is False. If it
        drops unfinished jobs, it also needs `force`.

        `after` applies to the events that the group has not read yet, and `timedelta(0)` removes the delay."""
        self._result(
            _groups.update_group(
                self._commands,
                group,
                prefix=prefix,
                events=events,
                query=query,
                after=after,
                force=force,
                timeout=timeout,
                tries=tries,
                on_park=on_park,
                strict=strict,
            )
        )

    def pause_group(self, group: str, *, until: Time | timedelta | None = None) -> None:
        """Stops the deliveries of a group until `resume_group`, or `until` a time, or for a timedelta. Workers may
        finish the jobs that they have. Of two pauses, the one with the later end holds."""
        self._result(_groups.pause_group(self._commands, group, until))

    def resume_group(self, group: str) -> None:
        """Ends the pause of a group, if it has one."""
        self._result(_groups.resume_group(self._commands, group))

    def move_group(
        self, group: str, start: str, *, again: str | None = None, discard: bool = False, dry_run: bool = False
    ) -> MovePreview | None:
        """Lets a running group go on from `start`: a position, `START`, `LATEST`, or `since(time)` for the jobs that
        became due at that time or later. Later events come again, and unfinished earlier ones are given up. Running
        handlers go on, so pause the group first to avoid an overlap.

        `again` names a run: the repeated jobs get that `run` and another `idempotency_key`, so that `once` stores their
        events anew. Such a move gives up no job. `discard` gives up the parked events, which otherwise stay. With
        `dry_run`, the call only counts. It raises `Unknown` if the group may have moved, and does not repeat the
        move."""
        return self._result(_move.move_group(self._commands, group, start, again, discard, dry_run))

    def job_state(self, group: str, id: str | uuid.UUID) -> JobState:
        """What a group has done with the event that has an id. It raises NOTFOUND if there is no such event."""
        return self._result(_groups.job_state(self._commands, group, id))

    def groups(self) -> list[Group]:
        """The groups that the user may use."""
        return self._result(_groups.groups(self._commands))

    def group_state(self, group: str) -> GroupState:
        """How far a group is."""
        return self._result(_groups.group_state(self._commands, group))

    def replay_all(self, group: str) -> int:
        """Has all parked events of a group handed out again, and returns how many they are."""
        return self._result(_groups.replay_all(self._commands, group))

    def work(
        self,
        group: str,
        handle: Callable[[Job], object],
        *,
        name: str | None = None,
        concurrency: int = 1,
        count: int | None = None,
        delay: Duration | None = None,
        max_lease: Duration = 600,
        until_end: bool = False,
        ids_of: str | None = None,
        strict: bool | None = None,
    ) -> None:
        """Calls `handle` with events of a group until `close`: those of a stream in order, and each at least once. If
        it raises an exception, the event comes again after 1, 10, 100 and then 600 seconds; or after `delay` seconds,
        which double with each try up to 64 times as many. A returned exception counts as raised. `name` is what EGROUP
        STATE shows. See also `Later`, `Park` and `once`.

        Up to `concurrency` handlers run at once, at most 1,000, and one for each stream. With 1 they run in the
        caller's thread or task, and otherwise in others, which get a copy of its context variables. An error that ends
        the worker is raised once the running handlers have returned.

        The worker takes what its handlers do in a tenth of a second, but at most `count` events in one read. It
        releases those that have waited for a second. It keeps an event while `handle` takes up to `max_lease` seconds,
        so a handler that takes long should look at `job.lease_lost`.

        Unless `strict` is False, a try also fails if `handle` returns events or False, or if one of its calls of `once`
        has failed in another thread or task.

        With `until_end`, the loop ends when all events of the group are done or parked, also those that are delayed or
        not yet due. `close`, and an outage that outlasts the patience, then make it raise. `ids_of` names the group
        that this one replaces: `once` derives its ids from that name, and so knows what that group has done.

        The worker renews its leases about once a second. If it has lost one, it starts no further event of that stream,
        but still sends the result of a running handler to the group. One read takes at most 100 events for each handler
        that may run at once, and 1,000 in all. An event that the worker can't decode is a failed try. The wait of
        `Later` lasts at least 100 milliseconds, and does not count as lag.

        An event that may have crashed a worker, or has its last try, runs alone: the worker first releases its other
        events, and waits for the running handlers. A stopped worker ends within a second after its handlers have
        returned. If its node does not answer, that can take up to about 45 seconds with the default timeouts."""
        open_own = partial(self._open, self._waiting)
        host = _worker.Host(self._commands, self._correlating.tracing, Threads(), self._ask, open_own)
        worker = _worker.Worker(
            host, group, handle, name, concurrency, count, delay, max_lease, until_end, ids_of, strict
        )
        finish(worker.run())

    def group_position(self, group: str) -> str:
        """A position up to which a group has done or parked all events. Another group or `follow` with the same filter
        can begin there, and one with another filter after `refilter`."""
        at: str = next(self._drive(_groups.position(self._commands, group)))
        return at

    def group_consumers(self, group: str) -> list[GroupConsumer]:
        """The workers that hold events of a group, or have asked for some in the last 30 seconds."""
        consumers: list[GroupConsumer] = next(self._drive(_groups.consumers(self._commands, group)))
        return consumers

    def pending(self, group: str) -> Iterator[PendingEvent]:
        """The events that a group waits for. In a busy group, some may be skipped or repeated."""
        return self._drive(_groups.pending(self._commands, group))

    def retry_all(self, group: str) -> int:
        """Ends the delays of all events of a group, and returns how many they are. The events keep their tries."""
        count: int = next(self._drive(_groups.order(self._commands, "RETRY", group, "ALL")))
        return count

    def retry_events(self, group: str, *receipts: str) -> int:
        """`retry_all` for the delayed events with some receipts. Without receipts it does nothing."""
        count: int = next(self._drive(_groups.unpark(self._commands, "RETRY", group, receipts)))
        return count

    def parked(self, group: str) -> Iterator[Job]:
        """The events that a group has given up."""
        return self._drive(_groups.parked(self._commands, group))

    def replay_events(self, group: str, *receipts: str) -> int:
        """`replay_all` for the parked events with some receipts. Without receipts it does nothing."""
        count: int = next(self._drive(_groups.unpark(self._commands, "REPLAY", group, receipts)))
        return count

    def discard_all(self, group: str) -> int:
        """Gives up all parked events of a group for good, and returns how many they are. They stay in their streams."""
        count: int = next(self._drive(_groups.order(self._commands, "DISCARD", group, "ALL")))
        return count

    def discard_events(self, group: str, *receipts: str) -> int:
        """`discard_all` for the parked events with some receipts. Without receipts it does nothing."""
        count: int = next(self._drive(_groups.unpark(self._commands, "DISCARD", group, receipts)))
        return count

    def drop_group(self, group: str) -> None:
        """Ends a group, and forgets how far it was."""
        next(self._drive(_groups.order(self._commands, "DROP", group)))

    def cluster(self) -> Cluster:
        """The nodes and buckets, as the node that answers sees them. It answers even if other nodes are down."""
        cluster: Cluster = next(self._drive(_cluster.state(self._commands)))
        return cluster

    def execute(self, *words: str | bytes | float, repeatable: bool = False) -> Any:
        """Sends any command, and returns the reply as redis-py gives it. Once the command may have been carried out, it
        is not sent again, and its error is also an `Unknown`. A `repeatable` command is retried as an append is: it
        only reads, or carries the ids of its events. The connection is shared, so the command must neither block nor
        change its state.

        Even a repeatable command is not retried after DBOPFAILED: a custom command may have failed after its write, and
        a successful retry would hide that."""
        return next(self._drive(self._commands.execute(words, repeatable)))

    def close(self) -> None:
        """Ends `follow` and `work`. What else waits in other threads, or is called later, raises `Closed`. A worker
        finishes its running jobs and gives the others back, so let its thread end before the program does. The calls of
        a handler are served until that handler returns."""
        self._commands.closed = True
        self._closed.set()
        for connections in self._shared, self._hasty, *self._following:
            finish(connections.close())
        if self._commands.leaders:
            finish(self._commands.leaders.close())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _result(
        self,
        asking: Asking[Result],
        decider: Decider[Any] | None = None,
        cache: Cache[Any] | None = None,
        holding: AbstractContextManager[None] | None = None,
    ) -> Result:
        """Carries out a command with one result, and calls its decider. `holding` is the step of a call of `once`."""
        with holding or nullcontext(), cache._thread_turn if cache else nullcontext():
            refuse_deferred("decider", decider)
            steps = self._drive(_core.giving(asking))
            while isinstance(step := next(steps), _decide.Decision):
                with step:
                    step.take(step.call(decider))
        result: Result = step
        return result

    @cached_property
    def _for_models(self) -> _model.Client:
        return _model.Client(self._commands, self._ask, self._sleep, self._open, lambda: self._following)

    async def _ask(self, asking: _core.Asked, own: Connections | WorkerConnections) -> Any:
        return next(self._drive(_core.giving(asking), own))

    async def _sleep(self, seconds: float) -> None:
        self._closed.wait(seconds)

    def _open(self, options: dict[str, Any], name: str = "") -> Connections:
        urls = [_addresses.renamed(url, name) if name else url for url in self._urls]
        return Connections(self._commands, self._opener(urls, options))

    @staticmethod
    def _opener(urls: list[str], options: dict[str, Any]) -> Callable[[Greet], list[redis.Redis]]:
        def open_nodes(greet: Greet) -> list[redis.Redis]:
            # Its own retries are off: they know nothing of ids, and their number depends on its version.
            more = {"retry": Retry(NoBackoff(), 0), "redis_connect_func": lambda new: finish(greet(new))}
            return [_sockets.blocking_node(url, options | more) for url in urls]

        return open_nodes

    def _follow(
        self, steps: _core.Steps, until_end: bool, on_passed: Callable[[str], object] | None
    ) -> Generator[Event, None, None]:
        with closing(self._pages(steps, until_end)) as pages:
            for page in pages:
                for e in page.events:
                    if self._commands.has_ended(endless=not until_end):
                        if until_end:  # what is there has not all been seen
                            raise Closed
                        return
                    yield e
                if on_passed and not (page.events and page.events[-1].position == page.position):
                    refuse_unfinished("on_passed", on_passed(page.position))

    def _pages(self, steps: _core.Steps, until_end: bool) -> Generator[Page, None, None]:
        """The server counts lag by connection, so each loop has its own for as long as it lasts."""
        own = self._open(self._usual if until_end else self._waiting)
        self._following.add(own)
        try:
            for page in self._drive(steps, own):
                if isinstance(page, _follow.Loss):
                    refuse_unfinished("on_lost", page.on_lost(page.sequences))
                else:
                    yield page
        finally:
            self._following.discard(own)
            finish(own.close())

    def _drive(self, steps: _core.Steps, own: Connections | WorkerConnections | None = None) -> Iterator[Any]:
        reply, fault = None, None
        while True:
            try:
                step = steps.throw(fault) if fault else steps.send(reply)
            except StopIteration:
                return
            reply, fault = None, None
            if isinstance(step, _core.Give):
                yield step.value
            elif isinstance(step, _core.GiveEach):
                yield from step.values
            elif isinstance(step, float):
                pause = _time.sleep if self._commands.is_in_handler() else self._closed.wait
                pause(step)
            else:
                to = step.leader or own or (self._hasty if step.hasty else self._shared)
                try:
                    reply = finish(to.send(step))
                except redis.RedisError as e:
                    fault = e

"""`sierradb.SierraDB` for asyncio: the same functions, with await and async for."""

import asyncio
import contextlib
import inspect
import sys
import uuid
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Coroutine, Iterable, Sequence
from datetime import timedelta
from functools import cached_property, partial
from typing import Any, Self, overload

import redis.asyncio
from redis.asyncio.retry import Retry
from redis.backoff import NoBackoff

from . import SierraDB as _Blocking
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
from ._batches import Batches
from ._cache import Cache
from ._callbacks import refuse_deferred, refuse_unfinished
from ._cause import cause_of
from ._checkpoints import Checkpoint
from ._cluster import Cluster
from ._connections import Connections, Greet, WorkerConnections
from ._core import Asking, Commands, Result
from ._decide import AsyncDecider, AsyncReturned, Found
from ._events import OMITTED, Appended, Closed, Duration, Event, Expected, Key, New, Stream, Time, fixed, listed
from ._forget import Deletion, Erased, Trimmed
from ._groups import Group, GroupConsumer, GroupState, Job, JobState, PendingEvent
from ._leaders import Leaders
from ._lineage import Correlating, Tracing
from ._move import MovePreview
from ._once import Handled, View
from ._pages import Page
from ._projection import Apply, ApplyBatch, Projection, query_of
from ._query import Query, narrowing
from ._read_model import AsyncReadModel
from ._retention import Policy, PolicyEffect
from ._runtime import Tasks
from ._selection import select
from ._state import State
from ._strict import check_flag, refuse_unsafe

CONNECTIONS = 32  # for all that is asked at the same time; a loop of `follow` has one of its own


class Once(View[Coroutine[Any, Any, Handled], Coroutine[Any, Any, Handled | None], AsyncReturned]):
    """`sierradb.Once` for asyncio. A handler that returns without having awaited a call has failed."""


class ReadModel(AsyncReadModel):
    """`sierradb.ReadModel` for asyncio. `start` makes a task. Cancelling `run` rolls its batch back."""


class SierraDB:
    """`sierradb.SierraDB` for asyncio, with the same options and methods. Deciders and handlers may be `async`.

    A client works with one event loop at a time, and opens up to 32 connections for its calls. The reads of one turn of
    the loop share a pipeline, and so do its appends, so start many calls at once for the highest rate. A raw or a large
    command goes alone."""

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
        self._usual, self._hasty_options, self._waiting = self._commands.options()
        self._routes_reads = check_flag("route_reads", route_reads)
        self._loop: asyncio.AbstractEventLoop | None = None
        self._begin()

    def _begin(self) -> None:
        """Makes all that belongs to one event loop."""
        self._shared, self._hasty = self._open(self._usual), self._open(self._hasty_options)
        self._commands.shared = self._shared, self._hasty
        if self._routes_reads:
            self._commands.leaders = Leaders(self._commands, self._urls, self._opener, Tasks())
        self._following: set[Connections] = set()
        self._batches = Batches(self._commands, CONNECTIONS)
        self._closed = asyncio.Event()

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
    ) -> Coroutine[Any, Any, int]:
        new = New(stream, name, data, expected, metadata, id, time, due=due, tags=tags, partition_key=partition_key)
        return self._append(stream, self._commands.append(fixed(new), strict))

    def append_all(self, events: Sequence[New], *, strict: bool | None = None) -> Coroutine[Any, Any, list[int]]:
        return self._append_all(listed(events), strict)

    def commit(self, events: Sequence[New], *, strict: bool | None = None) -> Coroutine[Any, Any, Appended]:
        events = listed(events)
        return self._append(events[0].stream, self._commands.commit(events, "WITHPOSITION", strict=strict))

    def once(self, cause: Job | str | uuid.UUID, step: str = "", *, strict: bool | None = None) -> Once:
        known = cause_of(self._commands.strictness, cause, strict)
        return Once(self._commands, self._correlating, self._result, known, step)

    async def find(
        self,
        key: str,
        query: Query,
        start: int = 0,
        *,
        last: int | None = None,
        allow_deleted: bool = True,
        strict: bool | None = None,
    ) -> Found:
        steps = _decide.find(self._commands, key, query, start, last, allow_deleted, strict)
        found: Found = await self._first(steps)
        return found

    def append_unless(
        self, key: str, query: Query, events: Sequence[New], start: int = 0, *, strict: bool | None = None
    ) -> Coroutine[Any, Any, Appended]:
        events = listed(events)
        return self._append(events[0].stream, _decide.append_unless(self._commands, key, query, events, start, strict))

    @overload
    async def decide(
        self,
        key: str,
        query: Query,
        decider: AsyncDecider[list[Event]],
        *,
        last: int | None = None,
        allow_deleted: bool = False,
        strict: bool | None = None,
    ) -> Appended | None: ...

    @overload
    async def decide(
        self,
        key: str,
        query: Query,
        decider: AsyncDecider[State],
        *,
        cache: Cache[State],
        allow_deleted: bool = False,
        strict: bool | None = None,
    ) -> Appended | None: ...

    async def decide(
        self,
        key: str,
        query: Query,
        decider: AsyncDecider[Any],
        *,
        last: int | None = None,
        cache: Cache[Any] | None = None,
        allow_deleted: bool = False,
        strict: bool | None = None,
    ) -> Appended | None:
        _decide.check_cache(cache, last)
        deciding = _decide.decide(self._commands, key, query, last, cache, allow_deleted, strict)
        with self._commands.spans.around("decide", key):
            return await self._result(deciding, decider, cache)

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
    ) -> AsyncIterator[Event]:
        return self._drive(self._commands.read(stream, start, backwards, stop, limit, partition_key, strict))

    @overload
    async def decide_stream(
        self,
        stream: str,
        decider: AsyncDecider[list[Event]],
        *,
        partition_key: Key = None,
        allow_deleted: bool = False,
        strict: bool | None = None,
    ) -> Appended | None: ...

    @overload
    async def decide_stream(
        self,
        stream: str,
        decider: AsyncDecider[State],
        *,
        aggregate: Aggregate[State],
        partition_key: Key = None,
        strict: bool | None = None,
    ) -> Appended | None: ...

    async def decide_stream(
        self,
        stream: str,
        decider: AsyncDecider[Any],
        *,
        aggregate: Aggregate[Any] | None = None,
        partition_key: Key = None,
        allow_deleted: bool = False,
        strict: bool | None = None,
    ) -> Appended | None:
        deciding = _decide_stream.decide_stream(self._commands, stream, aggregate, partition_key, allow_deleted, strict)
        with self._commands.spans.around("decide", stream):
            return await self._result(deciding, decider)

    async def load(
        self, stream: str, aggregate: Aggregate[State], *, partition_key: Key = None, strict: bool | None = None
    ) -> Loaded[State]:
        with self._commands.spans.around("load", stream):
            return await self._result(_aggregate.load(self._commands, stream, aggregate, partition_key, strict))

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
    ) -> AsyncIterator[Event]:
        only = narrowing(self._commands.strictness, partition, prefix, events, query, strict)
        return self._drive(_follow.read_partition(self._commands, partition, start, stop, limit, only, allow_deleted))

    async def sequence(self, partition: int | str) -> int | None:
        last: int | None = await self._first(self._commands.sequence(partition))
        return last

    async def get(self, id: str) -> Event | None:
        event: Event | None = await self._first(self._commands.get(id))
        return event

    async def version(self, stream: str, *, partition_key: Key = None, strict: bool | None = None) -> int | None:
        last: int | None = await self._first(self._commands.version(stream, partition_key, strict))
        return last

    def streams(self, prefix: str = "") -> AsyncIterator[Stream]:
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
    ) -> AsyncIterator[Event]:
        refuse_deferred("on_passed", on_passed, awaits=True)
        refuse_deferred("on_lost", on_lost, awaits=True)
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
    ) -> AsyncIterator[Page]:
        only = narrowing(self._commands.strictness, partition, prefix, events, query, strict)
        what = select(stream, streams, partition_key, partition, only)
        refuse_deferred("on_lost", on_lost, awaits=True)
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
        refuse_unsafe("exhaustive", exhaustive, True, "add the case ignore_others() to the projection")
        refuse_unsafe("create_table", create_table, False, "let a migration run CHECKPOINT_TABLE_SQL")
        query = query_of(self._commands.strictness, prefix, events, query, strict)
        projection = Projection(query, apply, apply_batch, on_forgotten, erased, allow_deleted, strict, awaits=True)
        checkpoint = Checkpoint(name, connect, idle_timeout, awaits=True)
        return ReadModel(_model.Model(self._for_models, checkpoint, projection))

    async def wait_for_cluster(self, patience: Duration) -> None:
        await self._first(self._commands.wait_for_cluster(patience))

    async def end(self) -> str:
        position: str = await self._first(self._commands.end())
        return position

    async def first_version(self, stream: str, *, partition_key: Key = None) -> int:
        return await self._result(_forget.first_version(self._commands, stream, partition_key=partition_key))

    async def trim(
        self,
        stream: str,
        *,
        keep: int | None = None,
        before: int | None = None,
        partition_key: Key = None,
        erase: bool = False,
    ) -> Trimmed:
        return await self._result(
            _forget.trim(self._commands, stream, keep=keep, before=before, partition_key=partition_key, erase=erase)
        )

    async def erase(self, id: str) -> Erased:
        return await self._result(_forget.erase(self._commands, id))

    async def forget(self, stream: str, *, partition_key: Key = None, timeout: Duration | None = None) -> Deletion:  # noqa: ASYNC109
        return await self._result(_forget_stream.forget(self._commands, [stream], partition_key, timeout))

    async def forget_all(self, streams: Iterable[str | Stream], *, timeout: Duration | None = None) -> Deletion:  # noqa: ASYNC109
        return await self._result(_forget_stream.forget(self._commands, streams, None, timeout))

    async def begin_forget(self, stream: str, *, partition_key: Key = None) -> str:
        return await self._result(_forget_stream.begin_forget(self._commands, [(stream, partition_key)]))

    async def is_forgotten(self, position: str) -> bool:
        return await self._result(_forget_stream.is_forgotten(self._commands, position))

    async def erase_snapshots(self, stream: str, *, partition_key: Key = None) -> Trimmed:
        return await self._result(_snapshot.erase_snapshots(self._commands, stream, partition_key=partition_key))

    async def deleted(
        self, position: str, *, now: bool = False, backup: bool = False, erased: bool = False
    ) -> Deletion:
        return await self._result(_forget.deleted(self._commands, position, now=now, backup=backup, erased=erased))

    async def await_deleted(self, position: str, *, backup: bool = False, erased: bool = False) -> Deletion:
        return await self._result(_forget.await_deleted(self._commands, position, backup=backup, erased=erased))

    async def keep(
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
        steps = _retention.keep(self._commands, prefix, stream, all_streams, max_age, max_length, force, strict)
        await self._first(steps)

    async def dry_run(
        self,
        prefix: str | None = None,
        *,
        stream: str | None = None,
        all_streams: bool = False,
        max_age: timedelta | None = None,
        max_length: int | None = None,
    ) -> PolicyEffect:
        effect: PolicyEffect = await self._first(
            _retention.dry_run(self._commands, prefix, stream, all_streams, max_age, max_length)
        )
        return effect

    async def policies(self) -> list[Policy]:
        policies: list[Policy] = await self._first(_retention.policies(self._commands))
        return policies

    async def create_group(
        self,
        group: str,
        *,
        prefix: str = "",
        events: Iterable[str] | None = None,
        query: Query | None = None,
        start: str | None = None,
        after: _groups.After = OMITTED,
        force: bool = False,
        timeout: Duration = 30,  # noqa: ASYNC109 (a setting of the group)
        tries: int = 5,
        on_park: _groups.OnPark | None = None,
        strict: bool | None = None,
    ) -> None:
        await self._result(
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

    async def update_group(
        self,
        group: str,
        *,
        prefix: str | None = None,
        events: Iterable[str] | None = None,
        query: Query | None = None,
        after: timedelta | None = None,
        force: bool = False,
        timeout: Duration | None = None,  # noqa: ASYNC109 (a setting of the group)
        tries: int | None = None,
        on_park: _groups.OnPark | None = None,
        strict: bool | None = None,
    ) -> None:
        await self._result(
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

    async def pause_group(self, group: str, *, until: Time | timedelta | None = None) -> None:
        await self._result(_groups.pause_group(self._commands, group, until))

    async def resume_group(self, group: str) -> None:
        await self._result(_groups.resume_group(self._commands, group))

    async def move_group(
        self, group: str, start: str, *, again: str | None = None, discard: bool = False, dry_run: bool = False
    ) -> MovePreview | None:
        return await self._result(_move.move_group(self._commands, group, start, again, discard, dry_run))

    async def job_state(self, group: str, id: str | uuid.UUID) -> JobState:
        return await self._result(_groups.job_state(self._commands, group, id))

    async def groups(self) -> list[Group]:
        return await self._result(_groups.groups(self._commands))

    async def group_state(self, group: str) -> GroupState:
        return await self._result(_groups.group_state(self._commands, group))

    async def replay_all(self, group: str) -> int:
        return await self._result(_groups.replay_all(self._commands, group))

    async def work(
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
        self._enter_loop()
        open_own = partial(self._open, self._waiting)
        host = _worker.Host(self._commands, self._correlating.tracing, Tasks(), self._ask, open_own)
        worker = _worker.Worker(
            host, group, handle, name, concurrency, count, delay, max_lease, until_end, ids_of, strict
        )
        await worker.run()

    async def group_position(self, group: str) -> str:
        at: str = await self._first(_groups.position(self._commands, group))
        return at

    async def group_consumers(self, group: str) -> list[GroupConsumer]:
        consumers: list[GroupConsumer] = await self._first(_groups.consumers(self._commands, group))
        return consumers

    def pending(self, group: str) -> AsyncIterator[PendingEvent]:
        return self._drive(_groups.pending(self._commands, group))

    async def retry_all(self, group: str) -> int:
        count: int = await self._first(_groups.order(self._commands, "RETRY", group, "ALL"))
        return count

    async def retry_events(self, group: str, *receipts: str) -> int:
        count: int = await self._first(_groups.unpark(self._commands, "RETRY", group, receipts))
        return count

    def parked(self, group: str) -> AsyncIterator[Job]:
        return self._drive(_groups.parked(self._commands, group))

    async def replay_events(self, group: str, *receipts: str) -> int:
        count: int = await self._first(_groups.unpark(self._commands, "REPLAY", group, receipts))
        return count

    async def discard_all(self, group: str) -> int:
        count: int = await self._first(_groups.order(self._commands, "DISCARD", group, "ALL"))
        return count

    async def discard_events(self, group: str, *receipts: str) -> int:
        count: int = await self._first(_groups.unpark(self._commands, "DISCARD", group, receipts))
        return count

    async def drop_group(self, group: str) -> None:
        await self._first(_groups.order(self._commands, "DROP", group))

    async def cluster(self) -> Cluster:
        cluster: Cluster = await self._first(_cluster.state(self._commands))
        return cluster

    async def execute(self, *words: str | bytes | float, repeatable: bool = False) -> Any:
        return await self._first(self._commands.execute(words, repeatable))

    async def close(self) -> None:
        self._enter_loop()
        self._commands.closed = True
        self._closed.set()
        for connections in self._shared, self._hasty, *self._following:
            await connections.close()
        if self._commands.leaders:
            await self._commands.leaders.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def _enter_loop(self) -> None:
        """A connection of another event loop would send a command, and fail to read the reply."""
        before, now = self._loop, asyncio.get_running_loop()
        if before is not None and before is not now:
            if not before.is_closed():
                raise RuntimeError("this client is in use by another event loop: make one for each")
            self._begin()
        self._loop = now

    async def _append(self, stream: str, steps: _core.Steps) -> Any:
        """The public methods are no coroutines themselves, which would read their arguments only once they run."""
        with self._commands.spans.around("append", stream):
            return await self._first(steps)

    async def _append_all(self, events: list[New], strict: bool | None) -> list[int]:
        appended: Appended = await self._append(events[0].stream, self._commands.commit(events, strict=strict))
        return appended.versions

    async def _result(
        self,
        asking: Asking[Result],
        decider: AsyncDecider[Any] | None = None,
        cache: Cache[Any] | None = None,
        holding: contextlib.AbstractContextManager[None] | None = None,
    ) -> Result:
        with holding or contextlib.nullcontext():
            refuse_deferred("decider", decider, awaits=True)
            steps = _core.giving(asking)
            async with cache._task_turn() if cache else contextlib.nullcontext():
                while isinstance(step := await self._first(steps), _decide.Decision):
                    with step:
                        returned = step.call(decider)
                        step.take(await returned if inspect.isawaitable(returned) else returned)
        result: Result = step
        return result

    @cached_property
    def _for_models(self) -> _model.Client:
        return _model.Client(self._commands, self._ask, asyncio.sleep, self._open, self._own_connections)

    async def _ask(self, asking: _core.Asked, own: Connections | WorkerConnections) -> Any:
        return await self._first(_core.giving(asking), own)

    def _own_connections(self) -> set[Connections]:
        self._enter_loop()
        return self._following

    def _open(self, options: dict[str, Any], name: str = "") -> Connections:
        urls = [_addresses.renamed(url, name) if name else url for url in self._urls]
        return Connections(self._commands, self._opener(urls, options))

    @staticmethod
    def _opener(urls: list[str], options: dict[str, Any]) -> Callable[[Greet], list[redis.asyncio.Redis]]:
        def open_nodes(greet: Greet) -> list[redis.asyncio.Redis]:
            more = {"retry": Retry(NoBackoff(), 0), "redis_connect_func": greet}
            return [_sockets.async_node(url, options | more) for url in urls]

        return open_nodes

    async def _follow(
        self, steps: _core.Steps, until_end: bool, on_passed: Callable[[str], object] | None
    ) -> AsyncGenerator[Event, None]:
        async with contextlib.aclosing(self._pages(steps, until_end)) as pages:
            async for page in pages:
                for e in page.events:
                    if self._commands.has_ended(endless=not until_end):
                        if until_end:  # what is there has not all been seen
                            raise Closed
                        return
                    yield e
                if on_passed and not (page.events and page.events[-1].position == page.position):
                    result = on_passed(page.position)
                    refuse_unfinished("on_passed", await result if inspect.isawaitable(result) else result)

    async def _pages(self, steps: _core.Steps, until_end: bool) -> AsyncGenerator[Page, None]:
        """The server counts lag by connection, so each loop has its own for as long as it lasts."""
        self._enter_loop()
        own = self._open(self._usual if until_end else self._waiting)
        self._following.add(own)
        try:
            async for page in self._drive(steps, own):
                if isinstance(page, _follow.Loss):
                    result = page.on_lost(page.sequences)
                    refuse_unfinished("on_lost", await result if inspect.isawaitable(result) else result)
                else:
                    yield page
        finally:
            self._following.discard(own)
            await own.close()

    async def _drive(self, steps: _core.Steps, own: Connections | None = None) -> AsyncGenerator[Any, None]:
        while given := await self._advance(steps, own):
            for value in given.values if isinstance(given, _core.GiveEach) else [given.value]:
                yield value

    async def _first(self, steps: _core.Steps, own: Connections | WorkerConnections | None = None) -> Any:
        """The next value of `_drive`, without a generator, which the event loop would close in a task of its own."""
        return (await self._advance(steps, own)).value

    async def _advance(self, steps: _core.Steps, own: Connections | WorkerConnections | None) -> Any:
        """Carries out steps up to the next `Give` or `GiveEach`, and returns that, or None at their end."""
        reply: Any = None
        fault: Exception | None = None
        while True:
            self._enter_loop()
            try:
                step = steps.throw(fault) if fault else steps.send(reply)
            except StopIteration:
                return None
            reply, fault = None, None
            if isinstance(step, _core.Send):
                reply, fault = await self._send(
                    step, step.leader or own or (self._hasty if step.hasty else self._shared)
                )
            elif isinstance(step, float):
                await (asyncio.sleep(step) if self._commands.is_in_handler() else _comes(self._closed, step))
            else:
                return step

    async def _send(self, step: _core.Send, to: Connections | WorkerConnections) -> tuple[Any, Exception | None]:
        """The reply to a command, or why there is none."""
        task = asyncio.current_task()
        canceled = task.cancelling() if task else 0
        reply, fault = None, None
        try:
            reply = await self._batches.send(step, to)
        except redis.RedisError as e:
            fault = e
        # In Python 3.11 wait_for, which redis-py uses, forgets a cancellation that comes together with the reply.
        if task and task.cancelling() > canceled:
            raise asyncio.CancelledError
        return reply, fault


def _copy_docstrings() -> None:
    """Lets help() describe each method with the text of the blocking client, unless the method has its own."""
    for name, method in vars(SierraDB).items():
        if not name.startswith("_") and method.__doc__ is None:
            method.__doc__ = getattr(_Blocking, name).__doc__


def _mark_appends() -> None:
    """Lets mocks and frameworks see that these methods must be awaited."""
    for method in SierraDB.append, SierraDB.append_all, SierraDB.commit, SierraDB.append_unless:
        if sys.version_info >= (3, 12):
            inspect.markcoroutinefunction(method)
        else:
            vars(method)["_is_coroutine"] = vars(asyncio.coroutines)["_is_coroutine"]


_copy_docstrings()
_mark_appends()


async def _comes(event: asyncio.Event, seconds: float) -> bool:
    """Whether an event is set within some time."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            await event.wait()
    return event.is_set()

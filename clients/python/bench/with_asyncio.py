"""The harness of the client for asyncio, with baselines on redis.asyncio and psycopg."""

import asyncio
import uuid
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import nullcontext, suppress
from functools import partial
from typing import Any

import harness as h
import psycopg
import redis.asyncio
from harness import ORDER, Entry, Order, Ordered, Request, Rows
from psycopg_pool import AsyncConnectionPool

from sierradb import Aggregate, Event, Job, Typed, Worker, batched, on
from sierradb.asyncio import SierraDB

connections: dict[bool, psycopg.AsyncConnection[Any]] = {}


async def database(autocommit: bool = True) -> psycopg.AsyncConnection[Any]:
    if autocommit not in connections:
        connections[autocommit] = await psycopg.AsyncConnection.connect(h.POSTGRES, autocommit=autocommit)
    return connections[autocommit]


async def measure(r: Request, call: Callable[[str], Awaitable[int]]) -> None:
    async def caller(number: int) -> int:
        return sum([await call(stream) for stream in r.streams_of(number)])

    h.begin()
    h.say(sum(await asyncio.gather(*map(caller, range(r.callers)))))


async def measure_table(r: Request, call: Callable[[int], Awaitable[object]]) -> None:
    """Times calls that fill the empty table of orders. The result is the sum of its cents."""
    sql = await database()
    await sql.execute("TRUNCATE orders")
    h.begin()
    for i in range(r.calls):
        await call(i)
    h.say((await (await sql.execute(h.SUM)).fetchall())[0][0])


async def load_rows(sql: Any, streams: list[str]) -> Rows:
    return dict(await (await sql.execute(h.LOAD, [streams])).fetchall())


async def save_rows(sql: Any, rows: Rows) -> None:
    await sql.execute(h.SAVE, [list(rows), list(rows.values())])


async def upsert(sql: Any, e: Typed[Order]) -> None:
    await sql.execute(h.UPSERT, [e.stream, e.data.cents])


class Crew:
    """The workers of one measurement. The last job gives the result."""

    def __init__(self, r: Request) -> None:
        self._request = r
        self._jobs = 0
        self.finished = asyncio.Event()

    async def finish_job(self) -> None:
        if self._request.pause:
            await asyncio.sleep(self._request.pause / 1000)
        self._jobs += 1
        if self._jobs == self._request.calls:
            h.say(self._jobs)
            self.finished.set()

    def start(self, work: Callable[[str], Coroutine[Any, Any, None]]) -> Awaitable[object]:
        return asyncio.gather(*(work(f"worker-{i}") for i in range(self._request.callers)))


class Sierra:
    def __init__(self, address: str) -> None:
        self._db = SierraDB(address)

    async def close(self) -> None:
        await self._db.close()

    async def append(self, r: Request) -> None:
        async def call(stream: str) -> int:
            await self._db.append(stream, "Ordered", h.PLAIN)
            return 1

        await measure(r, call)

    async def append_typed(self, r: Request) -> None:
        await measure(r, partial(self._commit, 1))

    async def transaction(self, r: Request) -> None:
        await measure(r, partial(self._commit, h.TRANSACTION_EVENTS))

    async def _commit(self, events: int, stream: str) -> int:
        await self._db.commit([Ordered.new(stream, ORDER) for _ in range(events)])
        return events

    async def load(self, r: Request, aggregate: Aggregate[int] = h.TOTAL) -> None:
        async def call(stream: str) -> int:
            return (await self._db.load(stream, aggregate)).state

        await measure(r, call)

    async def load_snapshots(self, r: Request) -> None:
        await self.load(r, h.TOTAL_WITH_SNAPSHOTS)

    async def decide(self, r: Request) -> None:
        async def call(stream: str) -> int:
            once = self._db.once(uuid.uuid4())
            await once.decide_stream(stream, lambda _: [Ordered.new(stream, ORDER)], aggregate=h.TOTAL)
            return 1

        await measure(r, call)

    async def pages(self, r: Request) -> None:
        async def call(_: str) -> int:
            return sum([len(page.events) async for page in self._db.pages(until_end=True)])

        await measure(r, call)

    async def follow(self, r: Request) -> None:
        async def call(_: str) -> int:
            return sum([e.data["cents"] async for e in self._db.follow(until_end=True)])

        await measure(r, call)

    async def tags(self, r: Request) -> None:
        async def call(tag: str) -> int:
            return len((await self._db.find("{school}", h.with_tag(tag))).events)

        await measure(r, call)

    async def model_simple(self, r: Request) -> None:
        await self._catch_up(r, h.cases(r, upsert))

    async def model_queued(self, r: Request) -> None:
        await self._catch_up(r, h.queued(h.cases(r, h.queue_upsert)))

    async def model_batched(self, r: Request) -> None:
        async def load(sql: Any, events: list[Event]) -> Rows:
            return await load_rows(sql, [e.stream for e in events])

        async def save(sql: Any, rows: Rows, events: list[Event]) -> None:
            await save_rows(sql, rows)

        await self._catch_up(r, batched(h.cases(r, h.add_to_row), load, save))

    async def _catch_up(self, r: Request, cases: Any) -> None:
        connect = partial(nullcontext, await database(autocommit=False))
        await measure_table(r, lambda i: self._db.read_model(f"{r.name}{i}", connect, **cases).catch_up())

    async def model_wait(self, r: Request) -> None:
        async def call(i: int) -> None:
            await self._commit(1, r.stream(i))
            await model.wait()

        async with AsyncConnectionPool(h.POSTGRES, min_size=2, open=False) as pool:
            await pool.wait()
            model = self._db.read_model(r.name, pool.connection, **h.cases(r, upsert)).start()
            await model.wait()
            await measure_table(r, call)
            await model.stop()

    async def worker(self, r: Request, appends: bool = False) -> None:
        async def handle(job: Job, e: Typed[Order]) -> None:
            if appends:
                await self._db.once(job).commit([Ordered.new("done-" + e.stream, e.data)])
            await crew.finish_job()

        crew = Crew(r)
        h.begin()
        await crew.start(lambda name: self._db.work(r.name, Worker(on(Ordered, handle)), name=name, until_end=True))

    async def worker_once(self, r: Request) -> None:
        await self.worker(r, appends=True)

    async def burst(self, r: Request) -> None:
        async def handle(job: Job, e: Typed[Order]) -> None:
            await crew.finish_job()

        crew = Crew(r)
        async with SierraDB(r.address) as db:  # closing a client ends its workers
            workers = crew.start(lambda name: db.work(r.name, Worker(on(Ordered, handle)), name=name))
            await asyncio.to_thread(h.begin)  # the workers connect meanwhile
            await crew.finished.wait()
        await workers


class Baseline:
    """The same workloads, written by hand for Redis Streams and PostgreSQL."""

    def __init__(self, address: str) -> None:
        self._redis: Any = redis.asyncio.Redis.from_url("redis://" + address, protocol=2, max_connections=h.CALLERS_MAX)

    async def close(self) -> None:
        await self._redis.aclose()

    async def append(self, r: Request, fields: Callable[[], object] = h.plain_fields) -> None:
        async def call(key: str) -> int:
            await self._redis.xadd(key, fields())
            return 1

        await measure(r, call)

    async def append_typed(self, r: Request) -> None:
        await self.append(r, h.typed_fields)

    async def transaction(self, r: Request) -> None:
        async def call(key: str) -> int:
            transaction = self._redis.pipeline()
            for _ in range(h.TRANSACTION_EVENTS):
                transaction.xadd(key, h.typed_fields())
            return len(await transaction.execute())

        await measure(r, call)

    async def _pages(self, key: str, version: int = 0) -> AsyncIterator[list[Entry]]:
        start = b"%d" % (version + 1)
        while page := await self._redis.xrange(key, start, "+", h.PAGE_ENTRIES):
            yield page
            if len(page) < h.PAGE_ENTRIES:
                return
            start = b"(" + page[-1][0]

    async def _evolve(self, key: str, state: int = 0, version: int = 0) -> tuple[int, int]:
        async for page in self._pages(key, version):
            state += sum(map(h.cents_of, page))
            version += len(page)
        return state, version

    async def load(self, r: Request, has_snapshots: bool = False) -> None:
        async def call(key: str) -> int:
            saved = await self._redis.get(f"snapshot-{{{key}}}") if has_snapshots else None
            return (await self._evolve(key, *h.snapshot_of(saved)))[0]

        await measure(r, call)

    async def load_snapshots(self, r: Request) -> None:
        await self.load(r, has_snapshots=True)

    async def decide(self, r: Request) -> None:
        async def call(key: str) -> int:
            while True:
                _, version = await self._evolve(key)
                with suppress(redis.ResponseError):  # another caller was faster
                    await self._redis.xadd(key, h.typed_fields(), id=f"{version + 1}-0")
                    return 1

        await measure(r, call)

    async def pages(self, r: Request, value_of: Callable[[list[Entry]], int] = len) -> None:
        async def call(_: str) -> int:
            return sum([value_of(page) async for page in self._pages(r.prefix)])

        await measure(r, call)

    async def follow(self, r: Request) -> None:
        await self.pages(r, h.plain_cents)

    async def tags(self, r: Request) -> None:
        async def call(tag: str) -> int:
            return len(await (await sql.execute(h.TAGGED, [tag])).fetchall())

        sql = await database()
        await measure(r, call)

    async def model_simple(self, r: Request) -> None:
        await self._catch_up(r, lambda sql, changes: sql.cursor().executemany(h.UPSERT, changes))

    model_queued = model_simple

    async def model_batched(self, r: Request) -> None:
        async def apply(sql: Any, changes: list[tuple[str, int]]) -> None:
            await save_rows(sql, h.add_to_rows(await load_rows(sql, [stream for stream, _ in changes]), changes))

        await self._catch_up(r, apply)

    async def _catch_up(self, r: Request, apply: Callable[[Any, list[tuple[str, int]]], Awaitable[None]]) -> None:
        async def call(_: int) -> None:
            async for page in self._pages(r.prefix):
                async with sql.transaction():
                    await apply(sql, h.changes_of(page))

        sql = await database()
        await measure_table(r, call)

    async def model_wait(self, r: Request) -> None:
        async def call(i: int) -> None:
            await self._redis.xadd(r.stream(i), h.typed_fields())
            await sql.execute(h.UPSERT, [r.stream(i), ORDER.cents])

        sql = await database()
        await measure_table(r, call)

    async def worker(self, r: Request, appends: bool = False) -> None:
        async def work(name: str) -> None:
            while reply := await self._redis.xreadgroup(r.name, name, {r.prefix: ">"}, 10):
                for entry in reply[0][1]:
                    h.cents_of(entry)
                    if appends:
                        await self._redis.xadd("done-" + h.stream_of(entry), h.typed_fields())
                    await crew.finish_job()
                await self._redis.xack(r.prefix, r.name, *[entry[0] for entry in reply[0][1]])

        crew = Crew(r)
        h.begin()
        await crew.start(work)

    async def worker_once(self, r: Request) -> None:
        await self.worker(r, appends=True)


async def main() -> None:
    h.say(*h.workloads_of(Sierra))
    sides: dict[bool, Sierra | Baseline] = {}
    for r in h.requests():
        if r.workload == "close":
            while sides:
                await sides.popitem()[1].close()
            continue
        if r.baseline not in sides:
            sides[r.baseline] = Baseline(r.address) if r.baseline else Sierra(r.address)
        await h.method_of(sides[r.baseline], r)(r)


if __name__ == "__main__":
    asyncio.run(main())

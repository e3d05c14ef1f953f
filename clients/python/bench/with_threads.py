"""The harness of the blocking client, with baselines on redis-py and psycopg."""

import threading
import time
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import nullcontext, suppress
from functools import cache, partial
from typing import Any

import harness as h
import psycopg
import redis
from harness import ORDER, Entry, Order, Ordered, Request, Rows
from psycopg_pool import ConnectionPool

from sierradb import Aggregate, Event, Job, SierraDB, Typed, Worker, batched, on

threads = ThreadPoolExecutor(h.CALLERS_MAX)


@cache
def database(autocommit: bool = True) -> psycopg.Connection[Any]:
    return psycopg.connect(h.POSTGRES, autocommit=autocommit)


def timed(work: Callable[[], int]) -> None:
    h.begin()
    h.say(work())


def measure(r: Request, call: Callable[[str], int]) -> None:
    def caller(number: int) -> int:
        return sum(map(call, r.streams_of(number)))

    timed(lambda: caller(0) if r.callers == 1 else sum(threads.map(caller, range(r.callers))))


def measure_table(r: Request, call: Callable[[int], object]) -> None:
    """Times calls that fill the empty table of orders. The result is the sum of its cents."""

    def work() -> int:
        for i in range(r.calls):
            call(i)
        return int(database().execute(h.SUM).fetchall()[0][0])

    database().execute("TRUNCATE orders")
    timed(work)


def load_rows(sql: Any, streams: list[str]) -> Rows:
    return dict(sql.execute(h.LOAD, [streams]).fetchall())


def save_rows(sql: Any, rows: Rows) -> None:
    sql.execute(h.SAVE, [list(rows), list(rows.values())])


def upsert(sql: Any, e: Typed[Order]) -> None:
    sql.execute(h.UPSERT, [e.stream, e.data.cents])


class Crew:
    """The workers of one measurement."""

    def __init__(self, r: Request) -> None:
        self._request = r
        self._jobs = 0
        self._counting = threading.Lock()
        self.finished = threading.Event()

    def finish_job(self) -> None:
        if self._request.pause:
            time.sleep(self._request.pause / 1000)
        with self._counting:
            self._jobs += 1
            if self._jobs == self._request.calls:
                h.say(self._jobs)
                self.finished.set()

    def start(self, work: Callable[[str], None]) -> list[Future[None]]:
        return [threads.submit(work, f"worker-{i}") for i in range(self._request.callers)]

    def measure(self, work: Callable[[str], None]) -> None:
        """The last job gives the result, so that a single worker can run in the main thread, which a profile shows."""
        h.begin()
        if self._request.callers == 1:
            work("worker-0")
        else:
            join(self.start(work))


def join(workers: list[Future[None]]) -> None:
    for worker in workers:
        worker.result()


class Sierra:
    def __init__(self, address: str) -> None:
        self._db = SierraDB(address)

    def close(self) -> None:
        self._db.close()

    def append(self, r: Request) -> None:
        def call(stream: str) -> int:
            self._db.append(stream, "Ordered", h.PLAIN)
            return 1

        measure(r, call)

    def append_typed(self, r: Request) -> None:
        measure(r, partial(self._commit, 1))

    def transaction(self, r: Request) -> None:
        measure(r, partial(self._commit, h.TRANSACTION_EVENTS))

    def _commit(self, events: int, stream: str) -> int:
        self._db.commit([Ordered.new(stream, ORDER) for _ in range(events)])
        return events

    def load(self, r: Request, aggregate: Aggregate[int] = h.TOTAL) -> None:
        measure(r, lambda stream: self._db.load(stream, aggregate).state)

    def load_snapshots(self, r: Request) -> None:
        self.load(r, h.TOTAL_WITH_SNAPSHOTS)

    def decide(self, r: Request) -> None:
        def call(stream: str) -> int:
            once = self._db.once(uuid.uuid4())
            once.decide_stream(stream, lambda _: [Ordered.new(stream, ORDER)], aggregate=h.TOTAL)
            return 1

        measure(r, call)

    def pages(self, r: Request) -> None:
        measure(r, lambda _: sum(len(page.events) for page in self._db.pages(until_end=True)))

    def follow(self, r: Request) -> None:
        measure(r, lambda _: sum(e.data["cents"] for e in self._db.follow(until_end=True)))

    def tags(self, r: Request) -> None:
        measure(r, lambda tag: len(self._db.find("{school}", h.with_tag(tag)).events))

    def model_simple(self, r: Request) -> None:
        self._catch_up(r, h.cases(r, upsert))

    def model_queued(self, r: Request) -> None:
        self._catch_up(r, h.queued(h.cases(r, h.queue_upsert)))

    def model_batched(self, r: Request) -> None:
        def load(sql: Any, events: list[Event]) -> Rows:
            return load_rows(sql, [e.stream for e in events])

        self._catch_up(r, batched(h.cases(r, h.add_to_row), load, lambda sql, rows, _: save_rows(sql, rows)))

    def _catch_up(self, r: Request, cases: Any) -> None:
        connect = partial(nullcontext, database(autocommit=False))
        measure_table(r, lambda i: self._db.read_model(f"{r.name}{i}", connect, **cases).catch_up())

    def model_wait(self, r: Request) -> None:
        def call(i: int) -> None:
            self._commit(1, r.stream(i))
            model.wait()

        with ConnectionPool(h.POSTGRES, min_size=2) as pool:
            pool.wait()
            model = self._db.read_model(r.name, pool.connection, **h.cases(r, upsert)).start()
            model.wait()
            measure_table(r, call)
            model.stop()

    def worker(self, r: Request, appends: bool = False) -> None:
        def handle(job: Job, e: Typed[Order]) -> None:
            if appends:
                self._db.once(job).commit([Ordered.new("done-" + e.stream, e.data)])
            crew.finish_job()

        crew = Crew(r)
        crew.measure(lambda name: self._db.work(r.name, Worker(on(Ordered, handle)), name=name, until_end=True))

    def worker_once(self, r: Request) -> None:
        self.worker(r, appends=True)

    def burst(self, r: Request) -> None:
        crew = Crew(r)
        handle = Worker(on(Ordered, lambda job, e: crew.finish_job()))
        with SierraDB(r.address) as db:  # closing a client ends its workers
            workers = crew.start(lambda name: db.work(r.name, handle, name=name))
            h.begin()
            crew.finished.wait()
        join(workers)


class Baseline:
    """The same workloads, written by hand for Redis Streams and PostgreSQL."""

    def __init__(self, address: str) -> None:
        self._redis: Any = redis.Redis.from_url("redis://" + address, protocol=2, max_connections=h.CALLERS_MAX)

    def close(self) -> None:
        self._redis.close()

    def append(self, r: Request) -> None:
        measure(r, lambda key: bool(self._redis.xadd(key, h.plain_fields())))

    def append_typed(self, r: Request) -> None:
        measure(r, lambda key: bool(self._redis.xadd(key, h.typed_fields())))

    def transaction(self, r: Request) -> None:
        def call(key: str) -> int:
            transaction = self._redis.pipeline()
            for _ in range(h.TRANSACTION_EVENTS):
                transaction.xadd(key, h.typed_fields())
            return len(transaction.execute())

        measure(r, call)

    def _pages(self, key: str, version: int = 0) -> Iterator[list[Entry]]:
        start = b"%d" % (version + 1)
        while page := self._redis.xrange(key, start, "+", h.PAGE_ENTRIES):
            yield page
            if len(page) < h.PAGE_ENTRIES:
                return
            start = b"(" + page[-1][0]

    def _evolve(self, key: str, state: int = 0, version: int = 0) -> tuple[int, int]:
        for page in self._pages(key, version):
            state += sum(map(h.cents_of, page))
            version += len(page)
        return state, version

    def load(self, r: Request) -> None:
        measure(r, lambda key: self._evolve(key)[0])

    def load_snapshots(self, r: Request) -> None:
        measure(r, lambda key: self._evolve(key, *h.snapshot_of(self._redis.get(f"snapshot-{{{key}}}")))[0])

    def decide(self, r: Request) -> None:
        def call(key: str) -> int:
            while True:
                _, version = self._evolve(key)
                with suppress(redis.ResponseError):  # another caller was faster
                    self._redis.xadd(key, h.typed_fields(), id=f"{version + 1}-0")
                    return 1

        measure(r, call)

    def pages(self, r: Request) -> None:
        measure(r, lambda _: sum(map(len, self._pages(r.prefix))))

    def follow(self, r: Request) -> None:
        measure(r, lambda _: sum(map(h.plain_cents, self._pages(r.prefix))))

    def tags(self, r: Request) -> None:
        measure(r, lambda tag: len(database().execute(h.TAGGED, [tag]).fetchall()))

    def model_simple(self, r: Request) -> None:
        self._catch_up(r, lambda sql, changes: sql.cursor().executemany(h.UPSERT, changes))

    model_queued = model_simple

    def model_batched(self, r: Request) -> None:
        def apply(sql: Any, changes: list[tuple[str, int]]) -> None:
            save_rows(sql, h.add_to_rows(load_rows(sql, [stream for stream, _ in changes]), changes))

        self._catch_up(r, apply)

    def _catch_up(self, r: Request, apply: Callable[[Any, list[tuple[str, int]]], None]) -> None:
        def call(_: int) -> None:
            for page in self._pages(r.prefix):
                with database().transaction():
                    apply(database(), h.changes_of(page))

        measure_table(r, call)

    def model_wait(self, r: Request) -> None:
        def call(i: int) -> None:
            self._redis.xadd(r.stream(i), h.typed_fields())
            database().execute(h.UPSERT, [r.stream(i), ORDER.cents])

        measure_table(r, call)

    def worker(self, r: Request, appends: bool = False) -> None:
        def work(name: str) -> None:
            while reply := self._redis.xreadgroup(r.name, name, {r.prefix: ">"}, 10):
                for entry in reply[0][1]:
                    h.cents_of(entry)
                    if appends:
                        self._redis.xadd("done-" + h.stream_of(entry), h.typed_fields())
                    crew.finish_job()
                self._redis.xack(r.prefix, r.name, *[entry[0] for entry in reply[0][1]])

        crew = Crew(r)
        crew.measure(work)

    def worker_once(self, r: Request) -> None:
        self.worker(r, appends=True)


def main() -> None:
    h.say(*h.workloads_of(Sierra))
    sides: dict[bool, Sierra | Baseline] = {}
    for r in h.requests():
        if r.workload == "close":
            while sides:
                sides.popitem()[1].close()
            continue
        if r.baseline not in sides:
            sides[r.baseline] = Baseline(r.address) if r.baseline else Sierra(r.address)
        h.method_of(sides[r.baseline], r)(r)


if __name__ == "__main__":
    main()

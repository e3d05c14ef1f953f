"""The client in the process of its host: process pools, forks, canceled tasks, full pools and logs."""

import asyncio
import ctypes
import os
import pickle
import socket
import sqlite3
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, closing, contextmanager, nullcontext
from datetime import timedelta
from functools import partial

import aiosqlite
import pytest
import redis

import sierradb
import sierradb.asyncio
from servers import Mock, greeting, migrated, wait_for
from sierradb import IGNORE, START, SierraDB, SierraError, _runner
from sierradb._unknown import unknown_outcome


@pytest.fixture(scope="module", autouse=True)
def two_events(address):
    with SierraDB(address) as db:
        db.append_all([sierradb.New("order-{1}", "Placed"), sierradb.New("other-{1}", "Placed")])


def test_each_error_survives_a_process_pool():
    exported = [getattr(sierradb, name) for name in sierradb.__all__]
    arguments = {
        sierradb.Closed: [],
        sierradb.IncompleteHistory: ["an event is erased", "allow that"],
        sierradb.Later: [timedelta(seconds=5)],
        sierradb.Unknown: [["an id"], redis.TimeoutError("silence")],
    }
    kinds = [kind for kind in exported if isinstance(kind, type) and issubclass(kind, Exception)]
    errors = [kind(*arguments.get(kind, ["CODE the version is 3, the sequence 4"])) for kind in kinds]
    errors += map(unknown_outcome, [redis.ConnectionError("lost"), redis.TimeoutError(), SierraError("TIMEOUT")])
    for error in errors:
        copy = pickle.loads(pickle.dumps(error))
        assert (type(copy), str(copy), vars(copy)) == (type(error), str(error), vars(error))


def test_a_fork_without_hooks_gets_a_warning(db, caplog):
    """uWSGI forks in C."""

    class Pooled(sqlite3.Connection):
        def fileno(self):
            return wire.fileno()

    with socket.socket() as wire, closing(migrated(":memory:", factory=Pooled)) as sql:
        model = db.read_model("m", lambda: nullcontext(sql), lambda *_: None, on_forgotten=IGNORE)
        model.catch_up()
        model.lag()
        assert "lazy-apps" not in caplog.text
        child = ctypes.PyDLL(None).fork()
        if child == 0:
            try:
                model.lag()
            finally:
                os._exit(0 if "lazy-apps" in caplog.text else 1)
        assert os.waitpid(child, 0)[1] == 0


@pytest.mark.parametrize("loop", ["worker", "read model"])
def test_a_canceled_loop_ends_although_its_handler_raises(address, loop, database):
    async def run():
        begun, calls = asyncio.Event(), []

        async def handle(*arguments):
            calls.append(arguments)
            if len(calls) > 1:
                await db.close()
                return
            try:
                begun.set()
                await asyncio.Event().wait()
            finally:
                raise ConnectionError("the rollback has failed")

        async with sierradb.asyncio.SierraDB(address) as db:
            await db.create_group("canceled", start=START)
            model = db.read_model("m", partial(aiosqlite.connect, database), handle, on_forgotten=IGNORE)
            task = asyncio.create_task(db.work("canceled", handle) if loop == "worker" else model.run())
            await begun.wait()
            task.cancel()
            await asyncio.wait([task])
            assert task.cancelled() and len(calls) == 1
            assert [e async for e in db.pending("canceled")] == []  # the event has not failed

    asyncio.run(run())


def test_a_stop_right_after_the_start_ends_run(address, database):
    async def run():
        async with sierradb.asyncio.SierraDB(address) as db:
            model = db.read_model("m", partial(aiosqlite.connect, database), print, prefix="none-", on_forgotten=IGNORE)
            task = asyncio.create_task(model.run())
            await asyncio.sleep(0)
            await model.stop()
            await asyncio.wait_for(task, 30)

    asyncio.run(run())


def test_handlers_run_in_the_task_of_their_caller(server, database):
    async def run():
        tasks = []

        async def handle(*_):
            tasks.append(asyncio.current_task())

        async with sierradb.asyncio.SierraDB(f"127.0.0.1:{server.port}") as db:
            await db.append("own-task", "A")
            await db.create_group("own-task", start=START, prefix="own-task")
            await db.work("own-task", handle, until_end=True)
            model = db.read_model(
                "m", partial(aiosqlite.connect, database), handle, prefix="own-task", on_forgotten=IGNORE
            )
            await model.catch_up()
        assert tasks == [asyncio.current_task()] * 2

    asyncio.run(run())


def test_a_task_group_that_fails_does_not_end_its_worker(address):
    async def fail():
        raise ValueError("no address")

    async def handle(job):
        async with asyncio.TaskGroup() as group:
            group.create_task(fail())

    async def run():
        async with sierradb.asyncio.SierraDB(address) as db:
            await db.create_group("grouped", start=START, tries=1, on_park="overtake")
            await db.work("grouped", handle, until_end=True)
            assert (await db.group_state("grouped")).parked == 2

    asyncio.run(run())


class Pool:
    """Has the methods by which the client knows a pool of psycopg."""

    getconn = get_stats = None

    def __init__(self, file, size):
        self.file, self.free = file, threading.Semaphore(size)

    @contextmanager
    def connection(self):
        if not self.free.acquire(timeout=20):
            raise TimeoutError("the pool is empty")
        try:
            with closing(sqlite3.connect(self.file)) as sql:
                yield sql
        finally:
            self.free.release()


def test_requests_that_hold_the_whole_pool_fail_in_time_with_the_remedy(db, database):
    pool, together = Pool(database, 3), threading.Barrier(3)
    model = db.read_model("m", pool.connection, lambda *_: None, on_forgotten=IGNORE)

    def request(_):
        with pool.connection():
            together.wait()
            with pytest.raises(SierraError, match=r"^BEHIND .*pool of its own"):
                model.wait(0.01)
            together.wait()

    with ThreadPoolExecutor(3) as threads:
        list(threads.map(request, range(3)))
    model.catch_up()
    model.wait(60)


def test_an_empty_pool_of_asyncio_names_the_remedy(address):
    @asynccontextmanager
    async def empty():
        yield await asyncio.Event().wait()

    async def run():
        async with sierradb.asyncio.SierraDB(address) as db:
            await db.read_model("m", empty, print, on_forgotten=IGNORE).wait(0.01)

    with pytest.raises(SierraError, match=r"^BEHIND .*pool of its own"):
        asyncio.run(run())


@pytest.fixture
def without_pauses(monkeypatch):
    async def skip(*_):
        pass

    monkeypatch.setattr(_runner.Runner, "_pause", skip)


def test_an_outage_of_the_database_logs_one_line(db, caplog, without_pauses):
    tries = []

    def connect():
        tries.append(None)
        if len(tries) == 100:
            model.stop()
        raise RuntimeError(f"no connection\nin try {len(tries)}") from ConnectionRefusedError("port 5432 refuses")

    model = db.read_model("m", connect, print, on_forgotten=IGNORE)
    model.run()
    assert [(record.message, record.exc_info) for record in caplog.records] == [
        ("the read model m will try again: no connection in try 1: port 5432 refuses", None)
    ]


def test_a_stuck_model_logs_the_error_of_the_database_with_one_traceback(db, caplog, database, without_pauses):
    tries = []

    def apply(sql, e):
        tries.append(None)
        if len(tries) == 40:
            model.stop()
        try:
            sql.execute("INSERT INTO absent VALUES (1)")
        except sqlite3.Error as error:
            raise RuntimeError(f"the query has failed in try {len(tries)}") from error

    model = db.read_model("m", partial(sqlite3.connect, database), apply, on_forgotten=IGNORE)
    model.run()
    assert ["in apply" in record.message for record in caplog.records if "STUCK" in record.message] == [True, False]
    assert "caused by OperationalError (SQLITE_ERROR)" in caplog.text and "absent" not in caplog.text


def test_an_outage_of_the_store_logs_one_line(caplog):
    reads = []

    def answer(words):
        if words[0] != b"EPREAD":
            return greeting(words)
        reads.append(None)
        return b"-LOADING the node is starting\r\n"

    with SierraDB(Mock(answer).address, patience=0) as db, ThreadPoolExecutor(2) as threads:
        for _ in range(2):
            threads.submit(list, db.follow())
        wait_for(lambda: len(reads) >= 12)
        db.close()
    assert caplog.text.count("still waiting") == 1


@pytest.mark.parametrize("loop", ["worker", "read model"])
def test_a_loop_logs_an_outage_and_its_end(server, database, caplog, monkeypatch, loop):
    monkeypatch.setattr("sierradb._outage._QUIET_MAX", 0.05)
    seen = []
    with SierraDB(f"127.0.0.1:{server.port}", patience=3600) as db, ThreadPoolExecutor(1) as threads:
        db.append("a", "Paid")
        db.create_group("g", start=START)
        connect = partial(sqlite3.connect, database)
        model = db.read_model("m", connect, lambda _, e: seen.append(e), on_forgotten=IGNORE)
        threads.submit(partial(db.work, "g", seen.append) if loop == "worker" else model.run)
        try:
            wait_for(lambda: seen)
            server.kill()
            wait_for(lambda: ("still waiting" if loop == "worker" else "will try again") in caplog.text)
            server.start()
            wait_for(lambda: "a server answers" in caplog.text)
        finally:
            db.close()


def test_a_job_that_fails_by_an_outage_logs_no_traceback(db, caplog):
    def handle(job):
        raise SierraError("UNAVAILABLE no leader") if job.stream.startswith("order") else KeyError("cents")

    db.create_group("outage", start=START, tries=1)
    db.work("outage", handle, until_end=True)
    assert {("no leader" in r.message, "in handle" in r.message) for r in caplog.records} == {
        (True, False),
        (False, True),
    }


def test_a_new_connection_asks_for_no_maintenance_notifications():
    asked = []

    def answer(words):
        asked.extend(words)
        return greeting(words)

    async def connect_with_asyncio():
        async with sierradb.asyncio.SierraDB(node.address) as db:
            await db.execute("PING")

    node = Mock(answer)
    with SierraDB(node.address) as db:
        db.execute("PING")
    asyncio.run(connect_with_asyncio())
    assert asked.count(b"HELLO") >= 2
    assert b"MAINT_NOTIFICATIONS" not in asked

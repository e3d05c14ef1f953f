"""A read model leaves the connections, the transactions and the child processes of its application intact."""

import asyncio
import os
import socket
import sqlite3
from collections.abc import Iterator
from contextlib import closing, nullcontext
from pathlib import Path
from typing import Any

import aiosqlite
import pytest

import sierradb.asyncio
from servers import Server, migrated
from sierradb import IGNORE, Aggregate, Event, New, SierraDB, SierraError


class Connection(sqlite3.Connection):
    """Has a socket, as a connection to PostgreSQL does, and can lose the reply to one statement."""

    wire: socket.socket
    failed: sqlite3.Cursor
    replies_left = -1

    def fileno(self) -> int:
        return self.wire.fileno()

    def cursor(self, factory: Any = None) -> Any:
        return super().cursor(Cursor)


class Cursor(sqlite3.Cursor):
    connection: Connection

    def execute(self, *arguments: Any) -> Any:
        super().execute(*arguments)
        self.connection.replies_left -= 1
        if self.connection.replies_left == -1:
            self.connection.failed = self
            raise TimeoutError
        return self


@pytest.fixture
def db(server: Server) -> Iterator[SierraDB]:
    with SierraDB(f"127.0.0.1:{server.port}") as db:
        db.append("a", "One", 1)
        yield db


@pytest.fixture
def sql() -> Iterator[Connection]:
    with closing(migrated(":memory:", factory=Connection, check_same_thread=False)) as sql:
        sql.execute("CREATE TABLE names (name TEXT)")
        yield sql


def add(sql: sqlite3.Connection, e: Event) -> None:
    sql.execute("INSERT INTO names VALUES (?)", [e.name])


def names(sql: sqlite3.Connection) -> list[str]:
    return [name for (name,) in sql.execute("SELECT name FROM names")]


def test_only_a_bare_connection_is_closed(db: SierraDB, sql: Connection) -> None:
    db.read_model("m", lambda: nullcontext(sql), add, on_forgotten=IGNORE).catch_up()
    assert names(sql) == ["One"]
    db.read_model("m", lambda: sql, add, on_forgotten=IGNORE).wait()
    with pytest.raises(sqlite3.ProgrammingError, match="closed"):
        names(sql)


@pytest.mark.parametrize("is_lent", [True, False])
def test_the_callers_transaction_stays_open(db: SierraDB, sql: Connection, is_lent: bool) -> None:
    model = db.read_model("m", lambda: nullcontext(sql) if is_lent else sql, add, on_forgotten=IGNORE)
    sql.execute("INSERT INTO names VALUES ('own')")
    assert model.lag() > 0
    with pytest.raises(SierraError, match=r"^BEHIND"):
        model.wait(0)
    with pytest.raises(SierraError, match=r"^INVALIDARG .*inside a transaction"):
        model.catch_up()
    assert names(sql) == ["own"]
    sql.rollback()
    assert names(sql) == []


def test_a_runner_shares_one_connection(db: SierraDB, sql: Connection, caplog: pytest.LogCaptureFixture) -> None:
    model = db.read_model("m", lambda: nullcontext(sql), add, on_forgotten=IGNORE).start()
    for _ in range(10):
        db.append_all([New("a", "One")] * 500)
        model.wait(60)
    model.stop()
    assert len(names(sql)) == 5001
    assert "try again" not in caplog.text


def test_an_unknown_object_ends_the_run(db: SierraDB) -> None:
    with pytest.raises(SierraError, match=r"^INVALIDARG .*can't use a dict"):
        db.read_model("m", dict, add, on_forgotten=IGNORE).start().done().result()


def test_a_lost_reply_proves_nothing(db: SierraDB, sql: Connection) -> None:
    for lost in range(15):
        sql.replies_left = lost
        db.read_model(f"m{lost}", lambda: nullcontext(sql), add, on_forgotten=IGNORE).catch_up()
        with pytest.raises(sqlite3.ProgrammingError, match="closed cursor"):
            sql.failed.fetchall()
    assert sql.replies_left >= 0  # each statement has had its turn
    sql.replies_left = -1
    assert names(sql) == ["One"] * 15


def test_a_full_disk_is_no_rollback_of_a_handler(db: SierraDB, sql: Connection) -> None:
    sql.isolation_level = None
    sql.execute("PRAGMA max_page_count = 20")
    model = db.read_model(
        "m",
        lambda: nullcontext(sql),
        lambda *_: sql.execute("INSERT INTO names VALUES (?)", [big]),
        on_forgotten=IGNORE,
    )
    big = "x" * 1_000_000
    with pytest.raises(SierraError, match=r"^STUCK .*SQLITE_FULL"):
        model.catch_up()
    sql.execute("PRAGMA max_page_count = 2000")
    model.catch_up()
    assert names(sql) == [big]


def test_names_that_a_collation_confuses_are_refused(db: SierraDB, sql: Connection) -> None:
    sql.execute("DROP TABLE sierradb_checkpoints")
    sql.execute("CREATE TABLE sierradb_checkpoints (name TEXT COLLATE NOCASE PRIMARY KEY, position TEXT)")
    db.read_model("m", lambda: nullcontext(sql), add, on_forgotten=IGNORE).catch_up()
    with pytest.raises(SierraError, match="differs only in case"):
        db.read_model("M", lambda: nullcontext(sql), add, on_forgotten=IGNORE).catch_up()


def test_a_child_cannot_use_the_runners_socket(db: SierraDB, sql: Connection, caplog: pytest.LogCaptureFixture) -> None:
    sql.wire, database = socket.socketpair()
    with sql.wire, database:
        model = db.read_model(
            "m", lambda: nullcontext(sql), lambda *_: sql.wire.send(b"1"), on_forgotten=IGNORE
        ).start()
        assert database.recv(1) == b"1"
        child = os.fork()
        if child == 0:
            try:
                sql.wire.send(b"child")
            finally:
                os._exit(0)
        os.waitpid(child, 0)
        sql.wire.send(b"parent")
        assert database.recv(100) == b"parent"
        model.stop()
    assert "forks while the read model m runs" in caplog.text


def test_waits_share_only_a_later_probe(server: Server, database: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sierradb._backlog._LONGEST_SHARE", 60)
    probes = []

    def connect() -> aiosqlite.Connection:
        probes.append(aiosqlite.connect(database))
        return probes[-1]

    async def run() -> None:
        async with sierradb.asyncio.SierraDB(f"127.0.0.1:{server.port}") as db:
            model = db.read_model("m", connect, add, on_forgotten=IGNORE)
            await asyncio.gather(*(model.wait(60) for _ in range(17)))

    asyncio.run(run())
    assert len(probes) == 2


def test_forget_has_a_timeout_and_evolve_is_told_of_its_notice(db: SierraDB) -> None:
    with pytest.raises(SierraError, match=r"^TIMEOUT .*repeat the call"):
        for _ in range(100):  # a proof may be there at once, but not each time
            db.forget("a", timeout=0)
    with pytest.raises(TypeError, match="notice Forgotten"):
        db.load("a", Aggregate(0, lambda total, e: total + e.data, allow_deleted=True))

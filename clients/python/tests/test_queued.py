"""Queued statements, and the wake of `wait`. clients/cases/read-models.json has what all clients share."""

import asyncio
import re
import sqlite3
from contextlib import closing, nullcontext
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from uuid import uuid4

import aiosqlite
import pytest

import sierradb.asyncio
from servers import wait_for
from sierradb import (
    EventType,
    Forgotten,
    SierraDB,
    SierraError,
    _progress,
    _queue,
    batched,
    ignore,
    on,
    projection,
    queued,
)


@dataclass
class Move:
    cents: int


Moved = EventType("Moved", Move)


@pytest.fixture
def stream(db: SierraDB, database: Path) -> str:
    """It has three events, and the database has a table for them."""
    with closing(sqlite3.connect(database)) as sql:
        sql.execute("CREATE TABLE moves (value)")
    stream = str(uuid4())
    db.commit([Moved.new(stream, Move(cents)) for cents in (1, 2, 3)])
    return stream


def cases(stream: str, handle: Any) -> Any:
    return queued(projection([stream], on(Moved, handle), ignore(Forgotten)))


def values_in(database: Path) -> list[Any]:
    with closing(sqlite3.connect(database)) as sql:
        return [value for (value,) in sql.execute("SELECT value FROM moves")]


def test_a_value_is_copied_and_a_queue_ends_with_its_batch(db: SierraDB, database: Path, stream: str) -> None:
    shared, kept = bytearray(1), []

    def handle(sql: Any, e: Any) -> None:
        shared[0] = e.data.cents
        sql.queue("INSERT INTO moves VALUES (:value)", {"value": shared})
        kept.append(sql)

    db.read_model("m", partial(sqlite3.connect, database), **cases(stream, handle)).catch_up()
    assert values_in(database) == [b"\1", b"\2", b"\3"]
    for late in partial(kept[0].queue, "DELETE FROM moves"), kept[0].connection:
        with pytest.raises(RuntimeError, match="only inside its handler"):
            late()


@dataclass
class Adapter:
    """Like Binary of psycopg, it can't be copied because of its memoryview."""

    view: memoryview

    def __conform__(self, _: Any) -> bytes:
        return bytes(self.view)


@pytest.mark.parametrize("awaits", [False, True])
def test_a_value_without_a_copy_is_sent_before_it_changes(
    db: SierraDB, address: str, database: Path, stream: str, awaits: bool
) -> None:
    shared = memoryview(bytearray(1))

    def handle(sql: Any, e: Any) -> None:
        shared[0] = e.data.cents
        sql.queue("INSERT INTO moves VALUES (?)", [Adapter(shared)])
        if not awaits:
            shared[0] = 0

    async def main() -> None:
        async with sierradb.asyncio.SierraDB(address) as other:
            await other.read_model("m", partial(aiosqlite.connect, database), **cases(stream, handle)).catch_up()

    if awaits:
        asyncio.run(main())
    else:
        db.read_model("m", partial(sqlite3.connect, database), **cases(stream, handle)).catch_up()
    assert values_in(database) == [b"\1", b"\2", b"\3"]


@pytest.mark.parametrize(("arguments", "cause"), [(["SELECT ?", "a"], "a list or a dict"), ([None], "the text of")])
def test_wrong_arguments_are_named(db: SierraDB, database: Path, stream: str, arguments: Any, cause: str) -> None:
    wrong = cases(stream, lambda sql, _: sql.queue(*arguments))
    with pytest.raises(SierraError, match=f"^STUCK .*{cause}"):
        db.read_model("m", partial(sqlite3.connect, database), **wrong).catch_up()


def test_slow_handlers_leave_no_transaction_idle(db: SierraDB, database: Path, stream: str, monkeypatch: Any) -> None:
    """Each handler takes two seconds, and the idle timeout is ten."""
    handled: list[int] = []
    sent_after: list[int] = []
    monkeypatch.setattr(_queue, "time", SimpleNamespace(monotonic=lambda: 2 * len(handled)))

    def connect() -> sqlite3.Connection:
        sql = sqlite3.connect(database)
        sql.create_function("note", 0, lambda: sent_after.append(len(handled)))
        return sql

    def handle(sql: Any, e: Any) -> None:
        handled.append(e.version)
        sql.queue("INSERT INTO moves VALUES (note())")

    db.read_model("m", connect, **cases(stream, handle)).catch_up()
    assert sent_after == [2, 2, 3]


def test_a_canceled_future_fails_only_the_batch_that_awaits_it(address: str, database: Path, stream: str) -> None:
    async def main() -> None:
        shared = asyncio.get_running_loop().create_future()
        shared.cancel()
        lookups = [shared]

        async def handle(sql: Any, e: Any) -> None:
            if lookups:
                await lookups.pop()
            sql.queue("INSERT INTO moves VALUES (?)", [e.data.cents])

        async with sierradb.asyncio.SierraDB(address) as db:
            await db.read_model("m", partial(aiosqlite.connect, database), **cases(stream, handle)).catch_up()

    asyncio.run(main())
    assert values_in(database) == [1, 2, 3]


def test_queued_does_not_go_with_batched() -> None:
    with pytest.raises(TypeError, match="does not go with queued"):
        batched(cases("a", print), print, print)
    with pytest.raises(TypeError, match="does not go with batched"):
        queued(batched(projection(["a"], ignore(Forgotten)), print, print))


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
def test_a_statement_on_the_connection_must_be_awaited(address: str, database: Path, stream: str) -> None:
    async def handle(sql: Any, _: Any) -> None:
        (await sql.connection()).execute("INSERT INTO moves VALUES (0)")

    async def main() -> None:
        async with sierradb.asyncio.SierraDB(address) as db:
            await db.read_model("m", partial(aiosqlite.connect, database), **cases(stream, handle)).catch_up()

    with pytest.raises(SierraError, match=r"^STUCK .*without awaiting"):
        asyncio.run(main())


@pytest.mark.parametrize("awaits", [False, True])
def test_a_runner_wakes_a_wait(db: SierraDB, address: str, database: Path, stream: str, awaits: bool, monkeypatch: Any):
    """The wait would not look again by itself."""
    pause, pauses = _progress.Watch.pause, []
    monkeypatch.setattr(_progress.Watch, "pause", lambda watch, _: pauses.append(watch.woken) or pause(watch, 30))
    moves = cases(stream, lambda sql, e: sql.queue("INSERT INTO moves VALUES (?)", [e.data.cents]))
    model = db.read_model("m", partial(sqlite3.connect, database), **moves)

    async def main() -> None:
        async with sierradb.asyncio.SierraDB(address) as other:
            same = other.read_model("m", partial(aiosqlite.connect, database), **moves)
            waiting = asyncio.create_task(same.wait(60) if awaits else asyncio.to_thread(model.wait, 60))
            await asyncio.to_thread(wait_for, lambda: pauses)
            await asyncio.to_thread(model.catch_up)
            await waiting

    asyncio.run(main())
    assert values_in(database) == [1, 2, 3]
    assert pauses[0].result(timeout=0) is None


@pytest.mark.filterwarnings("ignore:Accessing the database during app initialization")
@pytest.mark.parametrize("framework", ["engine", "session", "django"])
def test_a_framework_sends_the_queue(db: SierraDB, database: Path, stream: str, framework: str) -> None:
    if framework == "django":
        settings = pytest.importorskip("django.conf").settings
        if not settings.configured:
            settings.configure()
        options = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": database}}
        mark = "%s"
        connect = partial(nullcontext, pytest.importorskip("django.db.utils").ConnectionHandler(options)["default"])
    else:
        mark = "?"
        engine = pytest.importorskip("sqlalchemy").create_engine(f"sqlite:///{database}")
        connect = (
            engine.connect if framework == "engine" else pytest.importorskip("sqlalchemy.orm").sessionmaker(engine)
        )

    def handle(sql: Any, e: Any) -> None:
        sql.queue(f"INSERT INTO moves VALUES ({mark})", [e.data.cents])
        if e.version > 0:
            sql.queue("UPDATE moves SET value = 10 * value")

    db.read_model("m", connect, **cases(stream, handle)).catch_up()
    assert values_in(database) == [100, 200, 30]


def test_a_comment_hides_no_later_statement(db: SierraDB, database: Path, stream: str) -> None:
    sqlalchemy = pytest.importorskip("sqlalchemy")
    engine = sqlalchemy.create_engine(f"sqlite:///{database}")

    @sqlalchemy.event.listens_for(engine, "do_executemany")
    def send_as_one_text(cursor: Any, statement: str, rows: Any, _: Any) -> bool:
        """So does the execute_batch of psycopg2."""
        text = re.sub("--.*", "", ";".join([statement] * len(rows)))
        for part, row in zip(text.split(";"), rows, strict=False):
            cursor.execute(part, row)
        return True

    moves = cases(stream, lambda sql, e: sql.queue("INSERT INTO moves VALUES (?) -- one row", [e.data.cents]))
    db.read_model("m", engine.connect, **moves).catch_up()
    assert values_in(database) == [1, 2, 3]


def test_a_session_and_its_queue_see_each_others_changes(db: SierraDB, database: Path, stream: str) -> None:
    sqlalchemy, orm = pytest.importorskip("sqlalchemy"), pytest.importorskip("sqlalchemy.orm")
    columns = sqlalchemy.Column("rowid", sqlalchemy.Integer, primary_key=True), sqlalchemy.Column("value")
    row_type = type("Row", (), {})
    orm.registry().map_imperatively(row_type, sqlalchemy.Table("moves", sqlalchemy.MetaData(), *columns))
    kept = []  # as the cycles of relationships keep an object in its Session

    def handle(sql: Any, e: Any) -> None:
        session = sql.connection()
        kept.append(session.get(row_type, 1) or row_type())
        kept[-1].value = (kept[-1].value or 0) + e.data.cents
        session.add(kept[-1])
        sql.queue("UPDATE moves SET value = 10 * value")

    connect = orm.sessionmaker(sqlalchemy.create_engine(f"sqlite:///{database}"))
    db.read_model("m", connect, **cases(stream, handle)).catch_up()
    assert values_in(database) == [1230]

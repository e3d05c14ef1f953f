"""The mistakes with read models that only Python allows. clients/cases/read-models.json has what all clients share."""

import asyncio
import sqlite3
from functools import partial
from pathlib import Path
from typing import Any
from uuid import uuid4

import aiosqlite
import pytest

import sierradb.asyncio
from servers import Server
from sierradb import (
    IGNORE,
    Event,
    Forgotten,
    IncompleteHistory,
    New,
    Query,
    ReadModel,
    SierraDB,
    SierraError,
    ignore,
    projection,
)


async def deferred(sql: object, e: Event) -> None:
    raise AssertionError("nobody awaits this")


def test_wrong_arguments_are_refused() -> None:
    connect = partial(sqlite3.connect, ":memory:")
    with SierraDB() as db:
        with pytest.raises(TypeError, match="without having run"):
            db.read_model("m", connect, deferred, on_forgotten=IGNORE)
        with pytest.raises(TypeError, match="either apply or apply_batch"):
            db.read_model("m", connect, on_forgotten=IGNORE)
        with pytest.raises(TypeError, match="opens or borrows"):
            db.read_model("m", connect(), print, on_forgotten=IGNORE)
        cases = projection(["a"], ignore(Forgotten))
        for arguments, remedy in [
            ({"apply": print}, "pass on_forgotten"),
            (cases | {"exhaustive": False}, "ignore_others"),
            (cases | {"create_table": True}, "CHECKPOINT_TABLE_SQL"),
            (cases | {"apply": print}, "ignore_others"),
            (cases | {"query": Query()}, "ignore_others"),
        ]:
            with pytest.raises(TypeError, match=remedy):
                db.read_model("m", connect, **arguments)
        db.read_model("m", connect, exhaustive=True, create_table=False, **cases)


def test_a_handler_that_returns_its_work_skips_nothing(server: Server, database: Path) -> None:
    with SierraDB(f"127.0.0.1:{server.port}") as db:
        db.append("a", "One")
        model = db.read_model(
            "m", partial(sqlite3.connect, database), lambda sql, e: deferred(sql, e), on_forgotten=IGNORE
        )
        with pytest.raises(SierraError, match=r"^STUCK .*nobody runs"):
            model.catch_up()
        assert model.lag() > 0


def test_closing_the_client_ends_run(server: Server, database: Path) -> None:
    connect = partial(sqlite3.connect, database)
    with SierraDB(f"127.0.0.1:{server.port}") as db, SierraDB(f"127.0.0.1:{server.port}") as other:
        db.append("a", "One")
        db.read_model("m", connect, lambda sql, e: db.close(), on_forgotten=IGNORE).run()
        assert other.read_model("m", connect, print, on_forgotten=IGNORE).lag() == 0  # the batch was finished


def test_a_blocking_driver_is_refused_by_asyncio(server: Server, database: Path) -> None:
    async def run() -> None:
        async with sierradb.asyncio.SierraDB(f"127.0.0.1:{server.port}") as db:
            await db.read_model("m", partial(sqlite3.connect, database), deferred, on_forgotten=IGNORE).run()

    with pytest.raises(SierraError, match="does not fit"):
        asyncio.run(run())


def test_a_missing_await_skips_nothing(server: Server, database: Path) -> None:
    async def apply(sql: aiosqlite.Connection, e: Event) -> None:
        sql.execute("SELECT 1")

    async def run() -> None:
        async with sierradb.asyncio.SierraDB(f"127.0.0.1:{server.port}") as db:
            await db.append("a", "One")
            await db.read_model("m", partial(aiosqlite.connect, database), apply, on_forgotten=IGNORE).catch_up()

    with pytest.raises(SierraError, match=r"^STUCK .*without awaiting"):
        asyncio.run(run())


def test_catch_up_ends_although_writers_are_faster(server: Server, database: Path) -> None:
    with SierraDB(f"127.0.0.1:{server.port}") as db:

        def write_more(*batch: object) -> None:
            for _ in range(3):
                assert db.append_all([New("a", "One")] * 500)[-1] < 10_000

        write_more()
        model = db.read_model("m", partial(sqlite3.connect, database), apply_batch=write_more, on_forgotten=IGNORE)
        model.catch_up()
        assert model.lag() > 0


def model_of(db: SierraDB, database: Path, prefix: str, **options: Any) -> ReadModel:
    options = {"apply": lambda *_: None, "on_forgotten": IGNORE, **options}
    return db.read_model("m", partial(sqlite3.connect, database), prefix=prefix, **options)


@pytest.mark.parametrize("untrimmed", [0, 150])
def test_a_model_stops_at_trimmed_events(db: SierraDB, database: Path, untrimmed: int) -> None:
    prefix = f"{{{uuid4()}}}"
    db.commit([New(prefix + "kept", "One")] * untrimmed + [New(prefix + "cut", "One")] * 2)
    db.trim(prefix + "cut", keep=1)
    model = model_of(db, database, prefix)
    for call in model.catch_up, model.run, partial(model.wait, 60), *([] if untrimmed else [model.lag]):
        with pytest.raises(IncompleteHistory, match=r"cut.*allow_deleted"):
            call()
    allowing = model_of(db, database, prefix, allow_deleted=True)
    allowing.catch_up()
    assert model.lag() == 0


def test_a_trim_of_events_that_another_instance_has_applied_stops_nothing(db: SierraDB, database: Path) -> None:
    stream = uuid4().hex
    db.append(stream, "One")
    model = model_of(db, database, stream)
    read = model._model.checkpoint.position

    async def read_and_be_overtaken(*arguments: Any) -> str:
        position = await read(*arguments)
        model_of(db, database, stream).catch_up()
        db.trim(stream, keep=0)
        return position

    model._model.checkpoint.position = read_and_be_overtaken
    assert model.lag() == 0


def test_a_runner_does_not_create_its_table(db: SierraDB, tmp_path: Path) -> None:
    with pytest.raises(SierraError, match=r"^NOCHECKPOINT .*rebuilt.*CREATE TABLE"):
        model_of(db, tmp_path / "empty.db", "a").catch_up()


def test_an_event_with_data_is_no_notice(db: SierraDB, database: Path) -> None:
    stream, notices = uuid4().hex, []
    db.append(stream, "Forgotten", 1)
    options = {"on_forgotten": lambda _, e: notices.append(e.data)}
    with pytest.raises(SierraError, match="named Forgotten has data"):
        model_of(db, database, stream, **options).catch_up()
    model_of(db, database, stream, strict=False, **options).catch_up()
    assert notices == [1]

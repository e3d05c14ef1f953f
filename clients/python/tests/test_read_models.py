"""The mistakes with read models that only Python allows. clients/cases/read-models.json has what all clients share."""

import asyncio
import sqlite3
from functools import partial
from pathlib import Path

import aiosqlite
import pytest

import sierradb.asyncio
from servers import Server
from sierradb import Event, New, SierraDB, SierraError


async def deferred(sql: object, e: Event) -> None:
    raise AssertionError("nobody awaits this")


def test_wrong_arguments_are_refused() -> None:
    connect = partial(sqlite3.connect, ":memory:")
    with SierraDB() as db:
        with pytest.raises(TypeError, match="without having run"):
            db.read_model("m", connect, deferred)
        with pytest.raises(TypeError, match="either apply or apply_batch"):
            db.read_model("m", connect)
        with pytest.raises(TypeError, match="opens or borrows"):
            db.read_model("m", connect(), print)


def test_a_handler_that_returns_its_work_skips_nothing(server: Server, tmp_path: Path) -> None:
    with SierraDB(f"127.0.0.1:{server.port}") as db:
        db.append("a", "One")
        model = db.read_model("m", partial(sqlite3.connect, tmp_path / "m.db"), lambda sql, e: deferred(sql, e))
        with pytest.raises(SierraError, match=r"^STUCK .*nobody runs"):
            model.catch_up()
        assert model.lag() > 0


def test_closing_the_client_ends_run(server: Server, tmp_path: Path) -> None:
    connect = partial(sqlite3.connect, tmp_path / "m.db")
    with SierraDB(f"127.0.0.1:{server.port}") as db, SierraDB(f"127.0.0.1:{server.port}") as other:
        db.append("a", "One")
        db.read_model("m", connect, lambda sql, e: db.close()).run()
        assert other.read_model("m", connect, print).lag() == 0  # the batch was finished


def test_a_blocking_driver_is_refused_by_asyncio(server: Server, tmp_path: Path) -> None:
    async def run() -> None:
        async with sierradb.asyncio.SierraDB(f"127.0.0.1:{server.port}") as db:
            await db.read_model("m", partial(sqlite3.connect, tmp_path / "m.db"), deferred).run()

    with pytest.raises(SierraError, match="does not fit"):
        asyncio.run(run())


def test_a_missing_await_skips_nothing(server: Server, tmp_path: Path) -> None:
    async def apply(sql: aiosqlite.Connection, e: Event) -> None:
        sql.execute("SELECT 1")

    async def run() -> None:
        async with sierradb.asyncio.SierraDB(f"127.0.0.1:{server.port}") as db:
            await db.append("a", "One")
            await db.read_model("m", partial(aiosqlite.connect, tmp_path / "m.db"), apply).catch_up()

    with pytest.raises(SierraError, match=r"^STUCK .*without awaiting"):
        asyncio.run(run())


def test_catch_up_ends_although_writers_are_faster(server: Server, tmp_path: Path) -> None:
    with SierraDB(f"127.0.0.1:{server.port}") as db:

        def write_more(*batch: object) -> None:
            for _ in range(3):
                assert db.append_all([New("a", "One")] * 500)[-1] < 10_000

        write_more()
        model = db.read_model("m", partial(sqlite3.connect, tmp_path / "m.db"), apply_batch=write_more)
        model.catch_up()
        assert model.lag() > 0

"""Deletions, and readers behind them, against a real server."""

import asyncio
import time
from datetime import timedelta

import pytest

import sierradb
import sierradb.asyncio
from servers import Server
from sierradb import ERASED, START, New, Policy


def test_readers_pass_over_what_is_deleted(server):
    db = sierradb.SierraDB(server.url)
    last = db.commit([New(stream, "E", i) for i in range(5) for stream in ("a{1}", "b{1}")])
    assert db.trim("a{1}", before=2).count == 2
    assert db.trim("b{1}", keep=0).first_version == db.first_version("b{1}") == 5
    erased = db.erase(next(db.read("a{1}", 3)).id)
    assert (erased.stream, erased.version) == ("a{1}", 3)

    left, passed = [(2, "E", 2), (3, ERASED, None), (4, "E", 4)], []
    for events in [
        db.read("a{1}"),
        db.read_partition("{1}"),
        db.follow(until_end=True, on_passed=passed.append),
        db.follow("1", partition="{1}", until_end=True),
        db.follow(stream="a{1}", until_end=True),
        db.follow("1", stream="a{1}", until_end=True),
    ]:
        assert [(e.version, e.name, e.data) for e in events] == left
    assert sierradb.reached(passed[-1], last.position)
    assert [e.version for e in db.read("a{1}", backwards=True)] == [4, 3, 2]
    assert [e.more for e in db.follow(until_end=True)][-1] is False
    for start in (None, "3"):
        assert list(db.follow(start, stream="b{1}", until_end=True)) == []
    assert db.append("b{1}", "E", expected=db.version("b{1}")) == 5

    assert list(db.deleted(erased.position).waiting) == [0]
    end = time.monotonic() + 30
    while not db.deleted(erased.position, now=True):
        assert time.monotonic() < end
    with pytest.raises(ValueError, match="either keep"):
        db.trim("a{1}")


def test_backup(server, tmp_path):
    (tmp_path / "archive").mkdir()
    archived = Server(tmp_path / "archived", "--set", f"backup.to={tmp_path / 'archive'}")
    try:
        sierradb.SierraDB(archived.url).append("a", "E")
        archived.kill()
        archived = Server(archived.dir, *archived.settings)
        db = sierradb.SierraDB(archived.url)
        position = db.trim("a", keep=0).position
        end = time.monotonic() + 30
        while not (deletion := db.deleted(position, backup=True)).done:
            assert time.monotonic() < end
        # The proof takes two minutes after a restart.
        assert deletion.backup_done is False
        assert deletion.backup_reason
        assert not deletion
        assert db.deleted(position)
    finally:
        archived.kill()

    db = sierradb.SierraDB(server.url)
    assert db.deleted(db.end()).backup_done is None
    with pytest.raises(sierradb.SierraError, match=r"no backup\.to"):
        db.deleted(db.end(), backup=True)


def test_policies(server):
    async def run():
        async with sierradb.asyncio.SierraDB(server.url) as db:
            await db.keep("sensor-", max_age=timedelta(hours=1), max_length=3)
            assert await db.policies() == [Policy("sensor-", None, timedelta(hours=1), 3, True, [])]
            await db.keep("sensor-")
            assert await db.policies() == []
            with pytest.raises(ValueError, match="max_age must be"):
                await db.keep("sensor-", max_age="30d")

    asyncio.run(run())


def test_dry_run_and_policies(server: Server) -> None:
    with sierradb.SierraDB(server.url) as db:
        db.append_all([New("cart-10", "Added")] * 3)
        db.keep(stream="cart-1", max_age=timedelta(days=30))
        assert db.dry_run(all_streams=True, max_length=1) == sierradb.PolicyEffect(
            1, 2, 1, ["cart-10"], ["cart-1"], [], True
        )
        assert db.policies() == [sierradb.Policy(None, "cart-1", timedelta(days=30), None, True, [])]
        db.keep("log-", max_length=1)
        assert db.dry_run("log-audit-", max_length=5).overruled_by == ["log-"]
        db.create_group("expire", start=START, prefix="trial-", after=timedelta(days=30))
        assert db.dry_run("trial-", max_age=timedelta(days=14)).missed_by == ["expire"]

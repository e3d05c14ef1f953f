"""examples/recipes.py, and the helpers that it uses."""

import json
import runpy
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from servers import BINARY, Server
from sierradb import Event, New, SierraDB, WrongVersion, id_from
from sierradb._cause import Cause
from sierradb.testing import TemporaryServer

CLIENTS = Path(__file__).parents[2]
EXAMPLE = CLIENTS / "python" / "examples" / "recipes.py"


def test_recipes(server: Server, capsys: pytest.CaptureFixture[str], caplog: pytest.LogCaptureFixture) -> None:
    """Its wire loses every third reply to an append."""
    with SierraDB(server.url) as db:
        runpy.run_path(str(EXAMPLE))["main"](db)
    assert capsys.readouterr().out == (CLIENTS / "cases" / "recipes.txt").read_text()
    assert not [record for record in caplog.records if record.name == "sierradb"]


@pytest.mark.parametrize("case", json.loads((CLIENTS / "cases" / "ids.json").read_text("utf-8")))
def test_id_from(case: dict[str, Any]) -> None:
    assert id_from(case["cause"], case["purpose"]) == case["gives"]
    if once := case.get("once"):
        cause = Cause(case["cause"], once["group"], once["key"])
        assert cause.id_of(once["step"], once["n"]) == case["gives"]


def test_id_from_wants_a_uuid() -> None:
    with pytest.raises(ValueError, match="make the key a part of the purpose"):
        id_from("order-7", "invoice")


def test_decide_stream_with_rivals_and_strict_versioning(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SIERRA_SERVER", BINARY)

    def count_on(history: list[Event]) -> list[New]:
        return [New("s", "Counted", len(history) + n) for n in range(2)]

    with TemporaryServer("--set", "append.strict_versioning=true") as server, ThreadPoolExecutor(4) as pool:
        db = server.connect()
        list(pool.map(lambda _: db.decide_stream("s", count_on), range(12)))
        assert [e.data for e in db.read("s")] == list(range(24))


def test_forget_with_strict_versioning(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SIERRA_SERVER", BINARY)
    with TemporaryServer("--set", "append.strict_versioning=true") as server:
        db = server.connect()
        db.append("s", "Registered", expected="empty")
        assert db.erase_snapshots("s").count == 1
        assert db.forget("s").done
        assert [(e.version, e.name) for e in db.read("s")] == [(1, "Forgotten")]


def test_decide_stream_gives_up_after_its_patience(server: Server) -> None:
    with SierraDB(f"127.0.0.1:{server.port}") as db:

        def always_late(history: list[Event]) -> list[New]:
            db.append("s", "Theirs")
            return [New("s", "Mine")]

        db._commands.patience = 0  # the option would shorten the timeout of each request, too
        with pytest.raises(WrongVersion):
            db.decide_stream("s", always_late)

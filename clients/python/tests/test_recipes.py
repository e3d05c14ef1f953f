"""The scripts in examples/import that read other stores."""

import json
import sys
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from uuid import uuid4

import pytest

from servers import Server, tool
from sierradb import New, SierraDB

SCRIPTS = Path(__file__).parents[3] / "examples" / "import"


def test_original(server: Server, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """This server answers EPSCAN as the original does."""
    with SierraDB(server.url) as old:
        old.append_all([New("order-{9}", "Placed", b"\xff", metadata=n) for n in range(1001)])
        old.append("user-1", "Made", {"name": "Zoë"})
        script = (SCRIPTS / "from_original.py").read_text()
        exec(script.replace("port=9090", f"host='127.0.0.1', port={server.port}"), {})
        (file := tmp_path / "events.jsonl").write_text(capsys.readouterr().out)
        target = Server(tmp_path / "target")
        try:
            with SierraDB(target.url) as new:
                tool("status", f"127.0.0.1:{target.port}", "--wait", "60s")
                tool("import", "--address", f"127.0.0.1:{target.port}", file)
                for stream in "order-{9}", "user-1":
                    assert list(new.read(stream)) == list(old.read(stream))
        finally:
            target.kill()


def test_kurrentdb_leaves_out_deleted(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    class NotFoundError(Exception):
        pass

    class StreamIsDeletedError(Exception):
        pass

    def events(stream: str, *positions: int) -> list[Any]:
        same = {"stream_name": stream, "recorded_at": datetime.now(UTC), "data": b"", "metadata": b""}
        return [SimpleNamespace(stream_position=n, type=f"E{n}", id=uuid4(), **same) for n in positions]

    kept = {"whole": events("whole", 0, 1), "truncated": events("truncated", 1), "expired": []}
    deleted = {"soft-deleted": NotFoundError, "tombstoned": StreamIsDeletedError}

    def read_stream(stream: str, limit: int) -> Any:
        if stream in deleted:
            raise deleted[stream]
        return kept[stream][:limit]

    store = SimpleNamespace(
        read_stream=read_stream, read_all=lambda: [e for stream in [*kept, *deleted] for e in events(stream, 0, 1)]
    )
    errors = SimpleNamespace(NotFoundError=NotFoundError, StreamIsDeletedError=StreamIsDeletedError)
    monkeypatch.setitem(sys.modules, "kurrentdbclient", SimpleNamespace(KurrentDBClient=lambda url: store))
    monkeypatch.setitem(sys.modules, "kurrentdbclient.exceptions", errors)
    exec((SCRIPTS / "from_kurrentdb.py").read_text(), {})
    lines = map(json.loads, capsys.readouterr().out.splitlines())
    assert [(e["stream"], e["name"]) for e in lines] == [("whole", "E0"), ("whole", "E1"), ("truncated", "E1")]

"""The temporary server, and the fixtures for pytest. .ci/server-packages tests them with the server's wheel."""

import os
import shutil
import tempfile
from pathlib import Path

import pytest

import sierradb.asyncio
from servers import BINARY
from sierradb import SierraDB, SierraError
from sierradb.testing import TemporaryServer

# The garbage of earlier tests may be collected during these.
pytestmark = pytest.mark.filterwarnings("error", "ignore::pytest.PytestUnraisableExceptionWarning")


@pytest.fixture(autouse=True)
def program(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SIERRA_SERVER", BINARY)


@pytest.fixture
def anyio_backend() -> str:
    return "asyncio"


@pytest.mark.parametrize("run", [1, 2])
def test_each_test_has_a_client_of_its_own_store(sierradb_client: SierraDB, run: int) -> None:
    assert sierradb_client.append("a", "Made", expected="empty") == 0
    with pytest.raises(SierraError, match="STRICT"):
        sierradb_client.append("a", "Made", tags=[" blank"])


@pytest.mark.asyncio
async def test_pytest_asyncio(sierradb_async_client: sierradb.asyncio.SierraDB, sierradb_client: SierraDB) -> None:
    await sierradb_async_client.append("a", "Made")
    assert sierradb_client.version("a") == 0


@pytest.mark.anyio
async def test_anyio(sierradb_async_client: sierradb.asyncio.SierraDB) -> None:
    with pytest.raises(SierraError, match="STRICT"):
        await sierradb_async_client.append("a", "Made", tags=[" blank"])
    assert await sierradb_async_client.append("a", "Made") == 0


def test_reads_no_settings_and_leaves_nothing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "sierradb.toml").write_text('dir = "events"')
    tempfile.gettempdir()  # Python remembers the directory, so only the server gets the new one
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setenv("SIERRADB_DIR", "events")
    monkeypatch.setenv("SIERRA_NODE_ZONE", "a")
    with TemporaryServer("--set", "bucket.count=2") as server:
        assert len(server.connect().cluster().buckets) == 2
        assert len(os.listdir(tmp_path)) == 2
    assert os.listdir(tmp_path) == ["sierradb.toml"]


@pytest.mark.parametrize("scripts", ["bin", "a/lib/bin"], ids=["environment", "target"])
def test_finds_the_program_of_the_wheel(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, scripts: str) -> None:
    metadata = tmp_path / "a/lib/sierradb_server-1.0.dist-info"
    metadata.mkdir(parents=True)
    (metadata / "METADATA").write_text("Name: sierradb-server\nVersion: 1.0\n")
    (metadata / "RECORD").write_text("../../bin/sierradb,,\n")
    # After an installation with --target, the recorded path may belong to another program.
    recorded = tmp_path / "bin/sierradb"
    recorded.parent.mkdir()
    recorded.write_text("#!/bin/sh\n")
    recorded.chmod(0o755)
    (tmp_path / scripts).mkdir(exist_ok=True)
    shutil.copy(shutil.which(BINARY) or BINARY, tmp_path / scripts / "sierradb")
    monkeypatch.syspath_prepend(metadata.parent)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.delenv("SIERRA_SERVER")
    with TemporaryServer() as server:
        assert server.connect().append("a", "Made") == 0


def test_a_failed_start_names_its_cause(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(RuntimeError, match="dir can't be set with --temporary"):
        TemporaryServer("--dir", tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("SIERRA_SERVER", "missing")
    with pytest.raises(RuntimeError, match="SIERRA_SERVER is 'missing'"):
        TemporaryServer()
    monkeypatch.delenv("SIERRA_SERVER")
    with pytest.raises(RuntimeError, match="install the wheel sierradb_server"):
        TemporaryServer()

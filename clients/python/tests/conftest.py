from collections.abc import Iterator
from pathlib import Path

import pytest

from servers import Server, migrated
from sierradb import SierraDB


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    server = Server(tmp_path / "data")
    yield server
    server.kill()


@pytest.fixture(scope="module")
def address(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """That of a server which the tests of one module share."""
    server = Server(tmp_path_factory.mktemp("shared"))
    yield f"127.0.0.1:{server.port}"
    server.kill()


@pytest.fixture
def db(address: str) -> Iterator[SierraDB]:
    with SierraDB(address) as db:
        yield db


@pytest.fixture
def database(tmp_path: Path) -> Path:
    """The file of a database for read models."""
    migrated(tmp_path / "m.db").close()
    return tmp_path / "m.db"

"""One server for all tests: SIERRADB names its binary. Each test takes a partition that is still empty."""

import itertools
import os
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

# Neither outgoing connections nor the other test suites use these, so a port stays free while its server is down.
PORTS = itertools.cycle(range(31400, 32768))


def free_port() -> int:
    while True:
        port = next(PORTS)
        try:
            socket.create_server(("127.0.0.1", port)).close()
            return port
        except OSError:
            pass


@contextmanager
def serving(folder: Path, address: str = "") -> Iterator[str]:
    address = address or f"127.0.0.1:{free_port()}"
    flags = ["--client-address", address, "--log", "error", "--set", "partition.count=1024"]
    binary = os.environ.get("SIERRADB", "sierradb")
    with subprocess.Popen([binary, "--dir", folder, *flags]) as process:
        try:
            subprocess.run([binary, "status", address, "--wait", "60s"], check=True, capture_output=True)
            yield address
        finally:
            process.kill()


@pytest.fixture(scope="session", autouse=True)
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    with serving(tmp_path_factory.mktemp("data")) as address:
        os.environ.update(SIERRADB_URL=address, PERSISTENCE_MODULE="eventsourcing_sierradb")
        yield


@pytest.fixture(scope="session")
def other_server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The address of a store to import into."""
    with serving(tmp_path_factory.mktemp("other")) as address:
        yield address

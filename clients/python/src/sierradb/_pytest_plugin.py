"""The fixtures for pytest, which loads this module by its entry point."""

from __future__ import annotations  # pytest 6 has no FixtureRequest, and loads this module too

import importlib.util
from collections.abc import AsyncIterator, Iterator
from typing import Any

import pytest

from . import SierraDB
from . import asyncio as _asyncio
from .testing import TemporaryServer

_HAS_PYTEST_ASYNCIO = importlib.util.find_spec("pytest_asyncio") is not None


@pytest.fixture
def sierradb_server() -> Iterator[TemporaryServer]:
    """A SierraDB server with an empty store, for one test."""
    with TemporaryServer() as server:
        yield server


@pytest.fixture
def sierradb_client(sierradb_server: TemporaryServer) -> SierraDB:
    """A client of sierradb_server."""
    return sierradb_server.connect()


@pytest.fixture
def sierradb_async_client(request: pytest.FixtureRequest) -> Any:
    """An asyncio client of sierradb_server, for a test that pytest-asyncio or AnyIO runs."""
    # Only the plugin that runs the test can close the client in the test's event loop.
    if "anyio_backend" in request.fixturenames:
        return request.getfixturevalue("_sierradb_anyio_client")
    if not _HAS_PYTEST_ASYNCIO:
        pytest.fail("sierradb_async_client needs pytest-asyncio, or a test with pytest.mark.anyio", pytrace=False)
    return request.getfixturevalue("_sierradb_asyncio_client")


@pytest.fixture
async def _sierradb_anyio_client(sierradb_server: TemporaryServer) -> AsyncIterator[_asyncio.SierraDB]:
    async with sierradb_server.connect_async() as client:
        yield client


if _HAS_PYTEST_ASYNCIO:
    import pytest_asyncio

    @pytest_asyncio.fixture
    async def _sierradb_asyncio_client(sierradb_server: TemporaryServer) -> AsyncIterator[_asyncio.SierraDB]:
        async with sierradb_server.connect_async() as client:
            yield client

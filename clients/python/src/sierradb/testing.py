"""Events for the tests of decisions, and a real server for other tests. With pytest, the fixture `sierradb_client`
has such a server."""

import contextlib
import importlib.metadata
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import uuid
from collections import Counter
from typing import Any, Self

from . import Event, New, SierraDB
from . import asyncio as _asyncio
from ._events import compact, fixed, metadata_of, milliseconds, stored_due, texts, value_of

__all__ = ["TemporaryServer", "given"]

_PATIENCE = 60  # seconds for the server to start or to stop


def given(*events: New) -> list[Event]:
    """New events as a reader would get them, without a server: `reduce(evolve, given(...), initial)` is the state for
    a decision. The versions of each stream count from 0. An event without a `time` gets 0."""
    lengths: Counter[str] = Counter()
    stored = []
    for sequence, new in enumerate(events):
        if not isinstance(new, New):
            raise TypeError(f"given takes each event as an argument of its own, got a {type(new).__name__}")
        new = fixed(new)
        metadata = compact(metadata_of(new)) or b""
        e = Event(
            id=str(new.id or uuid.UUID(int=sequence, version=4)),
            stream=new.stream,
            name=new.name,
            version=lengths[new.stream],
            time=milliseconds(new.time or 0) / 1000,
            payload=compact(new.data) or b"",
            metadata=value_of(metadata),
            partition=0,
            sequence=sequence,
            raw_metadata=metadata,
            tags=texts("tags", new.tags),
            due=stored_due(new),
        )
        stored.append(e)
        lengths[new.stream] += 1
    return stored


class TemporaryServer:
    """A server with a new, empty store on a free port of this machine. `flags` are further arguments of `sierradb`.
    The server stops and deletes its events at `close`, or when this process ends in any way."""

    address: str

    def __init__(self, *flags: str | os.PathLike[str]) -> None:
        program = _find_program()
        self._clients: list[SierraDB] = []
        environment = {name: v for name, v in os.environ.items() if not name.startswith(("SIERRADB_", "SIERRA_"))}
        command = [program, "--temporary", "--config", os.devnull, *flags]
        with tempfile.TemporaryFile() as log:
            self._process = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, env=environment
            )
            try:
                self.address = self._read_address()
            except BaseException:
                self.close()
                raise
            if not self.address:
                self.close()
                log.seek(0)
                raise RuntimeError(f"{program} did not start. Its log:\n{log.read().decode(errors='replace')}")

    def connect(self, **options: Any) -> SierraDB:
        """A client, which is closed with the server. The options are those of `SierraDB`. Its decisions
        also raise TypeError if a decider changes the state of a cache, or if all states share a part that changes."""
        client = SierraDB(self.address, **options)
        client._commands.watches_states = True
        self._clients.append(client)
        return client

    def connect_async(self, **options: Any) -> _asyncio.SierraDB:
        """A client for asyncio. Use it in `async with`, because only its event loop can close it."""
        client = _asyncio.SierraDB(self.address, **options)
        client._commands.watches_states = True
        return client

    def close(self) -> None:
        for client in self._clients:
            client.close()
        if sys.platform != "win32":  # there this would kill the server before it has deleted its events
            self._process.terminate()  # a forked child of this process would keep the server's input open
        for pipe in self._process.stdin, self._process.stdout:
            if pipe:
                pipe.close()
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._process.wait(_PATIENCE)
        self._process.kill()
        self._process.wait()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _read_address(self) -> str:
        """The line that the server prints when it is ready, or nothing if it ends or hangs."""
        output = self._process.stdout
        assert output is not None
        timer = threading.Timer(_PATIENCE, self._process.kill)  # Windows can't select on a pipe
        timer.start()
        try:
            return output.readline().decode().strip()
        finally:
            timer.cancel()
            timer.join()


def _find_program() -> str:
    named = os.environ.get("SIERRA_SERVER")
    if named:
        program = shutil.which(os.path.expanduser(named))
        if not program:
            raise RuntimeError(f"SIERRA_SERVER is {named!r}, which is no program: set it to the path of sierradb")
        return program
    # The scripts of a virtual environment are not on the PATH unless it is activated.
    program = _packaged_program() or shutil.which("sierradb")
    if not program and sys.platform == "win32":
        raise RuntimeError(
            "found no SierraDB server, and Windows has no package of it: run `go install ./cmd/sierradb` in a clone, "
            "and put sierradb.exe on the PATH or set SIERRA_SERVER to its path (see docs/guides/testing.md)"
        )
    if not program:
        raise RuntimeError(
            "found no SierraDB server: install the wheel sierradb_server from the folder server of a release, set "
            "SIERRA_SERVER to the path of the program, or put sierradb on the PATH (see docs/guides/testing.md)"
        )
    return program


def _packaged_program() -> str | None:
    try:
        package = importlib.metadata.distribution("sierradb-server")
    except importlib.metadata.PackageNotFoundError:
        return None
    # `pip install --target` puts the program beside the metadata, but records a path outside the target.
    files = ["bin/sierradb", *(str(file) for file in package.files or () if file.name == "sierradb")]
    programs = (shutil.which(str(package.locate_file(file))) for file in files)
    return next(filter(None, programs), None)

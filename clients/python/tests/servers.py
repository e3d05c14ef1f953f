"""Servers for the tests: the real one, one behind a bad wire, and one that says what it is told."""

import contextlib
import itertools
import os
import signal
import socket
import sqlite3
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import redis

import sierradb
from sierradb._outcome import Handling

BINARY = os.environ.get("SIERRADB", "sierradb")


class Server:
    """A server on a free port, and behind `url` a wire that loses every third reply to an append."""

    def __init__(self, dir: Path, *settings: str) -> None:
        self.dir, self.port, self.settings = dir, free_port(), settings
        self.start()
        if "--cluster-address" not in settings:  # a client gives a server that has never answered only two seconds
            wait_for(self.is_listening)  # status would try again only after half a second
            tool("status", f"127.0.0.1:{self.port}", "--wait", "60s")
        self.wire = socket.create_server(("127.0.0.1", 0))
        self.appends = self.packed_reads = 0
        threading.Thread(target=self.accept, daemon=True).start()
        self.url = f"redis://127.0.0.1:{self.wire.getsockname()[1]}"

    def start(self) -> None:
        address = f"127.0.0.1:{self.port}"
        command = [BINARY, "--dir", self.dir, "--client-address", address, "--log", "error", *self.settings]
        self.process = subprocess.Popen(command)

    def is_listening(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def kill(self) -> None:
        self.process.send_signal(signal.SIGKILL)
        self.process.wait()

    def accept(self) -> None:
        while True:
            client, _ = self.wire.accept()
            threading.Thread(target=self.connect, args=[client], daemon=True).start()

    def connect(self, client: socket.socket) -> None:
        lose = threading.Event()
        with client:
            try:
                node = socket.create_connection(("127.0.0.1", self.port))
            except OSError:
                return
            threading.Thread(target=self.pump, args=[client, node, lose, True], daemon=True).start()
            self.pump(node, client, lose, False)

    def pump(self, source: socket.socket, sink: socket.socket, lose: threading.Event, up: bool) -> None:
        try:
            while data := source.recv(1 << 16):
                if up and b"APPEND" in data:
                    self.appends += 1
                    if self.appends % 3 == 0:
                        lose.set()
                self.packed_reads += up and b"PACKED" in data
                if not up and lose.is_set():
                    break  # the server has done it, nobody hears of it
                sink.sendall(data)
        except OSError:
            pass
        for s in (source, sink):
            with contextlib.suppress(OSError):
                s.shutdown(socket.SHUT_RDWR)


@contextlib.contextmanager
def cluster(dir: Path, count: int, *settings: str) -> Iterator[list[Server]]:
    """The nodes of a new store, by their indexes, once all of them are well."""
    peers = [f"127.0.0.1:{free_port()}" for _ in range(count)]
    # Clusters of one name find each other on a machine, and other tests may have some, too.
    joining = ["--node-count", str(count), "--join", ",".join(peers), "--set", f"cluster.name={peers[0]}"]
    nodes: list[Server] = []
    try:
        for n, peer in enumerate(peers):
            member = ["--node-index", str(n), "--cluster-address", peer, *joining] if count > 1 else []
            nodes.append(Server(dir / str(n), *member, *settings))
        for node in nodes if count > 1 else ():
            tool("status", f"127.0.0.1:{node.port}", "--wait", "60s")
        yield nodes
    finally:
        for node in nodes:
            node.kill()


class Mock:
    """A node that answers what `answer` returns for a command, or nothing. It counts its connections."""

    def __init__(self, answer: Callable[[list[bytes]], bytes]) -> None:
        self.answer, self.connections = answer, 0
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            client, _ = self.listener.accept()
            self.connections += 1
            threading.Thread(target=self.serve, args=[client], daemon=True).start()

    def serve(self, client: socket.socket) -> None:
        with client, client.makefile("rb") as lines:
            try:
                while line := lines.readline():
                    words = [lines.read(int(lines.readline()[1:]) + 2)[:-2] for _ in range(int(line[1:]))]
                    client.sendall(self.answer(words))
            except OSError:
                pass  # the client has gone


def greeting(words: list[bytes], version: bytes = b"0.11.0") -> bytes:
    """What a node answers to a client that connects."""
    return b"%%2\r\n+proto\r\n:3\r\n+version\r\n+%b\r\n" % version if words[0] == b"HELLO" else b"+OK\r\n"


# Neither outgoing connections nor the other test suites use these, so a port stays free while its server is down.
PORTS = itertools.cycle(range(30000, 31400))


def free_port() -> int:
    while True:
        port = next(PORTS)
        try:
            socket.create_server(("127.0.0.1", port)).close()
            return port
        except OSError:
            pass


def migrated(file: Path | str, **options: Any) -> sqlite3.Connection:
    """A connection to a database of SQLite that has the table of checkpoints."""
    sql = sqlite3.connect(file, **options)
    sql.execute(sierradb.CHECKPOINT_TABLE_SQL)
    return sql


def in_handler(db: sierradb.SierraDB) -> Handling:
    """Makes the calls inside `with` those of a handler."""
    return Handling(db._commands, None, "g", "g", sierradb.Job("", "a", "Placed", 0, 0, b"", None, 0, 0), None)


def tool(*arguments: Any) -> None:
    subprocess.run([BINARY, *arguments], check=True, capture_output=True)


def attempt(f: Callable[[], Any]) -> Any:
    """What f returns, None if the server refuses or is away."""
    try:
        return f()
    except (redis.RedisError, sierradb.SierraError, sierradb.Unknown):
        return None


def wait_for(condition: Callable[[], Any]) -> None:
    end = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.01)

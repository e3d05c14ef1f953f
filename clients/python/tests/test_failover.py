"""A read model outlasts connections to its database that fall silent, as they do after a failover."""

import ctypes
import socket
import sqlite3
import struct
import sys
import threading
from collections import deque
from contextlib import contextmanager, suppress
from uuid import uuid4

import pytest

from servers import wait_for
from sierradb import IGNORE, _keepalive

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="needs TCP_USER_TIMEOUT and socket filters")

SO_ATTACH_FILTER = 26
DROP_ALL = ctypes.create_string_buffer(struct.pack("HBBI", 6, 0, 0, 0))  # one instruction, which returns 0


class Remote(sqlite3.Connection):
    """Waits for an echo over TCP before each statement."""

    def dial(self):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            self.wire = socket.create_connection(listener.getsockname())
            self.peer, _ = listener.accept()
        threading.Thread(target=self.echo, daemon=True).start()
        return self

    def echo(self):
        with suppress(OSError):
            while byte := self.peer.recv(1):
                self.peer.send(byte)

    def fall_silent(self):
        """The kernel then neither acknowledges nor resets anything."""
        self.peer.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(DROP_ALL)))

    def fileno(self):
        return self.wire.fileno()

    def cursor(self):
        self.wire.send(b"?")
        self.wire.recv(1)
        return super().cursor()


class Pool:
    """Lends its connections in turn, and drops one that has failed."""

    def __init__(self, file):
        self.file = file
        self.all = []
        self.idle = deque(self.open() for _ in range(3))

    def open(self):
        self.all.append(sqlite3.connect(self.file, factory=Remote, check_same_thread=False).dial())
        return self.all[-1]

    def fail_over(self):
        for sql in self.all:
            sql.fall_silent()

    @contextmanager
    def connection(self):
        sql = self.idle.popleft() if self.idle else self.open()
        try:
            yield sql
        except Exception:
            sql.close()
            raise
        self.idle.append(sql)


@pytest.fixture
def pool(database, monkeypatch):
    monkeypatch.setattr(_keepalive, "SILENCE_MAX", 200)
    monkeypatch.setattr(_keepalive, "BRIEF_SILENCE_MAX", 100)
    pool = Pool(database)
    yield pool
    for sql in pool.all:
        for part in sql.wire, sql.peer, sql:
            part.close()


@pytest.mark.parametrize("is_in_handler", [False, True])
def test_a_runner_goes_on(db, pool, is_in_handler, caplog):
    stream, applied = uuid4().hex, []

    def apply(sql, e):
        if is_in_handler and e.version == 1 and len(pool.all) == 3:
            pool.fail_over()
        sql.cursor().close()
        applied.append(e.version)

    model = db.read_model("m", pool.connection, apply, prefix=stream, on_forgotten=IGNORE)
    db.append(stream, "One")
    model.catch_up()
    if not is_in_handler:
        pool.fail_over()
    db.append(stream, "Two")
    model.start()
    wait_for(lambda: 1 in applied)
    model.stop()
    assert (applied, model.lag()) == ([0, 1], 0)
    assert "will try again" in caplog.text


@pytest.mark.parametrize("call", ["wait", "lag"])
def test_a_wait_gets_past_all_dead_connections(db, pool, call, caplog):
    model = db.read_model("m", pool.connection, print, prefix="none-", on_forgotten=IGNORE)
    pool.fail_over()
    assert not (model.wait(60) if call == "wait" else model.lag())
    assert (len(pool.all), caplog.text.count("has lost a connection")) == (4, 1)


def test_a_timeout_of_the_program_stays(db, pool):
    own, other = (sql.wire for sql in pool.all[:2])
    own.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 60_000)
    for _ in range(2):
        db.read_model("m", pool.connection, print, prefix="none-", on_forgotten=IGNORE).lag()
    assert [wire.getsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT) for wire in (own, other)] == [60_000, 200]

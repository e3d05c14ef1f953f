"""A read model outlasts connections to its database that fall silent, as they do after a failover."""

import ctypes
import socket
import sqlite3
import struct
import sys
import threading
from collections import deque
from contextlib import ExitStack, contextmanager, suppress
from uuid import uuid4

import pytest

from servers import wait_for
from sierradb import IGNORE, _keepalive

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="needs TCP_INFO and socket filters")

SO_ATTACH_FILTER = 26
DROP_ALL = ctypes.create_string_buffer(struct.pack("HBBI", 6, 0, 0, 0))  # one instruction, which returns 0


class Remote(sqlite3.Connection):
    """Waits for an echo over TCP before each statement."""

    def dial(self):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            self.wire = socket.create_connection(listener.getsockname())
            self.peer, _ = listener.accept()
        self.reads = threading.Event()  # after a "!"
        threading.Thread(target=self.echo, daemon=True).start()
        return self

    def echo(self):
        with suppress(OSError):
            while received := self.peer.recv(1 << 16):
                if received.startswith(b"!"):
                    self.reads.wait()
                self.peer.send(b"?" * received.count(b"?"))

    def fall_silent(self):
        """The kernel then neither acknowledges nor resets anything."""
        self.peer.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(DROP_ALL)))

    def fileno(self):
        return self.wire.fileno()

    def cursor(self):
        self.wire.send(b"?")
        if not self.wire.recv(1):
            raise ConnectionError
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
    monkeypatch.setattr(_keepalive, "SILENCE_MAX", 0.2)
    monkeypatch.setattr(_keepalive, "LOOK_EVERY", 0.02)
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


def test_a_pool_gets_past_its_test_of_dead_connections(db, pool):
    def tested():
        while pool.idle:
            with suppress(OSError), pool.connection() as sql:
                sql.cursor()
                break
        return pool.connection()

    model = db.read_model("m", tested, print, prefix="none-", on_forgotten=IGNORE)
    for _ in range(3):
        model.lag()
    pool.fail_over()
    assert (model.lag(), len(pool.all)) == (0, 4)


def options_of(pool):
    tcp = socket.TCP_USER_TIMEOUT, socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL, socket.TCP_KEEPCNT
    options = [(socket.SOL_SOCKET, socket.SO_KEEPALIVE), *((socket.IPPROTO_TCP, name) for name in tcp)]
    return [[sql.wire.getsockopt(*option) for option in options] for sql in pool.all]


def test_a_large_write_outlasts_a_server_that_reads_nothing(db, pool):
    """PostgreSQL does so while it waits for a lock."""
    stream, errors, before = uuid4().hex, [], options_of(pool)

    def apply(sql, _):
        sql.wire.settimeout(1)
        try:
            sql.wire.sendall(b"!" * (1 << 26))
        except OSError as e:
            errors.append(e.errno)
        sql.reads.set()
        sql.wire.settimeout(None)

    db.append(stream, "One")
    db.read_model("m", pool.connection, apply, prefix=stream, on_forgotten=IGNORE).catch_up()
    assert errors == [None]  # that of the timeout above
    wait_for(lambda: options_of(pool) == before)


def test_a_loan_ends_while_the_watch_is_locked():
    """The garbage collector ends the loan of an abandoned task, perhaps in the very thread that has the lock."""
    watch, loan = _keepalive._Watch(), ExitStack()
    loan.enter_context(watch.loan())
    with watch._lock:
        threading.Thread(target=loan.close).start()
        wait_for(lambda: not watch._loans)

"""Ends the connections to an SQL database whose machine has fallen silent, as it does after a failover.

While a read model waits for its database, a thread examines all sockets that read models have borrowed. That includes
the idle ones, because a pool may be testing one, and each further dead one would cost as much time. Their keepalive is
on for that time, so that the other machine always has something to acknowledge. It does so however slow a statement is.

TCP_USER_TIMEOUT would need no thread. But it also ends a large write to a healthy server that reads nothing, as
PostgreSQL does while it waits for a lock.
"""

import math
import os
import socket
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

SILENCE_MAX = 10.0  # seconds
LOOK_EVERY = 1.0  # seconds, also until a loan counts as slow
UNANSWERED_MIN = 2  # packets in a row, of which the last may still be on its way
_ESTABLISHED = 1
# Only on other systems than Linux does the count end a connection. They lack some of these, or have the second name.
_TIMES = {"TCP_KEEPIDLE": 1, "TCP_KEEPALIVE": 1, "TCP_KEEPINTVL": 1, "TCP_KEEPCNT": 20}
_KEEPALIVE = {(socket.IPPROTO_TCP, getattr(socket, name)): n for name, n in _TIMES.items() if hasattr(socket, name)}
_KEEPALIVE[socket.SOL_SOCKET, socket.SO_KEEPALIVE] = 1


class _Borrowed:
    """A socket that a read model has had. Its ends tell whether its number now stands for another one."""

    def __init__(self, sock: socket.socket) -> None:
        self.number = sock.fileno()
        self.ends = _ends_of(sock)
        self._options: dict[tuple[int, int], int] = {}  # those of the program, while the socket is examined
        self._answered_at = math.inf

    @contextmanager
    def _opened(self) -> Iterator[socket.socket]:
        with _socket_with(self.number) as sock:
            if _ends_of(sock) != self.ends:
                raise OSError
            yield sock

    def examine(self) -> bool:
        """Returns whether an answer is outstanding."""
        with suppress(OSError), self._opened() as sock:
            now = time.monotonic()
            if not self._options:
                self._answered_at = now
                self._options = {option: sock.getsockopt(*option) for option in _KEEPALIVE}
                for option, value in _KEEPALIVE.items():
                    sock.setsockopt(*option, value)
            state, unanswered, timeout = _condition_of(sock)
            if unanswered < UNANSWERED_MIN:
                self._answered_at = now
            elif now - self._answered_at >= max(SILENCE_MAX, timeout):
                sock.shutdown(socket.SHUT_RDWR)
            return state == _ESTABLISHED and unanswered > 0
        return False

    def restore(self) -> None:
        options, self._options = self._options, {}
        if options:
            with suppress(OSError), self._opened() as sock:
                for option, value in options.items():
                    sock.setsockopt(*option, value)


class _Watch:
    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self._lock = threading.Lock()
        self._loans: dict[object, float] = {}  # when each has begun
        self._sockets: dict[int, _Borrowed] = {}  # by number
        self._has_thread = False

    @contextmanager
    def loan(self) -> Iterator[None]:
        """Encloses the wait for a connection, and its use."""
        key = object()
        try:
            with self._lock:
                self._loans[key] = time.monotonic()
                self._start()
            yield
        finally:
            # Without the lock: the garbage collector may end an abandoned loan in a thread that holds it.
            self._loans.pop(key, None)

    def add(self, driver: Any) -> None:
        """It passes over a connection that has no socket of TCP."""
        with suppress(OSError), _socket_of(driver) as sock, self._lock:
            new, known = _Borrowed(sock), self._sockets.get(sock.fileno())
            if isinstance(new.ends[0], tuple) and (known is None or known.ends != new.ends):
                self._sockets[new.number] = new
                self._start()

    def _start(self) -> None:
        if self._sockets and not self._has_thread:
            with suppress(RuntimeError):  # the interpreter is shutting down
                threading.Thread(target=self._run, name="sierradb sockets", daemon=True).start()
                self._has_thread = True

    def _run(self) -> None:
        in_doubt = 0
        while True:
            time.sleep(LOOK_EVERY)
            with self._lock:
                if in_doubt or any(time.monotonic() - began >= LOOK_EVERY for began in self._loans.copy().values()):
                    in_doubt = sum(each.examine() for each in self._sockets.values())
                    continue
                for each in self._sockets.values():
                    each.restore()
                if not self._loans:
                    self._has_thread = False
                    return


watch = _Watch()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=watch.reset)


def is_connected(driver: Any) -> bool:
    """Whether a connection has a socket that is still open."""
    with suppress(OSError), _socket_of(driver) as sock:
        sock.getpeername()
        return True
    return False


def is_shut_down(driver: Any) -> bool:
    """Some drivers keep such a socket open."""
    with suppress(OSError), _socket_of(driver) as sock:
        return _condition_of(sock)[0] != _ESTABLISHED
    return False


def _condition_of(sock: socket.socket) -> tuple[int, int, float]:
    """The state of TCP, the last packets without an acknowledgement, and the seconds of the program's own limit."""
    if sys.platform != "linux":
        return _ESTABLISHED, 0, 0
    state, _, retransmissions, probes = sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 4)
    return state, max(retransmissions, probes), sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT) / 1000


def _ends_of(sock: socket.socket) -> tuple[Any, Any]:
    return sock.getsockname(), sock.getpeername()


@contextmanager
def _socket_of(driver: Any) -> Iterator[socket.socket]:
    try:
        driver = getattr(driver, "driver_connection", driver)  # of SQLAlchemy's adapters for asyncio
        if hasattr(driver, "_transport"):  # asyncpg
            driver = driver._transport.get_extra_info("socket")
        number = getattr(driver, "_usock", driver).fileno()  # pg8000 has the former
    except Exception as e:  # each driver has its own error for a closed connection
        raise OSError from e
    if not isinstance(number, int) or number < 0:
        raise OSError
    with _socket_with(number) as sock:
        yield sock


@contextmanager
def _socket_with(number: int) -> Iterator[socket.socket]:
    # With this flag, Python does not make the socket non-blocking after a call of setdefaulttimeout.
    sock = socket.socket(type=socket.SOCK_STREAM | getattr(socket, "SOCK_NONBLOCK", 0), fileno=number)
    try:
        yield sock
    finally:
        sock.detach()

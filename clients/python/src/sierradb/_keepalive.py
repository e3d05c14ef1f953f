"""Lets the kernel end a connection to an SQL database that has fallen silent, as one does after a failover.

The limits count only the time for which the other machine acknowledges nothing, so they cut off no slow statement. They
stay on the socket, so that the idle connections of a pool all fail at once.
"""

import socket
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

SILENCE_MAX = 10_000  # milliseconds
# The same for a read of the checkpoint. A pool may have many dead connections, and each costs that time.
BRIEF_SILENCE_MAX = 2_500
# Other systems than Linux lack some of these, and macOS has another name for the first.
_KEEPALIVE = {"TCP_KEEPIDLE": 5, "TCP_KEEPALIVE": 5, "TCP_KEEPINTVL": 1, "TCP_KEEPCNT": 5}
_USER_TIMEOUT = getattr(socket, "TCP_USER_TIMEOUT", None)


def limit_silence(driver: Any, milliseconds: int) -> None:
    """It leaves a connection alone that has no socket of TCP, or a tcp_user_timeout of the program."""
    with suppress(OSError), _socket_of(driver) as sock:
        if _USER_TIMEOUT is not None:
            if sock.getsockopt(socket.IPPROTO_TCP, _USER_TIMEOUT) not in (0, SILENCE_MAX, BRIEF_SILENCE_MAX):
                return
            sock.setsockopt(socket.IPPROTO_TCP, _USER_TIMEOUT, milliseconds)
        for name, value in _KEEPALIVE.items():
            if hasattr(socket, name):
                sock.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)


def is_connected(driver: Any) -> bool:
    """Whether a connection has a socket that is still open."""
    with suppress(OSError), _socket_of(driver) as sock:
        sock.getpeername()
        return True
    return False


@contextmanager
def _socket_of(driver: Any) -> Iterator[socket.socket]:
    try:
        driver = getattr(driver, "driver_connection", driver)  # of SQLAlchemy's adapters for asyncio
        if hasattr(driver, "_transport"):  # asyncpg
            driver = driver._transport.get_extra_info("socket")
        number = getattr(driver, "_usock", driver).fileno()  # pg8000 has the former
        sock = socket.socket(fileno=number)
    except Exception as e:  # each driver has its own error for a closed connection
        raise OSError from e
    try:
        yield sock
    finally:
        sock.detach()

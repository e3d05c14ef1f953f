"""Keeps a forked process from the pooled connections of its parent's read models.

Two processes that share a socket get each other's replies, so a request could show the rows of another one.
"""

import os
import socket
import threading
from contextlib import suppress
from functools import cache
from typing import Any
from weakref import WeakKeyDictionary

from ._strict import log

_LONGEST_BATCH = 5  # seconds that a fork waits for a runner

_connections: WeakKeyDictionary[Any, int] = WeakKeyDictionary()  # that read models have borrowed, and in which process
_guards: set["ForkGuard"] = set()
_paused: dict[int, list["ForkGuard"]] = {}  # by the thread that forks


class ForkGuard:
    """Stands for one run, until `close`."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.borrowing = threading.RLock()  # a child would inherit the locks of a pool that is in use
        _guards.add(self)

    def close(self) -> None:
        _guards.discard(self)


def note_borrowed(connection: Any) -> None:
    """Notices a fork that has run none of the hooks below, such as that of uWSGI."""
    if hasattr(connection, "fileno"):
        with suppress(TypeError):  # it takes no weak reference
            if _connections.setdefault(connection, os.getpid()) != os.getpid():
                _warn_of_sharing(os.getpid())


@cache
def _warn_of_sharing(process: int) -> None:
    log.warning(
        "the forked process %d uses a pooled connection of its parent, so requests can get each other's rows; use "
        "models only after the fork, and start uWSGI with lazy-apps",
        process,
    )


def _open_sockets() -> list[int]:
    found = []
    with suppress(RuntimeError):  # another thread has added one, which can't happen in a child
        for connection in _connections:
            with suppress(Exception):  # it is closed
                found.append(connection.fileno())
    return [number for number in found if number >= 0]


@cache
def _warn_once(when: str) -> None:
    log.warning("the process forks %s; a child must not share pooled connections, so use models after the fork", when)


def _before() -> None:
    if not _guards and _open_sockets():
        _warn_once("after a read model has used its database")
    for guard in _guards.copy():
        _warn_once(f"while the read model {guard.name} runs")
        if guard.borrowing.acquire(timeout=_LONGEST_BATCH):
            _paused.setdefault(threading.get_ident(), []).append(guard)


def _in_parent() -> None:
    for guard in _paused.pop(threading.get_ident(), []):
        guard.borrowing.release()


def _in_child() -> None:
    """Makes the connections that the parent goes on using look lost. To close them would end the parent's sessions."""
    if _guards:
        dead, peer = socket.socketpair()
        with dead, peer:
            for number in _open_sockets():
                os.dup2(dead.fileno(), number, inheritable=False)
    _guards.clear()
    _paused.clear()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before, after_in_parent=_in_parent, after_in_child=_in_child)

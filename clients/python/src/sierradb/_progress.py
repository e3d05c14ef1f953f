"""Lets a runner wake the calls of `wait` in its process, whichever client, thread or event loop they are of."""

import asyncio
import concurrent.futures
from collections.abc import Callable
from contextlib import suppress
from typing import Self

# It has no lock, which a fork could leave locked. A wake only causes a look at the checkpoint, so it does no harm that
# models in other databases may have the same name.
_watches: set["Watch"] = set()


class Watch:
    """Inside `with`, it notices when a runner of a model commits a position that `is_enough`."""

    def __init__(self, name: str, is_enough: Callable[[str], bool], awaits: bool) -> None:
        self.name = name
        self.is_enough = is_enough
        self.woken: concurrent.futures.Future[None] = concurrent.futures.Future()
        self._awaits = awaits

    def __enter__(self) -> Self:
        _watches.add(self)
        return self

    def __exit__(self, *_: object) -> None:
        _watches.discard(self)

    async def pause(self, seconds: float) -> None:
        """Ends early if such a commit has come since the last pause."""
        if self._awaits:
            woken = asyncio.wrap_future(self.woken)
            try:
                await asyncio.wait([woken], timeout=seconds)
            finally:
                woken.cancel()
        else:
            concurrent.futures.wait([self.woken], seconds)
        self.woken = concurrent.futures.Future()


def note_commit(name: str, position: str) -> None:
    for watch in _watches.copy():
        if watch.name == name and watch.is_enough(position):
            with suppress(concurrent.futures.InvalidStateError):  # its pause has ended, so it looks anyway
                watch.woken.set_result(None)

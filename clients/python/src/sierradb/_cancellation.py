"""Keeps a handler, or the clean-up of a driver, from hiding that its task is canceled."""

import asyncio
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager

from ._strict import log


async def in_own_task(loop: Callable[[Callable[[], None]], Awaitable[None]]) -> None:
    """Runs a loop that calls handlers. The loop gets a function which raises the caller's cancellation, in case that a
    handler has swallowed it. Only a task without handlers has a reliable count of cancellations, because a TaskGroup
    before Python 3.13 and some libraries for timeouts leave that count raised."""
    caller = asyncio.current_task()
    before = caller.cancelling() if caller else 0

    def raise_if_canceled() -> None:
        if caller and caller.cancelling() > before:
            raise asyncio.CancelledError

    async def run() -> BaseException | None:
        try:
            await loop(raise_if_canceled)
        except (KeyboardInterrupt, SystemExit) as e:  # these would leave the event loop without passing the caller
            return e
        return None

    if interrupt := await asyncio.create_task(run(), name=caller.get_name() if caller else None):
        raise interrupt
    raise_if_canceled()


@contextmanager
def keeping_cancellation() -> Iterator[None]:
    """Raises the cancellation of the current task again if another error has taken its place. The count of the task
    alone proves nothing: before Python 3.13, a TaskGroup whose child fails leaves it raised."""
    task = asyncio.current_task()
    before = task.cancelling() if task else 0
    try:
        yield
    except Exception as error:
        cancellation = _cancellation_behind(error) if task and task.cancelling() > before else None
        if cancellation is None:
            raise
        log.warning("the clean-up of a canceled task has failed", exc_info=error)
        raise asyncio.CancelledError(*cancellation.args) from error


def _cancellation_behind(error: BaseException | None) -> asyncio.CancelledError | None:
    while error is not None and not isinstance(error, asyncio.CancelledError):
        error = error.__context__
    return error

"""Lets a handler or a driver end with a cancellation exactly if its task is canceled."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager

from ._events import without_data
from ._failures import frames_of, summary_of
from ._strict import log


@contextmanager
def keeping_cancellation() -> Iterator[None]:
    """Raises the cancellation of the current task again if another error has taken its place. The count of the task
    alone proves nothing: before Python 3.13, a TaskGroup whose child fails leaves it raised.

    To await a future that someone else has canceled is a failure. It would otherwise end a loop without a word."""
    task = asyncio.current_task()
    before = task.cancelling() if task else 0
    try:
        yield
    except asyncio.CancelledError as error:
        if task is None or task.cancelling():
            raise
        raise without_data(RuntimeError("an awaited task or future was canceled")) from error
    except Exception as error:
        cancellation = _cancellation_behind(error) if task and task.cancelling() > before else None
        if cancellation is None:
            raise
        log.warning("the clean-up of a canceled task has failed: %s\n%s", summary_of(error), frames_of(error))
        raise asyncio.CancelledError(*cancellation.args) from error


def _cancellation_behind(error: BaseException | None) -> asyncio.CancelledError | None:
    while error is not None and not isinstance(error, asyncio.CancelledError):
        error = error.__context__
    return error

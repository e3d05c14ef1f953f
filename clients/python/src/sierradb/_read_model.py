"""A read model, as programs get it from the two clients."""

import asyncio
import threading
from typing import Self

from ._connections import finish
from ._events import Duration, seconds
from ._runner import Model, Runner
from ._strict import log


class _Instance:
    def __init__(self, model: Model) -> None:
        self._model = model
        self._runner: Runner | None = None

    def _begin(self) -> Runner:
        if self._runner and not self._runner.stopping:
            raise RuntimeError(f"the read model {self._model.name} is already running: call start or run once")
        self._runner = Runner(self._model)
        return self._runner

    async def _run_logged(self, runner: Runner) -> None:
        try:
            await runner.run()
        except Exception:
            log.exception("the read model %s has stopped", self._model.name)

    def _request_stop(self) -> None:
        if self._runner:
            self._runner.stopping = True


class ReadModel(_Instance):
    """Tables that a handler derives from events. Any number of processes may run it, and each event takes effect once.
    Get it from `SierraDB.read_model`."""

    def __init__(self, model: Model) -> None:
        super().__init__(model)
        self._thread: threading.Thread | None = None

    def run(self) -> None:
        """Applies events until `stop`, or until the client is closed. It outlasts outages, and retries an event for
        which the handler fails. It raises only what no retry can cure, such as WRONGPOS."""
        finish(self._begin().run())

    def start(self) -> Self:
        """Calls `run` in a thread, which logs the error that ends it."""
        running = self._run_logged(self._begin())
        self._thread = threading.Thread(target=finish, args=[running], name=self._model.name, daemon=True)
        self._thread.start()
        return self

    def stop(self) -> None:
        """Ends `run` after its batch, and waits for the thread of `start`."""
        self._request_stop()
        if self._thread and self._thread is not threading.current_thread():
            self._thread.join()

    def catch_up(self) -> None:
        """Applies the events that are there, and returns. It gives up after three tries, with STUCK if the handler
        fails."""
        finish(Runner(self._model, until_end=True).run())

    def wait(self, timeout: Duration = 10) -> None:
        """Returns once the tables have each selected event that was acknowledged before this call, whichever process
        applies it. After `timeout`, it raises BEHIND with the first missing event."""
        finish(self._model.wait(seconds(timeout)))

    def lag(self) -> float:
        """The seconds since the `time` of the first missing event, or 0. It works while no instance runs."""
        return finish(self._model.lag())


class AsyncReadModel(_Instance):
    _task: asyncio.Task[None] | None = None

    async def run(self) -> None:
        await self._begin().run()

    def start(self) -> Self:
        self._task = asyncio.get_running_loop().create_task(self._run_logged(self._begin()), name=self._model.name)
        return self

    async def stop(self) -> None:
        self._request_stop()
        if self._task and self._task is not asyncio.current_task():
            await self._task

    async def catch_up(self) -> None:
        await Runner(self._model, until_end=True).run()

    async def wait(self, timeout: Duration = 10) -> None:  # noqa: ASYNC109 - its error names the missing event
        await self._model.wait(seconds(timeout))

    async def lag(self) -> float:
        return await self._model.lag()

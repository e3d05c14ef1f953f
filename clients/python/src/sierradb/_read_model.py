"""A read model, as programs get it from the two clients."""

import asyncio
import logging
import os
import threading
import uuid
from collections.abc import Coroutine
from concurrent.futures import Future
from typing import Any, Self

from ._connections import finish
from ._events import Duration, Key, seconds
from ._failures import log_failure, summary_of
from ._model import Model, Wait
from ._runner import Runner
from ._skip import skip


class _Instance:
    def __init__(self, model: Model) -> None:
        self._model = model
        self._runner: Runner | None = None
        self._process = 0  # that has the runner: a forked child has none
        self._done: Future[None] | None = None

    def _begin(self) -> Runner:
        if self._runner and not self._runner.stopping and self._process == os.getpid():
            raise RuntimeError(f"the read model {self._model.name} is already running: call start or run once")
        self._runner = Runner(self._model)
        self._process = os.getpid()
        return self._runner

    def _begin_in_background(self) -> Coroutine[Any, Any, None]:
        runner = self._begin()
        self._done = Future()
        self._done.set_running_or_notify_cancel()  # so that no waiter can cancel it
        return self._run_logged(runner, self._done)

    async def _run_logged(self, runner: Runner, done: Future[None]) -> None:
        try:
            await runner.run()
        except Exception as e:
            line = f"the read model {self._model.name} has stopped: {summary_of(e)}"
            log_failure(logging.ERROR, line, e, self._model.client.commands.log_error_texts)
            done.set_exception(e)
        finally:
            if not done.done():
                done.set_result(None)

    def _started(self) -> Future[None]:
        if self._done is None:
            raise RuntimeError(f"the read model {self._model.name} was not started")
        return self._done

    def _request_stop(self) -> None:
        if self._runner:
            self._runner.stopping = True


class ReadModel(_Instance):
    """Tables that a handler derives from events. Any number of processes may run it, and each event takes effect once.
    Get it from `SierraDB.read_model`.

    The model does not run in a forked child, where the copies of its psycopg connections don't work either.

    Give a pool of psycopg a `check`, or it lends broken connections after a restart of PostgreSQL, so that `wait` and
    `lag` fail. To outlast a failover, a model that waits for its database ends the connections that read models have
    used, once their packets have got no acknowledgement for 10 seconds. So it keeps waiting behind a proxy that
    acknowledges them, and while the pool tests a dead connection that no model has used. It may also wait long on other
    systems than Linux."""

    def __init__(self, model: Model) -> None:
        super().__init__(model)
        self._thread: threading.Thread | None = None

    def run(self) -> None:
        """Applies events until `stop`, or until the client is closed. It outlasts outages, and retries an event for
        which the handler fails. It raises only what no retry can cure, such as WRONGPOS or `IncompleteHistory`."""
        finish(self._begin().run())

    def start(self) -> Self:
        """Calls `run` in a thread, which logs the error that ends it."""
        running = self._begin_in_background()
        self._thread = threading.Thread(target=finish, args=[running], name=self._model.name, daemon=True)
        self._thread.start()
        return self

    def done(self) -> Future[None]:
        """A future that completes when the thread of `start` has stopped, with the error that has ended it."""
        return self._started()

    def stop(self) -> None:
        """Ends `run` after its batch, and waits for the thread of `start`."""
        self._request_stop()
        if self._thread and self._thread is not threading.current_thread():
            self._thread.join()

    def catch_up(self) -> None:
        """Applies the events that are there, and returns. It gives up after three tries, with STUCK if the handler
        fails."""
        finish(Runner(self._model, until_end=True).run())

    def wait(self, timeout: Duration = 10, *, stream: str | None = None, partition_key: Key = None) -> None:
        """Returns once the tables have each selected event that was acknowledged before this call, whichever process
        applies it. After `timeout`, it raises BEHIND with the first missing event, and the model's failure. With a
        `stream` that exists, it waits only for the events of that stream's partition, and asks only one bucket.

        A process that does not run the model learns of the model's failure from SierraDB, if it logs in as the same
        user, and waits for at least half a second.

        Inside an SQL transaction, use the isolation level READ COMMITTED. At a higher level, the transaction may keep
        seeing the tables as they were before the wait. The call may exceed its timeout by 0.25 seconds for a last look
        at the checkpoint, or by 1 second if the timeout is 0. A blocking SQL driver may add its own timeouts."""
        finish(Wait(self._model, seconds(timeout)).run(stream, partition_key))

    def lag(self) -> float:
        """The seconds since the `time` of the first missing event, or 0. It works while no instance runs.

        It goes by the events' timestamps, so imported events with old ones give a very high result, and erased events
        don't count."""
        return finish(self._model.lag())

    def skip(self, event_id: str | uuid.UUID) -> None:
        """Moves the checkpoint past the transaction that has an event, so that the tables lack all of that transaction.
        It is for a model that is stuck there: running instances go on within seconds. A rebuild meets the event again,
        so still correct the handler.

        Unless the model stands directly before that transaction, the call fails with INVALIDARG, and changes nothing.
        So it does for a transaction with the notice of `forget`."""
        finish(skip(self._model, event_id))


class AsyncReadModel(_Instance):
    _task: asyncio.Task[None] | None = None

    async def run(self) -> None:
        await self._begin().run()

    def start(self) -> Self:
        self._task = asyncio.get_running_loop().create_task(self._begin_in_background(), name=self._model.name)
        return self

    def done(self) -> asyncio.Future[None]:
        return asyncio.wrap_future(self._started())

    async def stop(self) -> None:
        self._request_stop()
        if self._task and self._task is not asyncio.current_task():
            await self._task

    async def catch_up(self) -> None:
        await Runner(self._model, until_end=True).run()

    async def wait(
        self,
        timeout: Duration = 10,  # noqa: ASYNC109 - its error names the missing event
        *,
        stream: str | None = None,
        partition_key: Key = None,
    ) -> None:
        await Wait(self._model, seconds(timeout)).run(stream, partition_key)

    async def lag(self) -> float:
        return await self._model.lag()

    async def skip(self, event_id: str | uuid.UUID) -> None:
        await skip(self._model, event_id)

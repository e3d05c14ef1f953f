"""What the handlers of a queued projection get in place of the connection."""

import copy
import math
import time
from collections.abc import Mapping, Sequence
from datetime import date, datetime
from decimal import Decimal
from typing import Any
from uuid import UUID

from ._connections import finish
from ._events import without_data
from ._sessions import Run, Session

_SENDS_PER_IDLE_TIMEOUT = 4
_IMMUTABLE = frozenset([str, int, float, bool, type(None), bytes, Decimal, UUID, date, datetime])


class StatementQueue:
    """Collects the statements of a batch, which the runner sends in their order. See `queued`."""

    def __init__(self, session: Session, connection: Any, awaits: bool, idle_timeout: float) -> None:
        self._session = session
        self._connection = connection
        self._awaits = awaits
        self._pause_max = idle_timeout / _SENDS_PER_IDLE_TIMEOUT
        self._sent_at = time.monotonic()
        self._runs: list[Run] = []
        self._failure: BaseException | None = None
        self._has_ended = False

    def queue(self, statement: str, values: Sequence[Any] | Mapping[str, Any] = ()) -> None:
        """Adds one statement of SQL with the placeholders of the driver, and a copy of its values. It has no result, so
        don't await it. If the statement fails, so does its batch.

        With a value that Python can't copy, the queue is sent at once. With asyncio, that happens when the handler
        returns, so don't change or close such a value before."""
        self._check_open()
        if not isinstance(statement, str):
            raise without_data(TypeError(f"queue takes the text of a statement, got a {type(statement).__name__}"))
        row, is_copy = _fixed(values)
        if row and self._runs and self._runs[-1].statement == statement and self._runs[-1].rows[0]:
            self._runs[-1].rows.append(row)
        else:
            self._runs.append(Run(statement, [row]))
        if not is_copy:
            self._sent_at = -math.inf  # a later handler might change the value
            if not self._awaits:
                finish(self._send())

    def connection(self) -> Any:
        """Sends what is queued, and returns the connection, which then shows the rows of all earlier events. With
        asyncio, await it. Call it again for each read, since a connection that you keep sends no later statement."""
        self._check_open()
        sending = self._send()
        return sending if self._awaits else finish(sending)

    async def _send(self) -> Any:
        """Raises an earlier failure again, because a handler may have caught that."""
        if self._failure:
            raise self._failure
        runs, self._runs = self._runs, []
        try:
            if runs:
                await self._session.send(runs)
                self._sent_at = time.monotonic()
        except BaseException as e:
            self._failure = e if isinstance(e, Exception) else without_data(RuntimeError("the queue was interrupted"))
            raise
        return self._connection

    def _is_due(self) -> bool:
        """While slow handlers only queue, PostgreSQL sees no statement, and would end the transaction as idle."""
        return time.monotonic() - self._sent_at >= self._pause_max

    def _check_open(self) -> None:
        if self._has_ended:
            raise without_data(RuntimeError("the batch of this queue has ended: use a queue only inside its handler"))


def _fixed(values: Any) -> tuple[tuple[Any, ...] | dict[str, Any], bool]:
    """Also returns whether all values are copies."""
    originals: list[Any] = []

    def copy_of(value: Any) -> Any:
        if type(value) in _IMMUTABLE:
            return value
        try:
            return bytes(value) if isinstance(value, memoryview) else copy.deepcopy(value)
        except Exception:  # only the driver can tell whether it takes the value
            originals.append(value)
            return value

    if isinstance(values, (list, tuple)):
        is_flat = _IMMUTABLE.issuperset(map(type, values))
        return tuple(values if is_flat else map(copy_of, values)), not originals
    if isinstance(values, Mapping):
        return {name: copy_of(value) for name, value in values.items()}, not originals
    raise without_data(TypeError(f"queue takes the values as a list or a dict, got a {type(values).__name__}"))

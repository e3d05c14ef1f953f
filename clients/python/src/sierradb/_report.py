"""How a runner tells the server why its read model fails, and how other processes get that.

A report only explains, so a failure to send or to get one is no error. Both clients share these coroutines, as they
share those of `_connections`.
"""

import time
from contextlib import suppress

from ._backlog import Ask, described
from ._events import Event, SierraError, cut, event
from ._failures import REASON_MAX

_REPEAT_OK = 60  # seconds; a node may have missed a report, or another instance may have failed since
_STOPS = {"INCOMPLETE", "WRONGPOS", "INCONSISTENT"}  # other errors may concern only one instance


class Reporter:
    """Reports on a connection that has the model's name."""

    def __init__(self, ask: Ask) -> None:
        self._ask = ask
        self._next_ok = 0.0

    async def progress(self) -> None:
        if time.monotonic() >= self._next_ok:
            self._next_ok = time.monotonic() + _REPEAT_OK
            await self._send("OK")

    async def stuck(self, failed: Event, summary: str) -> None:
        await self._send("STUCK", str(failed.id), cut(summary, REASON_MAX))

    async def failure(self, error: Exception) -> None:
        if isinstance(error, SierraError) and error.code in _STOPS:
            await self._send(error.code)

    async def _send(self, *words: str) -> None:
        with suppress(Exception):
            await self._ask(["CLIENT", "REPORT", *words])


async def reported_failure(ask: Ask, name: str) -> str | None:
    """What an instance of a read model has reported, in the words of its own error."""
    report = None
    with suppress(Exception):
        report = await ask(["CLIENT", "REPORTED", name])
    if not report:
        return None
    code, advice = report[b"code"].decode(), report[b"advice"].decode()
    if not report[b"event_id"]:
        return f"{code} the read model {name} has stopped. {advice}"
    failed = f"the event {report[b'event_id'].decode()}"
    with suppress(Exception):
        if found := await ask(["EGET", report[b"event_id"]]):
            failed = described(event(found))
    error = (report[b"error"] or b"").decode()
    return f"{code} the read model {name} can't apply the transaction of {failed}: {error}. {advice}"

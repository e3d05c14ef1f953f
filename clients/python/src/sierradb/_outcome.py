"""One call of a handler, and the ways in which it can end."""

import time
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Self

from ._cause import as_cause
from ._core import Commands, running_job
from ._events import TIME_MAX, TIME_MIN, New, SierraError, Time, lacks_zone, milliseconds, without_data
from ._failures import end_span
from ._groups import Job
from ._lineage import Tracing
from ._strict import check_flag


class Park(Exception):
    """Raised or returned by a handler, it parks the event without further tries. Its text is the reason, and
    is stored and logged, so it should have no personal data."""

    _shows_text = True


class Later(Exception):
    """Raised or returned by a handler, it has the event delivered again later, and uses no try. `when` is a timedelta
    from now, a datetime with a time zone, or seconds since 1970. The later events of the stream wait, too. The wait
    may end early, and ends after 24 days, so a handler that depends on the time checks it and says `Later` again. It
    serves a few irregular waits: for timeouts, create a group with `after`.

    With `group`, as during the outage of a provider, the whole group is paused until then, and the worker releases all
    its jobs. If the server refuses the pause, only this event waits."""

    def __init__(self, when: Time | timedelta, *, group: bool = False) -> None:
        super().__init__(when)
        self.group = bool(check_flag("group", group))
        if lacks_zone(when):
            raise ValueError(
                f"Later needs a time zone, which {when!r} lacks: use datetime.now(UTC) in place of utcnow() or now(), "
                "or pass a timedelta such as timedelta(seconds=30)"
            )
        self.time = 0.0  # seconds since 1970
        with suppress(SierraError):
            self.time = time.time() + when.total_seconds() if isinstance(when, timedelta) else milliseconds(when) / 1000
        if not TIME_MIN <= self.time < TIME_MAX:
            raise ValueError(
                f"Later takes a timedelta such as timedelta(seconds=30), a datetime or seconds since 1970: got {when!r}"
            )

    def __str__(self) -> str:
        return f"the handler waits until {datetime.fromtimestamp(self.time, UTC).isoformat(timespec='milliseconds')}"


class Handling:
    """Surrounds one call of a handler: it makes the job a cause with the ids of the group `ids_of`, and has a span."""

    def __init__(
        self, commands: Commands, tracing: Tracing | None, group: str, ids_of: str, job: Job, strict: bool | None
    ) -> None:
        self._commands = commands
        self._strict = strict
        self._cause = as_cause(job, ids_of)
        self._span = None if tracing is None else tracing.wrap(group, job, self._cause.lineage.trace)

    def __enter__(self) -> Self:
        if self._span is not None:
            self._span.__enter__()
        self._token = running_job.set(self._cause)
        self._commands.handled.add(self._cause)
        return self

    def __exit__(self, _: object, error: BaseException | None, __: object) -> None:
        self._commands.handled.discard(self._cause)
        running_job.reset(self._token)
        if self._span is not None:
            end_span(self._span, error, self._commands.log_error_texts)

    def take(self, result: object) -> None:
        """Raises an error that the handler has returned, and refuses a result that the worker does not act on."""
        if result is None and not (self._cause.calls or self._cause.failures):
            return
        if isinstance(result, Exception) or (isinstance(result, type) and issubclass(result, Exception)):
            raise result
        if self._cause.calls:
            text = "the handler has returned before its call of once has ended: await that call"
            raise without_data(RuntimeError(text))
        mistake = ""
        if self._cause.has_failed_elsewhere():
            mistake = "a call of once has failed in another task or thread; let the handler raise its error"
        elif result is False:
            mistake = "a handler has returned False; raise an error to fail its event, and otherwise return None"
        elif any(isinstance(part, New) for part in (result if isinstance(result, list | tuple) else [result])):
            mistake = "a handler has returned events, which are not appended; use db.once(job).commit(events)"
        if mistake:
            self._commands.strictness.suspect(f"{mistake}. If that is meant, give work strict=False", self._strict)

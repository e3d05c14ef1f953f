"""One call of a handler, and the ways in which it can end."""

import time
from contextlib import nullcontext, suppress
from datetime import UTC, datetime, timedelta
from typing import Any, Self

from ._cause import as_cause, running
from ._events import New, SierraError, Time, lacks_zone, milliseconds
from ._groups import Job
from ._lineage import Tracing
from ._strict import Strictness

# A time before 1973 is a duration, and one after the year 5000 counts milliseconds.
TIME_MIN, TIME_MAX = 1e8, 1e11


class Park(Exception):
    """Raised or returned by a handler, it parks the event without further tries. Its text is the reason."""


class Later(Exception):
    """Raised or returned by a handler, it has the event delivered again later, and uses no try. `when` is a timedelta
    from now, a datetime with a time zone, or seconds since 1970. The later events of the stream wait, too. The wait
    may end early, and ends after 24 days, so a handler that depends on the time checks it and says `Later` again. It
    serves a few irregular waits: for timeouts, create a group with `after`."""

    def __init__(self, when: Time | timedelta) -> None:
        super().__init__(when)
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

    def __init__(self, strictness: Strictness, tracing: Tracing | None, group: str, ids_of: str, job: Job) -> None:
        self._strictness = strictness
        self._cause = as_cause(job, ids_of)
        self._span = nullcontext() if tracing is None else tracing.wrap(group, job, self._cause.lineage.trace)

    def __enter__(self) -> Self:
        self._span.__enter__()
        running.add(self._cause)
        return self

    def __exit__(self, *failure: Any) -> None:
        running.discard(self._cause)
        self._span.__exit__(*failure)  # its result does not count, because no hook may hide a failure

    def take(self, result: object) -> None:
        """Raises an error that the handler has returned, and warns of a result that the worker does not act on."""
        if isinstance(result, Exception) or (isinstance(result, type) and issubclass(result, Exception)):
            raise result
        if self._cause.calls:
            raise RuntimeError("the handler has returned before its call of once has ended: await that call")
        if self._cause.has_failed_elsewhere():
            self._strictness.doubt(
                "a call of once has failed in another task or thread, and its event counts as done; "
                "let the handler wait for the result of that call"
            )
        if result is False:
            self._strictness.doubt("a handler has returned False, and its event counts as done; to fail it, raise")
        if isinstance(result[0] if isinstance(result, list | tuple) and result else result, New):
            remedy = "append them with db.once(job).commit(events)"
            self._strictness.doubt(f"a handler has returned events, which are not appended; {remedy}")

"""What the endless loops of one client log about an outage: one line during it, and one at its end."""

import threading
import time

from ._strict import log

_QUIET_MAX = 5.0  # seconds for which a loop waits without a word, unless the patience is shorter
_OVER_AFTER = 20.0  # seconds without a failure, which is longer than a try takes


class OutageLog:
    def __init__(self, patience: float) -> None:
        self._quiet = min(patience, _QUIET_MAX)
        self._lock = threading.Lock()
        self._is_logged = False
        self._failed_at = 0.0

    def note_failure(self, since: float, error: Exception) -> None:
        """`since` is when the first try of the command has begun."""
        with self._lock:
            self._failed_at = time.monotonic()
            is_news = not self._is_logged and self._failed_at - since >= self._quiet
            self._is_logged |= is_news
        if is_news:
            log.warning("still waiting for a server that answers: %s", error)

    def note_reply(self, has_waited: bool) -> None:
        """A loop that has not waited may only need other buckets than those that do."""
        with self._lock:
            is_over = self._is_logged and (has_waited or time.monotonic() - self._failed_at > _OVER_AFTER)
            self._is_logged &= not is_over
        if is_over:
            log.warning("a server answers again")

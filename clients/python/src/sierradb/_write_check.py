"""Warns of handlers that seem to write outside the runner's transaction."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress

from ._sessions import Session
from ._strict import log

# Within a transaction, these numbers grow with the first write to another table.
_OF_POSTGRES = (
    "SELECT count(*) FROM pg_locks WHERE pid = pg_backend_pid() AND mode IN ('RowExclusiveLock', 'AccessExclusiveLock')"
)
_OF_SQLITE = "SELECT total_changes()"
_EVENTS_MAX = 10_000


class WriteCheck:
    """It ends at the first write of a handler in the runner's transaction, or with its warning."""

    def __init__(self) -> None:
        self._query = ""  # empty once the check has ended
        self._events = 0  # that the handlers have got without a write
        self.has_retried = False

    @property
    def is_active(self) -> bool:
        return bool(self._query)

    async def begin(self, session: Session, is_postgres: bool) -> None:
        """Tries the query outside a batch, which a refusal would abort."""
        query = _OF_POSTGRES if is_postgres else _OF_SQLITE
        with suppress(Exception):
            await session.text(query)
            self._query = query

    @asynccontextmanager
    async def watching(self, session: Session, events: int) -> AsyncIterator[None]:
        """Surrounds the work of a batch, in which the handlers get so many events."""
        before = await self._count(session) if self.is_active and events else None
        yield
        if before is None:
            return
        if await self._count(session) == before:
            self._events += events
        else:
            self._query = ""

    async def _count(self, session: Session) -> str | None:
        """Ends the check after an error, or if the database does not even show the write to the checkpoint."""
        query, self._query = self._query, ""
        count = await session.text(query)
        if count == "0":
            return None
        self._query = query
        return count

    def report(self, name: str) -> None:
        if self.is_active and self._events >= (1 if self.has_retried else _EVENTS_MAX):
            self._query = ""
            log.warning(
                "the read model %s has %s, but its handlers have written nothing in its transaction; writes through "
                "another connection or pool take effect twice after a failure, so use only the connection that a "
                "handler gets, and then rebuild the model",
                name,
                "retried a batch" if self.has_retried else f"handled {self._events} events",
            )

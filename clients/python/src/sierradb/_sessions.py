"""The connections that a read model borrows from the application, whichever driver or framework they are of.

Both clients share these coroutines, as they share those of `_connections`. No driver is imported: an object is known by
its methods.
"""

import asyncio
import inspect
import os
import re
import sys
import threading
from collections.abc import AsyncIterator, Callable
from concurrent.futures import Future
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from typing import Any, NamedTuple

from . import _keepalive
from ._cancellation import keeping_cancellation
from ._events import SierraError
from ._forks import note_borrowed

_MISFIT = (
    "INVALIDARG the driver does not fit the client: use a blocking driver with sierradb.SierraDB, and one for asyncio "
    "with sierradb.asyncio.SierraDB"
)
_CHANGE = re.compile(r"\s*(INSERT|UPDATE|DELETE)\b", re.IGNORECASE)  # the executemany of SQLite takes little else
_turns: dict[tuple[int, int], tuple[object, Future[None]]] = {}  # who has a connection, and the end of that turn


class Run(NamedTuple):
    """Consecutive calls of one queued statement, with the values of each. Only a single call may have no values."""

    statement: str
    rows: list[Any]


async def result_of(returned: Any) -> Any:
    return await returned if inspect.isawaitable(returned) else returned


def check_connect(connect: Any) -> None:
    if not callable(connect) or hasattr(connect, "cursor"):
        raise TypeError("connect must be a function that opens or borrows a connection, such as pool.connection")
    pool = getattr(connect, "__self__", None)
    if pool is not None and connect == getattr(pool, "getconn", None) and not getattr(pool, "close_returns", False):
        raise TypeError("getconn would empty its pool: pass a context manager that also calls putconn")


def serves_any_thread(connect: Any) -> bool:
    """Whether `connect` is known to borrow from a pool that binds no connection to a thread: that of psycopg, or the
    QueuePool of SQLAlchemy through an engine or a sessionmaker."""
    owner = getattr(connect, "__self__", connect)
    if hasattr(owner, "getconn") and hasattr(owner, "get_stats"):
        return True
    engine = owner.kw.get("bind") if hasattr(owner, "class_") and hasattr(owner, "kw") else owner
    return hasattr(engine, "raw_connection") and hasattr(getattr(engine, "pool", None), "checkedout")


@asynccontextmanager
async def borrow(connect: Callable[[], Any], awaits: bool) -> AsyncIterator["Session"]:
    """Rolls back what the block has not committed, before a pool can commit it. A transaction that was open before
    stays as it is, unless the block calls `take_over`."""
    async with AsyncExitStack() as stack:
        stack.enter_context(_keepalive.watch.loan())
        if awaits:
            stack.enter_context(keeping_cancellation())
        connection, is_lent = await _enter(connect(), awaits, stack)
        kind = _kind_of(connection)
        if kind is None:
            raise SierraError(
                f"INVALIDARG a read model can't use a {type(connection).__name__}: connect must return or lend a "
                "connection of DB-API, asyncpg, Django or SQLAlchemy, or a Session"
            )
        if is_lent and kind is not _Django:  # that object stands for a connection in each thread
            await stack.enter_async_context(_turn(connection, awaits))
        session = kind(connection)
        if not is_lent and not await session.has_callers_work():
            session.take_over()
            stack.push_async_callback(session.close)
        stack.push_async_callback(session.rollback)
        await session.connect()
        note_borrowed(session.driver)
        _keepalive.watch.add(session.driver)
        yield session


@asynccontextmanager
async def _turn(connection: Any, awaits: bool) -> AsyncIterator[None]:
    """`nullcontext` lends one connection to a runner and to `wait` at once, which must not see into a batch."""
    key = os.getpid(), id(connection)
    caller = asyncio.current_task() if awaits else threading.current_thread()
    own: Future[None] = Future()
    own.set_running_or_notify_cancel()  # so that no waiter can cancel it
    try:
        while (turn := _turns.setdefault(key, (caller, own)))[0] is not caller:
            await result_of(asyncio.wrap_future(turn[1]) if awaits else turn[1].result())
        yield
    finally:
        if _turns.get(key) == (caller, own):
            del _turns[key]
        own.set_result(None)


async def _enter(opened: Any, awaits: bool, stack: AsyncExitStack) -> tuple[Any, bool]:
    """Returns the connection, and whether a context manager has lent it."""
    is_for_asyncio = hasattr(opened, "__aenter__") or inspect.isawaitable(opened)
    is_for_both = hasattr(opened, "__aenter__") and hasattr(opened, "__enter__") and not inspect.isawaitable(opened)
    if awaits != is_for_asyncio and not is_for_both:
        raise SierraError(_MISFIT)
    if awaits and hasattr(opened, "__aenter__") and not hasattr(opened, "get_bind"):
        return await stack.enter_async_context(opened), True
    opened = await result_of(opened)
    if _kind_of(opened) is None and hasattr(opened, "__enter__"):
        return stack.enter_context(opened), True
    return opened, False


def _kind_of(connection: Any) -> "type[Session] | None":
    kinds: dict[str, type[Session]] = {
        "fetchval": _Asyncpg,
        "exec_driver_sql": _SQLAlchemy,
        "get_bind": _SQLAlchemySession,
        "in_atomic_block": _Django,
        "cursor": Session,
    }
    return next((kind for attribute, kind in kinds.items() if hasattr(connection, attribute)), None)


class Session:
    """A connection of DB-API, or one with the same methods for asyncio."""

    def __init__(self, connection: Any) -> None:
        self.connection = connection  # what the handlers get
        self.driver: Any = getattr(connection, "dbapi_connection", connection)
        self.is_guest = self.in_transaction()  # in a transaction of the application
        self._has_begun = False  # by a statement, of which the driver's `commit` and `rollback` may know nothing

    def in_transaction(self) -> bool:
        state = getattr(self.driver, "in_transaction", None)
        if state is not None:
            return bool(state() if callable(state) else state)
        if hasattr(self.driver, "_transaction_status"):  # pg8000
            return self.driver._transaction_status in (b"T", b"E")
        return getattr(getattr(self.driver, "info", None), "transaction_status", 0) in (2, 3)  # the numbers of libpq

    async def has_callers_work(self) -> bool:
        """Whether a transaction is open that has done more than to set the connection up."""
        if not self.is_guest:
            return False
        if hasattr(self.driver, "in_transaction"):
            return bool(getattr(self.driver, "total_changes", True))
        return bool(await self.text("SELECT COALESCE(txid_current_if_assigned()::text, '')"))

    def is_always_in_transaction(self) -> bool:
        return hasattr(self.driver, "total_changes") and getattr(self.driver, "autocommit", None) is False

    def autocommits(self) -> bool:
        """Whether a write outside a transaction commits by itself."""
        mode = getattr(self.driver, "autocommit", None)
        if hasattr(self.driver, "total_changes") and not isinstance(mode, bool):
            return self.driver.isolation_level is None
        return bool(mode)

    def take_over(self) -> None:
        self._has_begun = self._has_begun or (self.is_guest and self.autocommits())
        self.is_guest = False

    async def connect(self) -> None:
        """Makes `driver` the connection that a framework has wrapped."""

    async def close(self) -> None:
        await result_of(self.connection.close())

    async def begin(self) -> None:
        if not self.in_transaction() and (self.autocommits() or hasattr(self.driver, "in_transaction")):
            self._has_begun = True
            await self.execute("BEGIN")

    async def flush(self) -> None:
        """Writes what the handlers have changed only in memory."""

    async def commit(self) -> None:
        await result_of(self.execute("COMMIT") if self._has_begun else self.driver.commit())
        self._has_begun = False

    async def rollback(self) -> None:
        if not self.is_guest:
            with suppress(Exception):  # a connection that is lost has no transaction
                await self._rollback()

    async def _rollback(self) -> None:
        await result_of(self.execute("ROLLBACK") if self._has_begun else self.driver.rollback())

    async def execute(self, statement: str) -> int:
        """Returns the number of changed rows."""
        async with self._executed(statement) as cursor:
            return int(cursor.rowcount)

    @asynccontextmanager
    async def _executed(self, statement: str) -> AsyncIterator[Any]:
        cursor = await result_of(self.driver.cursor())
        try:
            await result_of(cursor.execute(statement))
            yield cursor
        finally:
            await _close(cursor)

    async def send(self, runs: list[Run]) -> None:
        """Executes queued statements in their order, in as few round trips as the driver allows."""
        async with AsyncExitStack() as stack:
            cursor = await result_of(self.connection.cursor())
            stack.push_async_callback(_close, cursor)
            if not _has_pipelines(self.driver):
                await _send_runs(cursor, runs)
                return
            pipeline, failure = self.driver.pipeline(), None
            try:
                async with AsyncExitStack() as inside:
                    is_async = hasattr(pipeline, "__aenter__")
                    await result_of((inside.enter_async_context if is_async else inside.enter_context)(pipeline))
                    try:
                        await _send_runs(cursor, runs)
                    except Exception as e:
                        failure = e  # or psycopg would log a further error of the pipeline, which may quote an event
            except Exception as e:
                failure = failure or e
            if failure:
                raise failure

    async def text(self, query: str) -> str:
        async with self._executed(query) as cursor:
            (row,) = await result_of(cursor.fetchall())
        (value,) = row.values() if isinstance(row, dict) else row
        return str(value)

    async def peek(self, query: str) -> str:
        """`text` for a query that may fail, which must not abort a transaction of the application."""
        if not self.is_guest:
            return await self.text(query)
        if self.is_always_in_transaction() and not await self.has_callers_work():
            self.take_over()  # or the transaction would keep its lock and its snapshot
            return await self.text(query)
        await self.execute("SAVEPOINT sierradb_peek")
        try:
            return await self.text(query)
        except BaseException:
            await self.execute("ROLLBACK TO SAVEPOINT sierradb_peek")
            raise
        finally:
            await self.execute("RELEASE SAVEPOINT sierradb_peek")


async def _close(cursor: Any) -> None:
    with suppress(Exception):  # an open cursor of SQLite keeps its lock, even after its connection is closed
        await result_of(cursor.close())


def _has_pipelines(driver: Any) -> bool:
    """psycopg has them if its libpq is of PostgreSQL 14 or later."""
    return hasattr(driver, "pipeline") and bool(sys.modules["psycopg"].Pipeline.is_supported())


async def _send_runs(cursor: Any, runs: list[Run]) -> None:
    for statement, rows in runs:
        if len(rows) > 1 and _CHANGE.match(statement):
            await result_of(cursor.executemany(statement, rows))
            continue
        for row in rows:
            await result_of(cursor.execute(statement, row) if row else cursor.execute(statement))


class _Framework(Session):
    """An object that keeps track of its transactions. No other code may end one that the application has begun."""

    async def has_callers_work(self) -> bool:
        return self.is_guest

    def is_always_in_transaction(self) -> bool:
        return False


class _Django(_Framework):
    def in_transaction(self) -> bool:
        return bool(self.connection.in_atomic_block)

    async def connect(self) -> None:
        self.connection.ensure_connection()
        self.driver = self.connection.connection

    async def flush(self) -> None:
        self.connection.validate_no_broken_transaction()


class _SQLAlchemy(_Framework):
    """A Connection or an AsyncConnection."""

    def in_transaction(self) -> bool:
        return bool(self.connection.in_transaction())

    async def _core(self) -> Any:
        return self.connection

    async def connect(self) -> None:
        core = await self._core()
        self.driver = getattr(core, "sync_connection", core).connection.dbapi_connection

    async def begin(self) -> None:
        if self.autocommits() and not getattr(self.driver, "in_transaction", False):
            raise SierraError("INVALIDARG a read model needs transactions: give it an engine without AUTOCOMMIT")

    async def commit(self) -> None:
        await result_of(self.connection.commit())

    async def _rollback(self) -> None:
        await result_of(self.connection.rollback())

    async def execute(self, statement: str) -> int:
        core = await self._core()
        return int((await result_of(core.exec_driver_sql(statement))).rowcount)

    async def send(self, runs: list[Run]) -> None:
        await self.flush()
        core = await self._core()
        for statement, rows in runs:
            # With executemany_mode="values_plus_batch", psycopg2 would append the next statement to a comment.
            text = statement + "\n" if "--" in statement else statement
            for values in [rows] if len(rows) > 1 and _CHANGE.match(statement) else rows:
                await result_of(core.exec_driver_sql(text, values or None))

    async def text(self, query: str) -> str:
        core = await self._core()
        return str((await result_of(core.exec_driver_sql(query))).scalar_one())


class _SQLAlchemySession(_SQLAlchemy):
    def __init__(self, connection: Any) -> None:
        super().__init__(connection() if callable(connection) else connection)  # a scoped_session gives its Session

    async def _core(self) -> Any:
        return await result_of(self.connection.connection())

    async def flush(self) -> None:
        await result_of(self.connection.flush())

    async def send(self, runs: list[Run]) -> None:
        await super().send(runs)
        self.connection.expire_all()  # or even a new query would give an object with the values from before

    async def close(self) -> None:
        """The rollback has returned the connection, and `close` would detach the objects of a request's Session."""


class _Asyncpg(_Framework):
    """asyncpg nests a handler's `transaction()` only in a transaction that the same method has begun."""

    _transaction: Any = None

    def in_transaction(self) -> bool:
        with suppress(Exception):  # the connection has gone back to its pool
            return bool(self.connection.is_in_transaction())
        return False

    def autocommits(self) -> bool:
        return True

    async def begin(self) -> None:
        self._transaction = self.connection.transaction()
        await self._transaction.start()

    async def commit(self) -> None:
        transaction, self._transaction = self._transaction, None
        await transaction.commit()

    async def _rollback(self) -> None:
        if self._transaction:
            await self._transaction.rollback()

    async def execute(self, statement: str) -> int:
        count = (await self.connection.execute(statement)).rpartition(" ")[2]
        return int(count) if count.isdecimal() else 0

    async def send(self, runs: list[Run]) -> None:
        for statement, rows in runs:
            await self.connection.executemany(statement, rows)

    async def text(self, query: str) -> str:
        return str(await self.connection.fetchval(query))

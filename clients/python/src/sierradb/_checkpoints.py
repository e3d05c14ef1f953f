"""The checkpoint of a read model, in the SQL database of that model.

Both clients share these coroutines, as they share those of `_connections`. The statements have no parameters, whose
form differs between drivers: the characters of names and positions are checked instead.
"""

import inspect
import re
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from typing import Any

from ._events import Duration, SierraError, seconds

_CREATE = "CREATE TABLE IF NOT EXISTS sierradb_checkpoints (name VARCHAR(64) PRIMARY KEY, position TEXT NOT NULL)"
_APPLYING = "applying "  # before the old position while the handler runs, so that a handler's commit shows
# At SERIALIZABLE, a sequential scan of the small table would put all read models in conflict with each other.
_BY_INDEX, _AS_USUAL = "SET LOCAL enable_seqscan = off", "SET LOCAL enable_seqscan TO DEFAULT"


class Checkpoint:
    def __init__(self, name: str, connect: Callable[[], Any], idle_timeout: Duration, awaits: bool) -> None:
        idle_timeout = seconds(idle_timeout)
        if not re.fullmatch(r"[A-Za-z0-9_.-]{1,64}", name):
            raise SierraError(f"INVALIDARG a read model's name has 1 to 64 letters, digits, _, . and -, got {name!r}")
        if not callable(connect) or hasattr(connect, "cursor"):
            raise TypeError("connect must be a function that opens or borrows a connection, such as pool.connection")
        if not 0.001 <= idle_timeout <= 86400:
            raise ValueError(f"idle_timeout must be between a millisecond and a day, got {idle_timeout} seconds")
        self.name = name
        self._connect = connect
        self._awaits = awaits
        self._settings = f"SET LOCAL idle_in_transaction_session_timeout = {round(idle_timeout * 1000)}; {_BY_INDEX}"
        self._may_be_postgres = True

    async def load(self) -> str:
        """The stored position, or "" for a new read model."""
        select = f"SELECT COALESCE(MAX(position), '') FROM sierradb_checkpoints WHERE name = '{self.name}'"
        async with self._session() as session:
            try:
                position = await session.text(select)
            except Exception:
                await session.rollback()
                position = await _after_creating(session, select)
        return self._checked(position)

    def _checked(self, position: str) -> str:
        if position.startswith(_APPLYING):
            raise SierraError(
                f"INCONSISTENT a handler of the read model {self.name} has ended its transaction, so the tables may "
                "have part of a batch: remove its commit or rollback, and rebuild the model under a new name"
            )
        if not re.fullmatch(r"(A[A-Za-z0-9_-]+)?", position):
            raise SierraError(f"INVALIDARG the checkpoint of the read model {self.name} is no position: {position!r}")
        return position

    async def swap(self, old: str, new: str, work: Callable[[Any], Awaitable[None]]) -> bool:
        """Does the work and moves the checkpoint in one transaction, unless another instance has moved it."""
        mark = _APPLYING + old
        insert = f"INSERT INTO sierradb_checkpoints (name, position) VALUES ('{self.name}', '{mark}')"
        claim = self._update(old, mark) if old else insert
        async with self._session() as session:
            await session.begin()
            is_postgres = self._may_be_postgres and await session.succeeds(self._settings)
            if await session.execute(claim) != 1:
                return False
            self._may_be_postgres = is_postgres  # PostgreSQL would have refused the claim after any error
            await session.execute("SAVEPOINT sierradb" + (f"; {_AS_USUAL}" if is_postgres else ""))
            await work(session.connection)
            try:
                await session.execute("RELEASE SAVEPOINT sierradb" + (f"; {_BY_INDEX}" if is_postgres else ""))
            except Exception:
                # Without the savepoint, a handler has ended the transaction, or the connection is lost.
                if not await session.succeeds("ROLLBACK TO SAVEPOINT sierradb"):
                    for statement in "ROLLBACK", claim, "COMMIT":
                        await session.succeeds(statement)
                raise
            if await session.execute(self._update(mark, self._checked(new))) != 1:
                raise RuntimeError("the handler has changed the checkpoint")
            await session.commit()
        return True

    async def await_lock(self, at: str) -> None:
        """Waits for the transaction of another instance. Only `load` tells what has come of it."""
        if at:
            with suppress(Exception):
                await self.swap(at, at, lambda _: _result(None))

    def _update(self, old: str, new: str) -> str:
        return f"UPDATE sierradb_checkpoints SET position = '{new}' WHERE name = '{self.name}' AND position = '{old}'"

    @asynccontextmanager
    async def _session(self) -> AsyncIterator["_Session"]:
        """Rolls back what the block has not committed, before a pool can commit it."""
        async with AsyncExitStack() as stack:
            connection = await self._open(stack)
            session = _Asyncpg(connection) if hasattr(connection, "fetchval") else _Session(connection)
            stack.push_async_callback(session.rollback)
            yield session

    async def _open(self, stack: AsyncExitStack) -> Any:
        opened = self._connect()
        if self._awaits != (hasattr(opened, "__aenter__") or inspect.isawaitable(opened)):
            raise SierraError(
                "INVALIDARG the driver does not fit the client: use a blocking driver with sierradb.SierraDB, and one "
                "for asyncio with sierradb.asyncio.SierraDB"
            )
        if hasattr(opened, "__aenter__"):
            return await stack.enter_async_context(opened)
        connection = await _result(opened)
        if not hasattr(connection, "cursor"):
            return stack.enter_context(connection)
        stack.push_async_callback(lambda: _result(connection.close()))
        return connection


async def _after_creating(session: "_Session", select: str) -> str:
    try:
        await session.begin()
        await session.execute(_CREATE)
        await session.commit()
    except Exception:
        await session.rollback()
        with suppress(Exception):  # another instance may have created the table meanwhile
            return await session.text(select)
        raise
    return await session.text(select)


async def _result(returned: Any) -> Any:
    return await returned if inspect.isawaitable(returned) else returned


class _Session:
    """A connection of DB-API, or one with the same methods for asyncio."""

    def __init__(self, connection: Any) -> None:
        self.connection = connection
        self._has_begun = False  # by a statement, of which the driver's `commit` and `rollback` may know nothing

    async def begin(self) -> None:
        is_idle_sqlite = getattr(self.connection, "in_transaction", None) is False
        self._has_begun = is_idle_sqlite or bool(getattr(self.connection, "autocommit", False))
        if self._has_begun:
            await self.execute("BEGIN")

    async def commit(self) -> None:
        await _result(self.execute("COMMIT") if self._has_begun else self.connection.commit())
        self._has_begun = False

    async def rollback(self) -> None:
        with suppress(Exception):  # a connection that is lost has no transaction
            if self._has_begun:
                await self.execute("ROLLBACK")
            elif hasattr(self.connection, "rollback"):
                await _result(self.connection.rollback())
        self._has_begun = False

    async def succeeds(self, statement: str) -> bool:
        try:
            await self.execute(statement)
        except Exception:
            return False
        return True

    async def execute(self, statement: str) -> int:
        """Returns the number of changed rows."""
        cursor = await _result(self.connection.cursor())
        await _result(cursor.execute(statement))
        count: int = cursor.rowcount
        await _result(cursor.close())
        return count

    async def text(self, query: str) -> str:
        cursor = await _result(self.connection.cursor())
        await _result(cursor.execute(query))
        (row,) = await _result(cursor.fetchall())
        await _result(cursor.close())
        (value,) = row.values() if isinstance(row, dict) else row
        return str(value)


class _Asyncpg(_Session):
    """asyncpg nests a handler's `transaction()` only in a transaction that the same method has begun."""

    _transaction: Any = None

    async def begin(self) -> None:
        self._transaction = self.connection.transaction()
        await self._transaction.start()

    async def commit(self) -> None:
        transaction, self._transaction = self._transaction, None
        await transaction.commit()

    async def rollback(self) -> None:
        transaction, self._transaction = self._transaction, None
        if transaction:
            with suppress(Exception):
                await transaction.rollback()

    async def execute(self, statement: str) -> int:
        count = (await self.connection.execute(statement)).rpartition(" ")[2]
        return int(count) if count.isdecimal() else 0

    async def text(self, query: str) -> str:
        return str(await self.connection.fetchval(query))

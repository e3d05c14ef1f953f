"""The checkpoint of a read model, in the SQL database of that model.

Both clients share these coroutines, as they share those of `_connections`. The statements have no parameters, whose
form differs between drivers: the characters of names and positions are checked instead.
"""

import re
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from functools import partial
from typing import Any, NamedTuple

from ._events import Duration, SierraError, seconds, without_data
from ._forks import ForkGuard
from ._keepalive import is_connected, is_shut_down
from ._sessions import Session, borrow, check_connect, result_of, serves_any_thread
from ._strict import log
from ._write_check import WriteCheck

_TABLE = "sierradb_checkpoints"
CHECKPOINT_TABLE_SQL = f"CREATE TABLE IF NOT EXISTS {_TABLE} (name VARCHAR(64) PRIMARY KEY, position TEXT NOT NULL)"
"""The statement that creates the table of checkpoints, for a migration or a test.

If the table was dropped, create it and insert the name and the position of each model in the same transaction. Each
running instance logs its last position in the error NOCHECKPOINT, so take the furthest one. A model without a position
needs a rebuild."""
_LOST_MAX = 32  # dead connections of a pool that a wait gets past
_SCHEMA = f"SELECT relnamespace::regnamespace::text FROM pg_class WHERE oid = to_regclass('{_TABLE}')"
_APPLYING = "applying "  # before the old position while the handler runs, so that a handler's commit shows
_OTHER_CASE = "the row of a name that differs only in case"  # which a collation like that of MySQL takes for equal
# At SERIALIZABLE, a sequential scan of the small table would put all read models in conflict with each other.
_TRANSACTION = "SELECT txid_current()::text FROM set_config('enable_seqscan', 'off', true) AS by_index"
_IDLE_LIMIT = ", set_config('idle_in_transaction_session_timeout', '{}', true) AS idle"
_AS_USUAL = "SET LOCAL enable_seqscan TO DEFAULT"
# The same as a condition, which runs after its statement is planned. Deferred checks at the commit may need scans.
_AND_AS_USUAL = " AND set_config('enable_seqscan', NULL, true) IS NOT NULL"
_MISSING = re.compile(rf"no such table|UndefinedTable|42P01|{_TABLE}\W+does(n't| not) exist")
# With these errors, SQLite or MySQL may roll a transaction back by itself.
_OWN_ROLLBACK = re.compile("disk is full|disk I/O|MemoryError|interrupted|is locked|Deadlock found")


class _Table(NamedTuple):
    name: str = _TABLE
    is_postgres: bool = False


class _Stored(NamedTuple):
    position: str  # empty if there is no row
    table_id: str | None  # None without a table; PostgreSQL gives a later table of the same name another one


class Checkpoint:
    def __init__(self, name: str, connect: Callable[[], Any], idle_timeout: Duration, awaits: bool) -> None:
        idle_timeout = seconds(idle_timeout)
        if not re.fullmatch(r"[A-Za-z0-9_.-]{1,64}", name):
            raise SierraError(f"INVALIDARG a read model's name has 1 to 64 letters, digits, _, . and -, got {name!r}")
        check_connect(connect)
        if not 0.001 <= idle_timeout <= 86400:
            raise ValueError(f"idle_timeout must be between a millisecond and a day, got {idle_timeout} seconds")
        self.name = name
        self.borrow = partial(borrow, connect, awaits)
        self.serves_any_thread = serves_any_thread(connect)
        self.idle_millis = round(idle_timeout * 1000)
        self.table = _Table()  # as the last run has resolved it

    async def position(self, on_borrowed: Callable[[], None] = lambda: None) -> str:
        """The stored position, or "" if its row or its table is missing."""
        lost = 0
        while True:
            is_lost = False
            try:
                async with self.borrow() as session:
                    on_borrowed()
                    was_connected = is_connected(session.driver)
                    try:
                        return (await self.read(session, self.table)).position
                    except Exception:
                        is_lost = was_connected and (is_shut_down(session.driver) or not is_connected(session.driver))
                        raise
            except Exception:
                lost += 1
                if not is_lost or lost > _LOST_MAX:
                    raise
            if lost == 1:
                log.warning("the read model %s has lost a connection to its database, and takes another", self.name)

    async def read(self, session: Session, table: _Table) -> _Stored:
        try:
            text = await session.peek(self.query(table))
        except Exception as e:
            if _MISSING.search(f"{type(e).__name__} {e}"):
                return _Stored("", None)
            raise
        table_id, position = text.split(" ", 1) if table.is_postgres else ("", text)
        return _Stored(self.checked(position), table_id)

    def query(self, table: _Table) -> str:
        value = (
            f"COALESCE(MAX(CASE REPLACE(name, '{self.name}', '') WHEN '' THEN position ELSE '{_OTHER_CASE}' END), '')"
        )
        if table.is_postgres:
            literal = table.name.replace("'", "''")
            value = f"to_regclass('{literal}')::oid || ' ' || {value}"
        return f"SELECT {value} FROM {table.name} WHERE name = '{self.name}'"

    def checked(self, position: str) -> str:
        if position.startswith(_APPLYING):
            raise self.inconsistent()
        if not re.fullmatch(r"((types [0-9a-f,]* )?A[A-Za-z0-9_-]+)?", position):
            raise SierraError(f"INVALIDARG the checkpoint of the read model {self.name} is no position: {position!r}")
        return position

    def inconsistent(self) -> SierraError:
        return SierraError(
            f"INCONSISTENT a handler of the read model {self.name} has ended its transaction, so the tables may have "
            "part of a batch: remove its commit or rollback, and rebuild the model under a new name"
        )


class RunCheckpoint:
    """The checkpoint as one run knows it. Only its first load resolves the schema of the table."""

    def __init__(self, row: Checkpoint, forks: ForkGuard) -> None:
        self._row = row
        self._forks = forks
        self._is_open = False
        self._is_lent_in_transaction = False
        self._table = _Table()
        self._last = _Stored("", None)  # keeps its position when the table vanishes
        self.writes = WriteCheck()

    async def load(self) -> str:
        """The stored position, or "" for a read model that is new or was reset."""
        if not self._is_open:
            await self._open()
        stored = await self._read()
        is_same_table = stored.table_id is not None and stored.table_id == self._last.table_id
        if not is_same_table and not stored.position and self._last.position:
            self._last = self._last._replace(table_id=None)
            raise SierraError(
                f"NOCHECKPOINT the table {self._table.name} was dropped, so the read model {self._row.name} applies "
                f"nothing until its row is back: the last position that this instance has seen is {self._last.position}"
            )
        if stored.table_id is None:
            raise self._no_table()
        self._last = stored
        return stored.position

    async def _open(self) -> None:
        await self._refuse_callers_transaction()
        async with self._session() as session:
            self._table = _Table(_TABLE, await _is_postgres(session))
            await self.writes.begin(session, self._table.is_postgres)
        if (await self._read()).table_id is None:
            raise self._no_table()
        if self._table.is_postgres:
            async with self._session() as session:
                await session.begin()
                if await session.text(_TRANSACTION) != await session.text(_TRANSACTION):
                    kind = type(session.connection).__name__
                    raise SierraError(f"INVALIDARG a {kind} commits each statement: lend the driver's own connection")
                self._table = _Table(f"{await session.text(_SCHEMA)}.{_TABLE}", is_postgres=True)
        self._row.table = self._table
        self._is_open = True

    async def _refuse_callers_transaction(self) -> None:
        """A transaction that `connect` has begun for the runner ends with the loan."""
        with self._forks.borrowing:
            async with self._row.borrow() as session:
                self._is_lent_in_transaction = session.is_guest
                has_work = await session.has_callers_work()
                if has_work and session.is_always_in_transaction():
                    await session.commit()  # nothing tells whether the work is committed, and a rollback could lose it
                    return
        if has_work and _is_still_open(session):
            raise SierraError(
                f"INVALIDARG the read model {self._row.name} has got a connection inside a transaction of the "
                "application, which a batch would end: commit first, or give the model a connection of its own"
            )

    def _no_table(self) -> SierraError:
        return SierraError(
            f"NOCHECKPOINT the read model {self._row.name} finds no table {self._table.name}. If it was dropped, each "
            "model must be rebuilt, or get its position back. To create the table, let a migration run "
            + CHECKPOINT_TABLE_SQL
        )

    async def _read(self) -> _Stored:
        async with self._session() as session:
            return await self._row.read(session, self._table)

    async def swap(self, old: str, new: str, work: Callable[[Session], Awaitable[None]], watched: int = 0) -> bool:
        """Does the work and moves the checkpoint in one transaction, unless another instance has moved it. `watched`
        is the number of events for `writes`."""
        mark = _APPLYING + old
        try:
            async with self._session() as session:
                await session.begin()
                identity = mark
                if self._table.is_postgres:
                    identity = await session.text(_TRANSACTION + _IDLE_LIMIT.format(self._row.idle_millis))
                if await session.execute(self._replace(old, mark)) != 1:
                    if old:
                        return False
                    await session.execute(self._insert(mark))
                async with self.writes.watching(session, watched):
                    await self._work(session, work, identity)
                move = self._replace(mark, self._row.checked(new)) + (_AND_AS_USUAL if self._table.is_postgres else "")
                if await session.execute(move) != 1:
                    raise without_data(RuntimeError("the handler has changed the checkpoint"))
                await session.commit()
        except _TransactionEnded:
            await self._store_mark(mark)
            raise self._row.inconsistent() from None
        self._last = self._last._replace(position=new)
        return True

    async def _work(self, session: Session, work: Callable[[Session], Awaitable[None]], identity: str) -> None:
        """Only a successful query proves that a handler has ended the transaction: it no longer gives `identity`."""
        is_postgres = self._table.is_postgres
        identify = _TRANSACTION if is_postgres else self._row.query(self._table)
        await session.execute(_AS_USUAL if is_postgres else "SAVEPOINT sierradb")
        try:
            await work(session)
        except Exception as e:
            now = identity
            with suppress(Exception):
                # Without autocommit, the runner's rollback undoes what was written after that of a handler.
                if session.autocommits() and (is_postgres or not _OWN_ROLLBACK.search(repr(e))):
                    now = await session.text(identify)
            if now != identity:
                raise _TransactionEnded from e
            raise
        try:
            now = await session.text(identify)
        except Exception as e:
            cause = "the transaction has failed, perhaps by an SQL error that a handler has hidden"
            raise without_data(RuntimeError(cause)) from e
        if now != identity:
            raise _TransactionEnded
        if not is_postgres:  # this fails after a handler's commit, and the next load then finds the mark
            await session.execute("RELEASE SAVEPOINT sierradb")

    async def _store_mark(self, mark: str) -> None:
        """Stops all instances, wherever they have moved the checkpoint meanwhile. A try may conflict with them."""
        for _ in range(10):
            with suppress(Exception):
                async with self._session() as session:
                    await session.begin()
                    if await session.execute(self._update(mark)) == 0:
                        await session.execute(self._insert(mark))
                    await session.commit()
                return

    async def await_lock(self, at: str) -> None:
        """Waits for the transaction of another instance. Only `load` tells what has come of it."""
        if at:
            with suppress(Exception):
                await self.swap(at, at, lambda _: result_of(None))

    def statement(self, old: str, new: str) -> str:
        """The SQL with which an operator can move the checkpoint. A model at the start may have a row or none."""
        if old:
            return self._replace(old, self._row.checked(new))
        clear = f"DELETE FROM {self._table.name} WHERE name = '{self._row.name}' AND position = ''"
        return f"{clear}; {self._insert(self._row.checked(new))}"

    def _insert(self, position: str) -> str:
        return f"INSERT INTO {self._table.name} (name, position) VALUES ('{self._row.name}', '{position}')"

    def _update(self, position: str) -> str:
        return f"UPDATE {self._table.name} SET position = '{position}' WHERE name = '{self._row.name}'"

    def _replace(self, old: str, new: str) -> str:
        return f"{self._update(new)} AND position = '{old}'"

    @asynccontextmanager
    async def _session(self) -> AsyncIterator[Session]:
        with self._forks.borrowing:
            async with self._row.borrow() as session:
                if not self._is_lent_in_transaction and await session.has_callers_work():
                    raise RuntimeError("the application has an open transaction on the runner's connection")
                session.take_over()
                yield session


class _TransactionEnded(Exception):
    pass


def _is_still_open(session: Session) -> bool:
    with suppress(Exception):  # a closed connection has no transaction
        return session.in_transaction()
    return False


async def _is_postgres(session: Session) -> bool:
    try:
        return (await session.text("SELECT version()")).startswith("PostgreSQL")
    except Exception:
        with suppress(Exception):  # the first error alone may be a passing one
            await session.text("SELECT sqlite_version()")
            return False
        raise

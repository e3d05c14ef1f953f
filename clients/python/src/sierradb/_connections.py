"""Which connection gets a command, and when a connection is replaced.

Both clients share these coroutines. With the blocking classes of redis-py they never suspend, and `finish` runs them.
"""

import os
import re
import time
from collections.abc import Callable, Coroutine
from contextlib import suppress
from dataclasses import dataclass
from types import CoroutineType
from typing import Any, TypeAlias
from weakref import WeakKeyDictionary

import redis

from ._core import LOST, Commands, Full, Result, Send, is_full, unmet, unsent
from ._events import DUE_KEYWORD, Closed
from ._idle import Idle
from ._packed_append import QUESTION, size_limit
from ._pages import WITHTRIMMED
from ._spread import resolve

PING_EVERY = 3.0  # seconds; less than the idle timeout of a load balancer
FULL_FOR = 5.0  # seconds for which a pool makes do with its connections after a node has refused another one
_UNSENT = "Closed before connecting to the server"  # `unsent` knows these words
_TOO_OLD = re.compile(r"0\.(\d|10)\.")  # such a server lacks options and fields on which the client relies
_UNCHECKED = ["ETAPPEND", "WITHPOSITION", "UNLESS", "UNCHECKED"]

Greet: TypeAlias = Callable[[Any], Coroutine[Any, Any, None]]


def finish(work: Coroutine[Any, Any, Result]) -> Result:
    """Runs a coroutine that never suspends."""
    try:
        work.send(None)
    except StopIteration as end:
        result: Result = end.value
        return result
    raise RuntimeError("the blocking client has got a connection for asyncio")


async def _done(result: Any) -> Any:
    return await result if isinstance(result, CoroutineType) else result


@dataclass
class ConnectionState:
    """What the client knows of a connection since its greeting."""

    node: int  # `Commands.node` at that time
    version: str = ""  # of the server
    id: str = ""  # of the node
    partitions: int = 0
    packed_max: int | None = None  # the bytes of a packed append; None until the node has been asked
    owed: int = 0  # replies; it rises before a command is sent, so that no interrupt can hide one


# Takes a client of redis-py, a connection, its state and the command.
Converse: TypeAlias = Callable[[Any, Any, ConnectionState, Send], Coroutine[Any, Any, Any]]


@dataclass
class _Attempt:
    """`close` may be about to end any connection that it has found idle. So an attempt that it overtakes sends nothing,
    and a handler's later ones have connections of their own."""

    is_after_close: bool
    has_connection: bool = False


class Connections:
    """A pool of connections to the current node. The pools of redis-py only lend their settings, because they can
    neither wait for an open connection nor give back an idle one."""

    _IDLE_KEPT = 1  # the last connection of a worker has its leases

    def __init__(self, commands: Commands, open_nodes: Callable[[Greet], list[Any]]) -> None:
        self._commands = commands
        self._closed = False
        self._tls: Any = None
        self.held: Callable[[], set[bytes]] = set  # gives the receipts of the worker that reads with this pool
        self.nodes = open_nodes(self._greet)
        self._blocks = isinstance(self.nodes[0], redis.Redis)
        self._begin()

    def _begin(self) -> None:
        """Makes all that a forked process must not share with its parent."""
        self._states: WeakKeyDictionary[Any, ConnectionState] = WeakKeyDictionary()
        self._spared: dict[Any, bool] = {}  # for each connection, whether the call of a handler is using it
        self._idle = Idle(self._blocks, self._drop, self._IDLE_KEPT)
        self._last: Any = None  # the connection of the last command
        self._left: dict[Any, set[bytes]] = {}  # connections to nodes that the client has left, with their receipts
        self._next_ping = 0.0  # of those
        self._full_until = 0.0
        self._owes_room = False  # the next connection that comes back is closed
        self._pid = os.getpid()

    async def send(self, step: Send, converse: Converse | None = None) -> Any:
        """Makes one try at the current node, and returns the reply. A batch brings its own way to `converse`."""
        self._check_open()
        if self._pid != os.getpid():
            self._begin()
        attempt = _Attempt(is_after_close=self._closed)
        try:
            return await self._send(step, attempt, converse or converse_once)
        except Exception as e:
            if self._closed and not attempt.is_after_close and not attempt.has_connection:
                raise redis.ConnectionError(_UNSENT) from e
            if self._closed and not isinstance(e, redis.RedisError):
                raise redis.ConnectionError(e) from e  # redis-py trips over a connection that is closed while it reads
            if is_full(e):
                raise Full(e, stays=await self._make_room()) from e
            raise

    async def close(self) -> None:
        """Ends all tries but those of running handlers. Only they still get a connection, for one command at a time."""
        self._closed = True
        self._idle.close()
        for connection in self._spared.copy():
            if not self._spared.get(connection):
                await self._drop(connection)

    async def ping(self) -> None:
        """Sends PING on the connection of the last command. To wait for the reply could time out, and close it."""
        if not self._closed and self._last and (state := self._states.pop(self._last, None)):
            state.owed += 1
            await _done(self._last.send_command("PING"))
            self._states[self._last] = state

    async def end_pings(self) -> None:
        """Reads the replies to `ping`, unless the client has left that node."""
        connection, self._last = self._last, None
        if not connection or not (state := self._states.get(connection)):
            return
        if state.node < self._commands.node:
            self._idle.take()  # a worker reads with one connection at a time
            await self._retire(connection)
            return
        while state.owed:
            with suppress(redis.ResponseError):
                await _done(connection.read_response())
            state.owed -= 1

    async def tend_left(self) -> None:
        """Closes each connection to a node that the client has left, once it has no job. It pings the others."""
        if not self._left:
            return
        held, is_ping_due = self.held(), time.monotonic() >= self._next_ping
        if is_ping_due:
            self._next_ping = time.monotonic() + PING_EVERY
        for connection, receipts in self._left.copy().items():
            try:
                if receipts.isdisjoint(held):
                    await self._drop(connection)
                elif is_ping_due:
                    await _done(connection.send_command("PING"))
            except redis.RedisError:
                await self._drop(connection)

    async def _retire(self, connection: Any) -> None:
        """Closes a connection to a node that the client has left, unless the leases of jobs may end with it."""
        if receipts := self.held():
            self._states.pop(connection, None)
            self._left[connection] = receipts
        else:
            await self._drop(connection)

    def _check_open(self) -> None:
        if self._closed and not self._commands.is_in_handler():
            raise redis.ConnectionError(_UNSENT)

    async def _greet(self, connection: Any) -> None:
        """What redis-py does with a new connection, and the check of the version. Nothing was sent if it fails."""
        self._states.pop(connection, None)
        self._spared[connection] = self._commands.is_in_handler()
        self._check_open()
        state = ConnectionState(self._commands.node)
        try:
            await _done(connection.on_connect())
            await _ask_for_node(connection, state)
            if not state.version.startswith("0.11."):
                await _done(connection.send_command("CLIENT", "COMMIT-TIMES", "ON"))
                await _done(connection.read_response())
        except redis.RedisError as e:
            await self._note_greeting(None)
            if isinstance(e, LOST):
                raise unmet(e) from e
            raise
        await self._note_greeting(state)
        self._states[connection] = state

    async def _note_greeting(self, state: ConnectionState | None) -> None:
        if self._commands.leaders:
            await self._commands.leaders.note_greeting(state)

    async def _drop(self, connection: Any) -> None:
        self._states.pop(connection, None)
        self._spared.pop(connection, None)
        self._left.pop(connection, None)
        with suppress(AttributeError):  # redis-py trips if `close` and a call disconnect at once
            await _done(connection.disconnect())

    async def _make_room(self) -> bool:
        """Takes a refusal for too many connections, and says whether the caller can hope for one of this client's."""
        shared: tuple[Connections, ...] = self._commands.shared
        for pool in self, *shared:
            pool._full_until = time.monotonic() + FULL_FOR
        if self._spared:
            return True
        if sum(len(pool._states) for pool in shared) <= (0 if self in shared else 1):
            return False
        largest = max(shared, key=lambda pool: len(pool._states))
        if connection := largest._idle.take():
            await largest._drop(connection)
        else:
            largest._owes_room = True
        return True

    async def _take(self) -> Any:
        """An open connection to the current node, or None."""
        while True:
            connection = self._idle.take()
            if not connection and self._states and time.monotonic() < self._full_until:
                connection = await self._idle.wait()
            if not connection:
                return None
            state = self._states.get(connection)
            # Behind a load balancer, only a new connection leads to another node.
            if state and state.node < self._commands.node:
                await self._retire(connection)
                continue
            is_usable = False
            try:
                if state and not state.owed:
                    is_usable = await _is_quiet(connection)
            finally:
                if not is_usable:
                    await self._drop(connection)
            if is_usable:
                return connection

    async def _dial(self) -> Any:
        """A new connection to the current node."""
        current = self._commands.node
        if not self._commands.hosts:
            return await self._connect(current, "")
        host = self._commands.hosts[current % len(self.nodes)]
        settings = self.nodes[current % len(self.nodes)].connection_pool.connection_kwargs
        ips = await resolve(settings["host"], settings["port"], self._blocks)
        left = len(ips)
        while True:
            left -= 1
            ip = host.choose(ips, current)
            try:
                return await self._connect(current, ip)
            except redis.RedisError as e:
                has_others = any(pool._spared for pool in (self, *self._commands.shared))
                if self._closed or (has_others if is_full(e) else not unsent(e)):
                    raise
                host.leave(ip)
                if not left:
                    raise

    async def _connect(self, node: int, ip: str) -> Any:
        pool = self.nodes[node % len(self.nodes)].connection_pool
        connection = pool.connection_class(**pool.connection_kwargs)
        connection.ip = ip
        if hasattr(connection, "ssl_context"):  # of asyncio; to load the authorities for each try would block its loop
            self._tls = connection.ssl_context = self._tls or connection.ssl_context
        try:
            await _done(connection.connect())
            self._states[connection].node = node  # the client may have left it before the greeting
        except BaseException:
            await self._drop(connection)
            raise
        return connection

    async def _send(self, step: Send, attempt: _Attempt, converse: Converse) -> Any:
        connection = (None if attempt.is_after_close else await self._take()) or await self._dial()
        try:
            self._spared[connection] = self._commands.is_in_handler() and not step.waits
            if self._closed and not attempt.is_after_close:
                raise redis.ConnectionError(_UNSENT)
            attempt.has_connection = True
            self._last = connection
            return await converse(self.nodes[0], connection, self._states[connection], step)
        except redis.ResponseError as e:
            if is_full(e):  # an admin is refused only after the login
                self._states.pop(connection, None)
            raise
        finally:
            self._spared[connection] = False
            state = self._states.get(connection)
            if self._closed or self._owes_room or state is None or state.owed:
                self._owes_room = False
                await self._drop(connection)
            else:
                self._idle.put(connection)


async def _ask_for_node(connection: Any, state: ConnectionState) -> None:
    """It sends HELLO again, because not all releases of redis-py keep the reply to their own."""
    await _done(connection.send_command("HELLO"))
    hello = await _done(connection.read_response())
    version: str = hello[b"version"].decode()
    if _TOO_OLD.match(version):
        needs = "this client needs 0.11.0 or newer: upgrade the servers first"
        raise redis.ResponseError(f"NOPROTO the server runs SierraDB {version}, and {needs}")
    state.version = version
    state.id = hello.get(b"peer_id", b"").decode()
    state.partitions = hello.get(b"num_partitions", 0)


async def _is_quiet(connection: Any) -> bool:
    """Whether the node has neither closed an idle connection nor sent anything on it."""
    can_read = getattr(connection, "can_read", None) or connection.can_read_destructive  # in asyncio before redis-py 8
    try:
        return not await _done(can_read())
    except (*LOST, OSError):
        return False


def words_for(state: ConnectionState, step: Send) -> list[Any]:
    """A command in the words that the server's release knows."""
    words = step.words
    if step.unpacked and len(words[-1]) > (state.packed_max or 0):
        words = step.unpacked()
    if state.version.startswith("0.11."):
        if any(word is DUE_KEYWORD for word in words):  # in a transaction, it would store that as a further event
            remedy = "upgrade all nodes, and send ECLUSTER UPGRADE"
            raise redis.ResponseError(f"INVALIDARG due times need store format 8: {remedy}")
        if words[0] == "EGREAD" and words[-1] == "WITHSUSPECT":
            raise redis.ResponseError("INVALIDARG a concurrency above 1 needs SierraDB 0.12: upgrade the servers first")
        if words[:4] == _UNCHECKED:  # it checks only a condition with STRICT
            words = [*words[:3], *words[4:]]
        elif words[0] == "EPREAD" and words[-1] == WITHTRIMMED:  # it can't report trimmed events
            words = words[:-1]
    return words


async def _ask_for_packing(connection: Any, state: ConnectionState) -> int:
    """Only a connection that has a large transaction to send asks. A refusal is a no."""
    replies = []
    for words in ("HELLO",), QUESTION:
        state.owed += 1
        try:
            await _done(connection.send_command(*words))
            replies.append(await _done(connection.read_response()))
        except redis.ResponseError:
            replies.append({})
        except LOST as e:
            raise unmet(e) from e
        state.owed -= 1
    return size_limit(*replies)


async def converse_once(node: Any, connection: Any, state: ConnectionState, step: Send) -> Any:
    if step.unpacked and state.packed_max is None:
        state.packed_max = await _ask_for_packing(connection, state)
    words = words_for(state, step)
    state.owed += 1
    await _done(connection.send_command(*words))
    try:
        reply = await _done(node.parse_response(connection, words[0]))  # `execute` promises redis-py's conversions
    except redis.ResponseError:
        state.owed -= 1
        raise
    state.owed -= 1
    return reply


class WorkerConnections:
    """Leases end with the connection that has read their events. So that connection gets no other command, which might
    fail or be interrupted, unless the node has no room for another. It stays open and in use while the worker holds
    those events, even if the client fails over."""

    def __init__(self, reading: Connections, others: Connections, lock: Any, held: Callable[[], set[bytes]]) -> None:
        reading.held = held
        self._reading = reading
        self._others = others
        self._lock = lock  # of threading or asyncio, for `_reading`
        self._full_until = 0.0
        self.is_leaving = False  # the worker ends, and waits for no node that is away

    async def send(self, step: Send) -> Any:
        try:
            if step.words[0] != "EGREAD" and time.monotonic() >= self._full_until:
                try:
                    return await self._others.send(step)
                except Full:
                    self._full_until = time.monotonic() + FULL_FOR
            return await self._read(step)
        except redis.RedisError:
            if self.is_leaving:  # a command that the end of its worker has cut short says nothing about the node
                raise Closed from None
            raise

    async def _read(self, step: Send) -> Any:
        await _done(self._lock.acquire())
        try:
            await self._reading.end_pings()
            await self._reading.tend_left()
            return await self._reading.send(step)
        finally:
            self._lock.release()

    async def ping(self) -> None:
        if self._lock.locked():
            return
        await _done(self._lock.acquire())
        with suppress(Exception):  # the next renewal tells whether the leases have ended
            await self._reading.tend_left()
            await self._reading.ping()
        self._lock.release()

    async def close(self) -> None:
        await self._reading.close()
        await self._others.close()

"""Which connection gets a command, and when a connection is replaced.

Both clients share these coroutines. With the blocking classes of redis-py they never suspend, and `finish` runs them.
"""

from collections.abc import Callable, Coroutine
from contextlib import suppress
from dataclasses import dataclass
from types import CoroutineType
from typing import Any, TypeAlias
from weakref import WeakKeyDictionary

import redis

from ._core import FROM_POOL, LOST, Commands, Result, Send, unmet
from ._events import Closed
from ._pages import offers_packed

PING_EVERY = 3.0  # seconds; less than the idle timeout of a load balancer
_UNSENT = "Closed before connecting to the server"  # `unsent` knows these words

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
class _State:
    """What the client knows of a connection since its greeting."""

    node: int  # `Commands.node` at that time
    owed: int = 0  # replies; it rises before a command is sent, so that no interrupt can hide one
    packs: bool | None = None  # whether the node has packed pages, once it was asked


@dataclass
class _Attempt:
    """`close` may be about to end any connection that it has found idle. So an attempt that it overtakes sends nothing,
    and a handler's later ones have connections of their own."""

    is_after_close: bool
    has_connection: bool = False


class Connections:
    """A pool of redis-py for each address."""

    def __init__(self, commands: Commands, open_nodes: Callable[[Greet], list[Any]]) -> None:
        self._commands = commands
        self._states: WeakKeyDictionary[Any, _State] = WeakKeyDictionary()
        self._spared: dict[Any, bool] = {}  # for each connection, whether the call of a handler is using it
        self._closed = False
        self._last: Any = None  # the connection of the last command
        self._open_nodes = open_nodes
        self.nodes = open_nodes(self._greet)

    async def send(self, step: Send) -> Any:
        """Makes one try at the current node, and returns the reply."""
        self._check_open()
        attempt = _Attempt(is_after_close=self._closed)
        try:
            return await self._send(step, attempt)
        except Exception as e:
            if self._closed and not attempt.is_after_close and not attempt.has_connection:
                raise redis.ConnectionError(_UNSENT) from e
            if self._closed and not isinstance(e, redis.RedisError):
                raise redis.ConnectionError(e) from e  # redis-py trips over a connection that is closed while it reads
            raise

    async def close(self) -> None:
        """Ends all tries but those of running handlers. Only they still get a connection, for one command at a time."""
        self._closed = True
        for connection in self._spared.copy():
            if not self._spared[connection]:
                await self._drop(connection)

    async def ping(self) -> None:
        """Sends PING on the connection of the last command. To wait for the reply could time out, and close it."""
        if not self._closed and self._last and (state := self._states.pop(self._last, None)):
            state.owed += 1
            await _done(self._last.send_command("PING"))
            self._states[self._last] = state

    async def end_pings(self) -> None:
        """Reads the replies to `ping`, or closes a connection to a node that the client has left."""
        connection, self._last = self._last, None
        if not connection or not (state := self._states.get(connection)):
            return
        if state.node < self._commands.node:
            await self._drop(connection)
            return
        while state.owed:
            with suppress(redis.ResponseError):
                await _done(connection.read_response())
            state.owed -= 1

    def _check_open(self) -> None:
        if self._closed and not self._commands.is_in_handler():
            raise redis.ConnectionError(_UNSENT)

    async def _greet(self, connection: Any) -> None:
        """What redis-py does with a new connection. Nothing was sent if it fails."""
        self._states.pop(connection, None)
        self._commands.strictness.older.discard(connection)  # the node may now be of another release
        self._spared[connection] = self._commands.is_in_handler()
        self._check_open()
        state = _State(self._commands.node)
        try:
            await _done(connection.on_connect())
        except LOST as e:
            raise unmet(e) from e
        self._states[connection] = state

    async def _drop(self, connection: Any) -> None:
        self._states.pop(connection, None)
        with suppress(AttributeError):  # redis-py trips if `close` and a call disconnect at once
            await _done(connection.disconnect())

    async def _send(self, step: Send, attempt: _Attempt) -> Any:
        current = self._commands.node
        nodes = self._open_nodes(self._greet) if attempt.is_after_close else self.nodes
        node = nodes[current % len(nodes)]
        connection = await _done(node.connection_pool.get_connection(*FROM_POOL))
        state = self._states.get(connection)
        try:
            # Behind a load balancer, only a new connection leads to another node.
            if state is None or state.owed or state.node < current:
                await self._drop(connection)
                await _done(connection.connect())
                state = self._states[connection]
            self._spared[connection] = self._commands.is_in_handler() and not step.waits
            if self._closed and not attempt.is_after_close:
                raise redis.ConnectionError(_UNSENT)
            attempt.has_connection = True
            self._last = connection
            return await _converse(node, connection, state, step)
        finally:
            try:
                self._spared[connection] = False
                if self._closed or state is None or state.owed:
                    await self._drop(connection)
            finally:
                await _done(node.connection_pool.release(connection))


async def _converse(node: Any, connection: Any, state: _State, step: Send) -> Any:
    """Sends a command in the form that the node knows."""

    async def exchange(words: list[Any]) -> Any:
        state.owed += 1
        await _done(connection.send_command(*words))
        try:
            reply = await _done(node.parse_response(connection, words[0]))  # `execute` promises redis-py's conversions
        except redis.ResponseError:
            state.owed -= 1
            raise
        state.owed -= 1
        return reply

    if step.check:
        try:
            return await exchange(step.check.words(step.words, connection))
        except redis.ResponseError as e:
            if not step.check.repeats(e, connection):
                raise
    if step.packed and state.packs is None:
        state.packs = offers_packed(await exchange(["HELLO"]))
    return await exchange([*step.words, *step.packed] if state.packs else step.words)


class WorkerConnections:
    """Leases end with the connection that has read their events. So that connection gets no other command, which might
    fail or be interrupted, and it stays open and in use until the next read."""

    def __init__(self, reading: Connections, others: Connections, lock: Any) -> None:
        self._reading = reading
        self._others = others
        self._lock = lock  # of threading or asyncio, for `_reading`
        self._closed = False

    async def send(self, step: Send) -> Any:
        try:
            return await (self._read(step) if step.words[0] == "EGREAD" else self._others.send(step))
        except LOST:
            if self._closed:  # a renewal that the end of its worker has cut short says nothing about the node
                raise Closed from None
            raise

    async def _read(self, step: Send) -> Any:
        await _done(self._lock.acquire())
        try:
            await self._reading.end_pings()
            return await self._reading.send(step)
        finally:
            self._lock.release()

    async def ping(self) -> None:
        if self._lock.locked():
            return
        await _done(self._lock.acquire())
        with suppress(Exception):  # the next renewal tells whether the leases have ended
            await self._reading.ping()
        self._lock.release()

    async def close(self) -> None:
        self._closed = True
        await self._reading.close()
        await self._others.close()

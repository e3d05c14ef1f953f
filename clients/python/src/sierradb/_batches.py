"""Lets the concurrent calls of an asyncio client share a connection and a write.

A batch has the commands of one kind that were made in one turn of the event loop, or while all connections were in use.
It takes a connection of the pool, as a single command does. So a slow reply holds back only the rest of its own batch,
and no read waits for the sync of an append.
"""

import asyncio
from collections import deque
from collections.abc import Hashable
from functools import partial
from typing import Any, NamedTuple

import redis

from ._connections import Connections, ConnectionState, WorkerConnections, words_for
from ._core import Commands, Displaced, Overdue, Send, is_full
from ._places import Places
from ._sockets import PIECE

COMMANDS_MAX = 64  # of a batch; a node pauses a connection that has more conditional appends
# A node runs the commands of one kind side by side, but lets each kind wait for the others of its connection.
_KINDS = {
    **dict.fromkeys(["EAPPEND", "EMAPPEND", "ETAPPEND"], "append"),
    **dict.fromkeys(["EREAD", "ESCAN", "ESVER", "EPREAD", "EPSCAN", "EPSEQ"], "read"),
    "EGET": "get",
}
_OVERDUE = "No server has answered the calls before this one"


class _Call(NamedTuple):
    step: Send
    reply: asyncio.Future[Any]  # is done early if the caller is canceled


class _Batch:
    def __init__(self) -> None:
        self.calls: deque[_Call] = deque()  # those for which no reply has come
        self.was_sent = False
        self.task: asyncio.Task[None] | None = None

    async def converse(self, _: Any, connection: Any, state: ConnectionState, __: Send) -> None:
        packed = self._pack(connection, state)
        if not self.calls:
            return
        self.was_sent = True
        state.owed += len(self.calls)
        await connection.send_packed_command([packed])
        while self.calls:
            reply = self.calls[0].reply
            try:
                value = await connection.read_response()
            except redis.ResponseError as e:
                if is_full(e):
                    raise
                _fail(reply, e)
            else:
                if not reply.done():
                    reply.set_result(value)
            state.owed -= 1
            self.calls.popleft()

    def _pack(self, connection: Any, state: ConnectionState) -> bytes:
        """Leaves out the calls that are canceled, and fails those that can't be sent."""
        parts: list[bytes] = []
        for step, reply in self.calls:
            try:
                if not reply.done():
                    parts += connection.pack_command(*words_for(state, step))
            except Exception as e:
                _fail(reply, e)
        self.calls = deque(call for call in self.calls if not call.reply.done())
        return b"".join(parts)


class Batches:
    """Sends the commands of one client in one event loop, on so many connections at once."""

    def __init__(self, commands: Commands, connections: int) -> None:
        self._commands = commands
        self._places = Places(connections)
        self._open: dict[Hashable, _Batch] = {}  # those that further calls may join
        self._running: set[_Batch] = set()  # the loop keeps only weak references to their tasks

    async def send(self, step: Send, to: Connections | WorkerConnections) -> Any:
        """Makes one try, and returns the reply."""
        if step.waits:
            return await to.send(step)
        if step.may_share and self._places.is_batching_useful() and _is_small(step):
            kind = _KINDS.get(step.words[0])
            if kind and isinstance(to, Connections):
                return await self._join((to, kind, self._commands.is_in_handler()), step, to)
        is_queued = self._places.locked()
        async with self._places:
            if is_queued and self._commands.is_overdue(step):
                raise Overdue(_OVERDUE)
            return await to.send(step)

    async def _join(self, key: Hashable, step: Send, to: Connections) -> Any:
        batch = self._open.get(key)
        if batch is None or len(batch.calls) == COMMANDS_MAX:
            batch = self._open[key] = _Batch()
            self._running.add(batch)
            # The factory of the loop might start the task at once, before another call can join.
            batch.task = asyncio.Task(self._run(key, batch, step, to), name="sierradb batch")
            batch.task.add_done_callback(partial(self._end, key, batch))
        reply = asyncio.get_running_loop().create_future()
        batch.calls.append(_Call(step, reply))
        try:
            return await reply
        except asyncio.CancelledError:
            if batch.task and batch.calls and all(call.reply.done() for call in batch.calls):
                self._seal(key, batch)
                batch.task.cancel()
            raise

    async def _run(self, key: Hashable, batch: _Batch, first: Send, to: Connections) -> None:
        is_queued = self._places.locked()
        async with self._places:
            self._seal(key, batch)
            for step, reply in batch.calls if is_queued else ():
                if self._commands.is_overdue(step):
                    _fail(reply, Overdue(_OVERDUE))
            try:
                if not all(call.reply.done() for call in batch.calls):
                    await to.send(first, batch.converse)
            except Exception as e:
                # The later calls can't have caused the failure. But one call must get it, and leave a silent node.
                if waiting := [call.reply for call in batch.calls if not call.reply.done()]:
                    _fail(waiting[0], e)

    def _seal(self, key: Hashable, batch: _Batch) -> None:
        if self._open.get(key) is batch:
            del self._open[key]

    def _end(self, key: Hashable, batch: _Batch, _: object) -> None:
        self._seal(key, batch)
        self._running.discard(batch)
        batch.task = None
        for call in batch.calls:
            _fail(call.reply, Displaced(batch.was_sent))


def _fail(reply: asyncio.Future[Any], error: Exception) -> None:
    if not reply.done():
        reply.set_exception(error)


def _is_small(step: Send) -> bool:
    """On a slow link, the calls behind a large command would wait for its transfer."""
    return sum([len(word) for word in step.words if type(word) is str or type(word) is bytes]) <= PIECE

"""The connections for routed reads to one leader."""

import asyncio
import time
from collections.abc import Callable
from typing import Any

import redis

from ._connections import Connections, ConnectionState, Converse, Greet
from ._core import Send
from ._sessions import result_of

PATIENCE = 0.5  # seconds of silence; a cluster replaces a silent leader in about that time


class LeaderConnections(Connections):
    """`index` is that of the usual node, and `is_wanted` judges the id of the server at the first connection."""

    _IDLE_KEPT = 0

    def __init__(
        self,
        usual: Connections,
        open_nodes: Callable[[Greet], list[Any]],
        address: str,
        index: int,
        is_wanted: Callable[[str], bool],
    ) -> None:
        super().__init__(usual._commands, open_nodes)
        self.address = address
        self.id = ""
        self.is_lost = False  # it gets no further read
        self._tls = usual._tls
        self._index = index
        self._is_wanted = is_wanted
        self._waited_in_vain = 0.0  # seconds, of the canceled reads since the last reply

    async def open(self) -> None:
        self._idle.put(await self._dial())

    async def send(self, step: Send, converse: Converse | None = None) -> Any:
        began = time.monotonic()
        try:
            reply = await super().send(step, converse)
        except asyncio.CancelledError:  # callers with short deadlines would never find out that the leader is silent
            self._waited_in_vain += time.monotonic() - began
            self.is_lost |= self._waited_in_vain > PATIENCE
            raise
        self._waited_in_vain = 0.0
        return reply

    async def close(self) -> None:
        """A connection that is in use is closed when its read has ended."""
        self._closed = True
        self._idle.close()
        while connection := self._idle.take():
            await self._drop(connection)

    async def _dial(self) -> Any:
        try:
            return await self._connect(self._commands.node, "")
        except redis.RedisError:
            self.is_lost = True
            raise

    async def _greet(self, connection: Any) -> None:
        """A reported address may lead to another store, which must not get the password."""
        connection.begin_reading()
        await result_of(connection.send_command("CLIENT", "ROUTED", self._index))
        id = await result_of(connection.read_response())
        id = id.decode(errors="replace") if isinstance(id, bytes) else ""
        if not (id == self.id if self.id else self._is_wanted(id)):
            raise redis.ConnectionError("The server is no leader that the client needs")
        self.id = id
        await super()._greet(connection)

    async def _note_greeting(self, state: ConnectionState | None) -> None:
        """The greeting of a leader says nothing about the usual node."""

    async def _make_room(self) -> bool:
        return False

"""The connections of redis-py, for a chosen IP address, and with a timeout that counts only silence.

redis-py gives each write one timeout, and with asyncio each reply, too. On a slow link, that ends a healthy transfer.
"""

import asyncio
import socket
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any

import redis
import redis.asyncio
from redis.connection import HiredisRespSerializer
from redis.utils import HIREDIS_AVAILABLE

PIECE = 16384  # bytes that a node must take within one timeout
_serializer = HiredisRespSerializer()


def _pieces(command: Iterable[Any]) -> Iterator[Any]:
    for part in command:
        if len(part) <= PIECE:
            yield part
        else:
            view = memoryview(part)
            yield from (view[at : at + PIECE] for at in range(0, len(view), PIECE))


def _limit_unsent(sock: Any) -> None:
    """The kernel would otherwise take megabytes at once, and send them while the wait for the reply runs out."""
    with suppress(AttributeError, OSError):  # not each system has the option
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NOTSENT_LOWAT, PIECE)


class _Blocking(redis.Connection):
    """TLS still checks the certificate against the name."""

    ip = ""  # the one to connect to, if the client has chosen

    def _connect(self) -> Any:
        name: str = self.host
        self.host: str = self.ip or name
        try:
            sock = super()._connect()  # type: ignore[no-untyped-call, unused-ignore]
        finally:
            self.host = name
        _limit_unsent(sock)
        return sock

    def begin_reading(self) -> None:
        """Allows a command before the login. redis-py itself does this only in its handshake."""
        self._parser.on_connect(self)

    def activate_maint_notifications_handling_if_enabled(self, check_health: bool = True) -> None:
        """A node would refuse the request, and count an error. Not all supported releases have an option for this."""

    def peer(self) -> Any:
        assert self._sock is not None
        return self._sock.getpeername()

    def send_packed_command(self, command: Any, check_health: bool = True) -> None:
        super().send_packed_command(list(_pieces(command)), check_health)  # type: ignore[no-untyped-call, unused-ignore]


class _SecureBlocking(redis.SSLConnection, _Blocking):
    pass


def blocking_node(url: str, options: dict[str, Any]) -> redis.Redis:
    node: redis.Redis = redis.Redis.from_url(url, **options)
    node.connection_pool.connection_class = _SecureBlocking if url.startswith("rediss:") else _Blocking
    return node


class _Silence:
    """Fails the reads of a stream once no bytes have come for some time."""

    def __init__(self, reader: asyncio.StreamReader) -> None:
        self._reader = reader
        self._loop = asyncio.get_running_loop()
        self._feed = reader.feed_data
        self._heard = 0.0
        self._limit = 0.0  # while a read waits
        self._timer: asyncio.TimerHandle | None = None  # outlasts a read, so that the next ones need none of their own
        reader.feed_data = self._note  # type: ignore[method-assign, assignment, unused-ignore]

    def _note(self, data: bytes) -> None:
        self._heard = self._loop.time()
        self._feed(data)

    def watch(self, limit: float) -> None:
        self._heard, self._limit = self._loop.time(), limit
        if not self._timer:
            self._look()

    def _look(self) -> None:
        self._timer = None
        if not self._limit:
            return
        if self._loop.time() < self._heard + self._limit:
            self._timer = self._loop.call_at(self._heard + self._limit, self._look)
        else:
            self._reader.set_exception(TimeoutError())  # redis-py takes that for its own timeout

    def stop(self) -> None:
        self._limit = 0.0


class _Async(redis.asyncio.Connection):
    ip = ""  # the one to connect to, if the client has chosen

    def __init__(self, *, redis_connect_func: Any, **options: Any) -> None:
        """This class calls the greeting itself, because redis-py does that with a function that Python 3.14 has
        deprecated."""
        super().__init__(**options)
        self._greet = redis_connect_func
        self._is_greeting = False  # the greeting calls `on_connect` for the handshake of redis-py

    async def on_connect(self) -> None:
        if self._is_greeting:
            await super().on_connect()
            return
        self._is_greeting = True
        try:
            await self._greet(self)
        finally:
            self._is_greeting = False

    async def on_connect_check_health(self, check_health: bool = True) -> None:
        """Later releases of redis-py call this in place of `on_connect`."""
        await (super().on_connect_check_health(check_health) if self._is_greeting else self.on_connect())

    def _connection_arguments(self) -> Mapping[str, Any]:
        """Tries the addresses of a host name side by side. By default, one that is silent uses up the time for all."""
        arguments = dict(super()._connection_arguments())
        if isinstance(asyncio.get_running_loop(), asyncio.BaseEventLoop):  # uvloop does not take the argument
            arguments["happy_eyeballs_delay"] = 0.25
        if self.ip:
            arguments["host"] = self.ip
            if isinstance(self, redis.asyncio.SSLConnection):
                arguments["server_hostname"] = self.host
        return arguments

    async def _connect(self) -> None:
        await super()._connect()  # type: ignore[no-untyped-call, unused-ignore]
        assert self._reader is not None and self._writer is not None
        self._silence = _Silence(self._reader)
        self._writer.transport.set_write_buffer_limits(PIECE)
        _limit_unsent(self._writer.get_extra_info("socket"))

    async def disconnect(self, *arguments: Any, **options: Any) -> None:
        """redis-py would wait for the node to confirm the end of TLS, and fail with a timeout if the node is silent."""
        if self._writer and not self._writer.is_closing():
            self._writer.transport.abort()
        await super().disconnect(*arguments, **options)

    def begin_reading(self) -> None:
        """Allows a command before the login. redis-py itself does this only in its handshake."""
        self._parser.on_connect(self)

    def peer(self) -> Any:
        assert self._writer is not None
        return self._writer.get_extra_info("peername")

    def pack_command(self, *words: Any) -> list[bytes]:
        """redis-py lets hiredis do this only for its blocking connections."""
        packed: list[bytes] = _serializer.pack(*words) if HIREDIS_AVAILABLE else super().pack_command(*words)
        return packed

    async def send_packed_command(self, command: Any, check_health: bool = True) -> None:
        if self._writer and sum(map(len, command)) + self._writer.transport.get_write_buffer_size() <= PIECE // 2:
            # The buffer takes this at once, also with the records of TLS. A timeout would cost a task in Python 3.11.
            limit, self.socket_timeout = self.socket_timeout, None
            try:
                await super().send_packed_command(command, check_health)
            finally:
                self.socket_timeout = limit
            return
        for n, piece in enumerate(_pieces(command)):
            if n > 0 and not self.is_connected:  # redis-py would send the rest on a new connection
                raise redis.ConnectionError("Connection closed while writing to socket")
            await super().send_packed_command([piece], check_health and n == 0)

    async def read_response(self, *arguments: Any, **options: Any) -> Any:
        limit, silence = self.socket_timeout, self._silence
        self.socket_timeout = None
        if limit:
            silence.watch(limit)
        try:
            return await super().read_response(*arguments, **options)
        finally:
            silence.stop()
            self.socket_timeout = limit

    async def activate_maint_notifications_handling_if_enabled(self, check_health: bool = True) -> None:
        """Asks for none, like `_Blocking`."""


class _SecureAsync(redis.asyncio.SSLConnection, _Async):
    pass


def async_node(url: str, options: dict[str, Any]) -> redis.asyncio.Redis:
    node: redis.asyncio.Redis = redis.asyncio.Redis.from_url(url, **options)
    node.connection_pool.connection_class = _SecureAsync if url.startswith("rediss:") else _Async
    return node

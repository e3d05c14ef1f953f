"""What a client does when a server is away, silent or refuses, and how it ends."""

import asyncio
import json
import shutil
import signal
import socket
import ssl
import subprocess
import threading
import time
import uuid
from collections.abc import Callable
from datetime import UTC, date, datetime
from functools import partial
from pathlib import Path
from typing import Any

import pytest
import redis

import sierradb
import sierradb.asyncio
from servers import Mock, Server, attempt, free_port, greeting, tool, wait_for
from sierradb import New, _core, _follow, _selection


def run(function: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
    """Calls a function of a client with or without asyncio."""
    answer = function(*arguments, **options)
    if not asyncio.iscoroutine(answer):
        return answer

    async def wait() -> Any:
        return await answer

    return asyncio.run(wait())


both = pytest.mark.parametrize("client", [sierradb.SierraDB, sierradb.asyncio.SierraDB])


# Servers that don't answer ---------------------------------------------------


@both
def test_nothing_was_sent(client: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """Nobody listens, at none of the addresses of a name; or somebody who does not say a word."""
    real, port = socket.getaddrinfo, free_port()

    def two(host: Any, *rest: Any, **options: Any) -> Any:
        return (
            [a for ip in ("127.0.0.1", "127.0.0.2") for a in real(ip, *rest, **options)]
            if host == "localhost"
            else real(host, *rest, **options)
        )

    monkeypatch.setattr(socket, "getaddrinfo", two)
    monkeypatch.setattr(_core, "SHORTEST", 0.1)
    silent = Mock(lambda words: b"")
    for address in f"localhost:{port}", silent.address:
        db = client(address, patience=0.1)
        db._commands.met = True  # it was there before
        with pytest.raises(redis.ConnectionError, match="connecting to"):
            run(db.append, "a", "B")


@both
def test_sent_and_lost(client: Any) -> None:
    """Somebody who closes the connection when he has read the append may have stored it."""

    def answer(words: list[bytes]) -> bytes:
        if words[0] == b"EAPPEND":
            raise OSError
        return greeting(words)

    with pytest.raises(sierradb.Unknown) as unknown:
        run(client(Mock(answer).address, patience=0.1).append, "a", "B", id="01920000-0000-7000-8000-000000000001")
    assert unknown.value.ids == ["01920000-0000-7000-8000-000000000001"]


@both
def test_patience(client: Any, server: Server) -> None:
    """A server hangs. Whoever waits for less than others is told sooner."""
    id = "01920000-0000-7000-8000-000000000001"
    with sierradb.SierraDB(f"127.0.0.1:{server.port}") as db:
        wait_for(lambda: attempt(lambda: db.append("a", "B") >= 0))
        server.process.send_signal(signal.SIGSTOP)
        began = time.monotonic()
        with pytest.raises(redis.ConnectionError, match="connecting to"):  # nothing was sent
            run(client(f"127.0.0.1:{server.port}", patience=1).append, "a", "B")
        assert time.monotonic() - began < 14  # the longest silence of one try is 15 seconds
        server.process.send_signal(signal.SIGCONT)
        assert db.version("a") == 0

    def answer(words: list[bytes]) -> bytes:
        return b"" if words[0] == b"EAPPEND" else greeting(words)

    node = Mock(answer)
    with pytest.raises(sierradb.Unknown) as unknown:
        run(client(node.address, patience=1).append, "a", "B", id=id)
    assert (unknown.value.ids, node.connections) == ([id], 1)


@pytest.mark.parametrize(("patience", "nodes"), [(1, 1), (5, 1), (20, 1), (30, 1), (3, 3), (30, 3)])
def test_patience_is_shared(monkeypatch: pytest.MonkeyPatch, patience: float, nodes: int) -> None:
    """All nodes hang: the tries together take about as long as the caller waits."""
    clock = 0.0
    monkeypatch.setattr(time, "monotonic", lambda: clock)
    commands = _core.Commands(patience, nodes)
    commands.met = True
    usual, hasty, _ = (options["socket_timeout"] for options in commands.options())
    steps = commands.append(sierradb.New("a", "B"))
    step = next(steps)
    with pytest.raises(sierradb.Unknown):
        while True:
            if isinstance(step, _core.Send):
                clock += hasty if step.hasty else usual
                step = steps.throw(redis.TimeoutError("Timeout reading from socket"))
            else:
                clock += step
                step = next(steps)
    assert patience <= clock < 1.4 * patience


def test_retries_are_spread() -> None:
    def first_pause() -> Any:
        steps = _core.Commands(3600, nodes=1).ask(["PING"])
        next(steps)
        return steps.throw(redis.ResponseError("BUSY the queue is full"))

    pauses = [first_pause() for _ in range(20)]
    assert 0.005 <= min(pauses) < max(pauses) <= 0.01


@pytest.mark.parametrize("fault", ["silent", "TIMEOUT", "UNAVAILABLE"])
def test_next_node(server: Server, fault: str) -> None:
    """The first node passes on the append and never says so. The next one is asked, and the event is there once."""

    def answer(words: list[bytes]) -> bytes:
        if words[0] != b"EAPPEND":
            return greeting(words)
        redis.Redis(port=server.port).execute_command(*words)
        return b"" if fault == "silent" else f"-{fault} nobody knows\r\n".encode()

    first = Mock(answer)
    wait_for(lambda: attempt(redis.Redis(port=server.port).ping))
    with sierradb.SierraDB(f"{first.address} 127.0.0.1:{server.port}") as db:
        assert [db.append("a", "B") for _ in range(3)] == [0, 1, 2]
        assert db.version("a") == 2
    assert first.connections == 1


@pytest.mark.parametrize(
    ("call", "waits", "ending"),
    [
        (lambda commands: commands.version("a", None), 2, "refused; .* call wait_for_cluster first$"),
        (lambda commands: commands.wait_for_cluster(7200), 7200, r"refused\.$"),
    ],
)
def test_first_contact(monkeypatch: pytest.MonkeyPatch, call: Any, waits: float, ending: str) -> None:
    """The patience does not apply to a server that has never answered."""
    clock = 1.0
    monkeypatch.setattr(time, "monotonic", lambda: clock)
    steps = call(_core.Commands(3600, nodes=1))
    with pytest.raises(redis.ConnectionError, match=ending):
        while True:
            next(steps)
            clock += steps.throw(redis.ConnectionError("Error 111 connecting to db1:9090. Connection refused."))
    assert waits < clock - 1 < waits + 2


def test_busy_program(monkeypatch: pytest.MonkeyPatch) -> None:
    """The first try took a minute since the program did something else: that is no reason to give up, on any node."""
    clock = 0.0
    monkeypatch.setattr(time, "monotonic", lambda: clock)
    commands = _core.Commands(patience=30, nodes=3)
    steps = commands.append(sierradb.New("a", "B"))
    next(steps)
    for node in range(1, 4):
        clock += 60
        assert isinstance(steps.throw(redis.TimeoutError("Timeout connecting to server")), float)
        assert commands.node == node
        assert isinstance(next(steps), _core.Send)
    clock += 60
    with pytest.raises(redis.TimeoutError):
        steps.throw(redis.TimeoutError("Timeout connecting to server"))


# Answers ---------------------------------------------------------------------


@both
@pytest.mark.parametrize("code", ["READONLY", "DISKFULL", "EXECABORT", "ERR", "WRONGPOS", "NEWCODE"])
def test_codes(client: Any, code: str) -> None:
    node = Mock(
        lambda words: (
            f"-{code} bucket 3: an earlier sync failed\r\n".encode() if words[0] == b"EAPPEND" else greeting(words)
        )
    )
    with pytest.raises(sierradb.SierraError) as error:
        run(client(node.address).append, "a", "B")
    assert (error.value.code, str(error.value)) == (code, f"{code} bucket 3: an earlier sync failed")


@both
def test_wrong_user(client: Any, server: Server) -> None:
    """The server has answered: that is no reason to connect again."""
    wait_for(lambda: attempt(redis.Redis(port=server.port).ping))
    db = client(f"redis://bob:x@127.0.0.1:{server.port}")
    with pytest.raises(sierradb.SierraError, match="invalid username") as refused:
        run(db.append, "a", "B")
    assert (refused.value.code, db._commands.node) == ("WRONGPASS", 0)


@both
def test_wrong_arguments(client: Any) -> None:
    """The error says what was expected, and nothing is sent."""
    node = Mock(greeting)
    db = client(node.address)
    with pytest.raises(TypeError, match="url is a list, expected a text with commas"):
        client([node.address])
    with pytest.raises(TypeError, match="tls is a SSLContext, expected True"):
        client(node.address, tls=ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))
    for events, expected in (
        ([{"stream": "a", "name": "B"}], r"events\[0\] is a dict, expected New"),
        (New("a", "B"), r"append_all\(\[New"),
        ([], "at least one"),
    ):
        with pytest.raises((TypeError, ValueError), match=expected):
            run(db.append_all, events)
    for moment in "yesterday", "", date(2014, 3, 1), float("nan"), -1, [1]:
        with pytest.raises(sierradb.SierraError, match="time must be a datetime, its ISO text or seconds"):
            run(db.append, "a", "B", time=moment)
    assert node.connections == 0


def test_time(server: Server) -> None:
    with sierradb.SierraDB(f"127.0.0.1:{server.port}") as db:
        for moment in "2014-03-01T00:00:00Z", "2014-03-01T01:00+01:00", datetime(2014, 3, 1, tzinfo=UTC), 1393632000:
            db.append("a", "B", time=moment)
        assert {e.time for e in db.read("a")} == {1393632000}


@both
def test_options_of_the_url(client: Any, server: Server) -> None:
    """A client relies on some of them."""
    url = f"redis://127.0.0.1:{server.port}/0?"
    for option in "decode_responses=true", "protocol=2", "socket_timeout=0.001", "max_connections=0":
        with pytest.raises(sierradb.SierraError, match=f"leave out {option.partition('=')[0]}"):
            client(url + option)
    assert run(client(url + "client_name=me&protocol=3").append, "a", "B") == 0


# Following -------------------------------------------------------------------


def test_follow_goes_on(server: Server, caplog: pytest.LogCaptureFixture) -> None:
    """The server is away for longer than a request would wait."""
    first, second = str(uuid.uuid4()), str(uuid.uuid4())  # an append that took too long is sent again
    with sierradb.SierraDB(f"127.0.0.1:{server.port}", patience=0.1) as db:
        wait_for(lambda: attempt(lambda: db.append("a", "B", 1, id=first) >= 0))
        events = db.follow(stream="a")
        assert next(events).data == 1
        server.kill()
        later: list[Any] = []
        reader = threading.Thread(target=lambda: later.append(next(events)))
        reader.start()
        with pytest.raises(redis.ConnectionError):
            db.version("a")
        wait_for(lambda: "still waiting" in caplog.text)
        server.start()
        wait_for(lambda: attempt(lambda: db.append("a", "B", 2, id=second)))
        reader.join()
        assert later[0].data == 2
        assert (caplog.text.count("still waiting"), caplog.text.count("answers again")) == (1, 1)


def test_follow_after_restore(server: Server, tmp_path: Path) -> None:
    """A restored store has other events where a reader was: it is told so, whatever it has stored."""
    with sierradb.SierraDB(f"127.0.0.1:{server.port}") as db:
        for n in range(10):
            db.append("a", "B", n)
            if n == 4:
                tool("backup", "--dir", server.dir, tmp_path / "backup")
        read = [("a", None), (None, None), (None, db.get(next(db.read("a")).id).partition)]  # type: ignore[union-attr]
        saved = [list(db.follow(stream=s, partition=p, until_end=True))[-1].position for s, p in read]
        server.kill()
        tool("restore", tmp_path / "backup", tmp_path / "new")
        server.dir = tmp_path / "new"
        server.start()
        assert db.append("a", "B", "new") == 5
        for (stream, partition), position in [*zip(read, saved, strict=True), (("a", None), "10")]:
            with pytest.raises(sierradb.SierraError) as refused:
                next(db.follow(position, stream=stream, partition=partition))
            assert refused.value.code == "WRONGPOS"


def test_follow_from_a_version(server: Server) -> None:
    """Who has stored a version goes on from there, and gets positions from now on."""
    with sierradb.SierraDB(f"127.0.0.1:{server.port}") as db:
        assert list(db.follow("0", stream="a", until_end=True)) == []
        db.append_all([sierradb.New("{a}", "B", n) for n in range(1500)])
        every = list(db.follow("0", stream="{a}", until_end=True))
        assert [e.data for e in every] == list(range(1500))
        some = list(db.follow("1100", stream="{a}", until_end=True))
        assert [(e.data, e.more) for e in some] == [(n, n < 1499) for n in range(1100, 1500)]
        assert list(db.follow("1500", stream="{a}", until_end=True)) == []
        db.append("{a}", "B", 1500)
        for position in some[0].position, some[-1].position, "1500":
            last = list(db.follow(position, stream="{a}", until_end=True))[-1]
            assert last.data == 1500
            assert not last.position.isdecimal()


def test_follow_from_a_version_while_others_write(server: Server) -> None:
    """Events that come while the client looks for the position of a version are neither lost nor repeated."""
    with sierradb.SierraDB(f"127.0.0.1:{server.port}") as db:
        seen, position = 0, "0"
        for _ in range(20):
            steps = _follow.pages(db._commands, position, _selection.Selection(["EREAD", "a"], []), True, None, True)
            reply = None
            while True:  # as the client does it, with an append between any two commands
                try:
                    step = steps.send(reply)
                except StopIteration:
                    break
                reply = None
                if isinstance(step, _core.Give):
                    versions = [e.version for e in step.value.events]
                    assert versions == list(range(seen, seen + len(versions)))
                    seen += len(versions)
                else:
                    db.append("a", "B")
                    reply = db._shared.nodes[0].execute_command(*step.words)
            position = str(seen)
        assert seen > 100


# Closing ---------------------------------------------------------------------


def test_close(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    """Who follows is done. Who waits for an answer, or asks later, is told. Nobody connects again."""
    monkeypatch.setattr(_core, "WAIT", 10_000)
    db = sierradb.SierraDB(f"127.0.0.1:{server.port}")
    db.append("a", "B")
    commands: list[bytes] = []

    def answer(words: list[bytes]) -> bytes:
        commands.append(words[0])
        return b"-BUSY later\r\n" if words[0] == b"EAPPEND" else greeting(words)

    node = Mock(answer)
    busy = sierradb.SierraDB(node.address)
    ended: list[Any] = []

    def follow(**what: Any) -> None:
        ended.extend("event" for _ in db.follow(**what))
        ended.append("end")

    def append() -> None:
        try:
            busy.append("a", "B")
        except (sierradb.Closed, sierradb.Unknown):  # the latter if it was just being answered
            ended.append("told")

    threads = [
        threading.Thread(target=follow),
        threading.Thread(target=follow, kwargs={"stream": "a"}),
        threading.Thread(target=append),
    ]
    for thread in threads:
        thread.start()
    wait_for(lambda: len(ended) == 2 and b"EAPPEND" in commands)
    began = time.monotonic()
    db.close()
    busy.close()
    for thread in threads:
        thread.join()
    assert time.monotonic() - began < 9  # the read that waited would have had 10 s
    assert sorted(ended) == ["end", "end", "event", "event", "told"]
    for ask in (
        lambda: db.append("a", "B"),
        lambda: list(db.read("a")),
        lambda: next(db.follow()),
        lambda: busy.append("a", "B"),
    ):
        with pytest.raises(sierradb.Closed):
            ask()
    assert commands.count(b"HELLO") == 2  # redis-py may open a socket during `close`, but nothing is sent on it
    with redis.Redis(port=server.port) as other:
        wait_for(lambda: other.info("clients")["connected_clients"] == 1)


def test_close_asyncio(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_core, "WAIT", 10_000)

    async def main() -> None:
        db = sierradb.asyncio.SierraDB(f"127.0.0.1:{server.port}")
        await db.append("a", "B")
        seen = asyncio.Semaphore(0)

        async def follow(**what: Any) -> str:
            async for _ in db.follow(**what):
                seen.release()
            return "end"

        loops = [asyncio.create_task(follow()), asyncio.create_task(follow(stream="a"))]
        for _ in loops:
            await seen.acquire()
        began = time.monotonic()
        appends = [asyncio.create_task(db.append("b", "B")) for _ in range(2500)]  # more than all batches take
        await asyncio.wait(appends, return_when=asyncio.FIRST_COMPLETED)
        await db.close()
        assert await asyncio.gather(*loops) == ["end", "end"]
        outcomes = await asyncio.gather(*appends, return_exceptions=True)
        assert time.monotonic() - began < 9
        assert {type(o) for o in outcomes} <= {int, sierradb.Closed, sierradb.Unknown}
        assert sierradb.Closed in {type(o) for o in outcomes}
        with pytest.raises(sierradb.Closed):
            await db.version("a")

    asyncio.run(main())
    with redis.Redis(port=server.port) as other:
        wait_for(lambda: other.info("clients")["connected_clients"] == 1)


def test_many_appends_at_once(server: Server) -> None:
    async def main() -> None:
        async with sierradb.asyncio.SierraDB(f"127.0.0.1:{server.port}") as db:
            assert await asyncio.gather(*[db.append(f"s{n}", "B") for n in range(5000)]) == [0] * 5000

    with redis.Redis(port=server.port) as other:
        before = other.info("clients")["total_connections_received"]  # includes those that waited for the start
        asyncio.run(main())
        assert other.info("clients")["total_connections_received"] - before <= sierradb.asyncio.CONNECTIONS


# Values ----------------------------------------------------------------------


def test_values(server: Server) -> None:
    """What was stored as bytes is read as bytes, and whatever somebody has stored ends no reader."""
    stored = [
        b"NaN",
        b"\xff\xfe1\x002\x00",
        b"[" * 100_000,
        b'{"a": 1} x',
        b" ",
        b"\x0c1",
        b"\xef\xbb\xbf \t12\r\n",
        json.dumps({"ü": 2**70}).encode(),
    ]
    with sierradb.SierraDB(f"127.0.0.1:{server.port}") as db:
        for payload in stored:
            db.append("a", "B", payload, metadata=payload)
        db.append("a", "B", bytearray(b"12"), metadata=memoryview(b"xx")[1:])
        events = list(db.follow(until_end=True))
    assert [e.payload for e in events] == [e.raw_metadata for e in events[:-1]] + [b"12"] == [*stored, b"12"]
    assert [e.data for e in events] == [e.metadata for e in events[:-1]] + [12] == [*stored[:-2], 12, {"ü": 2**70}, 12]
    assert events[-1].metadata == b"x"


@pytest.mark.skipif(not shutil.which("openssl"), reason="needs openssl")
def test_asyncio_does_not_wait_for_a_silent_node_to_end_tls(tmp_path: Path) -> None:
    both = tmp_path / "node.pem"  # the key and the certificate
    request = "req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=node -addext"
    command = ["openssl", *request.split(), "subjectAltName=IP:127.0.0.1", "-keyout", "-"]
    both.write_bytes(subprocess.run(command, check=True, capture_output=True).stdout)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(both)
    kept_open: list[socket.socket] = []

    class Node(Mock):
        def serve(self, client: socket.socket) -> None:
            kept_open.append(client.dup())
            super().serve(context.wrap_socket(client, server_side=True))

    async def main() -> None:
        addresses = ",".join(Node(partial(answer, version)).address for version in (0, 1))
        async with sierradb.asyncio.SierraDB(addresses, tls=True, tls_ca=both) as db:
            assert await db.version("a") == 0
            db._commands.node += 1  # as if another call had failed over
            assert await db.version("a") == 1

    def answer(version: int, words: list[bytes]) -> bytes:
        return b":%d\r\n" % version if words[0] == b"ESVER" else greeting(words)

    asyncio.run(main())
    for connection in kept_open:
        connection.close()

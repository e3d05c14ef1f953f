"""Limits of connections, spreading over the nodes, and raw commands."""

import asyncio
import pickle
import socket
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
import redis

import sierradb
import sierradb.asyncio
from awaited import Awaited
from servers import BINARY, Mock, Server, greeting, wait_for
from sierradb import START, _idle, _spread

both = pytest.mark.parametrize("client", [sierradb.SierraDB, Awaited])


class Limited(Server):
    """A server whose users have four connections, or one."""

    def __init__(self, dir: Path) -> None:
        made = subprocess.run([BINARY, "password", dir / "password"], check=True, capture_output=True, text=True)
        self.password = (dir / "password").read_text().strip()
        limits = {"app": "connections=4", "boss": "connections=4 admin=yes", "single": "connections=1"}
        lines = [f"{user} {made.stdout.strip()} read=* write=* {limit}\n" for user, limit in limits.items()]
        (dir / "users").write_text("default read=* write=* admin=yes\n" + "".join(lines))
        super().__init__(dir / "data", "--users", str(dir / "users"))
        self.admin = sierradb.SierraDB(f"127.0.0.1:{self.port}")

    def of(self, user: str) -> str:
        return f"redis://{user}:{self.password}@127.0.0.1:{self.port}"

    def connections(self, user: str) -> int:
        return str(self.admin.execute("CLIENT", "LIST")).count(f"user={user}")


@pytest.fixture
def limited(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Limited]:
    monkeypatch.setattr(_idle, "IDLE_AFTER", 0.2)
    server = Limited(tmp_path)
    yield server
    server.kill()


@pytest.mark.parametrize("user", ["app", "boss"])
def test_threads_share_the_connections_with_a_loop(limited: Limited, user: str) -> None:
    enough = threading.Event()

    def write(n: int) -> None:
        while not enough.is_set():
            db.execute("EAPPEND", f"s-{n}", "Written")

    with sierradb.SierraDB(limited.of(user)) as db, ThreadPoolExecutor(30) as threads:
        writers = threads.map(write, range(30))
        try:
            wait_for(lambda: all(limited.admin.version(f"s-{n}") for n in range(30)))
            assert next(db.follow(until_end=True)).name == "Written"
        finally:
            enough.set()
        list(writers)
        wait_for(lambda: limited.connections(user) == 1)


def test_tasks_share_the_connections_with_a_loop(limited: Limited) -> None:
    async def main() -> None:
        async with sierradb.asyncio.SierraDB(limited.of("app")) as db:
            versions = await asyncio.gather(*(db.append("s", "Written") for _ in range(300)))
            assert [e.version async for e in db.follow(until_end=True)] == sorted(versions)
            await asyncio.to_thread(wait_for, lambda: limited.connections("app") == 1)

    asyncio.run(main())


def test_a_worker_does_with_one_connection(limited: Limited) -> None:
    limited.admin.create_group("g", start=START)
    limited.admin.append("s", "Ordered")
    jobs: list[sierradb.Job] = []
    with sierradb.SierraDB(limited.of("single")) as db:
        db.work("g", jobs.append, until_end=True)
    assert [job.tries for job in jobs] == [1]


@both
@pytest.mark.parametrize("reason", [b"", b": user app has connections=1 on each node"])
def test_a_full_node_is_asked_again_or_left(client: Any, reason: bytes) -> None:
    def node(refusals: int) -> Mock:
        def answer(words: list[bytes]) -> bytes:
            if mock.connections <= refusals:
                return b"-ERR max number of clients reached%s\r\n" % reason
            return b":7\r\n" if words[0] == b"SHOP.ORDER" else greeting(words)

        mock = Mock(answer)
        return mock

    assert client(node(3).address).execute("SHOP.ORDER") == 7
    assert client(f"{node(10**6).address},{node(0).address}").execute("SHOP.ORDER") == 7


def shop(*replies: bytes) -> str:
    """A node that gives these replies to SHOP.ORDER. An empty one closes the connection."""
    left = iter(replies)

    def answer(words: list[bytes]) -> bytes:
        if reply := next(left) if words[0] == b"SHOP.ORDER" else greeting(words):
            return reply
        raise OSError

    return Mock(answer).address


@both
@pytest.mark.parametrize(("reply", "cause"), [(b"", redis.ConnectionError), (b"-TIMEOUT x\r\n", sierradb.SierraError)])
def test_unknown_outcome_keeps_the_type_of_its_cause(client: Any, reply: bytes, cause: type[Exception]) -> None:
    with pytest.raises(cause) as raised:
        client(shop(reply)).execute("SHOP.ORDER")
    assert isinstance(pickle.loads(pickle.dumps(raised.value)), sierradb.Unknown)
    assert getattr(raised.value, "code", None) == ("TIMEOUT" if reply else None)


@both
def test_repeatable_command(client: Any) -> None:
    assert client(shop(b"", b":7\r\n")).execute("SHOP.ORDER", repeatable=True) == 7
    with pytest.raises(sierradb.Unknown, match="DBOPFAILED"):
        client(shop(b"-DBOPFAILED x\r\n", b":7\r\n")).execute("SHOP.ORDER", repeatable=True)
    with pytest.raises(sierradb.Unknown, match="SOLDOUT") as raised:
        client(shop(b"", b"-SOLDOUT x\r\n")).execute("SHOP.ORDER", repeatable=True)
    assert not isinstance(raised.value, sierradb.SierraError)


def test_processes_spread_and_their_clients_agree(monkeypatch: pytest.MonkeyPatch) -> None:
    firsts = set()
    for seed in range(20):
        monkeypatch.setitem(_spread._process, "seed", bytes([seed]))
        one, other = (sierradb.SierraDB(f"{nodes}?spread=true")._urls for nodes in ("a,b,c", "c,b,a"))
        assert one == other
        firsts.add(one[0])
    assert len(firsts) == 3


@both
def test_spread_among_the_addresses_of_a_name(client: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """Only the first address has a node."""
    real, ips = socket.getaddrinfo, ["127.0.0.1", "127.0.0.2", "127.0.0.3"]
    choose, chosen, firsts = _spread.Host.choose, list[str](), set()

    def resolve(host: str, *rest: Any, **options: Any) -> Any:
        ips.append(ips.pop(0))
        return [a for ip in (ips if host == "localhost" else [host]) for a in real(ip, *rest, **options)]

    def note(*arguments: Any) -> str:
        chosen.append(choose(*arguments))
        return chosen[-1]

    monkeypatch.setattr(socket, "getaddrinfo", resolve)
    monkeypatch.setattr(_spread.Host, "choose", note)
    for seed in range(20):
        monkeypatch.setitem(_spread._process, "seed", bytes([seed]))
        db = client(shop(b"-ERR max number of clients reached\r\n", b":7\r\n").replace("127.0.0.1", "") + "?spread=1")
        assert db.execute("SHOP.ORDER") == 7
        assert chosen[-2:] == ["127.0.0.1"] * 2, "the second connection goes where the first one went"
        firsts.add(chosen[0])
        chosen.clear()
        db.close()
    assert firsts == set(ips)

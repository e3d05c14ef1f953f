"""Against a real server: SIERRADB names its binary."""

import asyncio
import concurrent.futures
import itertools
import pathlib
import re
import subprocess
import sys
import threading

import pytest

import sierradb
import sierradb.asyncio
from servers import Server, attempt, free_port, wait_for
from sierradb import New


def test_append_and_read(server):
    db = sierradb.SierraDB(server.url)
    assert db.append("cart-a", "ItemAdded", {"sku": "tea"}, expected="empty") == 0
    assert db.append("cart-a", "ItemAdded", b"\x00\xff", expected=0, metadata={"by": "ann"}) == 1
    with pytest.raises(sierradb.WrongVersion) as wrong:
        db.append("cart-a", "Paid", expected=0)
    assert wrong.value.current == 1
    events = list(db.read("cart-a"))
    assert [(e.name, e.version, e.data, e.metadata) for e in events] == [
        ("ItemAdded", 0, {"sku": "tea"}, None),
        ("ItemAdded", 1, b"\x00\xff", {"by": "ann"}),
    ]
    assert list(db.read("cart-a", 2)) == []
    assert [e.version for e in db.read("cart-a", backwards=True)] == [1, 0]
    assert (db.version("cart-a"), db.version("cart-b")) == (1, None)
    assert (db.get(events[1].id), db.get("01920000-0000-7000-8000-000000000000")) == (events[1], None)
    db.append("cart-a", "Counted", b"12")
    last = next(db.read("cart-a", backwards=True))
    assert (last.payload, last.data) == (b"12", 12)


def test_append_all(server):
    db = sierradb.SierraDB(server.url)
    assert db.append_all(
        [
            New("order-{9}", "Placed", expected="empty"),
            New("invoice-{9}", "Issued"),
            New("order-{9}", "Paid", expected=0),
        ]
    ) == [0, 0, 1]
    with pytest.raises(sierradb.SierraError) as apart:
        db.append_all([New("order-{9}", "Sent"), New("stock", "Sold")])
    assert apart.value.code == "INVALIDARG"
    assert [(s.id, s.version) for s in db.streams()] == [("invoice-{9}", 0), ("order-{9}", 1)]
    assert [s.id for s in db.streams("order")] == ["order-{9}"]


def test_pages(server):
    """More events and streams than one reply has."""
    db = sierradb.SierraDB(f"redis://127.0.0.1:{server.port}")
    for n in range(0, 2400, 600):
        db.append_all([New("{many}", "Counted", n + i) for i in range(600)])
    db.append_all([New(f"{n:04}-{{many}}", "Begun") for n in range(1100)])
    assert [e.data for e in db.read("{many}")] == list(range(2400))
    assert [e.data for e in db.read("{many}", 2000, backwards=True)] == list(range(2000, -1, -1))
    assert len(list(db.streams())) == 1101


def test_once(server):
    """Replies are lost, the server is killed and the projection begins anew, again and
    again: each event is stored once and seen once."""
    db, total = sierradb.SierraDB(server.url), 2000

    def write():
        for n in range(total):
            if n % 350 == 349:
                server.kill()
                server.start()
            db.append(f"s{n % 40}", "Counted", n)

    threading.Thread(target=write).start()
    seen, position = [], None
    while len(seen) < total:
        for e in db.follow(position):
            seen.append(e.data)
            position = e.position
            if len(seen) % 301 == 0 or len(seen) == total:
                break  # as if the program had ended here
    assert sorted(seen) == list(range(total))
    assert sum(1 for s in range(40) for _ in db.read(f"s{s}")) == total
    assert server.appends > total


def test_cluster(tmp_path):
    """One node after the other dies, and comes back: each event is stored once and seen once."""
    peers = [f"127.0.0.1:{free_port()}" for _ in range(3)]
    # Clusters of one name find each other on a machine, and other tests may have some, too.
    settings = ["--node-count", "3", "--join", ",".join(peers), "--set", f"cluster.name={peers[0]}"]
    nodes = [
        Server(tmp_path / str(n), "--node-index", str(n), "--cluster-address", peer, *settings)
        for n, peer in enumerate(peers)
    ]

    def whole():
        state = db._shared.nodes[0].execute_command("ECLUSTER", "STATE")
        return all(r[b"state"] == b"ok" for b in state[b"buckets"] for r in b[b"replicas"])

    try:
        db = sierradb.SierraDB(",".join(f"127.0.0.1:{node.port}" for node in nodes))
        db._commands.met = True  # the cluster is not there yet
        for n in range(900):
            db.append(f"s{n % 40}", "Counted", n)
            if n % 300 == 150:
                dead = nodes[db._commands.node % 3]
                dead.kill()
            if n % 300 == 299:
                dead.start()
                wait_for(lambda: attempt(whole))
        seen = itertools.islice(db.follow(), 900)
        assert sorted(e.data for e in seen) == list(range(900))
        assert db._commands.node >= 3
    finally:
        for node in nodes:
            node.kill()


def test_nobody_there():
    with pytest.raises(sierradb._core.redis.ConnectionError):
        sierradb.SierraDB(f"redis://127.0.0.1:{free_port()}").append("a", "B")


def test_asyncio(server):
    async def main():
        db = sierradb.asyncio.SierraDB(server.url)
        for n in range(10):
            await db.append("a", "Counted", n)
        assert [e.data async for e in db.read("a")] == list(range(10))
        later = asyncio.create_task(anext(db.follow(sierradb.LATEST, stream="a")))
        n = 10
        while not later.done():
            await db.append("a", "Counted", n)
            n += 1
        assert (await later).data in range(10, n)
        assert [s.id async for s in db.streams()] == ["a"]
        await db.close()

    asyncio.run(main())


def test_many_followers(server):
    """More at once than the pool of redis-py would have connections."""
    with (
        sierradb.SierraDB(f"redis://127.0.0.1:{server.port}") as db,
        concurrent.futures.ThreadPoolExecutor(120) as pool,
    ):
        seen = [pool.submit(next, db.follow(sierradb.LATEST, stream="x")) for _ in range(120)]
        while not all(event.done() for event in seen):
            db.append("x", "Counted")
        assert {event.result().name for event in seen} == {"Counted"}


def test_cancel(server):
    """A follower ends when it is cancelled, even at the moment in which an event arrives."""

    async def follow(db, begun):
        async for _ in db.follow(stream="a"):
            begun.set()

    async def main():
        async with sierradb.asyncio.SierraDB(f"redis://127.0.0.1:{server.port}") as db:
            await db.append("a", "Begun")
            for n in range(100):
                begun = asyncio.Event()
                task = asyncio.create_task(follow(db, begun))
                await begun.wait()
                asyncio.get_running_loop().call_later(n * 2e-5, task.cancel)
                await db.append("a", "Counted")
                done, _ = await asyncio.wait([task], timeout=20)
                assert done and task.cancelled()

    asyncio.run(main())


def test_readme(server, tmp_path):
    """The README's first program runs as printed, but for the port, and does so again."""
    text = (pathlib.Path(__file__).parent.parent / "README.md").read_text("utf-8")
    code = "".join(block for block in re.findall(r"```python\n(.*?)```", text, re.S) if "localhost:9090" in block)
    program = [sys.executable, "-c", code.replace("localhost:9090", f"127.0.0.1:{server.port}")]
    for balance, version in (70, 1), (140, 3):
        out = subprocess.run(program, capture_output=True, text=True, timeout=60, cwd=tmp_path)
        assert out.returncode == 0, out.stderr
        assert out.stdout.splitlines() == [f"Loaded(state={balance}, version={version})"]


def test_first_program(server):
    """What was written for the first version of this package goes on working."""
    out = subprocess.run(
        [sys.executable, pathlib.Path(__file__).parent / "first_program.py", f"redis://127.0.0.1:{server.port}"],
        capture_output=True,
        text=True,
        timeout=60,
    )
    assert out.returncode == 0, out.stderr
    assert out.stdout.splitlines() == [
        """0 {'sku': 'tea'} {'sku': 'tea'} b'{"sku": "tea"}'""",
        """1 'tea' 'tea' b'"tea"'""",
        "2 7 7 b'7'",
        "3 None None b''",
        "4 b'\\x00\\xff' b'\\x00\\xff' b'\\x00\\xff'",
        """5 {'sku': 'tea'} {'sku': 'tea'} b'{"sku": "tea"}'""",
        "6 12 12 b'12'",
        "7 b'tea' b'tea' b'tea'",
        "nobody there",
        "done",
    ]

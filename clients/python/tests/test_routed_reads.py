"""Reads of a bucket that the usual node lacks go to its leader."""

import asyncio
import json
import logging
import os
import re
import urllib.request
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

import sierradb.asyncio
from awaited import Awaited
from servers import Mock, Server, cluster, wait_for
from sierradb import SierraDB, _addresses, _leader_connections, _leaders
from sierradb._selection import partition_key_of

CASES = Path(__file__).parents[2] / "cases"
LOCAL, REMOTE = (
    next(s for s in "abcdefgh" if _leaders.bucket_of(partition_key_of(s, None), 2, 2) == b) for b in (0, 1)
)
Connect = Callable[..., Any]


def encoded(value: Any) -> bytes:
    if isinstance(value, dict):
        return b"%%%d\r\n" % len(value) + b"".join(encoded(k) + encoded(v) for k, v in value.items())
    if isinstance(value, list):
        return b"*%d\r\n" % len(value) + b"".join(map(encoded, value))
    if isinstance(value, str):
        return b"$%d\r\n%b\r\n" % (len(value), value.encode())
    return b"_\r\n" if value is None else b":%d\r\n" % value


def fields(unknown: str, **known: Any) -> dict[str, Any]:
    return dict.fromkeys(unknown.split()) | known


class Node(Mock):
    """One of two nodes, each with one bucket. Its index is the version of all streams, so a reply shows its origin."""

    def __init__(self, index: int, pair: list["Node"]) -> None:
        super().__init__(self.reply)
        self.index, self.pair, self.id, self.reported = index, pair, f"node-{index}", self.address
        self.version = "0.12.0"
        self.refusal: bytes | None = None
        self.is_settled = True  # before that, each node has both buckets
        self.commands: list[bytes] = []

    def reply(self, words: list[bytes]) -> bytes:
        self.commands.append(b" ".join(words))
        if words[0] == b"HELLO":
            return encoded({"proto": 3, "version": self.version, "peer_id": self.id, "num_partitions": 2})
        if words[0] == b"ESVER":
            return encoded(self.index) if self.refusal is None else self.refusal
        if words[0] == b"ECLUSTER":
            return encoded(self.state())
        return encoded(self.id if words[1] == b"ROUTED" else "OK")

    def state(self) -> dict[str, Any]:
        of_node = "state role version up_ms heard_ms reason leads copies bytes free_bytes"
        nodes = [fields(of_node, node=n.index, node_id=f"node-{n.index}", address=n.reported) for n in self.pair]
        is_settled = self.is_settled
        replicas = [fields("state entries_behind behind_ms", node=n) for n in (0, 1)]
        buckets = [
            fields(
                "state leader_ms term reason move",
                bucket=n,
                leader=n,
                replicas=[replicas[n]] if is_settled else replicas,
            )
            for n in (0, 1)
        ]
        return fields("factor", settled=is_settled, node=self.index, nodes=nodes, buckets=buckets, waiting=[])

    def count(self, start: bytes) -> int:
        return sum(command.startswith(start) for command in self.commands)


@pytest.fixture
def pair(monkeypatch: pytest.MonkeyPatch) -> list[Node]:
    monkeypatch.setattr(_leader_connections, "PATIENCE", 30.0)
    monkeypatch.setattr(_leaders, "PAUSE_MIN", 3600.0)
    nodes: list[Node] = []
    nodes += [Node(index, nodes) for index in (0, 1)]
    return nodes


@pytest.fixture(params=[SierraDB, Awaited])
def connect(request: pytest.FixtureRequest, caplog: pytest.LogCaptureFixture) -> Iterator[Connect]:
    clients = []

    def connect(url: str, **options: Any) -> Any:
        clients.append(request.param(url, **options))
        return clients[-1]

    yield connect
    for client in clients:
        client.close()
    assert [record for record in caplog.get_records("call") if record.levelno > logging.DEBUG] == []


def routing(db: Any) -> Any:
    wait_for(lambda: db.version(REMOTE) == 1)
    return db


def await_refresh(db: Any) -> None:
    leaders = (db.db if isinstance(db, Awaited) else db)._commands.leaders
    wait_for(lambda: db.version(LOCAL) == 0 and leaders._pause > 0)


def test_the_shared_cases() -> None:
    for case in json.loads((CASES / "routes.json").read_text("utf-8")):
        assert _leaders.bucket_of(case["key"], case["partitions"], case["buckets"]) == case["bucket"], case
    for case in json.loads((CASES / "reported-addresses.json").read_text("utf-8")):
        way = _leaders.Way(*(case[name] for name in _leaders.Way._fields))
        assert way.allows(case["other"]) == case["allowed"], case["name"]


@pytest.mark.parametrize("options", ["", "?ssl_check_hostname=false", "?ssl_cert_reqs=none"])
def test_only_full_checks_count_as_verified(options: str) -> None:
    (url,) = _addresses.nodes(f"rediss://app:secret@db1:1{options}", None, None, False, None, None)
    assert _addresses.is_verified(url) == (not options)
    assert _addresses.moved(url, "[::1]:2") == url.replace("db1:1", "[::1]:2")


def test_only_remote_buckets_are_read_at_the_leader(pair: list[Node], connect: Connect) -> None:
    db = routing(connect(pair[0].address, password="secret"))
    assert [db.version(LOCAL), db.version(LOCAL, partition_key=f"{{{REMOTE}}}")] == [0, 1]
    assert db.execute("ESVER", REMOTE) == 0
    assert pair[1].commands[:2] == [b"CLIENT ROUTED 0", b"HELLO 3 AUTH default secret"]


@pytest.mark.parametrize(("version", "options"), [("0.12.0", {"route_reads": False}), ("0.11.0", {})])
def test_no_state_is_asked_for(pair: list[Node], connect: Connect, version: str, options: dict[str, Any]) -> None:
    pair[0].version = version
    db = connect(pair[0].address, **options)
    assert {db.version(REMOTE) for _ in range(50)} == {0}
    assert pair[0].count(b"ECLUSTER") == 0


def test_reads_are_routed_soon_after_the_replicas_have_moved(
    pair: list[Node], connect: Connect, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_leaders, "PAUSE_MIN", 0.0)
    monkeypatch.setattr(_leaders, "PAUSE_MAX", 3600.0)
    pair[0].is_settled = False
    db = connect(pair[0].address)
    wait_for(lambda: db.version(REMOTE) == 0 and pair[0].count(b"ECLUSTER") > 1)
    pair[0].is_settled = True
    routing(db)


@pytest.mark.parametrize(("refusal", "later"), [(b"-TOONEW ask node 0\r\n", 1), (b"-UNAVAILABLE no quorum\r\n", 0)])
def test_the_usual_node_steps_in(pair: list[Node], connect: Connect, refusal: bytes, later: int) -> None:
    db = routing(connect(pair[0].address))
    pair[1].refusal = refusal
    assert db.version(REMOTE) == 0
    pair[1].refusal = None
    assert db.version(REMOTE) == later


def test_another_store_gets_no_password(pair: list[Node], connect: Connect) -> None:
    pair[1].id = "stranger"
    db = connect(pair[0].address, password="secret")
    await_refresh(db)
    assert {db.version(REMOTE) for _ in range(50)} == {0}
    assert pair[1].commands == [b"CLIENT ROUTED 0"]


def test_behind_a_proxy_only_named_addresses_are_used(pair: list[Node], connect: Connect) -> None:
    pair[0].reported = "127.0.0.1:1"
    await_refresh(connect(pair[0].address))
    assert pair[1].connections == 0
    routing(connect(f"{pair[0].address},{pair[1].address}"))


def test_routes_end_with_their_usual_node(pair: list[Node], connect: Connect) -> None:
    db = routing(connect(pair[0].address))
    refusals = [b"-UNAVAILABLE no quorum\r\n"]
    pair[0].id = "next"
    pair[0].answer = lambda words: refusals.pop() if refusals else pair[0].reply(words)
    assert [db.version(LOCAL), db.version(REMOTE)] == [0, 0]


def test_callers_with_short_deadlines_leave_a_silent_leader(pair: list[Node], monkeypatch: pytest.MonkeyPatch) -> None:
    async def run() -> None:
        async with sierradb.asyncio.SierraDB(pair[0].address) as db, asyncio.timeout(30):
            while await db.version(REMOTE) == 0:
                pass
            assert await asyncio.gather(*(db.version(s) for s in [LOCAL, REMOTE] * 20)) == [0, 1] * 20
            pair[1].refusal = b""
            monkeypatch.setattr(_leader_connections, "PATIENCE", 0.0)
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(db.version(REMOTE), 0.01)
            assert await db.version(REMOTE) == 0

    asyncio.run(run())


def reads_at(nodes: list[Server]) -> Counter[int]:
    counts: Counter[int] = Counter()
    for index, node in enumerate(nodes):
        with urllib.request.urlopen(f"http://127.0.0.1:{node.port}/metrics") as page:
            found = re.findall(rb'(?i)command_duration_seconds_count\{command="e(?:scan|sver)"\} (\d+)', page.read())
        counts[index] = sum(map(int, found))
    return counts


@pytest.mark.skipif(not os.environ.get("LONG_TESTS"), reason="starts five nodes: set LONG_TESTS=1")
def test_five_nodes(tmp_path: Path, connect: Connect, capsys: pytest.CaptureFixture[str]) -> None:
    with cluster(tmp_path, 5, "--set", "bucket.count=10") as nodes:
        db = connect(f"127.0.0.1:{nodes[0].port}")

        def write_and_read(cycles: int) -> None:
            for cycle in range(cycles):
                stream = f"s-{cycle % 50}"
                version = db.append(stream, "Written")
                assert [e.version for e in db.read(stream, backwards=True, limit=1)] == [version]
                assert db.version(stream) == version

        wait_for(lambda: write_and_read(50) or reads_at(nodes[1:]).total() > 0)
        before = reads_at(nodes)
        write_and_read(300)
        reads = reads_at(nodes) - before
        routed, repeated = reads.total() - reads[0], reads.total() - 600
        with capsys.disabled():
            print(f"of 600 reads, {routed} were routed, and {repeated} of those repeated; by node: {dict(reads)}")
        assert repeated < routed / 2
        nodes[max(range(1, 5), key=lambda index: reads[index])].kill()
        write_and_read(300)

"""Packed pages. clients/cases has what all clients share."""

import dataclasses
import pickle
import struct
from pathlib import Path
from typing import Any

import pytest

import sierradb
from awaited import Awaited
from servers import Mock, Server, cluster, greeting, tool
from sierradb import Event, New, Query, QueryItem, SierraDB

KEY = "550e8400-e29b-41d4-a716-446655440000"
either_client = pytest.mark.parametrize("client", [SierraDB, Awaited])


def direct(server: Server) -> SierraDB:
    return SierraDB(f"127.0.0.1:{server.port}")


def fields(events: Any) -> list[dict[str, Any]]:
    """Events compare equal without their keys and transactions."""
    return [dataclasses.asdict(e) for e in events]


@either_client
def test_packed_pages_have_the_events_that_get_returns(server: Server, client: Any) -> None:
    with direct(server) as db:
        db.append("Käufe 🍵", "Größe", {"n": 2**70}, metadata={"by": "Zoë"}, tags=["a", "語"], time=1.5)
        db.append_all([New("a", "Empty"), New("a", "Bytes", b"\0\xff", metadata=b"\0", tags=["b"]), New("a", "Last")])
        db.append("keyed", "Keyed", 1, partition_key=KEY)
    server.packed_reads, db = 0, client(server.url)
    followed = list(db.follow(until_end=True))
    paged = [e for page in db.pages(until_end=True, strict=False) for e in page.events]
    assert fields(paged) == fields(dataclasses.replace(e, position="", more=False) for e in followed)
    assert fields(db.read("a")) == fields(db.read_partition("{a}")) == fields(paged[1:4])
    found = db.find("{a}", Query([QueryItem(tags=["b"])]), strict=False)
    assert (fields(found.events), found.next_sequence) == (fields(paged[2:3]), paged[3].sequence + 1)
    assert server.packed_reads == 5
    assert fields(followed) == fields(Event(**vars(e)) for e in followed)
    assert pickle.loads(pickle.dumps(followed)) == followed
    assert fields(paged) == fields(db.get(e.id) for e in paged)
    assert [e.more for e in followed] == [True, True, True, True, False]
    db.close()


@either_client
def test_a_loop_goes_on_after_a_restart(server: Server, client: Any) -> None:
    db = client(server.url)
    pages = db.pages(streams=["a", "d"])
    for version in range(2):
        server.kill()
        server.start()
        tool("status", f"127.0.0.1:{server.port}", "--wait", "60s")
        with direct(server) as writer:
            writer.append("b", "SamePartition")
            writer.append("a", "Wanted")
        assert [(e.stream, e.version) for e in next(pages).events] == [("a", version)]
    pages.close()
    db.close()


def test_pages_say_when_they_have_caught_up(server: Server) -> None:
    with direct(server) as db:
        for _ in range(3):
            db.append_all([New("a", "Counted")] * 700)
        pages = list(db.pages(until_end=True))
        assert [(len(page.events), page.more) for page in pages] == [(1000, True), (1000, True), (100, False)]
        assert next(db.follow(pages[0].position)).version == 1000
        assert list(db.pages(pages[-1].position, until_end=True)) == []
        for numbered in db.pages("1050", stream="a", until_end=True), db.pages("1050", partition="{a}", until_end=True):
            first, second = numbered
            assert (first.position, first.more, second.more) == ("2050", True, False)
            assert [e.version for e in first.events + second.events] == list(range(1050, 2100))


def test_streams_may_have_keys_of_their_own(server: Server) -> None:
    with direct(server) as db:
        db.append("order-1", "Keyed", partition_key=KEY)
        db.append("order-2", "Plain")
        db.append("order-20", "Longer", partition_key=KEY.replace("5", "6"))
        listed = [s for s in db.streams() if s.id != "order-20"]
        followed = db.follow(streams=listed, until_end=True)
        assert [(e.name, e.more) for e in followed] == [("Keyed", True), ("Plain", False)]
        assert [e.name for e in db.follow(streams="order-1", partition_key=KEY.upper(), until_end=True)] == ["Keyed"]
        with pytest.raises(ValueError, match="stream or streams"):
            db.pages(stream="a", streams=["b"])
        with pytest.raises(TypeError, match="streams has a int"):
            db.pages(streams=[7])


@pytest.mark.parametrize("tag", ["school", KEY])
def test_a_key_in_braces_is_a_name(server: Server, tag: str) -> None:
    stream, key = f"order-{{{tag}}}", f"{{{tag}}}"
    with direct(server) as db:
        db.append(stream, "Placed", partition_key=key)
        assert [e.name for e in db.follow(streams=[stream], partition_key=key, until_end=True)] == ["Placed"]


@either_client
def test_positions_and_stream_ids_may_be_bytes(server: Server, client: Any) -> None:
    """That is how redis-py returns a checkpoint that a program has stored in Redis."""
    db = client(server.url)
    db.append_all([New("ä", "First"), New("ä", "Second")])
    first, second = db.follow(until_end=True)
    for saved in first.position.encode(), memoryview(first.position.encode()):
        assert list(db.follow(saved, until_end=True)) == [second]
    assert [e.name for e in db.follow(stream="ä".encode(), until_end=True)] == ["First", "Second"]
    db.close()


def test_a_read_may_begin_with_the_word_for_the_first_version(server: Server) -> None:
    with direct(server) as db:
        db.append("a", "First")
        assert [e.name for e in db.read("a", "-")] == ["First"]


def test_several_streams_need_no_right_to_others(tmp_path: Path) -> None:
    users = tmp_path / "users"
    users.write_text("default read=order-*,payment-* write=*\n")
    with cluster(tmp_path, 1, "--users", str(users)) as (server,), direct(server) as db:
        db.append_all([New("order-{1}", "Placed"), New("secret-{1}", "Kept"), New("payment-{1}", "Made")])
        both = ["order-{1}", "payment-{1}"]
        assert [e.name for e in db.follow(streams=both, until_end=True)] == ["Placed", "Made"]
        assert list(db.follow(sierradb.LATEST, streams=both, until_end=True)) == []
        with pytest.raises(sierradb.SierraError, match=r"^NOPERM"):
            next(db.follow(streams=["order-{1}", "secret-{1}"]))


def test_heads_may_grow() -> None:
    """A later release may add numbers to a head, and fields to a page."""
    heads = b"".join(struct.pack("<QQQIIHH", 2**40 + n, n, 1500, 0, 1, 7, 0) + b"later" for n in range(2))
    strings = {
        "position": b"AA",
        "data": b"12",
        "heads": heads,
        "texts": b"i\0k\0\0s\0N\0" * 2,
        "tags": b"",
        "new": b"",
    }
    page = b"%8\r\n+has_more\r\n#f\r\n+head_size\r\n:41\r\n" + b"".join(
        b"+%s\r\n$%d\r\n%s\r\n" % (name.encode(), len(value), value) for name, value in strings.items()
    )
    node = Mock(lambda words: page if words[0] == b"EPREAD" else greeting(words))
    with SierraDB(node.address) as db:
        assert list(db.pages(until_end=True, strict=False)) == [
            sierradb.Page(
                [Event("i", "s", "N", n, 1.5, b"%d" % (n + 1), None, 7, 2**40 + n) for n in range(2)], "AA", False
            )
        ]

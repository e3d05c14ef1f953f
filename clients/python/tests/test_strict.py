"""Servers that are too old, and calls that are probably mistakes."""

from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
import redis

import sierradb
from awaited import Awaited
from servers import Mock, Server, greeting
from sierradb import START, New, Query, QueryItem

both = pytest.mark.parametrize("client", [sierradb.SierraDB, Awaited])
SEATS = Query([QueryItem(tags=["seat"])], ["{s}"])
SOLD = [New("{s}log", "Sold", tags=["seat"])]
WAITING = b"-UNAVAILABLE STREAM needs format 8, and node 1 has not said that it reads that: upgrade it\r\n"
SYNTAX = b'-SYNTAX unexpected "TAG"\r\n'


def scripted(*replies: bytes | None) -> tuple[str, list[list[bytes]]]:
    """The address of a node that gives these replies and then repeats the last, and the commands that it has got. For
    None, it closes the connection."""
    got: list[list[bytes]] = []

    def answer(words: list[bytes]) -> bytes:
        if not words[0].startswith((b"E", b"PING")):
            return greeting(words)
        got.append(words)
        reply = replies[min(len(got), len(replies)) - 1]
        if reply is None:
            raise OSError
        return reply

    return Mock(answer).address, got


def logged(caplog: pytest.LogCaptureFixture) -> list[str]:
    """The client's messages only: asyncio logs whenever the garbage of another test is collected."""
    return [record.message for record in caplog.records if record.name == "sierradb"]


@both
@pytest.mark.parametrize("version", [b"0.1.0", b"0.9.0", b"0.10.3", b"0.11.0", b"0.100.0", b"1.0.0"])
def test_a_server_that_is_too_old_gets_no_command(client: Any, version: bytes) -> None:
    got: list[bytes] = []

    def answer(words: list[bytes]) -> bytes:
        got.append(words[0])
        return b"%1\r\n+stream_version\r\n:0\r\n" if words[0] == b"EAPPEND" else greeting(words, version)

    db = client(Mock(answer).address)
    if version in (b"0.11.0", b"0.100.0", b"1.0.0"):
        assert db.append("s", "N") == 0
    else:
        with pytest.raises(sierradb.SierraError, match=r"^NOPROTO .*upgrade the servers first"):
            db.append("s", "N")
        assert b"EAPPEND" not in got


@both
@pytest.mark.parametrize(("version", "word"), [(b"0.11.0", b"PREFIX"), (b"0.12.0", b"UNCHECKED")])
def test_only_a_server_that_knows_unchecked_gets_it(client: Any, version: bytes, word: bytes) -> None:
    got: list[bytes] = []

    def answer(words: list[bytes]) -> bytes:
        if words[0] != b"ETAPPEND":
            return greeting(words, version)
        got.append(words[3])
        return SYNTAX

    with pytest.raises(sierradb.SierraError, match=r"^SYNTAX"):
        client(Mock(answer).address).append_unless("{s}", SEATS, SOLD, strict=False)
    assert got == [word]


@both
@pytest.mark.parametrize(("version", "word"), [(b"0.11.0", b"PACKED"), (b"0.12.0", b"WITHTRIMMED")])
def test_only_a_server_that_knows_withtrimmed_gets_it(client: Any, version: bytes, word: bytes) -> None:
    got: list[bytes] = []

    def answer(words: list[bytes]) -> bytes:
        if words[0] != b"EPREAD":
            return greeting(words, version)
        got.append(words[-1])
        return SYNTAX

    with pytest.raises(sierradb.SierraError, match=r"^SYNTAX"):
        client(Mock(answer).address).decide("{s}", SEATS, list)
    assert got == [word]


@both
def test_keep_does_not_wait_for_an_operator(client: Any) -> None:
    address, got = scripted(WAITING, b"-UNAVAILABLE STREAM needs format 8: send ECLUSTER UPGRADE\r\n", b"+OK\r\n")
    with pytest.raises(sierradb.SierraError, match="ECLUSTER UPGRADE"):
        client(address).keep(stream="a", max_length=2)
    assert len(got) == 2


@both
def test_wait_for_cluster_outwaits_loading(client: Any) -> None:
    address, got = scripted(*[b"-LOADING the database is being opened\r\n"] * 3, b"+PONG\r\n")
    db = client(address, patience=0)
    with pytest.raises(ValueError, match="patience must be"):
        db.wait_for_cluster(None)
    db.wait_for_cluster(60)
    assert got == [[b"PING"]] * 4


@both
def test_a_syntax_error_proves_nothing_about_a_lost_try(client: Any) -> None:
    """During an upgrade, the node that refuses a word may be another than the one that has stored the events."""
    db = client(scripted(None, SYNTAX)[0])
    with pytest.raises(sierradb.Unknown):
        db.commit(SOLD)


@both
def test_keep_says_that_a_try_without_a_reply_may_have_set_the_policy(client: Any) -> None:
    db = client(scripted(None, b"-NOPERM the user may not delete\r\n")[0])
    with pytest.raises(sierradb.SierraError, match=r"^NOPERM .*; the policy may have been set"):
        db.keep("log-", max_length=2)
    with pytest.raises(sierradb.SierraError, match=r"may not delete$"):
        db.keep("log-", max_length=2)


@both
@pytest.mark.parametrize("erases_snapshots", [False, True])
def test_forget_erases_the_snapshots_that_an_older_server_leaves(client: Any, erases_snapshots: bool) -> None:
    """One reply serves all commands."""
    fields = b"+first_version\r\n:0\r\n+trimmed\r\n:0\r\n+position\r\n$1\r\np\r\n+stream_version\r\n:1\r\n"
    fields += b"+done\r\n#t\r\n+nodes\r\n*0\r\n"
    address, got = scripted(b"%7\r\n+snapshots\r\n:0\r\n" + fields if erases_snapshots else b"%6\r\n" + fields)
    assert client(address).forget("s")
    assert [words[0] for words in got if b"snapshot-{s}" in words] == (
        [] if erases_snapshots else [b"EAPPEND", b"ETRIM"]
    )


MISTAKES: list[tuple[str, Callable[[Any], object]]] = [
    ("no wildcard", lambda db: list(db.follow(prefix="order-*", until_end=True))),
    ("no wildcard", lambda db: list(db.streams("*"))),
    ("does not separate event names", lambda db: db.create_group("g", start=START, events="A,B")),
    ("does not separate event names", lambda db: list(db.pages(events="A,B", until_end=True))),
    ("does not separate tags", lambda db: db.append("a", "B", tags="course:1,student:7")),
    ("does not separate tags", lambda db: db.append_all([New("a", "B", tags="course:1,student:7")])),
    ("no wildcard in a stream id", lambda db: list(db.follow(stream="order-*", until_end=True))),
    ("no wildcard in a stream id", lambda db: list(db.pages(streams=["order-*"], until_end=True))),
    ("range is empty", lambda db: list(db.read("a", stop=-1))),
    ("range is empty", lambda db: list(db.read("a", 1, stop=3, backwards=True))),
    ("max_age has no unit", lambda db: db.keep("log-", max_age=30)),
    ("another key in braces", lambda db: db.find("{schools}", Query(prefixes=["{school}"]))),
    ("another key in braces", lambda db: list(db.follow(partition="{a}", prefix="log-{b}", until_end=True))),
    ("another key in braces", lambda db: list(db.read_partition("{a}", query=Query(prefixes=["{b}"])))),
    ("a number counts seconds", lambda db: db.append("a", "B", time=20260101)),
    ("lacks the braces", lambda db: db.decide("{school}", Query(prefixes=["school"]), lambda _: [])),
    ("no wildcard in a stream id", lambda db: list(db.read("cart-*"))),
    ("no wildcard for event names", lambda db: list(db.follow(events=["*"], until_end=True))),
    ("no wildcard in a tag", lambda db: db.find("{s}", Query([QueryItem(tags=["course:*"])]))),
    ("does not separate event names", lambda db: list(db.read_partition(0, events=["A,B"]))),
    ("does not separate event names", lambda db: db.find("{s}", Query([QueryItem(["A,B"])]))),
    ("line break", lambda db: db.append("cart-1\r\n", "A")),
    ("line break", lambda db: db.version("cart-1\r")),
    ("in 1970", lambda db: list(db.follow(sierradb.since(3600), until_end=True))),
    ("in 1970", lambda db: db.create_group("recent", start=sierradb.since(3600))),
    (
        "in milliseconds",
        lambda db: db.create_group("slow", start=START, prefix="s", timeout=30000, after=timedelta(hours=1)),
    ),
    ("removes the policy", lambda db: (db.keep("tmp-", max_length=1), db.keep("tmp-", max_age=None))),
]


@both
def test_mistakes_are_refused(client: Any, server: Server) -> None:
    db = client(server.url)
    for cause, call in MISTAKES:
        with pytest.raises(sierradb.SierraError, match=f"^INVALIDARG STRICT: .*{cause}"):
            call(db)
    db.close()
    client(server.url, strict=True).close()
    with pytest.raises(TypeError, match="every client is strict"):
        client(server.url, strict=False)


@both
def test_what_is_meant_is_not_reported(client: Any, server: Server, caplog: pytest.LogCaptureFixture) -> None:
    db = client(server.url)
    db.commit([New("{s}*", "A,B", tags=["*"]), New("{s}\n", "C")], strict=False)
    odd = Query([QueryItem(["A,B"], ["*"])], ["s", "{s}"])
    assert len(db.find("{s}", odd, strict=False).events) == 1
    assert len(list(db.follow(sierradb.since(3600), query=odd, until_end=True, strict=False))) == 1
    assert len(list(db.read("{s}*", strict=False))) == 1
    assert len(db.find("{order-{s}}", Query(prefixes=["{s}", "order-{s}", "order-", "{"])).events) == 2
    for partition in ("{t}", 3, "550e8400-e29b-41d4-a716-446655440000"):
        assert not list(db.read_partition(partition, prefix="log-{t}"))
    db.append("old", "Born", time=datetime(1970, 8, 23, tzinfo=UTC))
    db.create_group("g", start=sierradb.since(0), timeout=timedelta(hours=8), after=timedelta(hours=1))
    db.keep("log-", max_age=None, max_length=1)
    db.keep("log-")
    assert not logged(caplog)


@both
def test_only_none_is_no_start_of_a_group(client: Any) -> None:
    address, got = scripted(b"+OK\r\n")
    db = client(address)
    for start in (0, "", None):
        db.create_group("g", start=start)
    db.close()
    assert [b"FROM 0" in b" ".join(words) for words in got] == [True, True, False]


@both
def test_wrong_types_name_the_remedy(client: Any) -> None:
    address, got = scripted(b"+OK\r\n")
    db = client(address)
    calls: list[tuple[str, Callable[[], object]]] = [
        (r"Query\(prefixes=", lambda: db.follow(prefix=["a", "b"])),
        (r"streams=\[", lambda: db.follow(stream=["a", "b"])),
        ("after 'a' in EAPPEND is a dict", lambda: db.append("a", {"sku": "tea"})),
        (
            "after 'EXPECTED_VERSION' in ETAPPEND is a bool",
            lambda: db.append_unless("{s}", SEATS, [New("a", "B", 1, True)]),
        ),
        (r"events\[0\] is a type", lambda: db.follow(events=[New])),
        (r"since\(time\)", lambda: db.create_group("g", start=datetime.now())),
        ("either a prefix", lambda: db.keep(max_length=1)),
        ("either a prefix", lambda: db.keep("a", stream="a", max_length=1)),
        ("must be a timedelta", lambda: db.keep("a", max_age=True)),
        ("must be a timedelta", lambda: db.keep("a", max_age="30d")),
        ("needs a limit", lambda: db.dry_run("a")),
        ("expected True or False", lambda: client(address, strict="false")),
        ("must be a timedelta", lambda: client(address, patience="30")),
    ]
    for remedy, call in calls:
        with pytest.raises((TypeError, ValueError, redis.DataError), match=remedy):
            call()
    with pytest.raises(sierradb.SierraError, match="leave out socket_timeout"):
        client(f"redis://{address}?socket_timeout=5")
    assert not got


@both
def test_durations(client: Any) -> None:
    address, got = scripted(b"+OK\r\n")
    db = client(address, patience=timedelta(minutes=1))
    db.create_group("g", start=sierradb.LATEST, timeout=timedelta(minutes=2))
    db.update_group("g", timeout=timedelta(minutes=3))
    db.keep(stream="a", max_age=timedelta(days=1), strict=False)
    assert [got[0][-3], got[1][-1], got[2][-1]] == [b"120000", b"180000", b"86400000"]

"""Strict clients, nodes of older releases, and calls that are probably mistakes."""

from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
import redis

import sierradb
from awaited import Awaited
from servers import Mock, Server, greeting
from sierradb import New, Query, QueryItem, _core

both = pytest.mark.parametrize("client", [sierradb.SierraDB, Awaited])
SEATS = Query([QueryItem(tags=["seat"])], ["{s}"])
SOLD = [New("{s}log", "Sold", tags=["seat"])]
UNKNOWN_STRICT = b'-INVALIDARG expected PREFIX, EVENTS, TAG, OR, FROM or the partition key, got "STRICT"\r\n'
MATCHED = b"-MATCHED the event with sequence 0 matches the condition\r\n"
WAITING = b"-UNAVAILABLE tags need format 5, and node 1 has not said that it reads that: start or upgrade it\r\n"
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
def test_strict_is_omitted_on_the_connection_to_an_older_node(client: Any, caplog: pytest.LogCaptureFixture) -> None:
    address, got = scripted(UNKNOWN_STRICT, MATCHED, None, MATCHED)
    db = client(address, strict=True)
    for _ in range(2):
        with pytest.raises(sierradb.Matched):
            db.append_unless("{s}", SEATS, SOLD)
    assert [b"STRICT" in words for words in got] == [True, False, False, True]
    assert [word for word in got[0] if word != b"STRICT"] == got[1]
    assert ["can't check conditions" in text for text in logged(caplog)] == [True]


@both
def test_verdict_after_an_older_node_may_have_stored(client: Any) -> None:
    address, _ = scripted(UNKNOWN_STRICT, None, b"-INVALIDARG STRICT: the condition has no prefix; add one\r\n")
    with pytest.raises(sierradb.Unknown):
        client(address, strict=True).append_unless("{s}", SEATS, SOLD)


@both
def test_keep_does_not_wait_for_an_operator(client: Any) -> None:
    address, got = scripted(WAITING, b"-UNAVAILABLE STREAM needs format 7: send ECLUSTER UPGRADE\r\n", b"+OK\r\n")
    with pytest.raises(sierradb.SierraError, match="ECLUSTER UPGRADE"):
        client(address).keep(stream="a", max_length=2)
    assert len(got) == 2


@both
def test_keep_stays_strict_on_an_older_node(client: Any) -> None:
    address, got = scripted(SYNTAX, b"+OK\r\n")
    db = client(address, strict=True)
    with pytest.raises(sierradb.SierraError, match="upgrade the node, or call keep with strict=False"):
        db.keep("log-", max_length=2)
    db.keep("log-")
    assert [b" ".join(words) for words in got] == [b"EKEEP PREFIX log- MAXLEN 2 STRICT", b"EKEEP PREFIX log-"]


@both
@pytest.mark.parametrize(
    ("first", "second", "code"),
    [
        (WAITING, SYNTAX, "UNAVAILABLE"),
        (SYNTAX, WAITING, "UNAVAILABLE"),
        (WAITING, b"-ERR unknown command 'ETAPPEND'\r\n", "UNAVAILABLE"),
        (SYNTAX, SYNTAX, "SYNTAX"),
    ],
)
def test_older_node_does_not_hide_who_waits_for_it(client: Any, first: bytes, second: bytes, code: str) -> None:
    db = client(f"{scripted(first)[0]},{scripted(second)[0]}", patience=0.05)
    with pytest.raises(sierradb.SierraError, match=f"^{code} "):
        db.append_all(SOLD)


def test_node_that_is_down_does_not_prolong_the_search_for_a_newer_one() -> None:
    steps = _core.Commands(3600, nodes=2).commit(SOLD)
    older = redis.ResponseError("SYNTAX unknown option")
    for error in older, redis.ConnectionError("Error 111 connecting to db2:9090. Connection refused."):
        next(steps)
        steps.throw(error)
    next(steps)
    with pytest.raises(sierradb.SierraError, match=r"^SYNTAX "):
        steps.throw(older)


@both
def test_wait_for_cluster_outwaits_loading(client: Any) -> None:
    address, got = scripted(*[b"-LOADING the database is being opened\r\n"] * 3, b"+PONG\r\n")
    db = client(address, patience=0)
    with pytest.raises(ValueError, match="patience must be"):
        db.wait_for_cluster(None)
    db.wait_for_cluster(60)
    assert got == [[b"PING"]] * 4


@both
def test_older_node_proves_nothing_about_a_lost_try(client: Any) -> None:
    db = client(f"{scripted(None, SYNTAX)[0]},{scripted(SYNTAX)[0]}")
    with pytest.raises(sierradb.Unknown):
        db.commit(SOLD)


@both
def test_keep_says_that_a_try_without_a_reply_may_have_set_the_policy(client: Any) -> None:
    db = client(scripted(None, b"-NOPERM the user may not delete\r\n")[0])
    with pytest.raises(sierradb.SierraError, match=r"^NOPERM .*; the policy may have been set"):
        db.keep("log-", max_length=2)
    with pytest.raises(sierradb.SierraError, match=r"may not delete$"):
        db.keep("log-", max_length=2)


MISTAKES: list[tuple[str, Callable[[Any], object]]] = [
    ("no wildcard", lambda db: list(db.follow(prefix="order-*", until_end=True))),
    ("no wildcard", lambda db: list(db.streams("*"))),
    ("does not separate event names", lambda db: db.create_group("g", events="A,B")),
    ("does not separate event names", lambda db: list(db.pages(events="A,B", until_end=True))),
    ("does not separate tags", lambda db: db.append("a", "B", tags="course:1,student:7")),
    ("does not separate tags", lambda db: db.append_all([New("a", "B", tags="course:1,student:7")])),
    ("no wildcard in a stream id", lambda db: list(db.follow(stream="order-*", until_end=True))),
    ("no wildcard in a stream id", lambda db: list(db.pages(streams=["order-*"], until_end=True))),
    ("range is empty", lambda db: list(db.read("a", stop=-1))),
    ("range is empty", lambda db: list(db.read("a", 1, stop=3, backwards=True))),
    ("max_age has no unit", lambda db: db.keep("log-", max_age=30)),
    ("another hash tag", lambda db: db.find("{schools}", Query(prefixes=["{school}"]))),
    ("another hash tag", lambda db: list(db.follow(partition="{a}", prefix="log-{b}", until_end=True))),
    ("another hash tag", lambda db: list(db.read_partition("{a}", query=Query(prefixes=["{b}"])))),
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
    ("in milliseconds", lambda db: db.create_group("slow", timeout=30000, after=timedelta(hours=1))),
    ("removes the policy", lambda db: (db.keep("tmp-", max_length=1), db.keep("tmp-", max_age=None))),
]


@both
def test_mistakes_are_refused_or_logged_once(client: Any, server: Server, caplog: pytest.LogCaptureFixture) -> None:
    for cause, call in MISTAKES:
        with pytest.raises(sierradb.SierraError, match=f"^INVALIDARG STRICT: .*{cause}"):
            call(client(server.url, strict=True))
        caplog.clear()
        db = client(server.url)
        call(db)
        call(db)
        db.close()
        assert [cause in text for text in logged(caplog)] == [True]


@both
def test_what_is_meant_is_not_reported(client: Any, server: Server, caplog: pytest.LogCaptureFixture) -> None:
    db = client(server.url, strict=True)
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
        client(f"redis://{address}?socket_timeout=5", strict=True)
    assert not got


@both
def test_durations(client: Any) -> None:
    address, got = scripted(b"+OK\r\n")
    db = client(address, strict=True, patience=timedelta(minutes=1))
    db.create_group("g", start=sierradb.LATEST, timeout=timedelta(minutes=2))
    db.update_group("g", timeout=timedelta(minutes=3))
    db.keep(stream="a", max_age=timedelta(days=1), strict=False)
    assert [got[0][-3], got[1][-1], got[2][-1]] == [b"120000", b"180000", b"86400000"]

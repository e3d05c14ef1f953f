"""`decide` under trouble that the shared cases can't make, and the Python code of docs/guides/tags.md."""

import runpy
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from servers import Mock, Server, greeting
from sierradb import Event, Matched, New, Query, QueryItem, SierraDB, SierraError, Unknown

EXAMPLES = Path(__file__).parents[1] / "examples"
SEATS, TAKE = Query([QueryItem(tags=["seat"])], ["{s}"]), [New("{s}log", "Taken", tags=["seat"])]
TOO_LARGE = b"-TOOLARGE read first\r\n"


def test_long_histories(server: Server, capsys: pytest.CaptureFixture[str]) -> None:
    """Its wire loses every third reply to an append."""
    with SierraDB(server.url) as db:
        runpy.run_path(str(EXAMPLES / "histories.py"))["main"](db)
    assert capsys.readouterr().out == "{'number': 2}\n[True, True, False]\n"


def test_courses_with_limited_seats(server: Server) -> None:
    example = runpy.run_path(str(EXAMPLES / "guides.py"))

    def join(course: str, student: str) -> bool:
        try:
            example["join"](db, course, student)
        except example["Refused"]:
            return False
        return True

    with SierraDB(server.url) as db, ThreadPoolExecutor(8) as pool:
        assert sum(pool.map(join, ["popular"] * 16, map(str, range(16)))) == 2
        assert sum(pool.map(join, [f"c{n}" for n in range(8)], ["eager"] * 8)) == 3
        assert len(db.find("{school}", Query([QueryItem(["Joined"], ["course:popular"])])).events) == 2


def test_gives_up_after_its_patience(server: Server) -> None:
    with SierraDB(f"127.0.0.1:{server.port}", patience=0) as db, pytest.raises(Matched):
        db.decide("{s}", SEATS, lambda _: db.append_all(TAKE) and TAKE)


def test_too_large() -> None:
    """The decision stands as long as nothing matches, and a transaction that is too large is not sent for ever."""
    conditions, calls = [], []

    def answer(words: list[bytes]) -> bytes:
        if words[0] == b"EPREAD":
            empty = b"".join(b"+%b\r\n$0\r\n\r\n" % column for column in (b"heads", b"data", b"texts", b"tags"))
            head = b"%%7\r\n+has_more\r\n#f\r\n+next_sequence\r\n:%d\r\n+head_size\r\n:36\r\n" % (
                5 * len(conditions) + 5
            )
            return head + empty
        if words[0] == b"ETAPPEND":
            conditions.append(int(words[words.index(b"FROM") + 1]))
            return TOO_LARGE
        return greeting(words)

    def decider(matching: list[Event]) -> list[New]:
        calls.append(matching)
        return TAKE

    with SierraDB(Mock(answer).address) as db, pytest.raises(SierraError, match="TOOLARGE"):
        db.decide("{s}", SEATS, decider)
    assert (conditions, calls) == ([5, 10, 15], [[]])


def test_too_large_after_a_timeout() -> None:
    replies = [b"-TIMEOUT no quorum\r\n", TOO_LARGE]
    node = Mock(lambda words: replies.pop(0) if words[0] == b"ETAPPEND" else greeting(words))
    with SierraDB(node.address) as db, pytest.raises(Unknown):
        db.append_unless("{s}", SEATS, TAKE)


def test_input_as_it_is_typed(server: Server) -> None:
    async def later(_: list[Event]) -> list[New]:
        return TAKE

    with SierraDB(server.url) as db:
        assert db.decide("{s}", Query(QueryItem("Taken", "seat"), "{s}"), lambda _: New("{s}log", "Taken", tags="seat"))
        assert [e.tags for e in db.find("{s}", SEATS).events] == [("seat",)]
        assert db.decide("{s}", SEATS, lambda _: None, strict=False) is None
        for wrong in (
            lambda: db.decide("{s}", SEATS, later),
            lambda: db.decide("{s}", SEATS, lambda matching: later(matching)),
            lambda: db.decide("{s}", SEATS, lambda matching: matching),
            lambda: db.find("{s}", QueryItem(tags=["seat"])),
            lambda: Query(["seat"]),
            lambda: db.append("{s}log", "Taken", tags=[7]),
            lambda: db.append("{s}log", "Taken", tags={"seat": "7"}),
            lambda: db.append_unless("{s}", SEATS, [New("{s}log", "Taken")], None),
        ):
            with pytest.raises(TypeError):
                wrong()
        with pytest.raises(ValueError, match="query"):
            db.follow(prefix="{s}", query=SEATS)
        assert db.version("{s}log") == 0


def test_a_star_in_a_prefix_is_allowed_only_outside_a_query(server: Server) -> None:
    with SierraDB(server.url) as db:
        db.append("{s}*1", "Taken")
        with pytest.raises(SierraError, match="no wildcard") as refusal:
            db.find("{s}", Query(prefixes=["{s}a", "{s}*"]))
        assert refusal.value.code == "INVALIDARG"
        assert next(iter(db.follow(prefix="{s}*", strict=False))).stream == "{s}*1"

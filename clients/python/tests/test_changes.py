"""The procedures of docs/guides/changes.md, with the code of examples/changes.py, beside writers."""

import random
import re
import runpy
import subprocess
import threading
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from dataclasses import astuple
from itertools import count, pairwise
from pathlib import Path
from textwrap import dedent
from types import SimpleNamespace
from uuid import uuid4

import pytest

from servers import BINARY, Server, migrated, tool, wait_for
from sierradb import (
    START,
    Aggregate,
    EventType,
    Forgotten,
    IncompleteHistory,
    New,
    Query,
    SierraDB,
    SierraError,
    Unreadable,
    ignore,
    ignore_others,
    on,
    projection,
)

ROOT = Path(__file__).parents[3]
guide = SimpleNamespace(**runpy.run_path(str(ROOT / "clients/python/examples/changes.py")))


@pytest.fixture
def store(server):
    with SierraDB(f"127.0.0.1:{server.port}") as db:
        yield db


@contextmanager
def writing(step):
    """Repeats a step in a thread. It yields a function that waits for some more steps."""
    stop, done = threading.Event(), []

    def write():
        while not stop.is_set():
            done.append(step())

    def await_steps(more=10):
        goal = len(done) + more
        wait_for(lambda: len(done) >= goal or writer.done())

    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            await_steps()
            yield await_steps
        finally:
            stop.set()
        writer.result()


def run_block(word, folder, addresses=None):
    blocks = re.findall(r"(?s)```sh\n(.*?)```", (ROOT / "docs/guides/import-export.md").read_text())
    [script] = [block for block in blocks if word in block]
    for example, address in (addresses or {}).items():
        script = script.replace(example, address)
    program = f'sierradb() {{ command "{BINARY}" "$@"; }}\n'
    subprocess.run(["bash", "-ec", program + script], cwd=folder, check=True)


def repeat_deletions(new, folder):
    run_block("> deleted.jsonl", folder)
    page = (ROOT / "docs/guides/import-export.md").read_text()
    [loop] = [block for block in re.findall(r"(?s)```python\n(.*?)```", page) if "deleted.jsonl" in block]
    exec(dedent(loop), {"new": new, "Path": folder.joinpath})


@pytest.mark.parametrize(
    "releases",
    [
        [(guide.Billed, guide.Bill(5, "")), (guide.BilledWithNote, guide.BillWithNote(5, "", "late"))],
        [(guide.BilledFirst, guide.Bill(5, "")), (guide.BilledSecond, guide.BillInCents(5, ""))],
        [
            (EventType("Billed", guide.BillInCents), guide.BillInCents(5, "1")),
            (guide.BilledWithOptionalFax, guide.BillWithOptionalFax(5, "1")),
            (guide.BilledWithoutFax, guide.BillWithoutFax(5)),
        ],
    ],
    ids=["add", "rename", "remove"],
)
def test_neighbouring_releases_read_each_others_fields(store, releases):
    for (old, old_data), (new, new_data) in pairwise(releases):
        stream = f"bill-{uuid4()}"
        with writing(lambda old=old, data=old_data, stream=stream: store.commit([old.new(stream, data)])) as steps:
            store.commit([new.new(stream, new_data)])
            steps()
        assert {astuple(reader.read(e))[0] for e in store.read(stream) for reader in (old, new)} == {5}


def test_a_rename_needs_its_first_release(store):
    store.commit([guide.BilledSecond.new("bill-1", guide.BillInCents(5, ""))])
    with pytest.raises(Unreadable):
        guide.Billed.read(next(store.read("bill-1")))


def test_a_type_is_split_without_new_tables(store, server, tmp_path):
    def connect():
        return migrated(tmp_path / "model.db", timeout=60)

    def row():
        with closing(connect()) as sql:
            return sql.execute("SELECT nights, cents FROM bookings").fetchone()

    with closing(connect()) as sql:
        sql.executescript("CREATE TABLE bookings AS SELECT 'booking-1' AS id, 0 AS nights, 0 AS cents")
    before, numbers = [on(guide.Changed, guide.set_both), ignore(Forgotten)], count(1)
    by_name = store.read_model("bookings", connect, **projection(["booking-"], *before, ignore_others()))
    old = store.read_model("bookings", connect, **projection(["booking-"], *before))
    with (
        SierraDB(f"127.0.0.1:{server.port}") as other,
        writing(lambda: store.commit([guide.Changed.new("booking-1", guide.Terms(next(numbers), 20050))])) as steps,
    ):
        new = other.read_model("bookings", connect, **guide.bookings)
        for model in by_name, old, by_name, old, new, old:  # each deployment is rolled back once
            steps()
            model.catch_up()
    store.commit(
        [guide.Extended.new("booking-1", guide.Nights(3)), guide.Repriced.new("booking-1", guide.Price(99900))]
    )
    with pytest.raises(SierraError, match=r"^STUCK .*Extended.*has no case"):
        old.catch_up()
    with SierraDB(f"127.0.0.1:{server.port}") as other:
        other.read_model("bookings", connect, **guide.bookings).catch_up()
    old.wait()
    assert row() == (3, 99900)


class Hotel:
    """One writer. It books random rooms, and cancels bookings of any writer."""

    def __init__(self, db, prefix, book, cancelled, after_cancel=lambda db, stream: None):
        self.db, self.prefix, self.book, self.cancelled, self.after_cancel = db, prefix, book, cancelled, after_cancel

    def step(self):
        if random.random() < 0.5:
            self.book(self.db, f"{self.prefix}{uuid4()}", guide.Stay(random.randrange(30)))
        elif streams := list(self.db.streams(self.prefix)):
            self.cancel(random.choice(streams).id)

    def cancel(self, stream):
        def decision(events):
            is_open = all(e.name != "Cancelled" for e in events)
            return [self.cancelled.new(stream, guide.Booked.read(events[0]))] if is_open else []

        self.db.decide_stream(stream, decision)
        self.after_cancel(self.db, stream)


def book_without_rule(db, stream, stay):
    db.commit([EventType("Booked", guide.Stay).new(stream, stay)])


def doubles(db, prefix):
    """Replays the store, and gives the stream of each booking, and whether its room was taken."""
    holders = defaultdict(set)
    for e in db.follow(prefix=prefix, events=["Booked", "Cancelled"], until_end=True):
        if e.name == "Booked":
            yield e.stream, bool(holders[e.data["room"]])
            holders[e.data["room"]].add(e.stream)
        else:
            holders[e.data["room"]].discard(e.stream)


@pytest.mark.parametrize("has_hash_tag", [True, False])
def test_a_late_rule_allows_no_double_booking_after_its_backfill(store, has_hash_tag):
    prefix = "{hotel}booking-" if has_hash_tag else "booking-"
    old = Hotel(store, prefix, book_without_rule, EventType("Cancelled", guide.Stay))
    new, backfill = Hotel(store, prefix, guide.book, guide.Cancelled), guide.backfill
    if not has_hash_tag:
        new = Hotel(store, prefix, guide.book_by_claim, guide.Cancelled, guide.copy_claim)
        backfill = guide.backfill_claims

    def books(writer, room, id=""):
        return writer.book(store, f"{prefix}{id or uuid4()}", guide.Stay(room))

    with writing(new.step) as steps, writing(new.step) as other_steps:
        with writing(old.step) as old_steps:
            old_steps(60)
        backfill(store)
        steps(1)  # a booking that was decided before the end of the backfill
        other_steps(1)
        earlier = {stream.id for stream in store.streams(prefix)}
        wait_for(lambda: sum(s.id not in earlier for s in store.streams(prefix)) >= 15)
    later = [is_double for stream, is_double in doubles(store, prefix) if stream not in earlier]
    assert len(later) >= 15
    assert not any(later)

    books(old, 100, "a")
    assert books(new, 100, "b"), "the rule has holes until the backfill"
    books(old, 101)
    books(new, 102, "c")
    old.cancel(f"{prefix}c")  # as after a rollback
    backfill(store)
    assert [books(new, room) for room in (101, 102)] == [False, True]
    new.cancel(f"{prefix}b")
    assert not books(new, 100), "an old duplicate holds the room"
    new.cancel(f"{prefix}a")
    assert books(new, 100)


def test_a_wrong_event_is_replaced(store, tmp_path):
    def connect():
        return migrated(tmp_path / "model.db")

    with closing(connect()) as sql:
        sql.executescript("CREATE TABLE bookings AS SELECT 'booking-7' AS id, 0 AS nights, 0 AS cents")
    model = store.read_model("bookings", connect, **guide.bookings)
    with writing(lambda: store.commit([guide.Repriced.new("booking-1", guide.Price(1))])):
        store.append("booking-7", "Repriced", {"cents": "9.99"})
        with pytest.raises(Unreadable):
            guide.price_of(store, "booking-7")
        with pytest.raises(SierraError, match=r"^STUCK .*booking-7.*\n.*this reader and deploy it.*last resort"):
            model.catch_up()
        wrong = next(store.read("booking-7"))
        for _ in range(2):
            guide.replace_event(store, wrong, guide.Repriced.new("booking-7", guide.Price(999)))
        model.catch_up()
    assert (guide.price_of(store, "booking-7"), store.version("booking-7")) == (999, 1)
    with closing(connect()) as sql:
        assert sql.execute("SELECT cents FROM bookings").fetchone() == (999,)


def test_an_event_is_both_replaced_and_erased(store):
    page = (ROOT / "docs/guides/deletion-and-retention.md").read_text()
    append_removal = re.search(r"db\.once\(id\).*", page)[0]
    store.append("booking-7", "Repriced", {"cents": "9.99"})
    wrong = next(store.read("booking-7"))
    guide.replace_event(store, wrong, guide.Repriced.new("booking-7", guide.Price(999)))
    exec(append_removal, {"db": store, "id": wrong.id, "removal": New("booking-7", "AddressRemoved", {})})
    assert [e.name for e in store.read("booking-7")] == ["$erased", "Repriced", "AddressRemoved"]


def test_a_category_is_renamed(store, server, tmp_path):
    numbers, aggregate = count(2**62), Aggregate(0, guide.price, revision="price-1", snapshot_every=2)

    def reprice(stream):
        store.decide_stream(
            stream, lambda _: [guide.Repriced.new(stream, guide.Price(next(numbers)))], aggregate=aggregate
        )

    def content(db, prefix):
        return {
            s.id.removeprefix(prefix): [(e.id, e.payload) for e in db.read(s.id, partition_key=s.key)]
            for s in db.streams(prefix)
        }

    store.append("guest-1", "Noted", {"stream": "booking-1"})
    for _ in range(3):
        reprice("booking-gone")
        reprice("{booking-1}cart")  # it keeps its id, and so must its snapshots
    store.append("booking-own-key", "Noted", partition_key=(key := uuid4()))
    target = Server(tmp_path / "new")
    try:
        addresses = {"old:9090": f"127.0.0.1:{server.port}", "new:9090": f"127.0.0.1:{target.port}"}
        with writing(lambda: reprice(f"booking-{random.randrange(5)}")) as steps:
            steps(20)
            run_block("rename.sed > events.jsonl", tmp_path, addresses)
            run_block("new:9090 events.jsonl", tmp_path, addresses)
            steps()
        store.forget("booking-gone")
        store.trim("booking-own-key", keep=0, partition_key=key)
        run_block("rename.sed > rest.jsonl", tmp_path, addresses)
        with pytest.raises(subprocess.CalledProcessError):
            run_block("new:9090 rest.jsonl", tmp_path, addresses)
        with SierraDB(addresses["new:9090"]) as renamed:
            repeat_deletions(renamed, tmp_path)
            run_block("new:9090 rest.jsonl", tmp_path, addresses)
            assert content(renamed, "reservation-") == content(store, "booking-")
            assert list(renamed.read("snapshot-{booking-1}cart"))
            for db in store, renamed:
                db.forget("{booking-1}cart")
            assert content(renamed, "snapshot-{reservation-") == content(store, "snapshot-{booking-") != {}
            assert content(renamed, "guest-") == content(store, "guest-")
            assert not [*renamed.streams("booking-"), *renamed.streams("snapshot-{booking-")]
            for stream in store.streams("booking-"):
                if (number := stream.id.removeprefix("booking-")).isdigit():
                    assert renamed.load(f"reservation-{number}", aggregate) == store.load(stream.id, aggregate)
            with pytest.raises(IncompleteHistory):
                renamed.load("reservation-gone", aggregate)
    finally:
        target.kill()


def test_a_migration_keeps_a_stream_that_the_new_store_has_trimmed_further(store, server, tmp_path):
    streams, target = ["cart-1", "cart-2"], Server(tmp_path / "new")
    try:
        addresses = {"old:9090": f"127.0.0.1:{server.port}", "new:9090": f"127.0.0.1:{target.port}"}
        for stream in streams * 4:
            store.append(stream, "Added")
        run_block("old:9090 > events.jsonl", tmp_path, addresses)
        run_block("new:9090 events.jsonl", tmp_path, addresses)
        store.trim("cart-1", keep=3)
        store.append("cart-2", "Added")
        store.trim("cart-2", keep=1)
        run_block("old:9090 --after events.jsonl > rest.jsonl", tmp_path, addresses)
        with SierraDB(addresses["new:9090"]) as new:
            new.trim("cart-1", keep=2)
            repeat_deletions(new, tmp_path)
            assert [[e.version for e in new.read(stream)] for stream in streams] == [[2, 3], []]
    finally:
        target.kill()


def test_a_migration_repeats_a_trim_as_a_trim_and_an_erasure_as_an_erasure(store, server, tmp_path):
    aggregate, target = Aggregate(0, lambda n, _: n + 1, revision="count-1", snapshot_every=2), Server(tmp_path / "new")
    try:
        addresses = {"old:9090": f"127.0.0.1:{server.port}", "new:9090": f"127.0.0.1:{target.port}"}
        for stream in ["cart-1", "{guest}1"] * 3:
            store.decide_stream(stream, lambda _, stream=stream: [New(stream, "Added")], aggregate=aggregate)
        run_block("old:9090 > events.jsonl", tmp_path, addresses)
        run_block("new:9090 events.jsonl", tmp_path, addresses)
        store.trim("cart-1", keep=2)
        store.trim("{guest}1", keep=2, erase=True)
        run_block("old:9090 --after events.jsonl > rest.jsonl", tmp_path, addresses)
        with SierraDB(addresses["new:9090"]) as new:
            repeat_deletions(new, tmp_path)
            run_block("new:9090 rest.jsonl", tmp_path, addresses)
            assert new.load("cart-1", aggregate).state == 3, "only the snapshot has the first event"
            assert new.decide("{guest}", Query(prefixes=["{guest}"]), lambda _: []) is None, "a trim would stop it"
    finally:
        target.kill()


def test_a_copy_has_the_personal_data_and_the_groups(store, server, tmp_path):
    store.append("guest-1", "Registered", {"name": "Ada"})
    store.create_group("mails", start=START, prefix="guest-")
    with writing(lambda: store.append("booking-1", "Noted")):
        tool("backup", "--dir", server.dir, tmp_path / "backup")
        tool("restore", tmp_path / "backup", tmp_path / "laptop")
    store.forget("guest-1")
    laptop = Server(tmp_path / "laptop")
    try:
        with SierraDB(f"127.0.0.1:{laptop.port}") as copy:
            jobs = []
            copy.work("mails", lambda job: jobs.append(job.data), until_end=True)
            assert jobs == [{"name": "Ada"}]
    finally:
        laptop.kill()

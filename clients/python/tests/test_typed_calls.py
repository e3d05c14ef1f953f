"""Event types with a server and both clients, also while two releases of an application run side by side."""

import asyncio
from contextlib import closing, nullcontext
from dataclasses import dataclass, field, replace
from decimal import Decimal
from functools import partial
from uuid import uuid4

import aiosqlite
import pytest

import sierradb.asyncio
from servers import migrated
from sierradb import (
    IGNORE,
    START,
    Aggregate,
    Codec,
    EventType,
    Evolver,
    Forgotten,
    IncompleteHistory,
    New,
    SierraDB,
    SierraError,
    Unreadable,
    Worker,
    batched,
    ignore,
    ignore_others,
    on,
    projection,
)


@dataclass
class Euros:
    euros: int


@dataclass
class Cents:
    cents: int


OldPaid = EventType("Paid", Euros)
Paid = EventType("Paid", Cents, schema=2, upcasters={1: lambda old: Cents(old["euros"] * 100)})
Refunded = EventType("Refunded", Cents)
Noted = EventType("Noted", Cents)
balance = Evolver[int](on(Paid, lambda n, e: n + e.data.cents), on(Refunded, lambda n, e: n - e.data.cents))


@pytest.fixture
def stream():
    return uuid4().hex


def test_no_append_loses_the_schema(db, stream):
    new = replace(Paid.new(stream, Cents(5)), metadata={"schema": 2, "by": "desk"})
    db.commit([new])
    db.once(uuid4()).commit([new])
    db.once(uuid4()).with_content("a").decide_stream(stream, lambda _: [new], aggregate=Aggregate(0, balance))
    assert [(e.metadata["schema"], e.metadata["by"], Paid.read(e)) for e in db.read(stream)] == [
        (2, "desk", Cents(5))
    ] * 3


def test_an_old_release_decides_nothing_on_a_new_schema_but_knows_a_repeat(db, stream):
    old, request = Aggregate(0, Evolver[int](on(OldPaid, lambda n, e: n + e.data.euros))), uuid4()

    def pay_in_old_release(request):
        return db.once(request).decide_stream(stream, lambda _: [OldPaid.new(stream, Euros(1))], aggregate=old)

    pay_in_old_release(uuid4())
    db.once(request).commit([Paid.new(stream, Cents(5))])
    with pytest.raises(Unreadable, match="unknown schema 2"):
        pay_in_old_release(uuid4())
    assert pay_in_old_release(request).repeated
    assert db.load(stream, Aggregate(0, balance)) == (105, 1)


def test_a_group_stores_no_data_as_a_reason(db, stream):
    db.append(stream, "Refunded", {"cents": "secret"})
    db.erase(next(db.read(stream, db.append(stream, "Refunded"))).id)
    db.commit([Refunded.new(stream, Cents(5)), Noted.new(stream, Cents(1))])
    worker = Worker(on(Refunded, lambda job, e: db.once(job).commit([Noted.new(f"copy-{stream}", e.data)])))
    db.create_group(stream, start=START, prefix=stream, events=worker.names, tries=1, on_park="overtake")
    db.work(stream, worker, until_end=True)
    (parked,) = db.parked(stream)
    assert parked.reason.startswith("Unreadable: UNREADABLE the event Refunded") and "secret" not in parked.reason
    assert [Noted.read(e) for e in db.read(f"copy-{stream}")] == [Cents(5)]


def test_asyncio_takes_the_same_cases(address, stream, database):
    seen = []

    async def note(_, e):
        seen.append(e.data)

    async def run():
        async with sierradb.asyncio.SierraDB(address) as db:
            await db.append(stream, "Forgotten")
            await db.commit([Noted.new(stream, Cents(1)), Paid.new(stream, Cents(5))])
            await db.create_group(stream, start=START, prefix=stream, tries=1)
            await db.work(stream, Worker(on(Paid, note), ignore(Noted)), until_end=True)
            assert (await db.group_state(stream)).parked == 0
            arguments = projection([stream], on(Paid, note), ignore(Forgotten, Noted))
            await db.read_model("m", partial(aiosqlite.connect, database), **arguments).catch_up()

    asyncio.run(run())
    assert seen == [Cents(5)] * 2


def test_handlers_under_one_name_are_compared_by_their_code(db, stream):
    def catch_up(case, **options):
        cases = batched(projection([stream], case, ignore(Forgotten)), lambda *_: {}, lambda *_: None)
        db.read_model("b", lambda: nullcontext(sql), **cases, **options).catch_up()

    with closing(migrated(":memory:")) as sql:
        for _ in range(2):
            catch_up(on(Paid, lambda rows, e: rows.clear()))
        with pytest.raises(SierraError, match="two handlers"):
            catch_up(on(Paid, print))
        catch_up(on(Paid, print), strict=False)


def test_a_request_is_repeated_across_a_renamed_field(db, stream):
    request, note = uuid4(), New(stream, "Noted", {"by": "ann"})
    db.once(request).commit([OldPaid.new(stream, Euros(2)), note])
    assert db.once(request).commit([Paid.new(stream, Cents(200)), note]).repeated
    for others in (
        [Paid.new(stream, Cents(201)), note],
        [Refunded.new(stream, Cents(200)), note],
        [Paid.new(stream, Cents(200)), replace(note, data={"by": "bob"})],
        [Paid.new(stream, Cents(200))],
    ):
        with pytest.raises(SierraError, match=r"^IDCONFLICT"):
            db.once(request).commit(others)
    assert db.version(stream) == 1


@pytest.mark.parametrize(
    ("kind", "first", "other"),
    [
        (EventType("Paid", Codec(dict, dict), unstored=["cents"]), {"cents": 1}, {"cents": 900}),
        (EventType("Paid", Codec(dict, dict)), {"value": 1}, {"value": True}),
        (EventType("Paid", Codec(list, list)), [1, 2], [2, 1]),
    ],
)
def test_another_request_is_no_repeat_although_its_data_compares_equal(db, stream, kind, first, other):
    request = uuid4()
    db.once(request).commit([kind.new(stream, first)])
    with pytest.raises(SierraError, match=r"^IDCONFLICT"):
        db.once(request).commit([kind.new(stream, other)])


def test_a_request_is_repeated_with_a_set_in_another_order(db, stream):
    request = uuid4()
    db.once(request).commit([EventType("Paid", Codec(sorted, set)).new(stream, {1, 2})])
    backwards = EventType("Paid", Codec(lambda seats: sorted(seats, reverse=True), set))
    assert db.once(request).commit([backwards.new(stream, {1, 2})]).repeated


def test_a_model_that_ignores_notices_gets_an_event_of_that_name_with_data(db, stream):
    seen = []
    db.commit([New(stream, "Forgotten", {"umbrella": 1}), New(stream, "Forgotten")])
    with closing(migrated(":memory:")) as sql:
        handlers = {"apply": lambda _, e: seen.append(e.data), "on_forgotten": IGNORE}
        db.read_model("lost-and-found", lambda: nullcontext(sql), prefix=stream, **handlers).catch_up()
    assert seen == [{"umbrella": 1}]


def test_a_read_model_names_its_added_types(db, stream):
    seen = []

    def catch_up(*types):
        cases = [on(each, lambda _, e: seen.append(e.data)) for each in (*types, Forgotten)]
        arguments = projection([stream], *cases, ignore_others())
        db.read_model("m", lambda: nullcontext(sql), strict=False, **arguments).catch_up()

    with closing(migrated(":memory:")) as sql:
        db.commit([Paid.new(stream, Cents(5))])
        db.read_model(
            "m", lambda: nullcontext(sql), lambda *_: None, prefix=stream, events=["Paid"], on_forgotten=IGNORE
        ).catch_up()
        db.commit([New(stream, "Noted"), Paid.new(stream, Cents(5))])
        catch_up(Paid)  # the same names are the same filter
        with pytest.raises(SierraError, match=r"^INVALIDARG .* gained Noted, Refunded, .* passed the event .* rebuild"):
            catch_up(Paid, Refunded, Noted)
        with pytest.raises(SierraError, match="has changed since"):
            catch_up(Refunded)
        db.commit([Refunded.new(stream, Cents(2))])
        with pytest.raises(SierraError, match=r"gained Refunded, .* has passed no such event") as refusal:
            catch_up(Paid, Refunded)
        sql.execute(str(refusal.value).partition("run: ")[2])
        sql.commit()
        catch_up(Paid, Refunded)
    assert seen == [Cents(5), Cents(2)]


@dataclass
class Wallet:
    total: Decimal = Decimal("0.00")


@dataclass
class CountingWallet(Wallet):
    payments: list[int] = field(default_factory=list)


def wallet_of(kind, folded):
    def add(wallet, e):
        folded.append(e.version)
        wallet.total += Decimal(e.data.cents) / 100
        getattr(wallet, "payments", []).append(e.data.cents)
        return wallet

    return Aggregate(kind, Evolver(on(Paid, add)), revision="wallet-1", snapshot_every=2, snapshot_codec=kind)


def pay(db, stream, aggregate, times):
    for _ in range(times):
        db.decide_stream(stream, lambda _: [Paid.new(stream, Cents(10))], aggregate=aggregate)


def test_a_snapshot_has_a_codec_and_is_ignored_if_the_state_gains_a_field(db, address, stream, caplog):
    pay(db, stream, wallet_of(Wallet, []), 3)
    folded = []
    assert db.load(stream, wallet_of(Wallet, folded)).state == Wallet(Decimal("0.30"))
    assert folded == [2] and not caplog.records
    with SierraDB(address) as later:
        assert later.load(stream, wallet_of(CountingWallet, [])).state == CountingWallet(Decimal("0.30"), [10] * 3)
    assert "does not fit the snapshot_codec" in caplog.text


def test_the_snapshot_of_an_evolver_that_ignores_a_type_hides_no_event(db, address, stream, caplog):
    folded = []
    paid = on(Paid, lambda n, e: folded.append(e.version) or n + e.data.cents)
    older = Aggregate(0, Evolver(paid, ignore(Refunded)), revision="sum-1", snapshot_every=1)
    db.commit([Paid.new(stream, Cents(5)), Refunded.new(stream, Cents(1))])
    db.decide_stream(stream, lambda _: [], aggregate=older)
    assert (db.load(stream, older).state, folded) == (5, [0])
    assert [e.metadata["ignored"] for e in db.read(f"snapshot-{{{stream}}}")] == [["Refunded"]]
    with SierraDB(address) as later:
        assert later.load(stream, Aggregate(0, balance, revision="sum-1", snapshot_every=1)).state == 4
    assert "has ignored Refunded" in caplog.text


@pytest.mark.parametrize(("events", "warns"), [(None, False), (["Paid", "Refunded"], False), (["Paid"], True)])
def test_a_worker_warns_of_a_case_that_its_group_does_not_select(db, stream, caplog, events, warns):
    db.create_group(stream, start=START, prefix=stream, events=events)
    db.work(stream, Worker(on(Paid, print), on(Refunded, print)), until_end=True)
    assert ("has a case" in caplog.text, "add Refunded to its filter" in caplog.text) == (warns, warns)
    assert ("don't come again" in caplog.text) == warns


def test_a_snapshot_that_lacks_a_key_is_not_used(db, address, stream, caplog):
    db.commit([Paid.new(stream, Cents(5)), Paid.new(stream, Cents(5))])
    counting = partial(Aggregate, revision="last-1", snapshot_every=1)
    db.decide_stream(stream, lambda _: [], aggregate=counting({"last": {}}, lambda state, _: state))
    newer = counting({"last": {"count": 0}}, lambda state, _: {"last": {"count": state["last"]["count"] + 1}})
    with SierraDB(address) as later:
        assert later.load(stream, newer).state == {"last": {"count": 2}}
        assert "a snapshot lacks a field" in caplog.text
        db.trim(stream, keep=1)
        with pytest.raises(IncompleteHistory, match=r"lacks a field.*trust_snapshots=True"):
            later.load(stream, newer)
        trusting = counting({"last": {"count": 0}}, lambda state, _: state, trust_snapshots=True)
        assert later.load(stream, trusting, strict=False) == ({"last": {}}, 1)  # the aggregates stand for releases
        assert "uses a snapshot that lacks a field" in caplog.text


def test_a_key_that_evolve_removes_costs_one_read_of_the_stream(db, stream, caplog):
    calls = []
    closing = Aggregate({"open": True}, lambda _, e: calls.append(e) or {}, revision="closing-1", snapshot_every=1)
    db.commit([Paid.new(stream, Cents(5))])
    for _ in range(4):
        db.decide_stream(stream, lambda _: [], aggregate=closing)
    assert (len(calls), "lacks a field" in caplog.text) == (2, False)


def test_a_codec_that_loses_a_part_of_the_state_is_refused():
    with pytest.raises(TypeError, match="initial does not come back from its snapshot_codec"):
        Aggregate(1.5, balance, revision="a-1", snapshot_every=1, snapshot_codec=Codec(int, float))


def sum_of(name):
    return lambda n, e: n + e.data.get(name, 0)


@pytest.mark.parametrize(
    ("one", "other"),
    [
        (lambda: lambda n, e: n + e.data["cents"], lambda n, e: n + 1),
        (lambda: sum_of("cents"), sum_of("fee")),
        (lambda: Evolver(on(Paid, lambda n, e: n + e.data.cents)), Evolver(on(Paid, lambda n, e: n + 1))),
    ],
)
def test_two_aggregates_with_one_revision_are_refused(db, stream, one, other):
    for _ in range(3):
        pay(db, stream, Aggregate(0, one(), revision="v1", snapshot_every=1), 1)
    second = Aggregate(0, other, revision="v1", snapshot_every=1)
    db.load(f"other-{stream}", second)
    with pytest.raises(SierraError, match="give each a new revision"):
        db.load(stream, second)

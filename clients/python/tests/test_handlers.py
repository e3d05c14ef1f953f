"""`once`, aggregates and workers: mistakes of this language. clients/cases has what all share."""

import asyncio
import copy
import pickle
import time
import uuid
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from typing import Any, ClassVar

import pytest
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider

import sierradb.asyncio
from awaited import Awaited
from servers import BINARY, Mock, greeting
from sierradb import (
    START,
    Aggregate,
    Cache,
    Event,
    Job,
    Later,
    New,
    Query,
    SierraDB,
    SierraError,
    TraceContext,
    _groups,
)
from sierradb.otel import tracing
from sierradb.testing import TemporaryServer

both = pytest.mark.parametrize("client", [SierraDB, Awaited])


@pytest.fixture(scope="module")
def store() -> Iterator[TemporaryServer]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SIERRA_SERVER", BINARY)
        with TemporaryServer("--set", "bucket.count=1") as server:
            yield server


@pytest.fixture
def stream() -> str:
    """An id that no other test has, and that is a partition key, too."""
    return f"{{{uuid.uuid4().hex[:20]}}}"


def logged(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [record.message for record in caplog.records if record.name == "sierradb"]


def keep(state: Any, _: Event) -> Any:
    return state


def with_snapshots(initial: Any, evolve: Any = keep) -> Aggregate[Any]:
    return Aggregate(initial, evolve, revision="test-1", snapshot_every=1)


@dataclass
class Seats:
    taken: list[Event] = field(default_factory=list)


class SharedSeats:
    taken: ClassVar[list[Event]] = []


def take(seats: Any, e: Event) -> Any:
    seats.taken.append(e)
    return seats


@both
def test_wrong_arguments_are_refused_before_anything_is_sent(client: Any) -> None:
    node = Mock(greeting)
    db = client(node.address)
    mistakes: list[tuple[str, Callable[[], object]]] = [
        ("is no UUID", lambda: db.once("order-7")),
        ("the job that work has passed", lambda: db.once(Job("id", "s", "N", 0, 0, b"", None, 0, 0))),
        ("step is a int", lambda: db.once(uuid.uuid4(), 1)),
        ("expected Aggregate", lambda: db.decide_stream("a", list, aggregate=Cache(0, keep))),
        ("expected Cache", lambda: db.once(uuid.uuid4()).decide("{a}", Query(), list, cache=Aggregate(0, keep))),
        ("after must be", lambda: db.create_group("g", after=600)),
        ("after must be", lambda: db.create_group("g", after=None)),
        ("ids_of must be", lambda: db.work("g", print, ids_of="")),
        ("Later needs a time zone", lambda: Later(datetime.now(UTC).replace(tzinfo=None))),
        ("Later needs a time zone", lambda: Later("2040-01-01T12:00:00")),
        ("Later takes", lambda: Later(30)),
        ("Later takes", lambda: Later("120")),
        ("Later takes", lambda: Later(1000 * time.time())),
        ("initial is a function", lambda: Aggregate(lambda: 0, keep)),
        ("does not come back", lambda: with_snapshots(Seats)),
        ("does not come back", lambda: with_snapshots(Counter)),
        ("does not come back", lambda: with_snapshots({1: "a"})),
        ("does not come back", lambda: with_snapshots({"a": (1, 2)})),
        ("revision must be", lambda: Aggregate(0, keep, snapshot_every=100)),
        ("snapshot_every must be", lambda: Aggregate(0, keep, revision="count-1")),
        ("sierradb.otel", lambda: client(node.address, tracing=True)),
        ("True or False", lambda: client(node.address, correlation_tag="false")),
    ]
    for remedy, mistake in mistakes:
        with pytest.raises((TypeError, ValueError), match=remedy):
            mistake()
    assert node.connections == 0


def test_an_aggregate_shares_no_state_and_writes_no_snapshot_that_would_change_it(
    store: TemporaryServer, stream: str, caplog: pytest.LogCaptureFixture
) -> None:
    db, initial = store.connect(), []

    def note(versions: list[Any], e: Event) -> list[Any]:
        versions.append({e.version})
        return versions

    aggregate = with_snapshots(initial, note)
    db.append(stream, "Made")
    for _ in range(2):
        db.decide_stream(stream, lambda state: [New(stream, f"Saw{len(state)}")], aggregate=aggregate)
    assert [e.name for e in db.read(stream, 1)] == ["Saw1", "Saw2"]
    assert (initial, db.version(f"snapshot-{stream}")) == ([], None)
    assert ["can't be written" in text for text in logged(caplog)] == [True]
    with pytest.raises(TypeError, match="evolve has returned None for Made"):
        db.load(stream, Aggregate(0, lambda *_: None))


def test_a_snapshot_splits_no_object(store: TemporaryServer, stream: str, caplog: pytest.LogCaptureFixture) -> None:
    def add(state: dict[str, Any], _: Event) -> dict[str, Any]:
        state["open"]["cents"] += 100
        return state

    db, invoice = store.connect(), {"cents": 0}
    aggregate = with_snapshots({"open": invoice, "all": [invoice]}, add)
    for _ in range(3):
        db.decide_stream(stream, lambda _: [New(stream, "Added")], aggregate=aggregate)
    assert db.load(stream, aggregate).state["all"] == [{"cents": 300}]
    assert ["holds one object twice" in text for text in logged(caplog)] == [True]

    only_equal = with_snapshots({"open": {"cents": 0}, "all": [[], [], "a", "a"]}, add)
    store.connect().decide_stream(stream, lambda _: [], aggregate=only_equal)
    assert db.version(f"snapshot-{stream}") == 0


def test_the_fixtures_notice_a_state_that_is_shared_or_changed(store: TemporaryServer, stream: str) -> None:
    db, query = store.connect(), Query(prefixes=[stream])
    db.append(stream, "Sold", 1)
    for shared in SharedSeats, SharedSeats():
        with pytest.raises(TypeError, match="all states share"):
            db.decide(stream, query, lambda _: [], cache=Cache(shared, take))
        with pytest.raises(TypeError, match="all states share"):
            db.load(stream, Aggregate(shared, take))
    with pytest.raises(TypeError, match="the decider has changed the state"):
        db.decide(stream, query, lambda seats: seats.taken.clear() or [], cache=Cache(Seats, take))
    with pytest.raises(TypeError, match="the decider has changed the state"):
        asyncio.run(change_a_dict(store, stream))
    # The first use of `data` stores the value in the event, which is no change of the state.
    assert db.decide(stream, query, lambda seats: [New(stream, "Sold", seats.taken[0].data)], cache=Cache(Seats, take))


async def change_a_dict(store: TemporaryServer, stream: str) -> None:
    async with store.connect_async() as db:
        await db.decide(stream, Query(prefixes=[stream]), lambda d: d.setdefault("a", []), cache=Cache(dict, keep))


@both
def test_a_decider_that_returns_none(
    client: Any, store: TemporaryServer, stream: str, caplog: pytest.LogCaptureFixture
) -> None:
    db = client(store.address)
    assert db.decide_stream(stream, lambda _: None, strict=False) is None
    assert not logged(caplog)
    with pytest.raises(SierraError, match="returned None"):
        db.decide(stream, Query(prefixes=[stream]), lambda _: None)
    with pytest.raises(SierraError, match="returned None"):
        db.once(uuid.uuid4()).decide_stream(stream, lambda _: None)
    db.close()


@both
def test_only_strict_pages_have_positions(client: Any, store: TemporaryServer, stream: str) -> None:
    db = client(store.address)
    db.commit([New(stream, "A"), New(stream, "B")])
    followed = [e.position for e in db.follow(stream=stream, until_end=True)]
    for strict, positions in (None, followed), (False, ["", ""]):
        pages = db.pages(stream=stream, until_end=True, strict=strict)
        assert [e.position for page in pages for e in page.events] == positions
    db.close()


@both
def test_results_and_causes_that_mislead_fail_the_try(
    client: Any, store: TemporaryServer, stream: str, caplog: pytest.LogCaptureFixture
) -> None:
    db, other = client(store.address), store.connect()
    db.commit([New(f"{stream}{n}", "Placed", n) for n in range(4)])
    jobs = []
    results = [lambda _: False, lambda _: [New("b", "Billed")], lambda job: other.once(job.id), jobs.append]
    for group, strict, causes in [
        (f"strict{stream}", None, ["returned False", "returned events", "the id of a job"]),
        (f"lenient{stream}", False, ["the id of a job"]),
    ]:
        db.create_group(group, start=START, prefix=stream, tries=1)
        db.work(group, lambda job: results[job.data](job), until_end=True, delay=5000, strict=strict)
        parked = sorted(db.parked(group), key=lambda job: job.data)
        assert all(cause in job.reason for cause, job in zip(causes, parked, strict=True))
    assert "more than an hour" in logged(caplog)[0]
    for copied in pickle.loads(pickle.dumps(jobs[0])), copy.deepcopy(jobs[0]), replace(jobs[0]):
        assert copied.id == jobs[0].id
        with pytest.raises(TypeError, match="the job that work has passed"):
            other.once(copied)
    db.close()


def test_close_is_not_the_end_of_a_group(store: TemporaryServer, stream: str) -> None:
    db = store.connect()
    db.create_group(stream, start=START, prefix=stream)
    db.commit([New(stream, "Placed")] * 2)
    with pytest.raises(sierradb.Closed):
        db.work(stream, lambda _: db.close(), until_end=True)


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
def test_a_call_of_once_that_nobody_awaits_fails_its_event(store: TemporaryServer, stream: str) -> None:
    async def work() -> list[Job]:
        async with store.connect_async() as db:

            async def handle(job: Job) -> None:
                db.once(job).commit([New("bill", "Billed")])

            await db.create_group(stream, start=START, prefix=stream, tries=1)
            await db.append(stream, "Placed")
            await db.work(stream, handle, until_end=True)
            return [job async for job in db.parked(stream)]

    assert ["await that call" in job.reason for job in asyncio.run(work())] == [True]


@pytest.mark.parametrize(("is_aside", "is_repeated"), [(True, False), (True, True), (False, False)])
def test_a_call_of_once_that_has_failed_in_another_task_fails_the_try(
    store: TemporaryServer, stream: str, caplog: pytest.LogCaptureFixture, is_aside: bool, is_repeated: bool
) -> None:
    async def work() -> None:
        async with store.connect_async() as db:

            async def handle(job: Job) -> None:
                call = db.once(job).commit([New(f"bill-{stream}", "Billed", expected=7)])
                with pytest.raises(sierradb.WrongVersion):
                    await (asyncio.ensure_future(call) if is_aside else call)
                if is_repeated:
                    await db.once(job).commit([New(f"bill-{stream}", "Billed")])

            await db.create_group(stream, start=START, prefix=stream, tries=1)
            await db.append(stream, "Placed")
            await db.work(stream, handle, until_end=True)

    asyncio.run(work())
    assert ["in another task" in text for text in logged(caplog)] == [True] * (is_aside and not is_repeated)


def test_a_step_stays_taken_after_an_unknown_outcome() -> None:
    node = Mock(lambda words: b"-TIMEOUT no majority\r\n" if words[0] == b"EMAPPEND" else greeting(words))
    with SierraDB(node.address, patience=0) as db:
        once = db.once(uuid.uuid4())
        with pytest.raises(sierradb.Unknown):
            once.commit([New("a", "Placed")])
        with pytest.raises(SierraError, match="is taken by an earlier call"):
            once.commit([New("a", "Rejected")])


def test_a_request_has_the_bytes_that_other_languages_write(store: TemporaryServer, stream: str) -> None:
    db, request = store.connect(), uuid.uuid4()
    first = db.once(request).commit([New(stream, "Paid", '{"by":"Zoë","cents":5}'.encode())])
    assert db.once(request).commit([New(stream, "Paid", {"by": "Zoë", "cents": 5})]) == first


def test_a_conflict_of_another_append_in_a_decider_is_no_repeat(store: TemporaryServer, stream: str) -> None:
    db, taken = store.connect(), New(f"other-{stream}", "First", id=str(uuid.uuid4()))
    db.commit([taken])

    def decider(_: list[Event]) -> list[New]:
        db.commit([replace(taken, name="Second")])
        return [New(stream, "Decided")]

    with pytest.raises(SierraError, match=r"^IDCONFLICT.*it differs in: content"):
        db.once(uuid.uuid4()).decide_stream(stream, decider)


def test_the_state_of_a_group_shows_full_buckets() -> None:
    reply = {b"lag": 1, b"lag_ms": 2000, b"pending": 0, b"delayed": 3, b"parked": 0, b"missed": 0, b"full_buckets": 4}
    assert _groups.state_of(reply) == sierradb.GroupState(1, 2, 0, 3, 0, full_buckets=4, on_park="overtake")


def test_the_span_of_a_handler(monkeypatch: pytest.MonkeyPatch) -> None:
    tracer = TracerProvider().get_tracer("test")
    monkeypatch.setattr(trace, "get_tracer", lambda _: tracer)
    job = Job("id", "s", "N", 0, 0, b"", None, 0, 0)
    parent = TraceContext(f"00-{'a' * 32}-{'b' * 16}-01", "k=v")
    for error, is_ok in (Later(timedelta(seconds=1)), True), (ValueError("no"), False):
        with pytest.raises(type(error)), tracing.wrap("g", job, parent):
            span, context = trace.get_current_span(), tracing.current()
            raise error
        assert (span.status.is_ok, context.traceparent[:35], context.tracestate) == (is_ok, f"00-{'a' * 32}", "k=v")
    with tracer.start_as_current_span("worker"), tracing.wrap("g", job, TraceContext("broken")):
        assert trace.get_current_span().parent is None
    assert tracing.current() is None


def test_later_takes_a_time_with_a_zone() -> None:
    noon = datetime(2040, 1, 1, 12, tzinfo=UTC)
    assert Later(noon).time == Later("2040-01-01T14:00:00+02:00").time == noon.timestamp()

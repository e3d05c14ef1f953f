"""Workers that run several jobs at once: their schedule with a clock of its own, and both clients with a server."""

import asyncio
import gc
import random
import subprocess
import sys
import threading
from collections import Counter, defaultdict
from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest

import sierradb.asyncio
from awaited import Awaited
from servers import Mock, Server, greeting, wait_for
from sierradb import START, Job, Later, New, SierraDB, SierraError
from sierradb._schedule import Dealt, Held, Schedule

both = pytest.mark.parametrize("client", [SierraDB, Awaited])


def dealt(stream: str, version: int = 0, lease: int = 0, is_suspect: bool = False) -> Dealt:
    receipt = f"{stream} {version} {lease}".encode()
    return {b"partition_key": b"", b"stream_id": stream.encode(), b"receipt": receipt, b"suspect": is_suspect}


def parts(receipt: bytes) -> tuple[str, int, int]:
    stream, version, lease = receipt.decode().split()
    return stream, int(version), int(lease)


def renewed(concurrency: int) -> Schedule:
    jobs = Schedule(concurrency, max_lease=600)
    jobs.tries = 5
    jobs.note_renewal(set(), 3600, 0, 0)
    return jobs


class Group:
    """Leases the events of a stream as a server does."""

    def __init__(self, lengths: dict[str, int]) -> None:
        self.lengths = lengths
        self.next: Counter[str] = Counter()
        self.leases: dict[str, tuple[int, int]] = {}  # the number of each, and the version behind it
        self.suspects: set[str] = set()
        self.reads = 0

    def read(self, count: int) -> list[Dealt]:
        self.reads += 1
        events: list[Dealt] = []
        for stream, length in self.lengths.items():
            first, is_suspect = self.next[stream], stream in self.suspects
            end = min(length, first + (int(not events) if is_suspect else count - len(events)))
            if stream not in self.leases and first < end:
                self.leases[stream] = self.reads, end
                events += [dealt(stream, version, self.reads, is_suspect) for version in range(first, end)]
                if is_suspect:
                    break
        return events

    def holds(self, receipt: bytes) -> bool:
        stream, version, lease = parts(receipt)
        number, end = self.leases.get(stream, (0, 0))
        return number == lease and self.next[stream] <= version < end

    def settle(self, receipt: bytes, is_done: bool) -> None:
        if not self.holds(receipt):
            return
        stream, version, lease = parts(receipt)
        if is_done:
            self.next[stream] = version + 1
            self.suspects.discard(stream)
        else:
            self.leases[stream] = lease, version
        if self.leases[stream][1] == self.next[stream]:
            del self.leases[stream]


@pytest.mark.parametrize("seed", range(60))
def test_the_invariants_of_a_schedule(seed: int) -> None:
    draw = random.Random(seed)
    concurrency = draw.choice([1, 2, 5, 20])
    group = Group({"hot": 60} | {f"cold-{n}": draw.randint(1, 3) for n in range(25)})
    jobs, now = renewed(concurrency), 0.0
    running: list[Held] = []
    succeeded: dict[str, set[int]] = defaultdict(set)
    for _ in range(100_000):
        now += draw.choice([0.0001, 0.001, 0.05])
        step = draw.choices(["read", "start", "end", "report", "renew", "expire"], [20, 30, 30, 20, 2, 1])[0]
        if step == "read" and (count := jobs.wanted()):
            assert not any(job.dealt[b"suspect"] for job in running)
            jobs.receive(group.read(count), now)
            assert jobs.waiting + len(running) <= 100 * concurrency
        elif step == "start" and len(running) < concurrency and (job := jobs.start(now)):
            stream, version, _ = parts(job.receipt)
            assert all(other.stream != job.stream and not other.dealt[b"suspect"] for other in running)
            assert set(range(version)) <= succeeded[stream]
            if job.dealt[b"suspect"]:
                assert not running and set(group.leases) <= {stream}
            running.append(job)
        elif step == "end" and running:
            job = running.pop(draw.randrange(len(running)))
            stream, version, _ = parts(job.receipt)
            if draw.random() < 0.1:
                jobs.fail(job, [], now)
            else:
                succeeded[stream].add(version)
                jobs.finish(job, now)
        elif step == "report" and jobs.tell_at() <= now:
            for receipt in jobs.done:
                group.settle(receipt, is_done=True)
            for receipt in *(receipt for receipt, _ in jobs.failures), *jobs.unwanted:
                group.settle(receipt, is_done=False)
            jobs.done, jobs.failures, jobs.unwanted, jobs.ack_at = [], [], [], float("inf")
        elif step == "renew":
            jobs.note_renewal({receipt for receipt in jobs.receipts() if not group.holds(receipt)}, 3600, now, now)
            jobs.release_slow(now)
        elif step == "expire" and group.leases:
            stream = draw.choice(list(group.leases))
            del group.leases[stream]
            group.suspects.add(stream)
        if group.next == Counter(group.lengths):
            break
    assert succeeded == {stream: set(range(length)) for stream, length in group.lengths.items()}
    assert group.next == Counter(group.lengths)


@pytest.mark.parametrize(
    ("concurrency", "took", "count"), [(1, 0.5, 1), (1, 0.03, 4), (1, 0, 100), (10, 0.3, 13), (100, 0, 1000)]
)
def test_a_worker_takes_what_it_will_finish_soon(concurrency: int, took: float, count: int) -> None:
    jobs = renewed(concurrency)
    assert jobs.wanted() == concurrency
    jobs.receive([dealt("a")], 0)
    jobs.finish(jobs.start(0), took)
    assert jobs.tell_at() == took
    jobs.done.clear()
    assert jobs.wanted() == count


@pytest.mark.parametrize(("took", "tries", "gathers"), [(0.001, 5, True), (0.5, 5, False), (0.001, 1, False)])
def test_quick_jobs_of_several_streams_share_an_acknowledgement(took: float, tries: int, gathers: bool) -> None:
    jobs = renewed(1)
    jobs.tries = tries
    jobs.receive([dealt("a"), dealt("b")], 0)
    jobs.finish(jobs.start(0), took)
    assert jobs.tell_at() == (took + 0.01 if gathers else took)
    jobs.finish(jobs.start(took), 2 * took)
    assert jobs.tell_at() <= 2 * took


def test_a_hot_stream_leaves_the_other_slots_to_cold_ones() -> None:
    jobs = renewed(4)
    jobs.receive([dealt("hot", version) for version in range(4)], 0)
    jobs.start(0)
    assert jobs.wanted() == 3


@pytest.mark.parametrize("end", ["fail", "release", "release_waiting"])
def test_a_stream_that_goes_back_is_acknowledged_without_delay(end: str) -> None:
    jobs = renewed(1)
    jobs.receive([dealt("a", version) for version in range(2)], 0)
    jobs.finish(jobs.start(0), 0)
    assert jobs.tell_at() > 0
    if end == "fail":
        jobs.fail(jobs.start(0), [], 0)
    elif end == "release":
        jobs.release(jobs.start(0))
    else:
        jobs.release_waiting()
    jobs.failures, jobs.unwanted = [], []  # the reporter may send these in a round that has begun before
    assert jobs.tell_at() <= 0


def test_a_handler_that_hangs_does_not_stop_its_worker() -> None:
    jobs = renewed(2)
    jobs.receive([dealt("a")], 0)
    hanging = jobs.start(0)
    assert jobs.mark_overdue(600) == 1
    jobs.receive([dealt("a", lease=1, is_suspect=True)], 600)
    jobs.receive([dealt("b")], 600)
    jobs.finish(jobs.start(600), 600)
    jobs.finish(hanging, 600)
    assert (jobs.start(600), jobs.unwanted) == (None, [b"a 0 1"])


def filled(server: Server, streams: list[str], **settings: Any) -> tuple[SierraDB, str]:
    """A client of a store whose group g has one job for each of `streams`, and the address of that store."""
    address = f"127.0.0.1:{server.port}"
    db = SierraDB(address)
    db.commit([New("{jobs}" + stream, "Placed") for stream in streams])
    db.create_group("g", start=START, **settings)
    return db, address


def handler_for(client: Any, handle: Callable[[Job], object]) -> Callable[[Job], object]:
    return handle if client is SierraDB else lambda job: asyncio.to_thread(handle, job)


@both
def test_a_stop_halfway_costs_no_try_and_keeps_the_order(client: Any, server: Server) -> None:
    draw = random.Random(1)
    streams = [draw.choice(["hot", f"cold-{draw.randrange(40)}"]) for _ in range(300)]
    db, address = filled(server, streams)
    worker, together = client(address), threading.Barrier(4, timeout=30)
    begun: list[Job] = []
    lock = threading.Lock()

    def handle(job: Job) -> None:
        with lock:
            begun.append(job)
            number = len(begun)
        if number <= 4:
            together.wait()
        if number == 150 and client is SierraDB:
            worker.close()
        elif number == 150:
            asyncio.run_coroutine_threadsafe(worker.db.close(), worker.loop).result()

    worker.work("g", handler_for(client, handle), concurrency=4)
    state = db.group_state("g")
    assert (state.pending, state.lag) == (0, 300 - len(begun))
    db.work("g", begun.append, concurrency=8, until_end=True)
    assert {job.tries for job in begun} == {1}
    for stream, length in Counter(streams).items():
        assert [job.version for job in begun if job.stream == "{jobs}" + stream] == list(range(length))


@both
def test_a_fatal_error_ends_the_worker_after_its_handlers(client: Any, server: Server) -> None:
    db, address = filled(server, ["a", "b"])
    together, ended = threading.Barrier(2, timeout=30), []

    def handle(job: Job) -> None:
        if together.wait() == 0:
            db.drop_group("g")
        else:
            wait_for(lambda: ended)
        ended.append(job)

    with pytest.raises(SierraError, match=r"^NOTFOUND"):
        client(address).work("g", handler_for(client, handle), concurrency=3)
    assert len(ended) == 2


@both
def test_a_failover_leaves_the_running_jobs_their_leases(client: Any, server: Server) -> None:
    db, address = filled(server, ["slow"], tries=1)
    worker = client(address)
    commands = (worker if client is SierraDB else worker.db)._commands
    done: list[str] = []

    def handle(job: Job) -> None:
        if job.stream.endswith("slow"):
            commands.node += 1  # as after an error of any call, while the node is well
            for stream in "first", "second":  # the read that is under way may get the first one
                db.append(stream, "Placed")
                wait_for(lambda stream=stream: stream in done)
            assert db.group_state("g").parked == 0
        done.append(job.stream)

    worker.work("g", handler_for(client, handle), concurrency=2, until_end=True)
    assert (done, db.group_state("g").parked) == (["first", "second", "{jobs}slow"], 0)


def test_an_interrupt_before_a_handler_costs_no_try(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    db, _ = filled(server, ["a"], tries=1)
    wanted = Schedule.wanted

    def interrupted(jobs: Schedule) -> int:
        if jobs.running and threading.current_thread() is threading.main_thread():
            raise KeyboardInterrupt
        return wanted(jobs)

    monkeypatch.setattr(Schedule, "wanted", interrupted)
    with pytest.raises(KeyboardInterrupt):
        db.work("g", print)
    wait_for(lambda: db.group_state("g").pending == 0)
    assert db.group_state("g").parked == 0


def test_a_cancellation_reaches_all_handlers_and_leaves_no_task(server: Server, caplog: Any) -> None:
    db, address = filled(server, list("abcde"), tries=1)

    async def work() -> None:
        together = asyncio.Barrier(4)

        async def handle(_: Job) -> None:
            await together.wait()
            await asyncio.Event().wait()

        async with sierradb.asyncio.SierraDB(address) as worker:
            task = asyncio.create_task(worker.work("g", handle, concurrency=3))
            await together.wait()
            task.cancel()
            with pytest.raises(asyncio.CancelledError):
                await task
            assert asyncio.all_tasks() == {asyncio.current_task()}

    asyncio.run(work())
    state = db.group_state("g")
    assert (state.lag, state.pending, state.parked, caplog.text) == (5, 0, 0, "")


@pytest.mark.parametrize("concurrency", [1, 3])
def test_a_canceled_future_fails_only_the_job_that_awaits_it(server: Server, concurrency: int) -> None:
    db, address = filled(server, list("abc"), tries=1)

    async def handle(job: Job) -> None:
        if job.stream == "{jobs}a":
            shared = asyncio.get_running_loop().create_future()
            shared.cancel()
            await shared

    async def work() -> None:
        async with sierradb.asyncio.SierraDB(address) as worker:
            await worker.work("g", handle, concurrency=concurrency, until_end=True)

    asyncio.run(work())
    (parked,) = db.parked("g")
    assert parked.stream == "{jobs}a" and "was canceled" in str(parked.reason)
    assert db.group_state("g").lag == 0


def test_a_worker_that_ends_during_a_renewal_logs_nothing(caplog: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sierradb._worker, "RENEW_EVERY", 0.01)
    renewals: list[bytes] = []
    texts = b"event_id partition_key transaction_id stream_id event_name metadata payload receipt".split()
    numbers = b"stream_version timestamp partition_id partition_sequence tries".split()
    event = b"".join([*(b"+%b\r\n+a\r\n" % key for key in texts), *(b"+%b\r\n:1\r\n" % key for key in numbers)])

    def answer(words: list[bytes]) -> bytes:
        if words[0] == b"EGREAD":
            return b"%1\r\n+events\r\n*1\r\n%13\r\n" + event
        if words[0] != b"EGEXTEND":
            return greeting(words)
        renewals.append(words[2])
        return b"%2\r\n+timeout_ms\r\n:3600000\r\n+receipts\r\n*1\r\n+a\r\n" if len(renewals) == 1 else b""

    async def handle(_: Job) -> None:
        await asyncio.to_thread(wait_for, lambda: len(renewals) > 1)
        await worker.db.close()

    worker = Awaited(Mock(answer).address)
    worker.work("g", handle)
    gc.collect()
    assert (asyncio.all_tasks(worker.loop), caplog.text) == (set(), "")


def test_a_job_that_arrives_after_a_handler_has_paused_the_group_goes_back() -> None:
    """The second read begins before the pause, and gets its reply after it."""
    texts = b"event_id partition_key transaction_id event_name metadata payload".split()
    numbers = b"stream_version timestamp partition_id partition_sequence tries".split()
    event = b"".join([*(b"+%b\r\n+a\r\n" % key for key in texts), *(b"+%b\r\n:1\r\n" % key for key in numbers)])
    unread, handled = [b"second", b"first"], []
    is_reading, has_released = threading.Event(), threading.Event()

    def answer(words: list[bytes]) -> bytes:
        if words[0] == b"EGREAD" and unread:
            name = unread.pop()
            if not unread:
                is_reading.set()
                assert has_released.wait(30)
            return b"%%1\r\n+events\r\n*1\r\n%%13\r\n%b+stream_id\r\n+%b\r\n+receipt\r\n+%b\r\n" % (event, name, name)
        if words[0] == b"EGREAD":
            return b"%1\r\n+events\r\n*0\r\n"
        if words[0] == b"EGEXTEND":
            return b"%2\r\n+timeout_ms\r\n:3600000\r\n+receipts\r\n*2\r\n+first\r\n+second\r\n"
        if words[0] == b"EGRELEASE":
            has_released.set()
            if b"second" in words:
                db.close()
        return greeting(words, b"0.12.0")

    def handle(job: Job) -> None:
        handled.append(job.stream)
        assert is_reading.wait(30)
        raise Later(timedelta(hours=1), group=True)

    db = SierraDB(Mock(answer).address)
    db.work("g", handle, concurrency=2)
    assert handled == ["first"]


CRASHES = """
import os, sys, threading, sierradb

def handle(job):
    if job.tries == 1:
        together.wait()
    if job.stream.endswith("poison"):
        os._exit(3)
    if job.tries == 1:
        threading.Event().wait()

together = threading.Barrier(4)
sierradb.SierraDB(sys.argv[1]).work("g", handle, concurrency=4, until_end=True)
"""


def test_a_job_that_kills_its_process_gets_no_other_job_parked(server: Server) -> None:
    db, address = filled(server, ["a", "poison", "b", "c"], tries=2)
    codes = [subprocess.run([sys.executable, "-c", CRASHES, address], timeout=60).returncode for _ in range(3)]
    assert codes == [3, 3, 0]
    assert [job.stream for job in db.parked("g")] == ["{jobs}poison"]


def test_the_handler_of_one_slot_runs_in_the_thread_of_the_caller(server: Server) -> None:
    db, _ = filled(server, ["a", "b"])
    threads = []
    db.work("g", lambda _: threads.append(threading.current_thread()), until_end=True)
    assert threads == [threading.current_thread()] * 2


@both
def test_wrong_limits_and_old_servers_are_refused(client: Any) -> None:
    node = Mock(greeting)
    db = client(node.address)
    for limits in [{"concurrency": n} for n in (0, 1001, 1.5, True, None)] + [{"count": 0}, {"count": "5"}]:
        with pytest.raises(ValueError, match="must be a whole number from 1"):
            db.work("g", print, **limits)
    assert node.connections == 0
    with pytest.raises(SierraError, match="upgrade the servers first"):
        db.work("g", print, concurrency=2)

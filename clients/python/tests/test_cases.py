"""The cases that all packages share, with and without asyncio. clients/cases/README.md explains them."""

import asyncio
import itertools
import json
import math
import re
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext
from datetime import UTC, datetime, timedelta
from pathlib import Path
from subprocess import CalledProcessError
from typing import Any

import pytest
import redis

import sierradb
from awaited import Awaited
from servers import Server, cluster, tool, wait_for
from sierradb import Aggregate, Cache, Event, Job, New, Query, QueryItem, TraceContext

CASES = Path(__file__).parents[2] / "cases"
STEPS = json.loads((CASES / "cases.json").read_text("utf-8"))
POSITIONS = json.loads((CASES / "positions.json").read_text("utf-8"))
ADDRESSES = json.loads((CASES / "addresses.json").read_text("utf-8"))


def raw(value: Any) -> bytes:
    if isinstance(value, str):
        return value.encode()
    return bytes.fromhex(value["hex"]) if "hex" in value else value["repeat"].encode() * value["times"]


def new(fields: dict[str, Any]) -> New:
    event = dict(fields)
    for key in "stream", "name":
        event[key] = raw(event[key]).decode()
    if "payload" in event:
        event["data"] = raw(event.pop("payload"))
    elif "data" in event:
        event["data"] = json.loads(event["data"])
    if "metadata" in event:
        event["metadata"] = raw(event["metadata"])
    for key in event.keys() & {"time", "due"}:
        event[key] /= 1000
    if str(event.get("expected")).isdecimal():
        event["expected"] = int(event["expected"])
    event["tags"] = [raw(tag).decode() for tag in event.get("tags", [])]
    event["partition_key"] = event.pop("key", None)
    return New(**event)


def query_of(fields: dict[str, Any]) -> Query:
    return Query(**{**fields, "items": [QueryItem(**item) for item in fields.get("items", [])]})


def check(event: Event, want: dict[str, Any]) -> None:
    for key, value in want.items():
        if key in ("stream", "name"):
            assert getattr(event, key) == raw(value).decode()
        elif key == "payload":
            assert event.payload == raw(value)
        elif key == "metadata":
            assert event.raw_metadata == raw(value)
        elif key == "data":
            assert event.data == json.loads(value)
        elif key == "tags":
            assert event.tags == tuple(raw(tag).decode() for tag in value)
        elif key == "committed":
            assert abs(event.commit_time - time.time()) < 3600
        elif key in ("time", "due") and value is not None:
            assert round(getattr(event, key) * 1000) == value
        else:
            assert getattr(event, key) == value


def versions_of(result: sierradb.Appended | sierradb.Handled | None, repeated: bool) -> list[int]:
    assert getattr(result, "repeated", False) == repeated
    appended = result.appended if isinstance(result, sierradb.Handled) else result
    return appended.versions if appended else []


def reason_of(job: Job) -> str:
    return "TYPE at PLACE" if re.fullmatch(r"\S+ at \S+", job.reason) and "secret" not in job.reason else job.reason


class FakeTracing:
    def __init__(self) -> None:
        self.context: TraceContext | None = None
        self.parent: str | None = None
        self.spans: list[str] = []

    def current(self) -> TraceContext | None:
        return self.context

    def wrap(self, group: str, job: Job, parent: TraceContext | None) -> AbstractContextManager[None]:
        self.parent = parent.traceparent if parent else ""
        return nullcontext()

    @contextmanager
    def wrap_call(self, call: sierradb.TracedCall) -> Iterator[None]:
        outcome = " failed"
        try:
            yield
            outcome = ""
        finally:
            self.spans.append(f"{call.operation} {call.target}{outcome}")


class Run:
    def __init__(self, client: Any, nodes: list[Server], log: pytest.LogCaptureFixture, **options: bool) -> None:
        self.client, self.nodes, self.server = client, nodes, nodes[0]
        self.url = "redis://" + ",".join(f"127.0.0.1:{node.port}" for node in nodes)
        self.tracing = FakeTracing()
        self.options = {**options, "tracing": self.tracing}
        self.log = log
        self.db = client(self.url, **self.options)
        self.job: Job | None = None  # whose handler runs
        self.view: Any = None  # during a step `once`
        self.kept = {"start": None, "latest": sierradb.LATEST}
        self.times: dict[str, float] = {}  # that `commit_time` has saved
        self.lost: list[str] = []
        self.caches: dict[str, Cache[int]] = {}
        self.folded: list[int] = []

    def append(self, event: dict[str, Any]) -> Any:
        e = new(event)
        options = {"expected": e.expected, "metadata": e.metadata, "id": e.id, "time": e.time, "tags": e.tags}
        return self.db.append(e.stream, e.name, e.data, due=e.due, partition_key=e.partition_key, **options)

    def append_all(self, events: list[dict[str, Any]]) -> Any:
        return self.db.append_all([new(e) for e in events])

    def once(
        self,
        then: list[Any],
        request: str = "",
        step: str = "",
        trace: dict[str, str] | None = None,
        content: str | None = None,
    ) -> str:
        view = self.db.once(request or self.job, step)
        if content is not None:
            view = view.with_content(content)
        self.view, self.tracing.context = view, trace and TraceContext(**trace)
        self.steps(then)
        self.view, self.tracing.context = None, None
        return view.id

    def writer(self, step: str | None) -> Any:
        return (self.view or self.db) if step is None else self.view.step(step)

    def commit(self, events: list[Any], keep: str = "", step: str | None = None, repeated: bool = False) -> Any:
        result = self.writer(step).commit([new(e) for e in events])
        if keep:
            self.kept[keep] = result.position
        return versions_of(result, repeated)

    def aggregate(
        self, every: int | None = None, at: int | None = None, at_time: int | str | None = None, **options: Any
    ) -> Aggregate[int]:
        count = Aggregate(0, lambda n, _: n + 1, snapshot_every=every, **options)
        if at_time is not None:
            moment = self.times[at_time] if isinstance(at_time, str) else at_time / 1000
            return count.at(datetime.fromtimestamp(moment, UTC))
        return count if at is None else count.at(at)

    def commit_time(self, stream: str, keep: str) -> None:
        (last,) = self.db.read(stream, backwards=True, limit=1)
        self.times[keep] = last.commit_time
        wait_for(lambda: time.time() > last.commit_time + 0.002)

    def load(self, stream: str, aggregate: dict[str, Any], key: str | None = None) -> Any:
        return self.db.load(stream, self.aggregate(**aggregate), partition_key=key)._asdict()

    def reached(self, reader: str, wanted: str) -> bool:
        return sierradb.reached(self.kept[reader], self.kept[wanted])

    def find(self, key: str, query: dict[str, Any], next: int = 0, last: int | None = None, **options: int) -> Any:
        found = self.db.find(key, query_of(query), *options.values(), last=last)
        assert found.next_sequence == next
        return found.events

    def append_unless(
        self, key: str, query: dict[str, Any], events: list[dict[str, Any]], strict: bool | None = None, **options: int
    ) -> Any:
        return self.db.append_unless(
            key, query_of(query), [new(e) for e in events], *options.values(), strict=strict
        ).versions

    def decision(
        self,
        decide: Callable[[Any, Any], Any],
        events: list[Any],
        rivals: Sequence[Any] = (),
        count: float = math.inf,
        deletes: str = "",
        refuses: bool = False,
        step: str | None = None,
        repeated: bool = False,
    ) -> dict[str, Any]:
        """Calls `decide` with the client or the view, and with the function of the step."""
        seen: list[int] = []

        def decider(matching: Any) -> list[New]:
            if deletes and not seen:
                with sierradb.SierraDB(self.url) as admin:
                    admin.trim(deletes, keep=0)
            if len(seen) < len(rivals):
                with sierradb.SierraDB(self.url) as rival:
                    rival.append_all([new(rivals[len(seen)])])
            seen.append(matching if isinstance(matching, int) else len(matching))
            if refuses and seen[-1] >= count:
                raise sierradb.SierraError("REFUSED by the decider")
            return [new(e) for e in events] if seen[-1] < count else []

        async def decide_later(matching: Any) -> list[New]:
            return decider(matching)

        result = decide(self.writer(step), decide_later if self.client is Awaited else decider)
        return {"seen": seen, "versions": versions_of(result, repeated)}

    def decide(
        self,
        key: str,
        query: dict[str, Any],
        stream: str = "",
        strict: bool | None = None,
        last: int | None = None,
        cache: str = "",
        allow_deleted: bool = False,
        **rest: Any,
    ) -> Any:
        self.folded = []
        options = {"strict": strict, "last": last, "cache": self.cache(cache) if cache else None}
        options["allow_deleted"] = allow_deleted
        result = self.decision(lambda db, f: db.decide(key, query_of(query), f, **options), deletes=stream, **rest)
        return {**result, "folded": self.folded} if cache else result

    def cache(self, name: str) -> Cache[int]:
        def evolve(count: int, e: Event) -> int:
            self.folded.append(e.sequence)
            return count + 1

        return self.caches.setdefault(name, Cache(0, evolve))

    def snapshot(self, cache: str, snapshot: dict[str, Any] | None = None) -> Any:
        if snapshot:
            self.cache(cache).restore(**snapshot)
        state, checkpoint = self.cache(cache).snapshot()
        return {"state": state, "checkpoint": checkpoint}

    def fill(self, stream: str, thousands: int) -> None:
        for _ in range(thousands):
            self.db.append_all([New(stream, "Filled")] * 1000)

    def read(self, stream: Any, backwards: bool = False, key: str | None = None, **options: Any) -> list[Event]:
        start = int(options.pop("from")) if "from" in options else None
        return list(self.db.read(raw(stream).decode(), start, backwards=backwards, partition_key=key, **options))

    def decide_stream(
        self,
        stream: str,
        key: Any = None,
        strict: bool | None = None,
        aggregate: Any = None,
        allow_deleted: bool = False,
        **rest: Any,
    ) -> Any:
        aggregate = None if aggregate is None else self.aggregate(**aggregate)
        options = {"partition_key": key, "strict": strict, "aggregate": aggregate, "allow_deleted": allow_deleted}
        return self.decision(lambda db, f: db.decide_stream(stream, f, **options), **rest)

    def get(self, id: str) -> Any:
        return self.db.get(id)

    def version(self, stream: str, key: str | None = None) -> Any:
        return self.db.version(stream, partition_key=key)

    def sequence(self, partition: int) -> Any:
        return self.db.sequence(partition)

    def end(self, keep: str) -> None:
        self.kept[keep] = self.db.end()

    def execute(self, words: list[str]) -> None:
        assert self.db.execute(*words)

    def groups(self) -> list[str]:
        return [
            f"{g.name}/{g.prefix}/{'+'.join(g.events or [])}/{round(1000 * g.timeout)}/{g.tries}"
            + (f"/{g.after // timedelta(milliseconds=1)}" if isinstance(g.after, timedelta) else "")
            + ("/due" if g.after == sierradb.DUE else "")
            for g in self.db.groups()
        ]

    def streams(self, prefix: str = "") -> Any:
        return [{"id": s.id, "version": s.version} for s in self.db.streams(prefix)]

    def read_partition(
        self, partition: int, prefix: str = "", names: list[str] | None = None, stop: int | None = None, **options: int
    ) -> list[Event]:
        return list(
            self.db.read_partition(partition, options.pop("from", 0), stop, **options, prefix=prefix, events=names)
        )

    def first_version(self, stream: str, key: str | None = None) -> Any:
        return self.db.first_version(stream, partition_key=key)

    def trim(self, stream: str, key: str | None = None, count: int | None = None, keep: str = "", **rest: Any) -> Any:
        trimmed = self.db.trim(stream, keep=count, before=rest.pop("from", None), partition_key=key, **rest)
        self.kept[keep] = trimmed.position
        return trimmed.count

    def erase(self, id: str, keep: str = "") -> Any:
        erased = self.db.erase(id)
        self.kept[keep] = erased.position
        return erased.version

    def forget(self, stream: Any) -> bool:
        return bool(self.db.forget(raw(stream).decode()))

    def begin_forget(self, stream: str, keep: str) -> None:
        self.kept[keep] = self.db.begin_forget(stream)

    def await_forgotten(self, after: str) -> None:
        wait_for(lambda: self.db.is_forgotten(self.kept[after]))

    def erase_snapshots(self, stream: Any, key: str | None = None, keep: str = "") -> Any:
        trimmed = self.db.erase_snapshots(raw(stream).decode(), partition_key=key)
        self.kept[keep] = trimmed.position
        return trimmed.count

    def deleted(self, after: str) -> Any:
        return self.db.deleted(self.kept[after]).done

    def purge_erased(self, after: str) -> Any:
        deletion = self.db.deleted(self.kept[after], erased=True)
        assert not deletion
        return [deletion.erased_done, bool(deletion.erased_reason), deletion.backup_versions]

    def verify_erased(self, after: str) -> bool:
        try:
            tool("verify", "--dir", self.server.dir, "--erased", self.kept[after])
        except CalledProcessError:
            return False
        return True

    def await_deleted(self, after: str) -> None:
        assert self.db.await_deleted(self.kept[after]).done

    def spans(self) -> list[str]:
        return self.tracing.spans

    def warnings(self) -> int:
        headlines = "probably a mistake", "loads get slower"
        return sum(record.message.startswith(headlines) for record in self.log.records)

    def retain(self, max_age: int | None = None, **policy: Any) -> None:
        if max_age is not None:
            policy["max_age"] = timedelta(milliseconds=max_age)
        self.db.keep(**policy)

    def dry_run(self, max_age: int | None = None, **policy: Any) -> list[int]:
        effect = self.db.dry_run(max_age=max_age and timedelta(milliseconds=max_age), **policy)
        return [effect.streams, effect.events]

    def policies(self) -> list[str]:
        def line(p: sierradb.Policy) -> str:
            streams = f"prefix:{p.prefix}" if p.stream is None else f"stream:{p.stream}"
            age = p.max_age // timedelta(milliseconds=1) if p.max_age else 0
            return f"{streams}/{age}/{p.max_length or 0}/{','.join(p.overruled_by)}"

        return [line(p) for p in self.db.policies()]

    def cluster(self) -> dict[str, int]:
        c = self.db.cluster()
        replicas = sum(len(bucket.replicas) for bucket in c.buckets)
        return {"buckets": len(c.buckets), "factor": c.factor, "nodes": len(c.nodes), "replicas": replicas}

    def kill_node(self) -> None:
        self.nodes[self.db.cluster().node].kill()

    def backup(self) -> None:
        tool("backup", "--dir", self.server.dir, self.server.dir.with_name("backup"))

    def restore(self) -> None:
        self.server.kill()
        self.server.dir = self.server.dir.with_name(self.server.dir.name + "-restored")
        tool("restore", self.server.dir.with_name("backup"), self.server.dir)
        self.server.start()

    def note_lost(self, sequences: dict[int, int]) -> None:
        self.lost += [f"{partition}/{first}" for partition, first in sorted(sequences.items()) if first > 0]

    def selection(
        self,
        after: str = "start",
        since: int | None = None,
        stream: Any = None,
        streams: list[str] | None = None,
        key: str | None = None,
        partition: int | None = None,
        prefix: str = "",
        names: list[str] | None = None,
        query: dict[str, Any] | None = None,
        on_lost: list[str] | None = None,
    ) -> dict[str, Any]:
        return {
            "on_lost": None if on_lost is None else self.note_lost,
            "position": self.kept[after] if since is None else sierradb.since(since / 1000),
            "stream": None if stream is None else raw(stream).decode(),
            "streams": streams,
            "partition_key": key,
            "partition": partition,
            "prefix": prefix,
            "events": names,
            "query": None if query is None else query_of(query),
        }

    def follow(self, keep: str = "", limit: int | None = None, meanwhile: Sequence[Any] = (), **what: Any) -> Any:
        def store(position: str) -> None:
            self.kept[keep] = position

        events = []
        with closing(self.db.follow(**self.selection(**what), until_end=limit is None, on_passed=store)) as loop:
            for e in itertools.islice(loop, limit):
                events.append(e)
                store(e.position)
                if len(events) == 1:
                    self.steps(meanwhile)
        return events

    def pages(
        self, keep: str = "", limit: int | None = None, meanwhile: Sequence[Any] = (), count: int = 0, **what: Any
    ) -> Any:
        events: list[Event] = []
        with closing(self.db.pages(**self.selection(**what), until_end=limit is None)) as loop:
            for page in loop:
                if page.events and not events:
                    self.steps(meanwhile)
                events += page.events
                self.kept[keep] = page.position
                if limit and len(events) >= limit:
                    break
        if not count:
            return events
        assert len(events) == len({e.id for e in events}) == count
        return None

    def create_group(
        self,
        query: Any = None,
        after: str = "start",
        tries: int = 1,
        group: str = "g",
        after_ms: int = 0,
        after_due: bool = False,
        force: bool = False,
        on_park: Any = None,
    ) -> None:
        wanted = None if query is None else query_of(query)
        delay = {"after": timedelta(milliseconds=after_ms), "force": force} if after_ms else {}
        if after_due:
            delay["after"] = sierradb.DUE
        start = None if after == "nowhere" else self.kept[after] or sierradb.START
        self.db.create_group(group, query=wanted, start=start, tries=tries, timeout=3600, on_park=on_park, **delay)

    def await_due(self) -> int:
        wait_for(lambda: self.db.group_state("g").due is not None)
        return round(self.db.group_state("g").due / 3600)

    def group_query(self) -> list[str]:
        query = self.db.groups()[0].query
        return ["+".join(query.prefixes), *(f"{'+'.join(item.names)}/{'+'.join(item.tags)}" for item in query.items)]

    def update_filter(self, query: dict[str, Any], strict: bool | None = None) -> None:
        self.db.update_group("g", query=query_of(query), strict=strict)

    def refilter(self, after: str, keep: str) -> None:
        self.kept[keep] = sierradb.refilter(self.kept[after])

    def consumers(self) -> list[str]:
        return [f"{c.name}/{c.pending}/{round(c.idle / 3600)}" for c in self.db.group_consumers("g")]

    def pending(self) -> list[str]:
        return [
            f"{e.version}/{e.state}/{e.consumer}/{round(e.due_in / 3600)}/{e.tries}/{e.cause}/" + reason_of(e)
            for e in self.db.pending("g")
        ]

    def retry(self, versions: Sequence[int] | None = None, receipts: Sequence[str] | None = None) -> Any:
        if versions is not None:
            receipts = [e.receipt for e in self.db.pending("g") if e.version in versions]
        return self.db.retry_all("g") if receipts is None else self.db.retry_events("g", *receipts)

    def update_group(self, tries: int | None = None, on_park: Any = None, after_ms: int | None = None) -> None:
        after = None if after_ms is None else timedelta(milliseconds=after_ms)
        self.db.update_group("g", tries=tries, on_park=on_park, after=after)

    def move_group(self, after: str = "start", since: int | None = None, **options: Any) -> Any:
        preview = self.db.move_group("g", self.selection(after, since)["position"] or sierradb.START, **options)
        return preview and [preview.repeated, preview.skipped, preview.parked, preview.more]

    def job_state(self, id: str) -> str:
        s = self.db.job_state("g", id)
        return f"{s.state}/{s.why or ''}/{s.tries}/{s.cause}/{s.run or ''}"

    def pause_group(self, until: int | None = None, for_ms: int | None = None) -> None:
        self.db.pause_group("g", until=timedelta(milliseconds=for_ms) if for_ms else until and until / 1000)

    def resume_group(self) -> None:
        self.db.resume_group("g")

    def group_control(self, until: int | None = None) -> str:
        state, (g,) = self.db.group_state("g"), self.db.groups()
        assert (g.on_park, g.paused, g.paused_until) == (state.on_park, state.paused, state.paused_until)
        assert until is None or state.paused_until == until / 1000
        pause = "timed" if state.paused_until else "paused"
        return f"{state.on_park}/{state.held}/{pause if state.paused else 'running'}"

    def drop_group(self) -> None:
        self.db.drop_group("g")

    def group_position(self, keep: str) -> None:
        self.kept[keep] = self.db.group_position("g")

    def work(
        self,
        count: int = 0,
        failing: bool = False,
        group: str = "g",
        until_end: bool = False,
        ids_of: str | None = None,
        later: int | None = None,
        pauses: bool = False,
        run: str = "",
        job_key: str = "",
        meanwhile: Sequence[Any] = (),
        parent: str | None = None,
        delay: int = 1000,
    ) -> list[int]:
        worker, versions, failures = self.client(self.url, **self.options), [], []

        def begin(job: Job) -> bool:
            """Says whether the worker has had enough."""
            self.job = job
            versions.append(job.version)
            try:
                self.steps(meanwhile if len(versions) == 1 else ())
            except Exception as e:  # the worker would take it for a failed try
                failures.append(e)
            return len(versions) == count and not until_end

        def end(job: Job) -> None:
            if failing:
                raise ValueError("secret")
            if later is not None and len(versions) <= count:
                raise sierradb.Later(time.time() + later / 1000, group=pauses)

        def handle(job: Job) -> None:
            if begin(job):
                worker.close()
            end(job)

        async def handle_later(job: Job) -> None:
            if await asyncio.to_thread(begin, job):  # the steps run another event loop
                await worker.db.close()
            end(job)

        handler = handle_later if self.client is Awaited else handle
        worker.work(group, handler, delay=delay / 1000, until_end=until_end, ids_of=ids_of)
        worker.close()
        if failures:
            raise failures[0]
        assert not job_key or (self.job.run or "", self.job.idempotency_key) == (run, job_key)
        assert parent in (None, self.tracing.parent)
        return versions

    def fail(self, **options: Any) -> list[int]:
        return self.work(failing=True, **options)

    def parked(self) -> list[str]:
        jobs = self.db.parked("g")
        return [f"{j.version}/{j.tries}/{j.cause}/{reason_of(j)}" for j in jobs]

    def receipts(self, versions: Sequence[int] = (), receipts: Sequence[str] = ()) -> list[str]:
        return [*receipts, *(job.receipt for job in self.db.parked("g") if job.version in versions)]

    def replay(self, **which: Any) -> Any:
        return self.db.replay_events("g", *self.receipts(**which)) if which else self.db.replay_all("g")

    def discard(self, **which: Any) -> Any:
        return self.db.discard_events("g", *self.receipts(**which)) if which else self.db.discard_all("g")

    def group_state(self) -> dict[str, int]:
        state = self.db.group_state("g")
        return {"lag": state.lag, "missed": state.missed, "parked": state.parked}

    def close(self) -> None:
        self.db.close()

    def steps(self, steps: Sequence[dict[str, Any]]) -> None:
        for step in steps:
            (self.lossy_step if step.get("lost") else self.step)(**{k: v for k, v in step.items() if k != "lost"})
            if "on_lost" in step:
                assert self.lost == step["on_lost"]
                self.lost = []

    def lossy_step(self, **step: Any) -> None:
        direct, self.db = self.db, self.client(self.server.url, **self.options)
        logged = len(self.log.records)
        self.server.appends = 2  # the wire loses the reply to every third
        self.step(**step)
        assert self.server.appends >= 3
        self.db.close()
        self.db = direct
        del self.log.records[logged:]

    def step(
        self, do: str, gives: Any = None, fails: str = "", current: Any = None, sequence: Any = None, **arguments: Any
    ) -> None:
        if fails == "CONNECTION":
            with pytest.raises(redis.ConnectionError):
                getattr(self, do)(**arguments)
            return
        if fails:
            with pytest.raises(sierradb.SierraError) as error:
                getattr(self, do)(**arguments)
            assert error.value.code == fails
            assert getattr(error.value, "current", None) == current
            assert getattr(error.value, "sequence", None) == sequence
            return
        transactions = arguments.pop("transactions", None)
        got = getattr(self, do)(**arguments)
        assert transactions is None or len({e.transaction for e in got}) == transactions
        if isinstance(got, Event):
            got, gives = [got], [gives]
        if isinstance(got, list) and got and isinstance(got[0], Event):
            assert len(got) == len(gives)
            for event, want in zip(got, gives, strict=True):
                check(event, want)
        elif do != "once" or gives is not None:
            assert got == gives


@pytest.mark.parametrize("client", [sierradb.SierraDB, Awaited])
@pytest.mark.parametrize("case", STEPS, ids=lambda case: case["name"])
def test_case(tmp_path: Path, case: dict[str, Any], client: Any, caplog: pytest.LogCaptureFixture) -> None:
    assert set(case) <= {"name", "buckets", "nodes", "archive", "rights", "correlation_tag", "steps"}
    settings = ["--set", f"bucket.count={case.get('buckets', 1)}"]
    if case.get("archive"):
        (tmp_path / "archive").mkdir()
        settings += ["--set", f"backup.to={tmp_path / 'archive'}"]
    if "rights" in case:
        (tmp_path / "users").write_text(f"default {case['rights']}\n")
        settings += ["--users", str(tmp_path / "users")]
    with cluster(tmp_path, case.get("nodes", 1), *settings) as nodes:
        run = Run(client, nodes, caplog, correlation_tag=case.get("correlation_tag", False))
        run.steps(case["steps"])
        run.close()


@pytest.mark.parametrize("case", POSITIONS, ids=lambda case: case["name"])
def test_position(case: dict[str, Any]) -> None:
    if "gives" in case:
        assert sierradb.reached(case["reader"], case["wanted"]) == case["gives"]
        return
    with pytest.raises(sierradb.SierraError, match=f"^{case['fails']} "):
        sierradb.reached(case["reader"], case["wanted"])


@pytest.mark.parametrize("case", ADDRESSES, ids=lambda case: case["input"])
def test_address(case: dict[str, Any], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sierradb._core, "ignored_options", lambda _: [])  # test_trouble.py has their refusal
    if "addresses" not in case:
        with pytest.raises(ValueError) as wrong:
            sierradb.SierraDB(case["input"])
        assert case["error"] in str(wrong.value)
        assert "secret" not in str(wrong.value)
        return
    assert bool(sierradb.SierraDB(case["input"])._commands.hosts) == case.get("spread", False)
    kept = [node.connection_pool.connection_kwargs for node in sierradb.SierraDB(case["input"])._shared.nodes]
    logins = {(k.get("username"), k.get("password"), k.get("ssl_check_hostname")) for k in kept}
    assert logins == {(case.get("user"), case.get("password"), case.get("tls"))}
    hosts = [f"[{k['host']}]" if ":" in k["host"] else k["host"] for k in kept]
    assert [f"{host}:{k['port']}" for host, k in zip(hosts, kept, strict=True)] == case["addresses"]


def test_an_option_may_give_the_password_for_a_name() -> None:
    for db in sierradb.SierraDB("redis://app@db1", password="pw"), sierradb.SierraDB("redis://app@db1?password=pw"):
        login = db._shared.nodes[0].connection_pool.connection_kwargs
        assert (login["username"], login["password"]) == ("app", "pw")

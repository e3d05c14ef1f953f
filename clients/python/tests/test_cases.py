"""The cases that all packages share, with and without asyncio. clients/cases/README.md explains them."""

import itertools
import json
import math
from collections.abc import Sequence
from contextlib import closing
from datetime import timedelta
from pathlib import Path
from subprocess import CalledProcessError
from typing import Any

import pytest
import redis

import sierradb
from awaited import Awaited
from servers import Server, cluster, tool, wait_for
from sierradb import Cache, Event, New, Query, QueryItem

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
    if "time" in event:
        event["time"] /= 1000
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
        elif key == "time":
            assert round(event.time * 1000) == value
        else:
            assert getattr(event, key) == value


class Run:
    def __init__(self, client: Any, nodes: list[Server], strict: bool, log: pytest.LogCaptureFixture) -> None:
        self.client, self.nodes, self.server = client, nodes, nodes[0]
        self.url = "redis://" + ",".join(f"127.0.0.1:{node.port}" for node in nodes)
        self.strict = strict
        self.log = log
        self.db = client(self.url, strict=strict)
        self.kept = {"start": None, "latest": sierradb.LATEST}
        self.lost: list[str] = []
        self.caches: dict[str, Cache[int]] = {}
        self.folded: list[int] = []

    def append(self, event: dict[str, Any]) -> Any:
        e = new(event)
        options = {"expected": e.expected, "metadata": e.metadata, "id": e.id, "time": e.time, "tags": e.tags}
        return self.db.append(e.stream, e.name, e.data, partition_key=e.partition_key, **options)

    def append_all(self, events: list[dict[str, Any]]) -> Any:
        return self.db.append_all([new(e) for e in events])

    def commit(self, events: list[dict[str, Any]], keep: str) -> Any:
        appended = self.db.commit([new(e) for e in events])
        self.kept[keep] = appended.position
        return appended.versions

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

    def decide(
        self,
        key: str,
        query: dict[str, Any],
        events: list[Any],
        rivals: Sequence[Any] = (),
        count: float = math.inf,
        stream: str = "",
        strict: bool | None = None,
        last: int | None = None,
        cache: str = "",
    ) -> Any:
        seen: list[int] = []
        self.folded = []

        def decider(matching: Any) -> list[New]:
            if stream and not seen:
                with sierradb.SierraDB(self.url) as admin:
                    admin.trim(stream, keep=0)
            if len(seen) < len(rivals):
                with sierradb.SierraDB(self.url) as rival:
                    rival.append_all([new(rivals[len(seen)])])
            seen.append(matching if cache else len(matching))
            return [new(e) for e in events] if seen[-1] < count else []

        async def decide_later(matching: Any) -> list[New]:
            return decider(matching)

        options = {"strict": strict, "last": last, "cache": self.cache(cache) if cache else None}
        appended = self.db.decide(key, query_of(query), decide_later if self.client is Awaited else decider, **options)
        result = {"seen": seen, "versions": appended.versions if appended else []}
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
        self, stream: str, events: list[Any], rivals: Sequence[Any] = (), count: float = math.inf, key: Any = None
    ) -> Any:
        seen: list[int] = []

        def decider(history: list[Event]) -> list[New]:
            if len(seen) < len(rivals):
                with sierradb.SierraDB(self.url) as rival:
                    rival.append_all([new(rivals[len(seen)])])
            seen.append(len(history))
            return [new(e) for e in events] if len(history) < count else []

        async def decide_later(history: list[Event]) -> list[New]:
            return decider(history)

        appended = self.db.decide_stream(stream, decide_later if self.client is Awaited else decider, partition_key=key)
        return {"seen": seen, "versions": appended.versions if appended else []}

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
        groups = self.db.groups()
        return [f"{g.name}/{g.prefix}/{'+'.join(g.events or [])}/{round(1000 * g.timeout)}/{g.tries}" for g in groups]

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
        wait_for(lambda: self.db.deleted(self.kept[after], now=True))

    def warnings(self) -> int:
        return sum("a strict client would refuse" in record.message for record in self.log.records)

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

    def rules(self) -> list[str]:
        return [f"{r.prefix}/{round(1000 * (r.max_age or 0))}/{r.max_length or 0}" for r in self.db.rules()]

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

    def upgrade(self) -> None:
        with redis.Redis.from_url(self.url) as node:
            self.db.version("s")  # waits until the server is there
            node.execute_command("ECLUSTER", "UPGRADE")

    def create_group(self, query: dict[str, Any] | None = None, after: str = "start", tries: int = 1) -> None:
        wanted = None if query is None else query_of(query)
        self.db.create_group("g", query=wanted, start=self.kept[after], tries=tries, timeout=3600)

    def group_query(self) -> list[str]:
        query = self.db.groups()[0].query
        return ["+".join(query.prefixes), *(f"{'+'.join(item.names)}/{'+'.join(item.tags)}" for item in query.items)]

    def update_filter(self, query: dict[str, Any]) -> None:
        self.db.update_group("g", query=query_of(query))

    def refilter(self, after: str, keep: str) -> None:
        self.kept[keep] = sierradb.refilter(self.kept[after])

    def consumers(self) -> list[str]:
        return [f"{c.name}/{c.pending}/{round(c.idle / 3600)}" for c in self.db.group_consumers("g")]

    def pending(self) -> list[str]:
        return [
            f"{e.version}/{e.state}/{e.consumer}/{round(e.due / 3600)}/{e.tries}/{e.cause}/"
            + e.reason.removeprefix("ValueError: ")
            for e in self.db.pending("g")
        ]

    def retry(self, versions: Sequence[int] | None = None, receipts: Sequence[str] | None = None) -> Any:
        if versions is not None:
            receipts = [e.receipt for e in self.db.pending("g") if e.version in versions]
        return self.db.retry_all("g") if receipts is None else self.db.retry_events("g", *receipts)

    def update_group(self, tries: int) -> None:
        self.db.update_group("g", tries=tries)

    def drop_group(self) -> None:
        self.db.drop_group("g")

    def group_position(self, keep: str) -> None:
        self.kept[keep] = self.db.group_position("g")

    def work(self, count: int, failing: bool = False, **options: float) -> list[int]:
        worker, versions = self.client(self.url), []

        def handle(job: sierradb.Job) -> None:
            versions.append(job.version)
            if len(versions) == count:
                worker.close()
            if failing:
                raise ValueError(job.name)

        async def handle_later(job: sierradb.Job) -> None:
            versions.append(job.version)
            if len(versions) == count:
                await worker.db.close()
            if failing:
                raise ValueError(job.name)

        worker.work("g", handle_later if self.client is Awaited else handle, **options)
        return versions

    def fail(self, count: int, delay: int = 1000) -> list[int]:
        return self.work(count, failing=True, delay=delay / 1000)

    def parked(self) -> list[str]:
        jobs = self.db.parked("g")
        return [f"{j.version}/{j.tries}/{j.cause}/{j.reason.removeprefix('ValueError: ')}" for j in jobs]

    def receipts(self, versions: Sequence[int] = (), receipts: Sequence[str] = ()) -> list[str]:
        return [*receipts, *(job.receipt for job in self.db.parked("g") if job.version in versions)]

    def replay(self, **which: Any) -> Any:
        return self.db.replay_events("g", *self.receipts(**which)) if which else self.db.replay("g")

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
        direct, self.db = self.db, self.client(self.server.url, strict=self.strict)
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
        else:
            assert got == gives


@pytest.mark.parametrize("client", [sierradb.SierraDB, Awaited])
@pytest.mark.parametrize("case", STEPS, ids=lambda case: case["name"])
def test_case(tmp_path: Path, case: dict[str, Any], client: Any, caplog: pytest.LogCaptureFixture) -> None:
    assert set(case) <= {"name", "buckets", "nodes", "strict", "archive", "steps"}
    settings = ["--set", f"bucket.count={case.get('buckets', 1)}"]
    if case.get("archive"):
        (tmp_path / "archive").mkdir()
        settings += ["--set", f"backup.to={tmp_path / 'archive'}"]
    with cluster(tmp_path, case.get("nodes", 1), *settings) as nodes:
        run = Run(client, nodes, case.get("strict", False), caplog)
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
def test_address(case: dict[str, Any]) -> None:
    if "addresses" not in case:
        with pytest.raises(ValueError) as wrong:
            sierradb.SierraDB(case["input"])
        assert case["error"] in str(wrong.value)
        assert "secret" not in str(wrong.value)
        return
    kept = [node.connection_pool.connection_kwargs for node in sierradb.SierraDB(case["input"])._nodes]
    logins = {(k.get("username"), k.get("password"), k.get("ssl_check_hostname")) for k in kept}
    assert logins == {(case.get("user"), case.get("password"), case.get("tls"))}
    hosts = [f"[{k['host']}]" if ":" in k["host"] else k["host"] for k in kept]
    assert [f"{host}:{k['port']}" for host, k in zip(hosts, kept, strict=True)] == case["addresses"]

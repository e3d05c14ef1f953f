"""The cases for workers that all clients share: clients/cases/README.md explains them."""

import asyncio
import json
import math
import re
import threading
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import redis

import sierradb
import sierradb.asyncio
from servers import wait_for

CASES = json.loads((Path(__file__).parents[2] / "cases" / "workers.json").read_text("utf-8"))
LISTS = "handled", "acked", "released", "postponed", "parked", "told", "reasons"
FIELDS = {
    *LISTS, "name", "streams", "tries", "delay", "max_lease", "fails", "later", "parks", "panics", "returns", "error",
    "times", "slow", "slow_ack", "loses", "silent", "release_fails", "delayed", "returns_events", "log_error_texts",
    "pauses", "pause_fails", "paused", "concurrency", "together", "group_tries",
}  # fmt: skip


class Node:
    """Stands in for the connections of a worker."""

    def __init__(self, case):
        self.case, self.got = case, {name: [] for name in LISTS} | {"delayed": None, "paused": None}
        self.error = case.get("error", "secret")
        self.tries = case.get("group_tries", 1000)
        self.reasons = []
        self.dealt = self.slow = False
        self.heard, self.extended = threading.Event(), threading.Event()
        self.slow_ack = case.get("slow_ack")
        self.release_fails = case.get("release_fails")
        self.expected = {name: case.get(name, [] if name in LISTS else None) for name in self.got}
        self.lock = threading.Lock()
        self.running: set[str] = set()  # streams
        self.mistakes: list[int] = []  # jobs that have begun out of turn

    def answer(self, name, _group, *words):
        if name == "EGREAD":
            assert self.tries > 1 or words[2] <= self.case.get("concurrency", 1)
            return self.deal()
        if name == "EGACK" and self.slow_ack:
            self.slow_ack = False
            self.extended.clear()
            self.extended.wait()
        if name == "EGROUP":
            return self.pause(*words)
        if name == "EGFAIL":
            return self.fail(*words)
        if name == "EGRELEASE" and words[0] == "DELAY":
            return self.postpone(*words[1:])
        if name == "EGRELEASE" and self.release_fails:
            self.release_fails = False
            raise redis.ResponseError("try again")
        if name != "EGEXTEND":
            which = "acked" if name == "EGACK" else "released"
            self.got[which] = sorted({*self.got[which], *map(int, words)})
        else:
            self.extended.set()
        if self.slow and name == "EGEXTEND" and self.case.get("silent"):
            self.heard.wait()
        elif self.slow and name == ("EGRELEASE" if "released" in self.case else "EGEXTEND"):
            self.heard.set()
        lost = [b"%d" % i for i in self.case.get("loses", []) if self.slow]
        held = [receipt for receipt in words if receipt not in lost]
        return {b"timeout_ms": 30 if self.case.get("silent") else 3_600_000, b"receipts": held, b"tries": self.tries}

    def pause(self, group: str, keyword: str, duration: int) -> None:
        assert (group, keyword, self.got["released"]) == ("g", "FOR", [])
        self.got["paused"] = duration
        if self.case.get("pause_fails"):
            raise redis.ResponseError("UNAVAILABLE a pause needs format 8: send ECLUSTER UPGRADE")

    def postpone(self, delay: int, receipt: str) -> None:
        self.got["delayed"] = delay
        self.got["postponed"].append(int(receipt))

    def fail(self, receipt: str, how: str, *more: str) -> None:
        if how == "PARK":
            self.got["parked"].append(int(receipt))
        else:
            self.got["delayed"], *more = more
        self.got["reasons"].append(int(receipt))
        assert more[0] == "REASON" and len(more[1].encode()) <= 1024
        self.reasons.append(more[1])
        form = re.escape(self.error) + "$" if how == "PARK" else r"^\S+ at test_workers\.py:\d+$"
        assert re.search("has returned events" if self.case.get("returns_events") else form, more[1])
        assert "secret" not in more[1]

    def ends(self, job: sierradb.Job) -> object:
        """Returns what the handler returns."""
        self.running.remove(job.stream)
        if job.lease_lost:
            self.got["told"].append(job.version)
            self.heard.set()
        if job.version not in self.case.get("fails", []):
            return None
        if self.case.get("returns_events"):
            return [sierradb.New("s", "Sent", "secret")]
        if self.case.get("returns"):
            return self.failure()
        raise self.failure()

    def failure(self) -> Exception:
        if "later" in self.case:
            return sierradb.Later(time.time() + self.case["later"] / 1000, group=self.case.get("pauses", False))
        kind = sierradb.Park if self.case.get("parks") else AssertionError if self.case.get("panics") else ValueError
        return kind(self.error * self.case.get("times", 1))

    def deal(self):
        if self.dealt:
            wait_for(lambda: "concurrency" not in self.case or self.got == self.expected)
            self.extended.set()
            raise redis.ResponseError("NOTFOUND the case is over")
        self.dealt = True
        common = {b"timestamp": 0, b"tries": self.case.get("tries", 1)}
        return {
            b"events": [
                defaultdict(bytes, {b"receipt": b"%d" % i, b"stream_version": i, b"stream_id": s.encode(), **common})
                for i, s in enumerate(self.case["streams"])
            ]
        }

    def begins(self, job: sierradb.Job) -> None:
        streams, handled = self.case["streams"], self.got["handled"]
        with self.lock:
            is_late = any(streams[version] == job.stream and version > job.version for version in handled)
            if is_late or job.stream in self.running or len(self.running) == self.case.get("concurrency", 1):
                self.mistakes.append(job.version)
            if self.tries == 1 and streams.rfind(job.stream, 0, job.version) not in [-1, *self.got["acked"]]:
                self.mistakes.append(job.version)
            self.running.add(job.stream)
            handled.append(job.version)
            if "concurrency" in self.case:
                handled.sort()

    def holds(self, job: sierradb.Job) -> None:
        """Blocks for as long as the handler takes."""
        case, together = self.case, set(self.case.get("together", []))
        if job.version in together:
            wait_for(lambda: together <= set(self.got["handled"]))
        if job.version != case.get("slow"):
            return
        self.slow = True
        if "released" in case and not {"max_lease", "pauses"} & set(case):
            wait_for(lambda: self.got["handled"] == case["handled"])
            sierradb._schedule.SLOW_AFTER = 0  # as if a second had passed
        wait_for(lambda: job.lease_lost if "told" in case else self.heard.is_set())

    async def send(self, step: sierradb._core.Send) -> object:
        return self.answer(*step.words)

    async def close(self) -> None:
        pass

    ping = end_pings = tend_left = close


class AsyncNode(Node):
    async def send(self, step: sierradb._core.Send) -> object:
        return await asyncio.to_thread(self.answer, *step.words)


def blocking(case, settings):
    db, node = sierradb.SierraDB(log_error_texts=case.get("log_error_texts", False)), Node(case)
    db._open = lambda _: node

    def handle(job: sierradb.Job) -> object:
        node.begins(job)
        node.holds(job)
        return node.ends(job)

    with pytest.raises(sierradb.SierraError, match="NOTFOUND"):
        db.work("g", handle, **settings)
    return node


def awaiting(case, settings):
    db, node = sierradb.asyncio.SierraDB(log_error_texts=case.get("log_error_texts", False)), AsyncNode(case)
    db._open = lambda _: node

    async def handle(job):
        node.begins(job)
        await asyncio.to_thread(node.holds, job)
        return node.ends(job)

    async def work() -> None:
        asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(16))  # enough for all that blocks at once
        await db.work("g", handle, **settings)

    with pytest.raises(sierradb.SierraError, match="NOTFOUND"):
        asyncio.run(work())
    return node


@pytest.mark.parametrize("client", [blocking, awaiting])
@pytest.mark.parametrize("case", CASES, ids=lambda case: case["name"])
def test_worker(case, client, monkeypatch, caplog):
    assert set(case) <= FIELDS
    monkeypatch.setattr(sierradb._schedule, "SLOW_AFTER", math.inf)
    monkeypatch.setattr(sierradb._worker, "RENEW_EVERY", 0.01)
    durations = {name: case[name] / 1000 for name in ("delay", "max_lease") if name in case}
    node = client(case, durations | {"concurrency": case.get("concurrency", 1)})
    assert (node.got, node.mistakes) == (node.expected, [])
    assert caplog.text.count("could not pause") == case.get("pause_fails", 0)
    assert not any(text.startswith("probably a mistake") for text in caplog.messages)
    assert all(reason in caplog.text for reason in node.reasons)
    assert ("secret" in caplog.text) == case.get("log_error_texts", False)

"""The cases for workers that all clients share: clients/cases/README.md explains them."""

import asyncio
import json
import threading
from collections import defaultdict
from pathlib import Path

import pytest
import redis

import sierradb
import sierradb.asyncio
from servers import wait_for

CASES = json.loads((Path(__file__).parents[2] / "cases" / "workers.json").read_text("utf-8"))
LISTS = "handled", "acked", "released", "told", "reasons", "without_reason", "refused"


class Node:
    """Stands in for the connections of a worker."""

    def __init__(self, case):
        self.case, self.got = case, {name: [] for name in LISTS} | {"delayed": None}
        self.error = case.get("error", "no such customer")
        self.dealt = self.slow = False
        self.heard, self.extended = threading.Event(), threading.Event()
        self.slow_ack = case.get("slow_ack")

    def execute_command(self, name, _group, *words):
        if name == "EGREAD":
            return self.deal()
        if name == "EGACK" and self.slow_ack:
            self.slow_ack = False
            self.extended.clear()
            self.extended.wait()
        if name == "EGFAIL":
            return self.fail(*words)
        if name != "EGEXTEND":
            which = "acked" if name == "EGACK" else "released"
            self.got[which] = sorted({*self.got[which], *map(int, words)})
        elif self.case.get("older"):
            raise redis.ResponseError("unknown command 'EGEXTEND'")
        else:
            self.extended.set()
        if self.slow and name == "EGEXTEND" and self.case.get("silent"):
            self.heard.wait()
        elif self.slow and name == ("EGRELEASE" if "max_lease" in self.case else "EGEXTEND"):
            self.heard.set()
        lost = [b"%d" % i for i in self.case.get("loses", []) if self.slow]
        held = [receipt for receipt in words if receipt not in lost]
        return {b"timeout_ms": 30 if self.case.get("silent") else 3_600_000, b"receipts": held}

    def fail(self, receipt: str, _delay: str, delay: int, *more: str) -> None:
        self.got["delayed"] = delay
        which = "without_reason" if not more else "refused" if self.case.get("older") else "reasons"
        self.got[which].append(int(receipt))
        if which == "refused":
            raise redis.ResponseError("SYNTAX unexpected REASON")
        assert not more or (len(more[1].encode()) <= 1024 and more[1].endswith(self.error))

    def ends(self, job: sierradb.Job) -> None:
        if job.lease_lost:
            self.got["told"].append(job.version)
            self.heard.set()

    def deal(self):
        if self.dealt:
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

    def begins(self, job):
        """Says whether the handler has to wait."""
        self.got["handled"].append(job.version)
        if job.version in self.case.get("fails", []):
            raise ValueError(self.error * self.case.get("times", 1))
        self.slow = self.slow or job.version == self.case.get("slow")
        return job.version == self.case.get("slow")

    def close(self):
        pass


class AsyncNode(Node):
    async def execute_command(self, *words):
        return await asyncio.to_thread(super().execute_command, *words)

    async def aclose(self):
        pass


def blocking(case, settings):
    db, node = sierradb.SierraDB(), Node(case)
    db._open = lambda _: [node]

    def handle(job: sierradb.Job) -> None:
        if node.begins(job):
            wait_for(lambda: job.lease_lost if "told" in case else node.heard.is_set())
        node.ends(job)

    with pytest.raises(sierradb.SierraError, match="NOTFOUND"):
        db.work("g", handle, **settings)
    return node


def awaiting(case, settings):
    db, node = sierradb.asyncio.SierraDB(), AsyncNode(case)
    db._open = lambda _: [node]

    async def handle(job):
        if node.begins(job):
            await asyncio.to_thread(wait_for, lambda: job.lease_lost if "told" in case else node.heard.is_set())
        node.ends(job)

    with pytest.raises(sierradb.SierraError, match="NOTFOUND"):
        asyncio.run(db.work("g", handle, **settings))
    return node


@pytest.mark.parametrize("client", [blocking, awaiting])
@pytest.mark.parametrize("case", CASES, ids=lambda case: case["name"])
def test_worker(case, client, monkeypatch):
    monkeypatch.setattr(sierradb._worker, "RENEW_EVERY", 0.01)
    node = client(case, {name: case[name] / 1000 for name in ("delay", "max_lease") if name in case})
    assert node.got == {name: case.get(name, None if name == "delayed" else []) for name in node.got}

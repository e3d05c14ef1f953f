"""Runs saga.py. The programs of all four languages take the same arguments, and can share a store.

    python saga_main.py pay REQUEST_UUID CENTS     request one payment
    python saga_main.py work [GROUP...]            work on the named groups, or on all three, until it is killed

SIERRADB has the addresses of the nodes, and BANK the base URL of the bank. A payment expires after EXPIRE_MS, 600000,
and a lease after LEASE_MS, 30000. With SPANS=1, each finished span is printed as a line of JSON.

The bank answers `POST /charge` of {"key","cents"} with {"ok":true}, {"ok":false} or
{"retryAt":MILLISECONDS_SINCE_1970}, and `POST /refund` of {"key"} with {}. The key is the id of the payment's stream.
"""

import json
import os
import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor, as_completed
from datetime import timedelta
from typing import Any

from opentelemetry import trace
from opentelemetry.sdk.trace import ReadableSpan, SpanProcessor, TracerProvider

from saga import create_groups, handlers, pay
from sierradb import SierraDB
from sierradb.otel import tracing

USAGE = "usage: saga_main.py pay REQUEST_UUID CENTS, or with BANK set: saga_main.py work [charge|expire|refund]..."


class HttpBank:
    def charge(self, key: str, cents: int) -> dict[str, Any]:
        return self._post("/charge", {"key": key, "cents": cents})

    def refund(self, key: str) -> object:
        return self._post("/refund", {"key": key})

    def _post(self, path: str, body: object) -> dict[str, Any]:
        headers = {"Content-Type": "application/json"}
        request = urllib.request.Request(os.environ["BANK"] + path, json.dumps(body).encode(), headers)
        with urllib.request.urlopen(request, timeout=30) as response:
            return dict(json.load(response))


class SpanPrinter(SpanProcessor):
    def on_end(self, span: ReadableSpan) -> None:
        if span.kind == trace.SpanKind.CLIENT:  # only the steps of the saga are printed
            return
        assert span.context is not None
        ids = {"trace": f"{span.context.trace_id:032x}", "span": f"{span.context.span_id:016x}"}
        parent = f"{span.parent.span_id:016x}" if span.parent else ""
        line = json.dumps({**ids, "parent": parent, "name": span.name}) + "\n"
        os.write(sys.stdout.fileno(), line.encode())  # in one piece, because several threads print


def duration(variable: str, default: int) -> timedelta:
    return timedelta(milliseconds=int(os.environ.get(variable, default)))


def work(db: SierraDB, named: list[str]) -> None:
    known = handlers(db, HttpBank())
    if "BANK" not in os.environ or not set(named) <= set(known):
        sys.exit(USAGE)
    create_groups(db, duration("EXPIRE_MS", 600_000), duration("LEASE_MS", 30_000))
    with ThreadPoolExecutor(len(known)) as pool, db:  # if one worker fails, closing the client ends the others
        for worker in as_completed([pool.submit(db.work, group, known[group]) for group in set(named or known)]):
            worker.result()


def main(db: SierraDB, command: str = "", *words: str) -> None:
    if command != "work" and not (command == "pay" and len(words) == 2 and words[1].isdecimal()):
        sys.exit(USAGE)
    if os.environ.get("SPANS") == "1":
        provider = TracerProvider()
        provider.add_span_processor(SpanPrinter())
        trace.set_tracer_provider(provider)
    db.wait_for_cluster(60)
    if command == "work":
        work(db, list(words))
        return
    with trace.get_tracer("saga").start_as_current_span("pay"):
        pay(db, words[0], int(words[1]))


if __name__ == "__main__":
    address = os.environ.get("SIERRADB", "localhost:9090")
    with SierraDB(address, tracing=tracing, correlation_tag=True) as client:
        main(client, *sys.argv[1:])

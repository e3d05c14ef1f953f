"""The application of main.go in Python. Without BENCH_URL, it only imports its packages."""

import json
import os
import sys
import uuid
from collections.abc import Callable
from dataclasses import dataclass

import psycopg

import sierradb

LOAD = "SELECT position, id, stream, version, name, time, payload FROM events WHERE stream = %s ORDER BY version"
INSERT = "INSERT INTO events (id, stream, version, name, payload) VALUES (%s, %s, %s, %s, %s)"
ORDER = {"currency": "EUR", "note": "x" * 200}
UNREAD = ["correlation_id", "customer", "items", "channel", "version"]


def with_sierra(url: str) -> Callable[[str], int]:
    db = sierradb.SierraDB(url)
    orders = sierradb.Aggregate(0, lambda count, e: count + (e.data["currency"] == "EUR"))

    def cycle(stream: str) -> int:
        count = 0

        def decide(state: int) -> list[sierradb.New]:
            nonlocal count
            count = state
            return [sierradb.New(stream, "Recorded", ORDER)]

        db.decide_stream(stream, decide, aggregate=orders)
        return count

    return cycle


@dataclass
class Order:
    currency: str
    note: str


def with_event_types(url: str) -> Callable[[str], int]:
    db = sierradb.SierraDB(url)
    recorded = sierradb.EventType("Recorded", Order, unread=UNREAD)
    evolve = sierradb.Evolver[int](sierradb.on(recorded, lambda count, e: count + (e.data.currency == "EUR")))
    orders = sierradb.Aggregate(0, evolve)
    order = Order(**ORDER)

    def cycle(stream: str) -> int:
        count = 0

        def decide(state: int) -> list[sierradb.New]:
            nonlocal count
            count = state
            return [recorded.new(stream, order)]

        db.decide_stream(stream, decide, aggregate=orders)
        return count

    return cycle


def with_postgres(url: str) -> Callable[[str], int]:
    db = psycopg.connect(url, autocommit=True)

    def cycle(stream: str) -> int:
        rows = db.execute(LOAD, [stream], prepare=True).fetchall()
        count = sum(row[-1]["currency"] == "EUR" for row in rows)
        db.execute(INSERT, [uuid.uuid4(), stream, len(rows), "Recorded", json.dumps(ORDER)], prepare=True)
        return count

    return cycle


def main(url: str) -> None:
    with_store = with_event_types if os.environ.get("BENCH_TYPED") else with_sierra
    cycle = with_postgres(url) if url.startswith("postgres") else with_store(url)
    for line in sys.stdin:
        print(sum(map(cycle, line.split())), flush=True)


if "BENCH_URL" in os.environ:
    main(os.environ["BENCH_URL"])

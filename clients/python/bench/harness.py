"""What the two Python harnesses of the benchmark share. dev/bench/harness.go describes their input and output."""

import json
import os
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, TypeAlias

from pydantic import BaseModel

import sierradb
from sierradb import Aggregate, EventType, Evolver, Forgotten, Query, QueryItem, Typed, ignore, on, projection


@dataclass
class Request:
    workload: str
    baseline: bool
    address: str
    name: str
    prefix: str
    calls: int
    callers: int
    streams: int
    repeats: int
    pause: int

    def stream(self, call: int) -> str:
        return f"{self.prefix}{call // self.repeats % self.streams}"

    def streams_of(self, caller: int) -> Iterator[str]:
        return map(self.stream, range(caller, self.calls, self.callers))


def requests() -> Iterator[Request]:
    for line in sys.stdin:
        yield Request(**json.loads(line))
        say("done")


def say(*words: object) -> None:
    print(*words, flush=True)


def begin() -> None:
    """Returns when the measurement begins."""
    say("ready")
    sys.stdin.readline()


class Order(BaseModel):
    cents: int
    pad: str


class Item(BaseModel):
    sku: str
    quantity: int


class FullOrder(Order):
    customer: str
    currency: str
    items: list[Item]


Entry: TypeAlias = tuple[bytes, dict[bytes, bytes]]  # of a stream in Redis
Rows: TypeAlias = dict[str, int]  # the cents of some orders

POSTGRES = os.environ["BENCH_POSTGRES"]
PLAIN = json.loads(os.environ["BENCH_ORDER"])
Model: type[Order] = FullOrder if "items" in PLAIN else Order
ORDER = Model(**PLAIN)
Ordered = EventType("Ordered", Model)
_evolve = Evolver[int](on(Ordered, lambda total, e: total + e.data.cents))
TOTAL = Aggregate(0, _evolve)
TOTAL_WITH_SNAPSHOTS = Aggregate(0, _evolve, revision="total-1", snapshot_every=100)

queued: Any = getattr(sierradb, "queued", None)  # an older client lacks it

TRANSACTION_EVENTS = 100
PAGE_ENTRIES = 1000
CALLERS_MAX = 1000

UPSERT = "INSERT INTO orders VALUES (%s, %s) ON CONFLICT (id) DO UPDATE SET cents = orders.cents + excluded.cents"
LOAD = "SELECT id, cents FROM orders WHERE id = ANY(%b)"
SAVE = """INSERT INTO orders SELECT * FROM unnest(%b::text[], %b::int[])
    ON CONFLICT (id) DO UPDATE SET cents = excluded.cents"""
SUM = "SELECT sum(cents) FROM orders"
TAGGED = "SELECT position, id, stream, version, name, time, payload FROM events WHERE tag = %s ORDER BY position"


def cases(r: Request, handle: Callable[[Any, Typed[Order]], object]) -> Any:
    return projection([r.prefix], on(Ordered, handle), ignore(Forgotten))


def queue_upsert(sql: Any, e: Typed[Order]) -> None:
    sql.queue(UPSERT, [e.stream, e.data.cents])


def add_to_row(rows: Rows, e: Typed[Order]) -> None:
    rows[e.stream] = rows.get(e.stream, 0) + e.data.cents


def add_to_rows(rows: Rows, changes: list[tuple[str, int]]) -> Rows:
    for stream, cents in changes:
        rows[stream] = rows.get(stream, 0) + cents
    return rows


def with_tag(tag: str) -> Query:
    return Query([QueryItem(tags=[tag])], prefixes=["{school}"])


def plain_fields() -> dict[Any, Any]:
    return {"name": "Ordered", "data": json.dumps(PLAIN)}


def typed_fields() -> dict[Any, Any]:
    return {"name": "Ordered", "data": ORDER.model_dump_json()}


def cents_of(entry: Entry) -> int:
    return Model.model_validate_json(entry[1][b"data"]).cents


def plain_cents(page: list[Entry]) -> int:
    return sum(json.loads(entry[1][b"data"])["cents"] for entry in page)


def stream_of(entry: Entry) -> str:
    return entry[1][b"stream"].decode()


def changes_of(page: list[Entry]) -> list[tuple[str, int]]:
    return [(stream_of(entry), cents_of(entry)) for entry in page]


def snapshot_of(saved: bytes | None) -> tuple[int, int]:
    """The state and the version of a snapshot in Redis."""
    snapshot = json.loads(saved) if saved else {"state": 0, "version": 0}
    return snapshot["state"], snapshot["version"]


def workloads_of(side: object) -> list[str]:
    """The workloads of a class are its public methods."""
    names = [name.replace("_", "-") for name in vars(side) if not name.startswith("_")]
    return [name for name in names if name != "model-queued" or queued]


def method_of(side: object, r: Request) -> Any:
    return getattr(side, r.workload.replace("-", "_"))

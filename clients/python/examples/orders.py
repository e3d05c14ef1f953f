"""A read model with one row for each order, in PostgreSQL with psycopg. docs/guides/read-models.md explains it."""

from collections.abc import Callable
from dataclasses import dataclass
from json import dumps
from typing import Any

from sierradb import Event, EventType, Forgotten, ReadModel, SierraDB, Typed, batched, ignore, on, projection


@dataclass
class Placement:
    customer: str


@dataclass
class Item:
    cents: int


@dataclass
class View:
    pass


Placed = EventType("Placed", Placement)
ItemAdded = EventType("ItemAdded", Item)
Viewed = EventType("Viewed", View)


@dataclass
class Order:
    id: str
    customer: str
    cents: int


def place(rows: dict[str, Order], e: Typed[Placement]) -> None:
    rows[e.stream] = Order(e.stream, e.data.customer, 0)


def add_item(rows: dict[str, Order], e: Typed[Item]) -> None:
    if order := rows.get(e.stream):
        order.cents += e.data.cents


cases = projection(
    ["order-"],
    on(Placed, place),
    on(ItemAdded, add_item),
    on(Forgotten, lambda rows, e: rows.pop(e.stream, None)),
    ignore(Viewed),
)


def load(sql: Any, events: list[Event]) -> dict[str, Order]:
    get = "SELECT id, customer, cents FROM orders WHERE id = ANY(%b)"  # %b: binary is faster
    found = sql.execute(get, [[e.stream for e in events]]).fetchall()
    return {row[0]: Order(*row) for row in found}


def save(sql: Any, rows: dict[str, Order], events: list[Event]) -> None:
    put = """
        WITH gone AS (DELETE FROM orders WHERE id = ANY(%s))
        INSERT INTO orders (id, customer, cents)
        SELECT id, customer, cents FROM json_populate_recordset(NULL::orders, %s)
        ON CONFLICT (id) DO UPDATE SET customer = excluded.customer, cents = excluded.cents"""
    gone = [e.stream for e in events if e.stream not in rows]
    sql.execute(put, [gone, dumps([vars(row) for row in rows.values()])])


def orders(db: SierraDB, connect: Callable[[], Any]) -> ReadModel:
    return db.read_model("orders", connect, exhaustive=True, **batched(cases, load, save))

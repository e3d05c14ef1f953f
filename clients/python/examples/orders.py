"""A read model with one row for each order, in PostgreSQL with psycopg. docs/guides/read-models.md explains it."""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from sierradb import (
    Event,
    EventType,
    Forgotten,
    ReadModel,
    SierraDB,
    StatementQueue,
    Typed,
    batched,
    ignore,
    on,
    projection,
    queued,
)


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


def simple_orders(db: SierraDB, connect: Callable[[], Any]) -> ReadModel:
    def place(sql: StatementQueue, e: Typed[Placement]) -> None:
        insert = "INSERT INTO orders (id, customer, cents) VALUES (%s, %s, 0)"
        sql.queue(insert, [e.stream, e.data.customer])

    def add_item(sql: StatementQueue, e: Typed[Item]) -> None:
        add = "UPDATE orders SET cents = cents + %s, last_item_at = %s WHERE id = %s"
        sql.queue(add, [e.data.cents, datetime.fromtimestamp(e.time, UTC), e.stream])

    cases = projection(
        ["order-"],
        on(Placed, place),
        on(ItemAdded, add_item),
        on(Forgotten, lambda sql, e: sql.queue("DELETE FROM orders WHERE id = %s", [e.stream])),
        ignore(Viewed),
    )
    return db.read_model("orders", connect, **queued(cases))


@dataclass
class Order:
    id: str
    customer: str
    cents: int
    last_item_time: datetime | None = None


def place(rows: dict[str, Order], e: Typed[Placement]) -> None:
    rows[e.stream] = Order(e.stream, e.data.customer, 0)


def add_item(rows: dict[str, Order], e: Typed[Item]) -> None:
    if order := rows.get(e.stream):
        order.cents += e.data.cents
        order.last_item_time = datetime.fromtimestamp(e.time, UTC)


cases = projection(
    ["order-"],
    on(Placed, place),
    on(ItemAdded, add_item),
    on(Forgotten, lambda rows, e: rows.pop(e.stream, None)),
    ignore(Viewed),
)


def load(sql: Any, events: list[Event]) -> dict[str, Order]:
    get = "SELECT id, customer, cents, last_item_at FROM orders WHERE id = ANY(%b)"
    found = sql.execute(get, [[e.stream for e in events]]).fetchall()  # %b: binary is faster
    return {row[0]: Order(*row) for row in found}


def save(sql: Any, rows: dict[str, Order], events: list[Event]) -> None:
    gone = [e.stream for e in events if e.stream not in rows]
    sql.execute("DELETE FROM orders WHERE id = ANY(%s)", [gone])
    left = [(o.id, o.customer, o.cents, o.last_item_time) for o in rows.values()]
    while left:
        some, left = left[:100], left[100:]  # a statement takes only so many parameters
        lists = ", ".join(["(%s, %s, %s, %s)"] * len(some))
        put = f"""
            INSERT INTO orders (id, customer, cents, last_item_at) VALUES {lists}
            ON CONFLICT (id) DO UPDATE SET customer = excluded.customer, cents = excluded.cents,
                last_item_at = excluded.last_item_at"""
        sql.execute(put, [value for values in some for value in values])


def orders(db: SierraDB, connect: Callable[[], Any]) -> ReadModel:
    return db.read_model("orders", connect, **batched(cases, load, save))

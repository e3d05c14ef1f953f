"""Runs read models for the tests. clients/cases/README.md has the contract."""

import asyncio
import inspect
import json
import os
import sys
from collections.abc import Iterator
from contextlib import AsyncExitStack, nullcontext, suppress
from dataclasses import make_dataclass
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import Any

import sierradb
import sierradb.asyncio

DRIVER = sys.argv[1]
AWAITS = DRIVER in ("psycopg_async", "asyncpg", "aiosqlite")
# The client of the last release runs this program, too. It ignores other types by default.
IS_RELEASED = not hasattr(sierradb, "ignore_others")
Request = dict[str, Any]


async def done(result: Any) -> Any:
    return await result if inspect.isawaitable(result) else result


async def open_database(url: str) -> Any:
    match DRIVER:
        case "psycopg":
            return import_module("psycopg_pool").ConnectionPool(url, min_size=1, max_size=3, open=True).connection
        case "psycopg_autocommit":
            return partial(import_module("psycopg").connect, url, autocommit=True)
        case "psycopg_async":
            pool = import_module("psycopg_pool").AsyncConnectionPool(url, min_size=1, max_size=3, open=False)
            await pool.open()
            return pool.connection
        case "asyncpg":
            return (await import_module("asyncpg").create_pool(url, min_size=1, max_size=3)).acquire
    return partial(import_module(DRIVER).connect, url, timeout=60)


def statements(r: Request, events: list[sierradb.Event]) -> Iterator[tuple[str, Any]]:
    if r.get("handler") == "count":
        yield f"INSERT INTO {r['model']} VALUES ('', {len(events)}, '')", nullcontext()
        return
    for data in (e.data for e in events if e.name == "Change"):
        data[0] += 1
        r["tries"] = r.get("tries", 0) + 1
        assert r["tries"] > 1 and data == [2]
    yield from ((e.payload.decode(), suppress(Exception)) for e in events if e.name == "Execute")
    if rows := [f"('{e.stream}', {e.version}, '{e.name}')" for e in events if e.name != "Execute"]:
        yield f"INSERT INTO {r['model']} VALUES {','.join(rows)}", nullcontext()


def apply_blocking(r: Request, sql: Any, events: list[sierradb.Event]) -> None:
    for statement, errors in statements(r, events):
        with errors:
            sql.execute(statement)


async def apply_async(r: Request, sql: Any, events: list[sierradb.Event]) -> None:
    for statement, errors in statements(r, events):
        with errors:
            await sql.execute(statement)


def stray_blocking(r: Request, connect: Any, _: Any, events: list[sierradb.Event]) -> None:
    with connect() as other:
        apply_blocking(r, other, events)


async def stray_async(r: Request, connect: Any, _: Any, events: list[sierradb.Event]) -> None:
    async with connect() as other:
        await apply_async(r, other, events)


def type_of(name: str) -> Any:
    return sierradb.EventType(name, make_dataclass("Empty", []))


def queued(r: Request) -> Any:
    table = r["model"]
    marks = ["$1", "$2", "$3"] if DRIVER == "asyncpg" else ["?" if "sqlite" in DRIVER else "%s"] * 3
    count = f"INSERT INTO {table} SELECT 'a', 0, 'Saw' || count(*) FROM {table}"

    async def read_later(sql: Any, e: sierradb.Event) -> None:
        with suppress(Exception) if e.name == "Hide" else nullcontext():
            connection = await sql.connection()
            if e.name == "Count":
                await connection.execute(count)

    def handle(sql: Any, e: sierradb.Event) -> Any:
        statement, values = f"INSERT INTO {table} VALUES ({', '.join(marks)})", [e.stream, e.version, e.name]
        match e.name:
            case "Count" | "Hide" if AWAITS:
                return read_later(sql, e)
            case "Count":
                return sql.connection().execute(count)
            case "Hide":
                with suppress(Exception):
                    sql.connection()
                return None
            case "Rename":
                statement, values = f"UPDATE {table} SET name = name || '+' WHERE stream = {marks[0]}", [e.stream]
            case "Forgotten":
                statement, values = f"DELETE FROM {table} WHERE stream = {marks[0]}", [e.stream]
            case "Refused":
                values = ["secret", 0, "Poison"]
        sql.queue(statement, values)
        values[-1] = "Poison"
        return None

    notice = sierradb.on(sierradb.Forgotten, handle) if r.get("notices") else sierradb.ignore(sierradb.Forgotten)
    ignored = sierradb.ignore(*map(type_of, r.get("ignored", [])))
    handled = [sierradb.on(type_of(name), handle) for name in r["cases"]]
    return sierradb.queued(sierradb.projection([r["prefix"]], notice, ignored, *handled))


def typed(r: Request, apply: Any) -> Any:
    async def load_later(*_: Any) -> list[sierradb.Event]:
        return []

    def save(sql: Any, rows: list[sierradb.Event], _: Any) -> Any:
        return apply(sql, rows)

    handle = list.append if "handler" in r else lambda sql, e: apply(sql, [e])
    ignored = sierradb.ignore(sierradb.Forgotten, *map(type_of, r.get("ignored", [])))
    handled = [sierradb.on(type_of(name), handle) for name in r["cases"]]
    others = [sierradb.ignore_others()] if r.get("ignore_others") and not IS_RELEASED else []
    cases = sierradb.projection([r["prefix"]], ignored, *handled, *others)
    return sierradb.batched(cases, load_later if AWAITS else lambda *_: [], save) if "handler" in r else cases


def define_orders(db: Any, r: Request, connect: Any) -> Any:
    sys.path.append(str(Path(__file__).resolve().parents[6] / "clients/python/examples"))
    orders, on = import_module("orders"), sierradb.on
    if r["handler"] == "orders":
        return orders.orders(db, connect)
    if r["handler"] == "simple":
        return orders.simple_orders(db, connect)
    insert, update = "INSERT INTO orders VALUES (%s, %s, 0)", "UPDATE orders SET cents = cents + %s WHERE id = %s"
    cases = sierradb.projection(
        ["order-"],
        on(orders.Placed, lambda sql, e: sql.execute(insert, [e.stream, e.data.customer])),
        on(orders.ItemAdded, lambda sql, e: sql.execute(update, [e.data.cents, e.stream])),
        sierradb.ignore(orders.Viewed, sierradb.Forgotten),
    )
    return db.read_model("orders", connect, **cases)


def define(db: Any, r: Request, connect: Any) -> Any:
    if r["model"] == "orders":
        return define_orders(db, r, connect)
    apply = partial(apply_async if AWAITS else apply_blocking, r)
    if "stray" in r:
        apply = partial(stray_async if AWAITS else stray_blocking, r, connect)
    options: Request = {"apply_batch": apply} if "handler" in r else {"apply": lambda sql, e: apply(sql, [e])}
    if r.get("notices"):
        options["on_forgotten"] = lambda sql, e: sql.execute(f"DELETE FROM {r['model']} WHERE stream = '{e.stream}'")
    elif "cases" not in r and not r.get("without_on_forgotten"):
        options["on_forgotten"] = sierradb.IGNORE
    if "tags" in r:
        options["query"] = sierradb.Query([sierradb.QueryItem(tags=r["tags"])], [r["prefix"]])
    else:
        options |= {"prefix": r.get("prefix", ""), "events": r.get("names")}
    if "cases" in r:
        options = queued(r) if r.get("handler") == "queued" else typed(r, apply)
    if r.get("allow_deleted"):
        options["allow_deleted"] = True
    return db.read_model(r["model"], connect, erased="erased" in r, idle_timeout=r["millis"] / 1000, **options)


async def ask(r: Request, connect: Any) -> Any:
    async with AsyncExitStack() as stack:
        sql = await done((stack.enter_async_context if AWAITS else stack.enter_context)(connect()))
        if DRIVER == "asyncpg":
            return await sql.fetchval(r["sql"])
        cursor = await done(sql.execute(r["sql"]))
        return (await done(cursor.fetchall()))[0][0] if r["do"] == "query" else await done(sql.commit())


async def loop(db: Any, r: Request, connect: Any) -> None:
    if AWAITS:
        async for page in db.pages(until_end=True):
            async with connect() as sql, sql.transaction():
                await apply_async(r, sql, page.events)
                await sql.execute(f"UPDATE by_hand SET position = '{page.position}'")
        return
    for page in db.pages(until_end=True):
        with connect() as sql:
            apply_blocking(r, sql, page.events)
            sql.execute(f"UPDATE by_hand SET position = '{page.position}'")


class Program:
    def __init__(self) -> None:
        self.db: Any = None
        self.databases: Request = {}
        self.models: Request = {}

    async def serve(self, r: Request) -> Any:
        if "database" in r and r["database"] not in self.databases:
            self.databases[r["database"]] = await open_database(r["database"])
        connect = self.databases.get(r.get("database", ""))
        match r["do"]:
            case "connect":
                self.db = (sierradb.asyncio if AWAITS else sierradb).SierraDB(r["address"])
            case "close":
                await done(self.db.close())
            case "define":
                self.models[r["model"]] = define(self.db, r, connect)
            case "start":
                self.models[r["model"]].start()
            case "wait":
                narrowing = {"stream": r.get("stream"), "partition_key": r.get("key")}
                await done(self.models[r["model"]].wait(r["millis"] / 1000, **narrowing))
            case "run":
                ended = self.models[r["model"]].start().done()
                await (ended if AWAITS else asyncio.wrap_future(ended))
            case "skip":
                await done(self.models[r["model"]].skip(r["id"]))
            case "forget_all":
                await done(self.db.forget_all(r["streams"]))
            case "forget":
                await done(self.db.forget(r["stream"], partition_key=r.get("key")))
            case "execute" | "query":
                return await ask(r, connect)
            case "loop":
                await loop(self.db, r, connect)
            case method:
                return await done(getattr(self.models[r["model"]], method)())
        return None


async def main() -> None:
    program = Program()
    while line := await asyncio.to_thread(sys.stdin.readline):
        try:
            reply = {"gives": await program.serve(json.loads(line))}
        except Exception as e:
            reply = {"error": str(e) or repr(e)}
        print(json.dumps(reply), flush=True)
    os._exit(0)  # the pools are still open


asyncio.run(main())

"""No data of an event reaches a log, a span or a stored reason through the text of an error."""

import asyncio
import re
import sqlite3
from contextlib import suppress
from functools import partial
from uuid import uuid4

import aiosqlite
import pytest
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from pydantic import create_model

from servers import wait_for
from sierradb import IGNORE, START, Aggregate, EventType, Forgotten, SierraDB, SierraError, ignore, on, projection
from sierradb.asyncio import SierraDB as AsyncSierraDB
from sierradb.otel import tracing

EMAIL = "ada@example.com"
Paid = EventType("Paid", create_model("Payment", email=(str, ...), cents=(int, ...)))


def wrapped(e):
    try:
        int(e.data["email"])
    except ValueError as error:
        raise RuntimeError(f"the payment has failed: {error}") from error


def grouped(e):
    raise ExceptionGroup("the mails have failed", [OSError(111, e.data["email"])])


@pytest.mark.parametrize("has_texts", [False, True])
@pytest.mark.parametrize(
    ("fail", "reason", "cause"),
    [
        (Paid.read, r"Unreadable: UNREADABLE the event Paid .*cents is missing.*", "ValidationError"),
        (wrapped, r"RuntimeError at test_error_texts\.py:\d+", "ValueError"),
        (grouped, r"ExceptionGroup at test_error_texts\.py:\d+", "ConnectionRefusedError (errno 111)"),
    ],
)
def test_only_an_option_shows_the_text_of_an_error(
    address, database, fail, reason, cause, has_texts, caplog, monkeypatch
):
    spans, provider, stream = InMemorySpanExporter(), TracerProvider(), uuid4().hex
    provider.add_span_processor(SimpleSpanProcessor(spans))
    monkeypatch.setattr(trace, "get_tracer", provider.get_tracer)
    with SierraDB(address, tracing=tracing, log_error_texts=has_texts) as db:
        db.append(stream, "Paid", {"email": EMAIL})
        db.create_group(stream, start=START, prefix=stream, tries=1)
        db.work(stream, fail, until_end=True)
        (parked,) = db.parked(stream)
        with suppress(Exception):
            db.load(stream, Aggregate(0, lambda _, e: fail(e)))
        connect = partial(sqlite3.connect, database)
        model = db.read_model("m", connect, lambda _, e: fail(e), prefix=stream, on_forgotten=IGNORE).start()
        wait_for(lambda: "STUCK" in caplog.text)
        with pytest.raises(SierraError, match=r"^BEHIND .*STUCK") as behind:
            model.wait(0)
        model.stop()
    assert re.fullmatch(reason, parked.reason)
    assert EMAIL not in parked.reason + str(behind.value)
    entries = [caplog.handler.format(record) for record in caplog.records if record.name == "sierradb"]
    failed = [span.to_json() for span in spans.get_finished_spans() if not span.status.is_ok]
    assert len(entries) == len(failed) == 2
    assert parked.reason in entries[0]
    for text in *entries, *failed:
        assert f"caused by {cause}" in text
        assert (EMAIL in text) == has_texts
    assert all(("log_error_texts" in entry) != has_texts for entry in entries)


@pytest.mark.parametrize("has_cases", [False, True])
def test_a_handler_that_returns_the_coroutine_of_a_driver_is_the_place_of_its_error(address, database, has_cases):
    stream = uuid4().hex

    def insert(sql, _):
        return sql.execute("INSERT INTO missing VALUES (1)")

    async def catch_up():
        plain = {"prefix": stream, "apply": insert, "on_forgotten": IGNORE}
        arguments = projection([stream], on(Paid, insert), ignore(Forgotten)) if has_cases else plain
        async with AsyncSierraDB(address) as db:
            await db.append(stream, "Paid", {"email": EMAIL, "cents": 1})
            await db.read_model("m", partial(aiosqlite.connect, database), **arguments).catch_up()

    with pytest.raises(SierraError, match=f"OperationalError at test_error_texts.py:{insert.__code__.co_firstlineno}"):
        asyncio.run(catch_up())

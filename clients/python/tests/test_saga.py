"""examples/saga.py with a fake bank, and its launcher with the real SDK of OpenTelemetry."""

import json
import os
import runpy
import subprocess
import sys
import threading
import time
import uuid
from datetime import timedelta
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

from servers import Server
from sierradb import SierraDB

EXAMPLES = Path(__file__).parents[1] / "examples"


class FakeBank:
    def __init__(self) -> None:
        self.kept: dict[str, int] = {}
        self.asked: set[str] = set()

    def charge(self, key: str, cents: int) -> dict[str, Any]:
        is_first = key not in self.asked
        self.asked.add(key)
        if cents == 2 and is_first:
            return {"retryAt": 1000 * time.time()}
        if cents < 100:
            self.kept[key] = cents
        if cents == 3 and is_first:
            raise ConnectionError("the reply is lost")
        return {"ok": cents < 100}

    def refund(self, key: str) -> None:
        del self.kept[key]


def test_the_bank_keeps_the_money_of_exactly_the_payments_that_end_as_charged(server: Server) -> None:
    """Its wire loses every third reply to an append."""
    saga, bank, streams = runpy.run_path(str(EXAMPLES / "saga.py")), FakeBank(), []
    with SierraDB(server.url, correlation_tag=True) as db:
        saga["create_groups"](db, timedelta(milliseconds=50))
        for amounts, groups in ([1, 2, 3, 100], "charge expire refund"), ([4, 200], "expire charge refund"):
            for cents in amounts:
                request = str(uuid.uuid4())
                for typed in request.upper(), request:
                    saga["pay"](db, typed, cents)
                streams.append(f"payment-{request}")
            for group in groups.split():
                db.work(group, saga["handlers"](db, bank)[group], until_end=True, delay=0.05)
        histories = [",".join(e.name for e in db.read(stream, 1)) for stream in streams]
    assert histories == ["Charged", "Charged", "Charged", "Declined", "Expired,ChargedLate,Refunded", "Expired"]
    assert sorted(bank.kept.values()) == [1, 2, 3]


def test_one_trace_reaches_from_the_request_through_the_timeout_to_the_refund(server: Server) -> None:
    calls = []

    class Teller(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            calls.append((self.path, json.loads(self.rfile.read(int(self.headers["Content-Length"])))))
            self.send_response(200)
            self.end_headers()
            self.wfile.write(b'{"ok":true}' if self.path == "/charge" else b"{}")

    program, request = [sys.executable, "-B", EXAMPLES / "saga_main.py"], str(uuid.uuid4())
    with HTTPServer(("127.0.0.1", 0), Teller) as bank:
        threading.Thread(target=bank.serve_forever, args=[0.01], daemon=True).start()
        settings = {"SIERRADB": f"127.0.0.1:{server.port}", "BANK": f"http://127.0.0.1:{bank.server_port}"}
        environment = {**os.environ, **settings, "EXPIRE_MS": "1", "SPANS": "1", "no_proxy": "127.0.0.1"}
        lines = [subprocess.check_output([*program, "pay", request, "5"], env=environment)]
        for groups in ["expire"], ["charge", "refund"]:
            with subprocess.Popen([*program, "work", *groups], env=environment, stdout=subprocess.PIPE) as worker:
                try:
                    lines += [worker.stdout.readline() for _ in groups]
                finally:
                    worker.kill()
        bank.shutdown()
    spans = [json.loads(line) for line in lines]
    assert len({span["trace"] for span in spans}) == 1
    names = {span["span"]: span["name"] for span in spans}
    parents = {span["name"]: names.get(span["parent"], span["parent"]) for span in spans}
    assert parents == {"pay": "", "process expire": "pay", "process charge": "pay", "process refund": "process charge"}
    key = f"payment-{request}"
    assert calls == [("/charge", {"key": key, "cents": 5}), ("/refund", {"key": key})]

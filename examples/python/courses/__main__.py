"""Starts the service, and stops it in order."""

import logging
import os
import re
import signal
import socket
import sys
import threading
from contextlib import ExitStack
from datetime import timedelta
from pathlib import Path

import uvicorn
from sqlalchemy.orm import sessionmaker

from sierradb import SierraDB

from .catalog import catalog, create_tables, open_engine
from .local import local_secret, local_server
from .routes import create_app
from .workers import create_groups

LAST_JOB = 5  # seconds for which the shutdown waits for a worker; an unfinished job then counts as failed


def serve(db: SierraDB, database: str, secret: str) -> bool:
    """Returns False if the service has ended because its read model or a worker has failed."""
    engine = open_engine(database, size=10)
    create_tables(engine)
    # With a pool of its own, no number of requests can keep the model from its work.
    own = sessionmaker(open_engine(database, size=3))
    model = db.read_model("catalog", own, **catalog)
    workers = create_groups(db, timedelta(seconds=float(os.environ.get("PAYMENT_SECONDS") or 600)))
    listener = socket.create_server(("127.0.0.1", int(os.environ.get("PORT") or 8080)))
    server = uvicorn.Server(uvicorn.Config(create_app(db, model, engine, secret.encode()), log_level="warning"))
    failed = threading.Event()

    def stop(*_: object) -> None:
        server.should_exit = True

    def fail(failure: threading.ExceptHookArgs) -> None:
        logging.error("the service stops", exc_info=failure.exc_value)
        failed.set()
        stop()

    threading.excepthook = fail
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, stop)
    threads = [threading.Thread(target=db.work, args=group, daemon=True) for group in workers.items()]
    threads.append(threading.Thread(target=model.run, daemon=True))
    for thread in threads:
        thread.start()
    print(f"listening on http://127.0.0.1:{listener.getsockname()[1]}", flush=True)
    server.run([listener])  # it returns once the last request has its answer
    db.close()  # this ends the workers and the model
    for thread in threads:
        thread.join(LAST_JOB)
    return not failed.is_set()


def main() -> int:
    logging.basicConfig()
    address, secret = os.environ.get("SIERRADB"), os.environ.get("SECRET")
    if address and not secret:
        sys.exit("SIERRADB needs SECRET, which must be the same in all instances")
    data = Path(os.environ.get("DATA") or "data")
    data.mkdir(parents=True, exist_ok=True)
    database = os.environ.get("DATABASE_URL") or f"sqlite:///{data / 'catalog.db'}"
    with ExitStack() as stack:
        db = stack.enter_context(SierraDB(address or stack.enter_context(local_server(data))))
        db.wait_for_cluster(60)
        database = re.sub(r"^postgres(ql)?://", "postgresql+psycopg://", database)
        return 0 if serve(db, database, secret or local_secret(data)) else 1


sys.exit(main())

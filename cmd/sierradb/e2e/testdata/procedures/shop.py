"""An application that keeps running: a writer with `once` and snapshots, read models, workers and retention."""

import itertools
import math
import threading
import time
import uuid
from contextlib import suppress
from datetime import timedelta

import psycopg
from events import OLD_RELEASE, TYPES, new
from ledger import DISTANT, JOBS, Entry, Ledger
from manual import Section
from models import STATEMENTS, Model
from store import Store
from workers import Group

from sierradb import Aggregate, Evolver, IncompleteHistory, Unreadable, on

ORDER = "order-0"  # all procedures aim at this order, and at the oldest customer
ROUND_EVERY = 8  # seconds between the rounds of the writer in the background
DUE_IN = 3  # seconds, so that jobs become due while a procedure has stopped the store


def evolve(state, e):
    data = vars(e.data)
    return {
        "cents": state["cents"] + data.get("cents", 0),
        "texts": state["texts"] + ([data["text"]] if "text" in data else []),
        "is_reminded": state["is_reminded"] or e.name == "Reminded",
    }


class Shop:
    def __init__(self, folder, postgres, options):
        self.folder = folder
        self.options = options
        self.ledger = Ledger()
        self.numbers = itertools.count(1)
        self.lock = threading.RLock()  # while a procedure holds it, there are no other requests
        self.release = OLD_RELEASE  # the event types that the readers know
        self.allow_deleted = set()  # of streams
        self.skipped = set()  # of event ids
        self.refused_by_worker = set()  # of streams and references
        self.refused_by_model = set()  # of references
        self.is_mail_wrong = False
        self.is_writing = False
        self.is_behind = False  # all readers are stopped until the comparison
        self.stuck_incidents = 0  # that hold up a read model
        self.wrong_deletions = 0  # that are not undone yet, and may stop a read model
        self.builds = 0  # how often a model has begun at the first event
        self.store = Store(folder / "store", 3 if "cluster" in options else 1)
        self.stores = [self.store]
        self.groups = {name: Group(self, name) for name in JOBS}
        self.models = {}
        self._postgres = postgres
        self._rounds = 0
        self._ended = threading.Event()

    @property
    def db(self):
        return self.store.db

    def connect(self, **options):
        return psycopg.connect(self._postgres, options=f"-c search_path={self.folder.name}", **options)

    def open(self):
        self.sql = self.connect(autocommit=True)  # of the operator
        self.probe = self.connect()
        self.sql.execute(f"CREATE SCHEMA {self.folder.name}")
        self.sql.execute(Section("guides/read-models.md#the-table-of-checkpoints").blocks[0].code)
        self.store.start(self.store.new_dir())
        self.set_policies()
        self.models = {kind: Model(self, kind, self.store) for kind in STATEMENTS}
        self.start_readers()
        self.new_order(ORDER)
        self.add_address()
        self.open_accounts()
        self.start_writers()
        self.serve_requests()
        threading.Thread(target=self._keep_writing, daemon=True).start()

    def close(self):
        self._ended.set()
        for store in self.stores:
            store.destroy()

    def set_policies(self):
        self.db.keep("sensor-", max_age=timedelta(seconds=3))
        self.db.keep("snapshot-", max_length=4)

    def aggregate(self, stream, has_snapshots=True):
        cases = Evolver(*(on(TYPES[name], evolve) for name in self.release if name != "Forgotten"))
        # One client stands for the processes of all releases, and refuses two aggregates with one revision.
        options = {"revision": f"all-{len(self.release)}", "snapshot_every": 2} if has_snapshots else {}
        initial = {"cents": 0, "texts": [], "is_reminded": False}
        return Aggregate(initial, cases, allow_deleted=stream in self.allow_deleted, **options)

    # The writer

    def request(self, stream, name, data, request=None):
        """A request whose aggregate does not load gets an error, so the ledger lacks it."""
        request = request or str(uuid.uuid4())
        began = time.time()
        with self.lock, suppress(IncompleteHistory, Unreadable):
            once = self.db.once(request)
            once.decide_stream(stream, lambda _: [new(stream, name, data)], aggregate=self.aggregate(stream))
            self.ledger.entries.append(Entry(str(once.id), stream, name, data, began, request=request))

    def append(self, stream, name, data):
        """Stores an event without a decision, a check of its type or a snapshot."""
        id = str(uuid.uuid4())
        began = time.time()
        with self.lock:
            self.db.append(stream, name, data, id=id)
            self.ledger.entries.append(Entry(id, stream, name, data, began))
            return self.ledger.entries[-1]

    def repeat(self, entry):
        self.db.once(entry.request).commit([new(entry.stream, entry.name, entry.data)])

    def new_order(self, order=None, desk=None):
        """Registers a customer, who places an order."""
        with self.lock:
            n = next(self.numbers)
            order = order or f"order-{n}"
            self.request(f"customer-{n}", "Registered", {"text": f"<name {n}>", "desk": desk or n})
            self.request(order, "Placed", {"customer": f"customer-{n}"})
            return order

    def open_account(self, *due_times):
        """Stores a PeriodOpened for each due time, and Cancelled for None, so early that no job can come in between."""
        with self.lock:
            stream = f"account-{next(self.numbers)}"
            began = time.time()
            names = ["PeriodOpened" if due else "Cancelled" for due in due_times]
            events = [new(stream, n, {}, id=str(uuid.uuid4()), due=d) for n, d in zip(names, due_times, strict=True)]
            self.db.commit(events)
            self.ledger.entries += [Entry(e.id, stream, e.name, {}, began, due=e.due) for e in events]

    def open_accounts(self):
        """One job is cancelled, one is postponed, one is brought forward, and one stays pending."""
        soon = math.ceil(time.time()) + DUE_IN
        for due_times in (soon, None), (soon - 1, soon), (soon + DISTANT, soon), (soon + DISTANT,):
            self.open_account(*due_times)

    def add_address(self):
        n = next(self.numbers)
        return self.append(ORDER, "Addressed", {"kind": f"address {n}", "text": f"<street {n}>"})

    def change_order(self):
        """That is enough events for a snapshot."""
        for _ in range(2):
            self.request(ORDER, "ItemAdded", {"cents": next(self.numbers)})

    def pass_desk_on(self):
        """The oldest customer moves, and a new one takes her desk."""
        with self.lock:
            customer = self.ledger.live("Registered")[0].stream
            desk = self.ledger.live(stream=customer)[-1].data["desk"]
            self.request(customer, "Moved", {"desk": next(self.numbers)})
            self.new_order(desk=desk)

    def _round(self):
        with self.lock:
            if self.is_writing:
                self._rounds += 1
                self.pass_desk_on() if self._rounds % 2 else self.change_order()
                self.open_account(math.ceil(time.time()) + DUE_IN)
                self.db.append("sensor-1", "Measured", {"round": self._rounds})

    def _keep_writing(self):
        while not self._ended.wait(ROUND_EVERY):
            self._round()

    def serve_requests(self):
        """What happens between two steps of an operator."""
        if self.is_writing:
            self._round()
            self.await_models()

    def start_writers(self):
        self.is_writing = True

    def stop_writers(self):
        with self.lock:
            self.is_writing = False

    # The readers

    def are_models_current(self):
        return not self.is_behind and not self.stuck_incidents and not self.wrong_deletions

    def await_models(self):
        for model in self.models.values():
            if model.is_running() and not self.stuck_incidents:
                model.await_end()

    def finish_jobs(self, awaits_due_times=False):
        for group in self.groups.values():
            group.finish(awaits_due_times)

    def start_models(self):
        if not self.is_behind:
            for model in self.models.values():
                model.start()

    def start_workers(self):
        for group in self.groups.values():
            group.start()

    def stop_workers(self):
        for group in self.groups.values():
            group.signal_stop()
        for group in self.groups.values():
            group.stop()

    def start_readers(self):
        self.start_workers()
        self.start_models()

    def stop_readers(self):
        self.stop_workers()
        for model in self.models.values():
            model.stop()

    def deploy(self, release):
        if release != self.release:
            self.stop_readers()
            self.release = release
            self.start_readers()

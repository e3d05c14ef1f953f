"""The shop's consumer groups: mail confirms orders and payments, and remind has a timeout for each order."""

import threading
import time
from datetime import timedelta

from events import TYPES, new
from ledger import EFFECTS, JOBS
from waiting import Fault, until

from sierradb import Later, Park, SierraDB, Worker, on, refilter

AFTER = {"mail": [], "remind": ["AFTER", "300"]}


class Group:
    def __init__(self, shop, kind):
        self.shop = shop
        self.kind = kind
        self.names = [kind]  # with those of all replacements
        self.ids_of = None
        self.moves = []  # the times to which it was moved
        self.replayed = []  # the ids of the events that were replayed
        self.settings = ["EVENTS", ",".join(JOBS[kind]), *AFTER[kind]]
        self._thread = None
        self._error = None

    @property
    def name(self):
        return self.names[-1]

    def example_names(self, name=None):
        """Turns the manual's group into this one."""
        return {"mail": name or self.name, "EVENTS Placed": " ".join(self.settings), "PREFIX refund-": ""}

    def create(self, db):
        db.execute("EGROUP", "CREATE", self.name, "PREFIX", "order-", *self.settings, "FROM", 0, repeatable=True)

    def is_running(self):
        return self._thread is not None

    def start(self):
        """Like a service, this creates the group if there is none."""
        if not self._thread and not self.shop.is_behind:
            self._db = SierraDB(self.shop.store.address)
            self.create(self._db)
            self._thread = threading.Thread(target=self._work, daemon=True)
            self._thread.start()

    def _work(self):
        worker = Worker(*(on(TYPES[name], self._handle) for name in JOBS[self.kind]))
        try:
            self._db.work(self.name, worker, delay=0.02, ids_of=self.ids_of)
        except Exception as error:
            self._error = error

    def _handle(self, job, e):
        shop = self.shop
        if self.kind == "remind":
            if self._db.load(e.stream, shop.aggregate(e.stream)).state["is_reminded"]:
                return
        elif e.id in shop.skipped:
            return
        elif e.stream in shop.postponed:
            raise Later(timedelta(seconds=0.5))
        elif e.stream in shop.refused_by_worker or vars(e.data).get("reference") in shop.refused_by_worker:
            raise Park("the mail service refuses")
        shop.ledger.runs[self.kind, e.id].append(time.time())
        if e.name == "Placed":
            self._db.once(job).commit([new(e.stream, EFFECTS[self.kind], {})])

    def signal_stop(self):
        if self._thread:
            self._db.close()

    def stop(self):
        if self._thread:
            self._db.close()
            self._thread.join()
            self._thread = None

    def finish(self):
        """Waits until all jobs are done or parked."""

        def is_idle():
            if self._error:
                raise Fault(f"the worker of {self.name} has ended: {self._error}")
            state = self.shop.db.group_state(self.name)
            return state.lag == 0 and state.delayed == 0 and state.due is None

        if self._thread:
            with self.shop.lock:
                until(is_idle, f"{self.name} has finished its jobs")

    def open_ids(self, name=None):
        """The ids of the events that the group may still deliver: the parked ones, and all after its position."""
        db = self.shop.db
        ids = [job.id for job in db.parked(name or self.name)]
        position = refilter(db.group_position(name or self.name)).split()
        while True:
            page = db.execute("EPREAD", "*", "FROM", *position, "COUNT", 1000, repeatable=True)
            ids += [e[b"event_id"].decode() for e in page[b"events"]]
            if not page[b"has_more"]:
                return ids
            position = [page[b"position"]]

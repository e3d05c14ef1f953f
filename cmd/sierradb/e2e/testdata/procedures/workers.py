"""The shop's consumer groups: mail confirms orders and payments, remind has a timeout for each order, and renew goes by
the due times of accounts."""

import threading
import time

from events import TYPES, new
from ledger import DISTANT, JOBS
from waiting import Fault, until

from sierradb import ERASED, Aggregate, Park, SierraDB, Worker, on, refilter

AFTER = {"remind": 300, "renew": "DUE"}
DUE_TIME = Aggregate(None, lambda _, e: e.due)  # of an account's last event, so Cancelled and Renewed leave none


class Group:
    def __init__(self, shop, name):
        self.shop = shop
        self.name = name
        self.prefixes = ["account-" if name == "renew" else "order-"]
        self.events = [event for event in JOBS[name] if event != "PlacedAgain"]
        self.after = AFTER.get(name)
        self.is_updated = False
        self.paused_since = None
        self.moves = []  # the times to which it was moved
        self.last_run = None  # its name and its time
        self.replayed = []  # the ids of the events that were replayed
        self._thread = None
        self._error = None

    def options(self):
        return ["EVENTS", ",".join(self.events), *(["AFTER", str(self.after)] if self.after else [])]

    def settings(self):
        return [*(word for prefix in self.prefixes for word in ("PREFIX", prefix)), *self.options()]

    def example_names(self):
        """Turns the manual's group into this one."""
        return {"mail": self.name, "PREFIX order- EVENTS Placed": " ".join(self.settings())}

    def create(self, db):
        db.execute("EGROUP", "CREATE", self.name, *self.settings(), "FROM", 0, repeatable=True)

    def is_working(self):
        return self._thread is not None and not self.paused_since

    def start(self, creates=True):
        """Like a service, this creates the group if there is none."""
        if not self._thread and not self.shop.is_behind:
            self._db = SierraDB(self.shop.store.address)
            if creates:
                self.create(self._db)
            self._thread = threading.Thread(target=self._work, daemon=True)
            self._thread.start()

    def restart(self, creates):
        if self._thread:
            self.stop()
            self.start(creates)

    def _work(self):
        worker = Worker(*(on(TYPES[name], self._handle) for name in JOBS[self.name]))
        try:
            self._db.work(self.name, worker, delay=0.02)
        except Exception as error:
            self._error = error

    def _handle(self, job, e):
        # A job that was fetched before the pause may still run.
        if (since := self.paused_since) and any(x.id == e.id and x.began > since for x in self.shop.ledger.entries):
            self._report("job during a pause", e)
        {"mail": self._mail, "remind": self._remind, "renew": self._renew}[self.name](job, e)

    def _report(self, fault, e):
        self.shop.ledger.faults.append(f"{fault}: {self.name}, {e.name} of {e.stream}")

    def _note_run(self, e):
        self.shop.ledger.runs[self.name, e.id].append(time.time())

    def _mail(self, job, e):
        shop = self.shop
        if e.id in shop.skipped:
            return
        if e.name == "Paid":
            orders = shop.ledger.live("Placed", e.stream)
            if any(not shop.ledger.runs_of("mail", order) and self._db.get(order.id) for order in orders):
                self._report("job before that of its order", e)
        if e.stream in shop.refused_by_worker or vars(e.data).get("reference") in shop.refused_by_worker:
            raise Park("the mail service refuses")
        self._note_run(e)
        shop.ledger.mails[e.id].setdefault(job.idempotency_key, not shop.is_mail_wrong)
        if e.name == "Placed":
            self._db.once(job).commit([new(e.stream, "Confirmed", {"run": job.run or ""})])

    def _remind(self, job, e):
        if not self._db.load(e.stream, self.shop.aggregate(e.stream)).state["is_reminded"]:
            self._note_run(e)
            self._db.once(job).commit([new(e.stream, "Reminded", {})])

    def _renew(self, job, e):
        """Follows the guide's recipe for jobs that may be cancelled or postponed."""

        def decide(due):
            if due != job.due:
                return []
            self._note_run(e)
            return [new(e.stream, "Renewed", {})]

        if time.time() < job.due:
            self._report("job too early", e)
        self._db.once(job).decide_stream(e.stream, decide, aggregate=DUE_TIME)

    def signal_stop(self):
        if self._thread:
            self._db.close()

    def stop(self):
        if self._thread:
            self._db.close()
            self._thread.join()
            self._thread = None

    def finish(self, awaits_due_times=False):
        """Waits until all jobs are done, parked or held. Those with a due time may stay for the next procedure."""

        def is_idle():
            if self._error:
                raise Fault(f"the worker of {self.name} has ended: {self._error}")
            state = self.shop.db.group_state(self.name)
            may_stay = self.after == "DUE" and not awaits_due_times
            is_waiting = state.due is not None and state.due < DISTANT / 2 and not may_stay
            return state.lag == 0 and state.delayed == 0 and not is_waiting and not self._has_deleted_hold(state)

        if self.is_working():
            with self.shop.lock:
                until(is_idle, f"{self.name} has finished its jobs")

    def _has_deleted_hold(self, state):
        """The group takes some seconds to let a stream go on whose parked event is deleted."""
        return state.held > 0 and state.held > sum(job.name != ERASED for job in self.shop.db.parked(self.name))

    def note_replay(self):
        """Notes the parked events, and the later events of their streams, which they may hold."""
        parked = list(self.shop.db.parked(self.name))
        streams = {job.stream for job in parked}
        held = [e for e in self.shop.ledger.jobs(self.name) if e.stream in streams]
        self.replayed += [job.id for job in parked] + [e.id for e in held if not self.shop.ledger.runs_of(self.name, e)]

    def open_ids(self):
        """The ids of the events that the group may still deliver: parked and held ones, and all after its position."""
        db = self.shop.db
        parked = list(db.parked(self.name))
        ids = [job.id for job in parked]
        ids += [e.id for job in parked for e in db.read(job.stream) if e.version > job.version]
        position = refilter(db.group_position(self.name)).split()
        while True:
            page = db.execute("EPREAD", "*", "FROM", *position, "COUNT", 1000, repeatable=True)
            ids += [e[b"event_id"].decode() for e in page[b"events"]]
            if not page[b"has_more"]:
                return ids
            position = [page[b"position"]]

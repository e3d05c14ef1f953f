"""What the application was promised. The ledger is kept outside the store, and each procedure has a rule for it."""

import math
import time
from collections import Counter, defaultdict
from dataclasses import dataclass, field

# The events that each group delivers, and the event that its worker appends for the first of them.
JOBS = {"mail": ("Placed", "Paid", "PlacedAgain"), "remind": ("Placed",), "renew": ("PeriodOpened",)}
EFFECTS = {"mail": "Confirmed", "remind": "Reminded", "renew": "Renewed"}
DISTANT = 86_400  # seconds until a due time that no trial reaches
UNSTORED = 10  # seconds before an election; a leader stores the progress once a second, but may have been stalled
CLOCK_ERROR = 0.1  # seconds by which a commit time may differ from this program's clock


@dataclass(eq=False)
class Entry:
    """An acknowledged event. The store has committed it between `began` and `ended`."""

    id: str
    stream: str
    name: str
    data: dict
    began: float
    ended: float = field(default_factory=time.time)
    request: str | None = None  # the UUID that `once` has got
    replaces: "Entry | None" = None  # the erased event for which it was appended
    due: int | None = None

    def is_distant(self):
        return self.due is not None and self.due > time.time() + DISTANT / 2


class Ledger:
    def __init__(self):
        self.entries = []
        self.forgotten = []  # the list of deletions that the manual asks for: the streams,
        self.corrections = []  # and the entries that were appended for erased ones
        self.secrets = []  # erased texts
        self.has_unproven_erasure = False  # nobody has waited until it has left the files
        self.runs = defaultdict(list)  # by group and event id, the times at which a worker has had its side effect
        self.extra_runs = Counter()  # by group and event id, the repeats that the manual allows
        self.least_runs = Counter()  # by group and event id, the runs that a move of the group has asked for
        self.mails = defaultdict(
            dict
        )  # by event id and idempotency key, whether the first mail with that key was right
        self.faults = []  # what the workers have noticed

    def live(self, name=None, stream=None):
        erased = {entry.replaces for entry in self.corrections}
        kept = (e for e in self.entries if e.stream not in self.forgotten and e not in erased)
        return [e for e in kept if name in (None, e.name) and stream in (None, e.stream)]

    def correct(self, correction):
        self.entries.append(correction)
        self.corrections.append(correction)

    def lose(self, count):
        """Keeps the first entries, and returns the others. Erasures stay, and so do the corrections of kept events."""
        kept, lost = self.entries[:count], self.entries[count:]
        self.entries = kept + [e for e in lost if e.replaces in kept]
        for e in self.entries[count:]:
            e.ended = math.inf  # until After any restore has appended it again
        return lost

    def jobs(self, group):
        """The events for which a group's worker must have its side effect."""
        live = self.live()
        if group == "renew":  # a later event of the account cancels or postpones the job
            live = [e for e in {e.stream: e for e in live}.values() if not e.is_distant()]
        return [e for e in live if e.name in JOBS[group]]

    def has_only_wrong_mails(self, entry):
        return set(self.mails[entry.id].values()) == {False}

    def ids_of_job(self, entry):
        """A replaced event and its replacement are one job."""
        return [entry.id, entry.replaces.id] if entry.replaces else [entry.id]

    def runs_of(self, group, entry):
        return [at for id in self.ids_of_job(entry) for at in self.runs.get((group, id), [])]

    def allow_repeats(self, group, ids):
        self.extra_runs.update((group, id) for id in set(ids))

    def allowed_runs(self, group, entry, elections):
        """A new leader repeats the jobs whose progress the old one has not stored."""
        runs = self.runs_of(group, entry)
        unstored = sum(any(-UNSTORED <= run - election <= 1 for election in elections) for run in runs)
        return 1 + unstored + sum(self.extra_runs[group, id] for id in self.ids_of_job(entry))

    def move_group(self, group, since, is_readable):
        """`is_readable` is false for the id of an event that is trimmed at present."""
        self.allow_repeats(group, (e.id for e in self.jobs(group) if e.ended >= since - CLOCK_ERROR))
        for e in self.jobs(group):
            # The other workers check the stream's state, and so have no side effect a second time.
            if group == "mail" and e.name == "Placed" and e.began >= since + CLOCK_ERROR and is_readable(e.id):
                self.least_runs[group, e.id] = len(self.runs_of(group, e)) + 1

    def state(self, stream):
        entries = self.live(stream=stream)
        return sum(e.data.get("cents", 0) for e in entries), [e.data["text"] for e in entries if "text" in e.data]

    def rows(self, model):
        """The rows that a read model must have, with the columns of models.py."""
        if model == "amounts":
            return [(e.stream, e.id, None, e.data["cents"], None) for e in self.live() if "cents" in e.data]
        names = {e.stream: e.data["text"] for e in self.live("Registered")}
        desks = {e.stream: e.data["desk"] for e in self.live() if "desk" in e.data}
        totals = Counter()
        for e in self.live():
            totals[e.stream] += e.data.get("cents", 0)
        rows = [(stream, "customer", name, None, desks[stream]) for stream, name in names.items()]
        orders = [(e.stream, e.data["customer"]) for e in self.live("Placed")]
        rows += [(order, customer, names.get(customer), totals[order], None) for order, customer in orders]
        rows += [(e.stream, e.id, None, None, None) for e in self.live("Paid")]
        rows += [(e.stream, e.data["kind"], e.data["text"], None, None) for e in self.live("Addressed")]
        return rows + [(e.stream, "guest", None, depth, None) for depth, e in enumerate(self.live("Invited"))]

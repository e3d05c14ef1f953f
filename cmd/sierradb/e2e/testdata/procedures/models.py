"""The shop's read models in PostgreSQL. Each has one table, with its own name, and runs in two instances."""

from contextlib import nullcontext
from functools import partial

from events import PREFIXES, TYPES
from waiting import Fault, until

from sierradb import IncompleteHistory, SierraDB, SierraError, ignore, on, projection

COLUMNS = "id TEXT, fact TEXT, text TEXT, number INT, desk INT UNIQUE"
AMOUNT = "INSERT INTO {0} VALUES (%(id)s, %(event)s, NULL, %(cents)s)"
TOTAL = "UPDATE {0} SET number = number + %(cents)s WHERE id = %(id)s AND starts_with(fact, 'customer-')"
DEPTH = "coalesce((SELECT number + 1 FROM {0} WHERE id = %(by)s), 0)"
STATEMENTS = {
    "amounts": {"ItemAdded": [AMOUNT], "Discounted": [AMOUNT], "Paid": [AMOUNT]},
    # Its rows depend on the order of events of different streams.
    "directory": {
        "Registered": ["INSERT INTO {0} VALUES (%(id)s, 'customer', %(text)s, NULL, %(desk)s)"],
        "Moved": ["UPDATE {0} SET desk = %(desk)s WHERE id = %(id)s"],
        "Invited": ["INSERT INTO {0} SELECT %(id)s, 'guest', NULL, " + DEPTH],
        "Placed": ["INSERT INTO {0} VALUES (%(id)s, %(customer)s, (SELECT text FROM {0} WHERE id = %(customer)s), 0)"],
        "ItemAdded": [TOTAL],
        "Discounted": [TOTAL],
        "Paid": [TOTAL, "INSERT INTO {0} VALUES (%(id)s, %(event)s)"],
        "Addressed": ["INSERT INTO {0} VALUES (%(id)s, %(kind)s, %(text)s)"],
        "AddressRemoved": ["DELETE FROM {0} WHERE id = %(id)s AND fact = %(kind)s"],
        "Forgotten": ["DELETE FROM {0} WHERE id = %(id)s", "UPDATE {0} SET text = NULL WHERE fact = %(id)s"],
    },
}


class Model:
    def __init__(self, shop, kind, store):
        self.shop = shop
        self.kind = kind
        self.store = store
        self.allows_deleted = kind == "amounts"  # the other model stops at a trimmed event
        self.name = f"{kind}_{next(shop.numbers)}"
        self._instances = []
        self._view = None, None  # with the release for which it was defined
        shop.sql.execute(f"CREATE TABLE {self.name} ({COLUMNS})")

    def _apply(self, statements, sql, e):
        data = {} if e.name == "Forgotten" else vars(e.data)
        if self.kind == "amounts" and data.get("reference") in self.shop.refused_by_model:
            raise ValueError("the reference is too long for its column")
        for statement in statements:
            sql.execute(statement.format(self.name), {"id": e.stream, "event": e.id, **data})

    def _define(self, db, sql, strict=None):
        handled = STATEMENTS[self.kind]
        cases = [
            on(TYPES[name], partial(self._apply, handled[name])) if name in handled else ignore(TYPES[name])
            for name in self.shop.release
        ]
        options = projection(PREFIXES, *cases)
        return db.read_model(
            self.name, lambda: nullcontext(sql), allow_deleted=self.allows_deleted, strict=strict, **options
        )

    def view(self):
        """The model as a process sees it that only queries it."""
        if self._view[0] is not self.shop.release:
            # One client stands for the processes of all releases.
            self._view = self.shop.release, self._define(self.store.db, self.shop.probe, strict=False)
        return self._view[1]

    def is_running(self):
        return bool(self._instances)

    def start(self):
        if not self._instances:
            self._db = SierraDB(self.store.address)
            self._connections = [self.shop.connect() for _ in range(2)]
            self._instances = [self._define(self._db, sql).start() for sql in self._connections]

    def stop(self):
        if self._instances:
            self._db.close()
            for instance, sql in zip(self._instances, self._connections, strict=True):
                instance.stop()
                sql.close()
            self._instances = []

    def trouble(self):
        """Waits until the model has caught up, or returns the error that keeps it from doing so."""
        view = self.view()

        def outcome():
            for instance in self._instances:
                if instance.done().done():
                    return [instance.done().exception() or Fault("an instance has ended")]
            try:
                view.wait(3)
            except SierraError:
                return self._diagnosis()
            return [None]

        return until(outcome, f"{self.name} has caught up")[0]

    def _diagnosis(self):
        """Only an instance learns why a model is behind, so this runs a third one."""
        try:
            self.view().catch_up()
        except SierraError as error:
            return [error] if error.code in ("STUCK", "WRONGPOS", "INCOMPLETE") else None
        return None

    def has_seen_a_lost_event(self):
        stored = self.shop.sql.execute("SELECT FROM sierradb_checkpoints WHERE name = %s", [self.name])
        return stored.rowcount > 0 and any(error.code == "WRONGPOS" for error in self._diagnosis() or [])

    def await_end(self):
        error = self.trouble()
        if error and not (self.shop.wrong_deletions and isinstance(error, IncompleteHistory)):
            raise Fault(f"the model {self.kind} stands still: {error}")

    def rows(self):
        return self.shop.sql.execute(f"SELECT * FROM {self.name}").fetchall()

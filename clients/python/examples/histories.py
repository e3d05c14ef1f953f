"""Decisions that read only a part of a long history. Run it on an empty store: histories.py localhost:9090"""

import sys
from uuid import uuid4

from sierradb import Cache, Event, New, Query, QueryItem, SierraDB

INVOICES = Query([QueryItem(tags=["invoice"])], prefixes=["{shop}"])
ACCOUNT = Query([QueryItem(tags=["account:7"])], prefixes=["{shop}"])


def invoice(db: SierraDB, request: str) -> None:
    """Takes the next invoice number, for which the newest invoice is enough."""

    def decision(last: list[Event]) -> list[New]:
        number = last[0].data["number"] + 1 if last else 1
        return [New("{shop}invoices", "Invoiced", {"number": number}, tags=["invoice"])]

    db.once(request).decide("{shop}", INVOICES, decision, last=1)


def book(db: SierraDB, balance: Cache[int], cents: int) -> bool:
    """Never overdraws the account. The decision gets the state of the cache in place of the events."""
    booked = New("{shop}account-7", "Booked", {"cents": cents}, tags=["account:7"])
    return db.decide("{shop}", ACCOUNT, lambda has: [booked] if has + cents >= 0 else [], cache=balance) is not None


def main(db: SierraDB) -> None:
    first, second = str(uuid4()), str(uuid4())
    for request in first, second, first:  # the repeated request gets no second number
        invoice(db, request)
    print(db.find("{shop}", INVOICES, last=1).events[0].data)

    balance = Cache[int](0, lambda cents, e: cents + e.data["cents"])
    print([book(db, balance, cents) for cents in (500, -300, -300)])


if __name__ == "__main__":
    with SierraDB(sys.argv[1]) as client:
        main(client)

"""The code of aggregates.md and recipes.md in docs/guides. Run it on an empty store: recipes.py localhost:9090"""

import hmac
import sys
import uuid
from dataclasses import dataclass
from typing import Any

from sierradb import Aggregate, EventType, Evolver, New, Query, QueryItem, SierraDB, on

SECRET = b"a secret of the application"


@dataclass
class Move:
    amount: int


@dataclass
class Person:
    first: str
    last: str


def split_name(old: Any) -> Person:
    first, _, last = old["name"].partition(" ")
    return Person(first, last)


Moved = EventType("Moved", Move)
Registered = EventType("Registered", Person, schema=2, upcasters={1: split_name})
BALANCE = Aggregate(
    0, Evolver[int](on(Moved, lambda balance, e: balance + e.data.amount)), revision="balance-1", snapshot_every=100
)


def withdraw(db: SierraDB, account: str, amount: int, request: str) -> None:
    def decision(balance: int) -> list[New]:
        if balance < amount:
            raise ValueError("the balance is too low")
        return [Moved.new(account, Move(-amount))]

    db.once(request).decide_stream(account, decision, aggregate=BALANCE)


def sell(db: SierraDB, order: str, seats: list[int]) -> bool:
    tags = [f"seat:{seat}" for seat in seats]
    any_seat = Query([QueryItem(tags=[tag]) for tag in tags], prefixes=["{hall}"])
    sold = New(f"{{hall}}order-{order}", "Sold", tags=tags)
    return db.decide("{hall}", any_seat, lambda taken: [] if taken else [sold]) is not None


def register(db: SierraDB, user: int, email: str) -> bool:
    tag = "email:" + hmac.new(SECRET, email.lower().encode(), "sha256").hexdigest()
    events = [
        New(f"{{trials}}user-{user}", "TrialStarted", tags=[tag]),
        New(f"{{trials}}personal-{user}", "ContactGiven", {"email": email}, expected="empty"),
    ]
    same_address = Query([QueryItem(tags=[tag])], prefixes=["{trials}user-"])
    return db.decide("{trials}", same_address, lambda earlier: [] if earlier else events) is not None


def delete_personal_data(db: SierraDB, user: int) -> None:
    db.trim(f"{{trials}}personal-{user}", keep=0)


def main(db: SierraDB) -> None:
    db.commit([Moved.new("account-1", Move(100))])
    request = str(uuid.uuid4())
    for _ in range(2):
        withdraw(db, "account-1", 30, request)
    print("balance after a repeated request:", db.load("account-1", BALANCE).state)

    db.append("person-1", "Registered", {"name": "Ada Lovelace"})  # as an older program wrote it
    db.commit([Registered.new("person-2", Person("Grace", "Hopper"))])
    for e in [*db.read("person-1"), *db.read("person-2")]:
        print("last name:", Registered.read(e).last)

    for order, seats in ("a", [1, 2]), ("b", [2, 3]), ("c", [3, 4]):
        print(f"order {order}:", "sold" if sell(db, order, seats) else "refused")

    print("user 1:", "registered" if register(db, 1, "ada@example.com") else "refused")
    delete_personal_data(db, 1)
    print("events with personal data:", len(list(db.read("{trials}personal-1"))))
    print("user 2:", "registered" if register(db, 2, "Ada@example.com") else "refused")


if __name__ == "__main__":
    with SierraDB(sys.argv[1]) as client:
        main(client)

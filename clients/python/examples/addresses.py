"""The code of docs/guides/recipes.md: an e-mail address that is unique, and can change."""

import hmac
import os
from dataclasses import dataclass
from functools import reduce

from sierradb import Event, EventType, Evolver, New, Query, QueryItem, SierraDB, on

SECRET = os.environ["ADDRESS_SECRET"].encode()


class AddressInUse(Exception):
    """Another user has this address."""


@dataclass(frozen=True)
class Address:
    user: str
    email: str


def tags_of(address: Address) -> list[str]:
    keyed_hash = hmac.digest(SECRET, address.email.encode(), "sha256").hex()
    return [f"email:{keyed_hash}", f"address-of:{address.user}"]


Taken = EventType("AddressTaken", Address, tags=tags_of)
Released = EventType("AddressReleased", Address, tags=tags_of)

in_use = Evolver[frozenset[Address]](
    on(Taken, lambda used, e: used | {e.data}), on(Released, lambda used, e: used - {e.data})
)


def set_address(db: SierraDB, user: str, email: str) -> None:
    wanted = Address(user, email.strip().lower())
    stream = "{accounts}user-" + user

    def decision(events: list[Event]) -> list[New]:
        used: frozenset[Address] = reduce(in_use, events, frozenset())
        if wanted in used:
            return []
        if any(address.email == wanted.email for address in used):
            raise AddressInUse(wanted.email)
        releases = [Released.new(stream, old) for old in used if old.user == user]
        return [*releases, Taken.new(stream, wanted)]

    items = [QueryItem(tags=[tag]) for tag in tags_of(wanted)]
    db.decide("{accounts}", Query(items, prefixes=["{accounts}"]), decision)

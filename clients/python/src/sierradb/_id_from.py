"""Event ids that are derived from their cause."""

import hashlib
import uuid

from ._events import canonical, uuid_of


def id_from(cause: str | uuid.UUID, purpose: str) -> str:
    """An event id that is the same each time a cause is handled, so that the event is stored once. `cause` is the id of
    the event or request that leads to the new event, and `purpose` a text that differs for each event of one cause. The
    clients in all languages return the same id. Ids are unique only within a partition, so a repeat that picks another
    one is stored again. `once` of the client sets such ids itself, and knows which conflicts mean that the work is
    done."""
    if not isinstance(purpose, str):
        raise TypeError(f'purpose is a {type(purpose).__name__}, expected a text such as "invoice"')
    try:
        cause = canonical(cause)
    except ValueError:
        raise ValueError(
            f"cause is {cause!r}, expected a UUID such as event.id: for another key, pass a fixed UUID as the cause, "
            "and make the key a part of the purpose"
        ) from None
    digest = hashlib.md5(f"{purpose} {cause}".encode(), usedforsecurity=False).digest()
    return uuid_of(digest, version=3)

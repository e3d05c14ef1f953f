"""The event types of the shop."""

from dataclasses import make_dataclass

from sierradb import EventType, Forgotten

FIELDS = {
    "Registered": {"text": str, "desk": int},  # no two customers have the same desk
    "Moved": {"desk": int},
    "Invited": {"by": str},
    "Placed": {"customer": str},
    "ItemAdded": {"cents": int},
    "Discounted": {"cents": int},  # only the newer release knows it
    "Paid": {"cents": int, "reference": str},
    "Addressed": {"kind": str, "text": str},
    "AddressRemoved": {"kind": str},
    "PlacedAgain": {},  # the group mail gets it only after a change of its filter
    "PeriodOpened": {},  # it has a due time
    "Cancelled": {},
    "Renewed": {},
    "Confirmed": {"run": str},
    "Reminded": {},
}
CLASSES = {name: make_dataclass(name, fields.items()) for name, fields in FIELDS.items()}
TYPES = {name: EventType(name, CLASSES[name]) for name in FIELDS} | {"Forgotten": Forgotten}
NEW_RELEASE = list(TYPES)
OLD_RELEASE = [name for name in TYPES if name != "Discounted"]
PREFIXES = ["customer-", "guest-", "order-"]  # of the read models


def new(stream, name, data, **options):
    return TYPES[name].new(stream, CLASSES[name](**data), **options)

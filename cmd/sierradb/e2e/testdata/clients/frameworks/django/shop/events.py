from dataclasses import dataclass

from sierradb import EventType


@dataclass
class Payment:
    cents: int


Paid = EventType("Paid", Payment)

"""Warns of stored fields that a type lacks, as when a newer instance has added or renamed one without a new schema."""

import re
from collections.abc import Iterable

from ._strict import log

_WARNINGS_MAX = 10
_FIELD_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_]{0,63}")  # a key of another form may be data, such as an address


class UnknownFields:
    def __init__(self, event_type: str, unread: Iterable[str]) -> None:
        self._type = event_type
        self._unread = frozenset(unread)
        self._logged: set[str] = set()

    def warn(self, fields: list[str]) -> list[str]:
        """Returns those of the fields that are unread or logged, which are a limited number in all."""
        for field in fields:
            if field not in self._unread:
                self.log_once(
                    name_of(field),
                    f"a stored {self._type} has the field {name_of(field)}, which its type or upcaster drops, so "
                    "results may be wrong: read the field, change the revisions of its aggregates, and rebuild its "
                    "read models. If it changes no result, add it to the type's argument unread",
                )
        return [field for field in fields if field in self._unread or field in self._logged]

    def log_once(self, cause: str, text: str) -> None:
        if len(self._logged) < _WARNINGS_MAX and cause not in self._logged:
            self._logged.add(cause)
            log.warning("%s", text)


def name_of(key: str) -> str:
    return key if _FIELD_NAME.fullmatch(key) else "?"

"""Warns of stored fields that a type lacks, as when a newer instance has added or renamed one without a new schema, and
of values that a codec makes up or guesses."""

import json
import re
import time
from collections.abc import Hashable, Iterable, Iterator
from datetime import UTC, date, datetime
from enum import Enum, auto
from typing import Any

from ._strict import log

_WARNINGS_MAX = 10
_FIELD_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_]{0,63}")  # a key of another form may be data, such as an address
_WORD = re.compile(r'[\[ ]"(?!-?[.\d]+([eE][-+]?\d+)?")')  # a text that is no decimal
_DIGITS = re.compile(r"[0-9]+$")
_DAY = re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2}")


class Change(Enum):
    """What has become of a field between the stored JSON and the data."""

    DROPPED = auto()
    MOVED = auto()  # a new field has its value, as with an alias
    CONVERTED = auto()  # it has another type of JSON
    GUESSED = auto()  # a number has become a name, a time or a duration
    DATED = auto()  # it was not stored, and has got the present time


class UnknownFields:
    """Each event type has one."""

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


def shape_of(value: Any) -> Hashable:
    """It is the same for all JSON with the same fields and types."""
    if type(value) is dict:
        return tuple([k if type(v) is str and not v.isdigit() else (k, shape_of(v)) for k, v in value.items()])
    if type(value) is str:
        return value.isdigit()
    return frozenset(map(shape_of, value)) if type(value) is list else type(value).__name__


def changes(stored: list[Any], kept: list[Any]) -> Iterator[tuple[str, Change]]:
    """Compares stored JSON with the encoding of its data, and yields the fields that differ. It takes all values at one
    place together, because the order of a set may vary."""
    fields, kept_fields = _fields_in(stored), _fields_in(kept)
    if "dict" not in _kinds_in(kept):
        return
    added = {_hashable(part) for key, parts in kept_fields.items() if key not in fields for part in parts}
    for key, parts in fields.items():
        if key in kept_fields:
            yield from changes(parts, kept_fields[key])
            kinds = _kinds_in(kept_fields[key])
            if kinds and (lost := _kinds_in(parts) - kinds):
                is_guess = lost == {"number"} and _WORD.search(json.dumps(kept_fields[key]))
                yield key, Change.GUESSED if is_guess else Change.CONVERTED
            elif _count(_DIGITS, parts) > _count(_DIGITS, kept_fields[key]) and _count(_DAY, kept_fields[key]):
                yield key, Change.GUESSED
        elif values := {_hashable(part) for part in parts if part is not None}:
            yield key, Change.MOVED if values <= added else Change.DROPPED
    for key, parts in kept_fields.items():
        if not any(fields.get(key, ())) and _is_present(parts[0], stored):
            yield key, Change.DATED


def _elements_in(value: Any) -> list[Any]:
    """The elements of a list and of the lists in it, or else the value itself."""
    return [element for part in value for element in _elements_in(part)] if type(value) is list else [value]


def _kinds_in(values: list[Any]) -> set[str]:
    return {"number" if type(v) in (int, float) else type(v).__name__ for v in _elements_in(values) if v is not None}


def _count(form: re.Pattern[str], values: list[Any]) -> int:
    """How many texts have a form."""
    return sum(type(v) is str and form.match(v) is not None for v in _elements_in(values))


def _is_present(value: Any, stored: Any) -> bool:
    """Whether a value has the time or the date of this call, which two reads in a row can't show."""
    if type(value) in (int, float):
        is_now = any(time.time() - 60 < value // unit <= time.time() for unit in (1, 1000))
        return is_now and str(value) not in str(stored)
    days = str(date.today()), str(datetime.now(UTC).date())
    return any(day in str(value) for day in days) and not any(day in str(stored) for day in days)


def _fields_in(values: list[Any]) -> dict[str, list[Any]]:
    fields: dict[str, list[Any]] = {}
    for value in _elements_in(values):
        if type(value) is dict:
            for key, part in value.items():
                fields.setdefault(key, []).append(part)
    return fields


def _hashable(value: Any) -> Hashable:
    return (json.dumps(value, sort_keys=True),) if type(value) in (dict, list) else value

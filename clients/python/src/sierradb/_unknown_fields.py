"""Warns of stored fields that a type lacks, as when a newer instance has added or renamed one without a new schema."""

import json
import re
from collections.abc import Hashable, Iterable, Iterator
from typing import Any

from ._codec import Codec
from ._events import json_text
from ._strict import log

_WARNINGS_MAX = 10
_SHAPES_MAX = 100
_FIELD_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_]{0,63}")  # a key of another form may be data, such as an address


class UnknownFields:
    """Each event type has one."""

    def __init__(self, event_type: str, unread: Iterable[str]) -> None:
        self._type = event_type
        self._unread = frozenset(unread)
        self._logged: set[str] = set()
        self._shapes: set[Hashable] = set()  # of the values that `compare` has seen

    def warn(self, fields: list[str]) -> list[str]:
        """Returns those of the fields that are unread or logged, which are a limited number in all."""
        for field in fields:
            if field in self._unread or len(self._logged) >= _WARNINGS_MAX:
                continue
            name = field if _FIELD_NAME.fullmatch(field) else "?"
            if name not in self._logged:
                self._logged.add(name)
                log.warning(
                    "a stored %s has the field %s, which its type or upcaster drops, so results may be wrong: read "
                    "the field, change the revisions of its aggregates, and rebuild its read models. If it changes no "
                    "result, add it to the type's argument unread",
                    self._type,
                    name,
                )
        return [field for field in fields if field in self._unread or field in self._logged]

    def compare(self, value: Any, data: Any, codec: Codec[Any]) -> None:
        """Finds the fields that a program's own codec has dropped. That takes an encoding, so it is done once for all
        values with the same fields."""
        shape = _shape_of(value)
        if shape in self._shapes:
            return
        if len(self._shapes) >= _SHAPES_MAX:
            self._shapes.clear()
        self._shapes.add(shape)
        try:
            kept = json.loads(json_text(codec.encode(data)))
        except Exception:  # a program that only reads may have no encoder
            return
        for field, has_moved in _dropped([value], [kept]):
            if has_moved:
                self._shapes.discard(shape)  # the value may only happen to equal the default of another field
            else:
                self.warn([field])


def _shape_of(value: Any) -> Hashable:
    if type(value) is dict:
        return tuple([key if type(part) is str else (key, _shape_of(part)) for key, part in value.items()])
    return frozenset(map(_shape_of, value)) if type(value) is list else value is None


def _dropped(stored: list[Any], kept: list[Any]) -> Iterator[tuple[str, bool]]:
    """Compares all values at one place, because the order of a set may vary. It yields each stored field that is not
    kept, and whether a new field has its value, as with an alias."""
    fields, kept_fields = _fields_in(stored, {}), _fields_in(kept, {})
    if not _has_object(kept):
        return
    moved = {_hashable(part) for key, parts in kept_fields.items() if key not in fields for part in parts}
    for key, parts in fields.items():
        if key in kept_fields:
            yield from _dropped(parts, kept_fields[key])
        elif values := {_hashable(part) for part in parts if part is not None}:
            yield key, values <= moved


def _fields_in(value: Any, fields: dict[str, list[Any]]) -> dict[str, list[Any]]:
    if type(value) is list:
        for part in value:
            _fields_in(part, fields)
    elif type(value) is dict:
        for key, part in value.items():
            fields.setdefault(key, []).append(part)
    return fields


def _has_object(value: Any) -> bool:
    return type(value) is dict or (type(value) is list and any(map(_has_object, value)))


def _hashable(value: Any) -> Hashable:
    return (json.dumps(value, sort_keys=True),) if type(value) in (dict, list) else value

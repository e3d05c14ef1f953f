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
                    "a stored %s has the field %s, which its type lacks, so results may be wrong: add the field to the "
                    "type, or to its argument unread. A writer must raise the schema for a field that changes a result",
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
        self.warn(list(_dropped(value, kept)))


def _shape_of(value: Any) -> Hashable:
    if type(value) is dict:
        return tuple([key if type(part) is str else (key, _shape_of(part)) for key, part in value.items()])
    return frozenset(map(_shape_of, value)) if type(value) is list else value is None


def _dropped(value: Any, kept: Any) -> Iterator[str]:
    if type(value) is list and type(kept) is list:
        for part, kept_part in zip(value, kept, strict=False):
            yield from _dropped(part, kept_part)
    elif type(value) is dict and type(kept) is dict:
        for key, part in value.items():
            if key in kept:
                yield from _dropped(part, kept[key])
            elif part is not None:
                yield key

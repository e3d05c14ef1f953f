"""Finds the stored fields that a read drops or converts."""

import re
from collections.abc import Callable, Container, Iterable, Iterator
from contextlib import suppress
from typing import Any, NoReturn

Path = tuple[str, ...]  # the keys that lead to a field
Fields = dict[Path, list[Any]]

_TRIES_MAX = 1000
_NESTED_MAX = 200  # lower, so that the keys of a map leave room for the outer fields
_VALUES_PER_TRY = 200  # a try with a larger event takes longer, and so counts as several
_DAY = re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2}")


class _Unusable:
    """Stands in for a field's value. Python itself refuses most other uses of it."""

    def __eq__(self, other: object = None) -> NoReturn:
        raise TypeError

    __bool__ = __eq__


class _Key(str):
    """Notes whether a decoder looks it up, since a lenient one gives its default for a wrong value, too."""

    is_used = False
    __hash__ = str.__hash__

    def __eq__(self, other: object) -> bool:
        self.is_used |= str(self) == other
        return str(self) == other


class FieldCheck:
    """Finds the fields that a codec or an upcaster does not read. A function declares no fields, so the check calls it
    again without a field, and with a wrong value. `rewrite` returns JSON, so that its results can be compared."""

    def __init__(self, rewrite: Callable[[Any], Any]) -> None:
        self.watched: set[str] = set()  # the fields whose only value so far may happen to equal their default
        self.named: set[str | Path] = set()  # the fields that it has found unused
        self._rewrite = rewrite
        self._first: dict[str, int] = {}  # the hash of each field's first value
        self._tried: set[Path] = {()}
        self._tries = 0

    def lost(self, value: Any, stored: Fields, kept: Fields, wrong: object) -> Iterator[Path]:
        """`unused` for a codec, which is tried only with the fields that have not come back as they were stored."""
        for path, values in stored.items():
            if path and (path[-1] in self.watched or (path[-1] not in self._first and len(self._first) < _NESTED_MAX)):
                is_same = self._first.setdefault(path[-1], hash(_leaves(values))) == hash(_leaves(values))
                (self.watched.add if is_same else self.watched.discard)(path[-1])
        changed = [path for path, values in stored.items() if _leaves(values) != _leaves(kept.get(path, []))]
        # Each value of a map may be stored in another spelling, so half of the tries are left for missing fields.
        due = (path for path in changed if path not in kept or not path[1:] or self._tries < _NESTED_MAX // 2)
        return self.unused(value, due, stored.keys() - kept.keys(), wrong)

    def unused(self, value: Any, paths: Iterable[Path], gone: set[Path], wrong: object = _Unusable()) -> Iterator[Path]:
        for path in (p for p in paths if p not in self._tried and self._tries < (_NESTED_MAX if p[1:] else _TRIES_MAX)):
            # The parts of an unused field need no try. Each value of a map may have such a field, so one that is gone
            # is known by its key. That key may still be in use elsewhere, where the field is not gone.
            names = [key if path[:n] in gone else path[:n] for n, key in enumerate(path, 1)]
            if self.named.isdisjoint(names):
                self._tried.add(path)
                self._tries += 1 + sum(map(len, fields_of(value).values())) // _VALUES_PER_TRY
                if not self._uses(value, path, wrong):
                    self.named.add(names[-1])
                    yield path

    def _uses(self, value: Any, path: Path, wrong: object) -> bool:
        try:
            spoiled = _copy(value, path, {} if wrong is None else {path[-1]: wrong})
            same, without = self._rewrite(_copy(value, (), {})), self._rewrite(_copy(value, path, {}))
            has_effect = not same == without == self._rewrite(spoiled)
        except Exception:
            return True
        # A lookup excuses only a field that the codec writes, even if it writes null.
        key = _Key(path[-1])
        with suppress(Exception):  # some libraries refuse a subclass of str
            if not has_effect and type(wrong) is list and _copy(same, path, {}) != same:
                self._rewrite(_copy(value, path, {key: wrong}))
        return has_effect or key.is_used


def _copy(value: Any, path: Path, other: dict[str, object]) -> Any:
    """A deep copy of JSON, which has the fields of `other` in place of the field at a path."""
    if type(value) is not dict:
        return [_copy(part, path, other) for part in value] if type(value) is list else value
    copy = {key: _copy(part, path[1:] if path[:1] == (key,) else (), other) for key, part in value.items()}
    if len(path) == 1 and copy.pop(path[0], None) is not None:
        copy |= other
    return copy


def shape_of(value: Any, watched: Container[str], is_watched: bool = False) -> object:
    """It is the same for all JSON with the same fields and types, and with the same values in the watched fields."""
    if type(value) is list:
        return frozenset([shape_of(part, watched, is_watched) for part in value])
    if type(value) is not dict:
        return type(value), value if is_watched else value.isdigit() if type(value) is str else None
    shape: list[object] = []
    for key, part in value.items():  # it makes no call for a scalar, because each read takes this time
        kind = type(part)
        if kind is dict or kind is list:
            shape += key, shape_of(part, watched, key in watched)
        else:
            shape += key, kind, part if key in watched else part.isdigit() if kind is str else None
    return tuple(shape)


def fields_of(value: Any, skipped: Container[object] = ()) -> Fields:
    """The values of each field, without nulls. It takes the elements of a list together, since a set has no order."""
    fields: Fields = {}
    parts: list[tuple[Path, Any]] = [((), value)]
    for path, part in parts:
        if type(part) is list:
            parts += [(path, element) for element in part]
        elif part is not None:
            fields.setdefault(path, []).append(part)
            if type(part) is dict:
                parts += [((*path, key), inner) for key, inner in part.items() if (*path, key) not in skipped]
    return fields


def converted(stored: Fields, kept: Fields) -> Iterator[str]:
    """The fields that have got another type of JSON, or whose digits have become a time."""
    for path, values in stored.items():
        if path and (others := kept.get(path)):
            is_time = _count(str.isdigit, values) > _count(str.isdigit, others) and _count(_DAY.match, others)
            if is_time or _kinds(values) - _kinds(others):
                yield path[-1]


def _leaves(values: list[Any]) -> frozenset[Any]:
    return frozenset(dict if type(value) is dict else value for value in values)


def _kinds(values: list[Any]) -> set[type]:
    return {int if type(value) is float else type(value) for value in values}


def _count(has_form: Callable[[str], object], values: list[Any]) -> int:
    return sum(type(value) is str and bool(has_form(value)) for value in values)

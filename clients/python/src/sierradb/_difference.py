"""Compares a value with its copy field by field, because == may be missing, or may leave out fields and zones."""

import re
import sys
from collections import defaultdict, deque
from collections.abc import Container, Iterable, Mapping
from contextlib import suppress
from dataclasses import is_dataclass
from datetime import UTC, date, datetime
from decimal import Decimal
from functools import cached_property, lru_cache
from types import MemberDescriptorType
from typing import Any, Literal
from uuid import UUID

Times = Literal["instant", "offset", "zone"]

_ADDRESS = re.compile(r" at 0x[0-9a-fA-F]+")
_SCALARS = frozenset([str, int, float, bool, type(None), bytes, Decimal, UUID, date])
_DEPTH = 8  # of `is_identical`, which does not notice that many ways lead to one object
_TEXT = frozenset([str])
_HASHES_OF_MUTABLES: tuple[object, ...] = (None, object.__hash__)  # a class that can change does not hash its values


class _Seen(dict[tuple[int, int | None, Times], tuple[str | None, Any, Any]]):
    """The results of one comparison so far. It holds the objects, so that their ids stay unique."""

    unstored: Container[str]


def difference(value: Any, copy: Any, times: Times = "offset", unstored: Container[str] = ()) -> str | None:
    """The way to the first part that differs, such as ".lines[].cents", which quotes no value and no key. `times` says
    what two times must have in common: the instant, also the offset, or also the rules of the zone. The last is
    for a state, which later events change, so it must also keep the rules of its collections, and what it shares. The
    attributes and keys in `unstored` may differ."""
    if times != "zone" and is_identical(value, copy):
        return None
    seen = _Seen()
    seen.unstored = unstored
    try:
        return _find(value, copy, times, seen)
    except Exception:  # a long chain of objects, or a lazy attribute, proves no difference
        return None


def is_identical(value: Any, copy: Any) -> bool:
    """Whether all parts have the same types, values and offsets. It is quick, and False for all that is unusual."""
    try:
        return value is copy or _is_identical(value, copy, _DEPTH)
    except Exception:
        return False


def _is_identical(value: Any, copy: Any, depth: int) -> bool:
    kind: Any = type(value)
    if type(value) is not type(copy) or not depth:
        return False
    parts: Iterable[tuple[Any, Any]]
    if kind is list or kind is tuple:
        parts = enumerate(value)
    elif kind is dict:
        if list(value) != list(copy) or not _TEXT.issuperset(map(type, value)):
            return False
        parts = value.items()
    elif layout := _layout_of(kind):
        for name in layout[0]:
            part, other = getattr(value, name), getattr(copy, name)
            if part is not other and not _is_identical(part, other, depth - 1):
                return False
        value, copy = getattr(value, "__dict__", {}), getattr(copy, "__dict__", {})
        if not (value or layout[0]):
            return False
        parts = value.items()
    elif kind is datetime:
        return _time_of(value, "offset") == _time_of(copy, "offset")
    else:
        return kind in _SCALARS and bool(value == copy)
    for key, part in parts:
        other = copy[key]
        if part is other or (type(part) in _SCALARS and type(part) is type(other) and part == other):
            continue
        if not _is_identical(part, other, depth - 1):
            return False
    return len(value) == len(copy)


def _find(value: Any, copy: Any, times: Times, seen: _Seen) -> str | None:
    if value is copy:
        return None
    if type(value) in _SCALARS:
        return None if _is_equal(value, copy) else ""
    if isinstance(value, datetime) and isinstance(copy, datetime):
        return None if _time_of(value, times) == _time_of(copy, times) else ""
    # In a state, an object that can change must have one copy.
    has_one_copy = times == "zone" and type(value).__hash__ in _HASHES_OF_MUTABLES
    pair = id(value), None if has_one_copy else id(copy), times
    if pair not in seen:  # many ways may lead to one object
        seen[pair] = None, value, copy
        seen[pair] = _find_in_parts(value, copy, times, seen), value, copy
    return seen[pair][0] if seen[pair][2] is copy else ""


def _find_in_parts(value: Any, copy: Any, times: Times, seen: _Seen) -> str | None:
    if times == "zone" and isinstance(value, dict | deque | list | set) and _rules_of(value) != _rules_of(copy):
        return ""
    fields = _fields_of(value)
    if fields and type(value) is type(copy) and (other := _fields_of(copy)):
        names = fields if fields.keys() == other.keys() else fields | other
        for name in names:
            part, other_part = fields.get(name), other.get(name)
            if type(part) in _SCALARS and type(part) is type(other_part) and part == other_part:
                continue
            is_exempt = name in seen.unstored or name == "__orig_class__"  # a call such as Box[int](5) leaves that
            if not is_exempt and (found := _find(part, other_part, times, seen)) is not None:
                return f".{name}{found}"
        return None
    pairs = None if fields else _pairs_of(value, copy, times, seen)
    if pairs is None:
        return None if _is_equal(value, copy) else ""
    for part, other_part in pairs:
        if (found := _find(part, other_part, times, seen)) is not None:
            return "[]" + found
    return None


def _rules_of(collection: Any) -> tuple[Any, ...]:
    """What == leaves out: a Counter equals a dict, but its `update` adds. Two functions can't be compared."""
    factory = getattr(collection, "default_factory", None)
    default = factory if isinstance(factory, type) else callable(factory)
    order = list(collection) if isinstance(collection, dict) else None
    return type(collection), getattr(collection, "maxlen", None), default, order


def _is_equal(value: Any, copy: Any) -> bool:
    """NaN, an array of NumPy, a lock and a method are compared by their texts. The text of a secret is a mask."""
    with suppress(Exception):
        if value == copy:
            return isinstance(copy, Decimal) or not isinstance(value, Decimal)  # a float would not calculate exactly
    if type(value) is not type(copy) or isinstance(value, str | bytes):
        return False
    return _ADDRESS.sub("", repr(value)) == _ADDRESS.sub("", repr(copy))


def _time_of(time: datetime, times: Times) -> tuple[Any, ...]:
    """== is false for a time in the repeated hour of autumn. Only a zone without rules has an offset by itself."""
    if times == "instant" and time.utcoffset() is not None:
        return (time.astimezone(UTC),)
    has_rules = times == "zone" and time.tzinfo is not None and time.tzinfo.utcoffset(None) is None
    return time.date(), time.time(), time.utcoffset(), time.tzinfo if has_rules else None


def _pairs_of(value: Any, copy: Any, times: Times, seen: _Seen) -> list[tuple[Any, Any]] | None:
    """The elements that belong together, if two collections are alike."""
    if isinstance(value, list | tuple | deque) and isinstance(copy, list | tuple | deque) and len(value) == len(copy):
        return list(zip(value, copy, strict=True))
    if isinstance(value, Mapping) and isinstance(copy, Mapping):
        own, keys = ({key: key for key in each if key not in seen.unstored} for each in (value, copy))
        if own.keys() == keys.keys():
            return [pair for key in own for pair in ((key, keys[key]), (value[key], copy[key]))]
    if isinstance(value, set | frozenset) and isinstance(copy, set | frozenset) and len(value) == len(copy):
        elements = {part: part for part in copy}
        pairs = [(part, elements[part]) for part in value if part in elements]
        trial = "offset" if times == "zone" else times  # which binds no object to a copy
        alike = defaultdict(list)  # the other elements may be equal only to themselves
        for part in copy - value:
            alike[_scalars_of(part, seen)].append(part)
        for part in value - copy:
            found = (other for other in alike[_scalars_of(part, seen)] if _find(part, other, trial, seen) is None)
            pairs.append((part, next(found, None)))
        return pairs
    return None


def _scalars_of(value: Any, seen: _Seen) -> frozenset[Any]:
    """What an element of a set shares with its copy, so that the search for that takes no quadratic time."""
    fields = _fields_of(value) or {}
    return frozenset((name, v) for name, v in fields.items() if isinstance(v, str | int) and name not in seen.unstored)


def _fields_of(value: Any) -> dict[str, Any] | None:
    """The attributes of an object of the application."""
    kind: type = type(value)
    layout = _layout_of(kind)
    if layout is None:
        return None
    slots, caches = layout
    fields: dict[str, Any] = getattr(value, "__dict__", {})
    if slots or caches:
        stored = {name: part for name, part in fields.items() if name not in caches}
        fields = stored | {name: getattr(value, name, None) for name in slots}
        fields |= fields.pop("__pydantic_private__", None) or {}
    return fields or None


@lru_cache(1000)
def _layout_of(kind: type) -> tuple[tuple[str, ...], frozenset[str]] | None:
    """The slots and the cached properties of a class, unless it gets its value from the standard library."""
    bases = [base for base in kind.__mro__ if base.__module__ not in ("typing", "abc") and base is not object]
    modules = {base.__module__.partition(".")[0] for base in bases if not is_dataclass(base)}
    if not modules.isdisjoint(sys.stdlib_module_names):
        return None
    members = [item for base in bases for item in vars(base).items() if item[0] != "__pydantic_fields_set__"]
    slots = tuple(name for name, member in members if isinstance(member, MemberDescriptorType))
    return slots, frozenset(name for name, member in members if isinstance(member, cached_property))

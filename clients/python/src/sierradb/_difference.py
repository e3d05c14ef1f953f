"""Compares a value with its copy field by field, because == may be missing, or may leave out fields and zones."""

import sys
from collections.abc import Mapping
from dataclasses import is_dataclass
from datetime import UTC, datetime
from functools import cached_property, lru_cache
from types import MemberDescriptorType
from typing import Any, Literal

Times = Literal["instant", "offset", "zone"]

_SCALARS = (str, int, float, bool, type(None))


def difference(value: Any, copy: Any, times: Times = "offset", way: tuple[int, ...] = ()) -> str | None:
    """The way to the first part that differs, such as ".lines[].cents", which quotes no value and no key. `times` says
    what two times must have in common: the instant, also the offset, or also the rules of the zone."""
    if value is copy or id(value) in way:
        return None
    if type(value) in _SCALARS:
        return None if _is_equal(value, copy) else ""
    if isinstance(value, datetime) and isinstance(copy, datetime):
        return None if _time_of(value, times) == _time_of(copy, times) else ""
    way += (id(value),)
    if (fields := _fields_of(value)) is not None:
        other = _fields_of(copy) if type(value) is type(copy) else None
        if other is None:
            return None if _is_equal(value, copy) else ""
        for name in fields | other:
            found = difference(fields.get(name), other.get(name), times, way)
            if found is not None and name != "__orig_class__":  # which a call such as Box[int](5) leaves
                return f".{name}{found}"
        return None
    pairs = _pairs_of(value, copy)
    if pairs is None:
        return None if _is_equal(value, copy) else ""
    for part, other_part in pairs:
        if (found := difference(part, other_part, times, way)) is not None:
            return f"[]{found}"
    return None


def _is_equal(value: Any, copy: Any) -> bool:
    try:
        return bool(value == copy) or (type(value) is type(copy) and repr(value) == repr(copy))
    except Exception:  # the arrays of NumPy have no truth value
        return repr(value) == repr(copy)


def _time_of(time: datetime, times: Times) -> tuple[Any, ...]:
    """== is false for a time in the repeated hour of autumn. Only a zone without rules has an offset by itself."""
    if times == "instant" and time.utcoffset() is not None:
        return (time.astimezone(UTC),)
    has_rules = times == "zone" and time.tzinfo is not None and time.tzinfo.utcoffset(None) is None
    return time.date(), time.time(), time.utcoffset(), time.tzinfo if has_rules else None


def _pairs_of(value: Any, copy: Any) -> list[tuple[Any, Any]] | None:
    """The elements that belong together, if two collections are alike."""
    if isinstance(value, list | tuple) and isinstance(copy, list | tuple) and len(value) == len(copy):
        return list(zip(value, copy, strict=True))
    if isinstance(value, Mapping) and isinstance(copy, Mapping) and value.keys() == copy.keys():
        keys = {key: key for key in copy}
        return [pair for key in value for pair in ((key, keys[key]), (value[key], copy[key]))]
    if isinstance(value, set | frozenset) and isinstance(copy, set | frozenset) and len(value) == len(copy):
        if value != copy:  # their elements may be equal only to themselves
            return [(a, next((b for b in copy if difference(a, b) is None), None)) for a in value]
        elements = {part: part for part in copy}
        return [(part, elements[part]) for part in value]
    return None


def _fields_of(value: Any) -> dict[str, Any] | None:
    """The attributes of an object of the application."""
    kind: type = type(value)
    layout = _layout_of(kind)
    if layout is None:
        return None
    slots, caches = layout
    fields: dict[str, Any] = getattr(value, "__dict__", {})
    if slots or caches:
        fields = {name: getattr(value, name, None) for name in (*fields, *slots) if name not in caches}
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

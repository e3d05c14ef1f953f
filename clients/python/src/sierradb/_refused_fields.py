"""Lets code that refuses unknown fields, such as `Payment(**stored)` or `extra="forbid"`, pass over skippable ones."""

import re
import sys
from collections.abc import Callable, Iterator
from typing import Any

from ._codec import Misfit, UnknownField
from ._events import copied
from ._read_check import watched

_Field = tuple[str, frozenset[str]]  # a key, in all objects that have certain keys

_KEYWORD = re.compile(r"got an unexpected keyword argument '([^']*)'")
_EXTRA = ("extra_forbidden", "unexpected_keyword_argument")  # the codes of pydantic
_TRIES_MAX = 100


def without_refused(
    stored: Any, decode: Callable[[Any], Any], may_skip: Callable[[str], bool], error: Exception
) -> Any:
    """The JSON without the fewest fields that `decode` must be spared, since another object may know the same key.
    `error` is what it has raised for the whole JSON, and is raised again if that does not help."""
    tries: list[frozenset[_Field]] = [frozenset()] if _refused_keys(error)[0] else []
    for removed in tries:
        known = copied(stored)
        taken = [(owner, key) for owner in _objects(known) for key in owner if (key, frozenset(owner)) in removed]
        for owner, key in taken:
            del owner[key]
        lookups: dict[int, set[object]] = {}
        try:
            decode(watched(known, lookups))
        except Exception as refusal:
            keys, are_all = _refused_keys(refusal)
            error = refusal if are_all else error
            for field in _skippable(stored, keys, may_skip):
                if (more := removed | {field}) not in tries and len(tries) < _TRIES_MAX:
                    tries.append(more)
        else:
            if removed and not any(key in lookups[id(owner)] for owner, key in taken):  # else it has got a default
                return known
    keys, are_all = _refused_keys(error)
    for owner in _objects(stored) if are_all else ():
        for key in keys:
            if owner.get(key) is not None and not may_skip(key):
                raise UnknownField(key)
    raise error


def _refused_keys(error: BaseException) -> tuple[list[str], bool]:
    """The keys that an error calls unknown, and whether these are all its causes."""
    error = (error.__cause__ or error) if isinstance(error, Misfit) else error
    pydantic = sys.modules.get("pydantic_core")
    if pydantic and isinstance(error, pydantic.ValidationError):
        keys = [str(each["loc"][-1]) for each in error.errors() if each["type"] in _EXTRA]
        return keys, len(keys) == error.error_count()
    keys = _KEYWORD.findall(str(error)) if isinstance(error, TypeError) else []
    return keys, bool(keys)


def _skippable(stored: Any, keys: list[str], may_skip: Callable[[str], bool]) -> list[_Field]:
    """The places of the first key that may be left out."""
    for key in keys:
        owners = [owner for owner in _objects(stored) if key in owner]
        needed = {frozenset(owner) for owner in owners if owner[key] is not None and not may_skip(key)}
        if shapes := [shape for shape in dict.fromkeys(map(frozenset, owners)) if shape not in needed]:
            return [(key, shape) for shape in shapes]
    return []


def _objects(value: Any) -> Iterator[dict[str, Any]]:
    if type(value) is dict:
        yield value
    for part in value.values() if type(value) is dict else value if type(value) is list else ():
        yield from _objects(part)

"""Finds the stored fields that a model of pydantic, a `Codec` or an upcaster has not read.

A field was read if it comes back when the data is encoded again, or if the code has looked it up. Any other field is
set to null for one more read, and was read only if that changes the result.
"""

import re
import sys
from collections import defaultdict
from collections.abc import Callable, Container
from itertools import zip_longest
from operator import is_
from typing import Any

from ._codec import ROUNDED, VARIES, Misfit, UnknownField, is_rounded, name_of
from ._difference import difference
from ._events import copied

# For the keys that a class writes: each key that it reads, with the key under which it writes that field.
Aliases = dict[frozenset[str], dict[str, str]]

_ITERATED = object()  # among the lookups of an object whose values the code has got all at once
_DAY = re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2}")


def _noting(method: Callable[..., Any]) -> Callable[..., Any]:
    def call(self: "_Watched", *arguments: Any) -> Any:
        self.lookups.add(arguments[0] if arguments else _ITERATED)
        return method(self, *arguments)

    return call


class _Watched(dict[str, Any]):
    """An object of JSON that notes its lookups. `**` and a merge make none, since their receiver may drop a field."""

    lookups: set[object]
    __getitem__ = _noting(dict.__getitem__)
    __contains__ = _noting(dict.__contains__)
    get = _noting(dict.get)
    pop = _noting(dict.pop)
    items = _noting(dict.items)
    values = _noting(dict.values)


def watched(value: Any, lookups: dict[int, set[object]]) -> Any:
    """A copy of JSON that notes the lookups of each object, by the id of its original."""
    if type(value) is list:
        return [watched(part, lookups) for part in value]
    if type(value) is not dict:
        return value
    copy = _Watched(value)
    for key, part in value.items():
        if type(part) is dict or type(part) is list:
            copy[key] = watched(part, lookups)
    copy.lookups = lookups[id(value)] = set()
    return copy


class ReadCheck:
    """Checks one read, in which `decode` has made `data` of `stored`. Only a model of pydantic has `aliases`, and
    the `keys` of its fields. With `omits`, it may leave out the elements of a list that are invalid."""

    def __init__(
        self,
        stored: Any,
        decode: Callable[[Any], Any],
        data: Any,
        may_skip: Callable[[str], bool],
        unstored: Container[str],
        aliases: Aliases | None,
        keys: Container[str],
        omits: bool,
    ) -> None:
        self._stored = stored
        self._decode = decode
        self._data = data
        self._may_skip = may_skip
        self._unstored = unstored
        self._aliases = aliases
        self._keys = keys
        self._omits = omits
        self._lookups: dict[int, set[object]] = {}  # by the id of a stored object
        self._effective: set[object] = set()  # the fields whose null has changed the result

    def read_again(self) -> None:
        """Notes what the code looks up, and refuses a result that differs from the first."""
        try:
            again = self._decode(watched(self._stored, self._lookups))
        except Exception:  # the code takes no subclass of dict
            again = self._decode(copied(self._stored))
        if (field := difference(self._data, again, unstored=self._unstored)) is not None:
            raise Misfit(f"data{field} {VARIES}")

    def compare(self, stored: Any, encoded: Any, field: str = "") -> None:
        """Takes a part of the stored JSON, and the part that the data has in its place, or None. `field` is the
        innermost field of a model around them."""
        if type(stored) is list:
            others = encoded if type(encoded) is list else []
            try:
                self._compare_elements(stored, others, field)
            except (Misfit, UnknownField):  # a set is encoded in an order of its own
                ordered = _in_order_of(stored, others)
                if all(map(is_, ordered, others)):
                    raise
                self._compare_elements(stored, ordered, field)
        elif type(stored) is dict:
            self._compare_fields(stored, encoded if type(encoded) is dict else {}, field)

    def _compare_elements(self, stored: list[Any], encoded: list[Any], field: str) -> None:
        for part, other in zip_longest(stored, encoded):
            if type(part) is dict or type(part) is list:
                self.compare(part, other, field)

    def _compare_fields(self, stored: dict[str, Any], encoded: dict[str, Any], outer: str) -> None:
        lookups = self._lookups.get(id(stored), ())
        aliases = self._aliases.get(frozenset(encoded)) if self._aliases else None
        if aliases and len({aliases.get(key, key) for key in stored}) < len(stored):
            aliases = {}  # a field is stored under two of its names, and only one of them is read
        for key, part in stored.items():
            kind, other = type(part), encoded.get(key)
            if part is None or (kind is type(other) and kind is not dict and kind is not list and part == other):
                continue
            field = key if key in self._keys else outer  # the key of a dict may be personal data
            written = key if aliases is None else aliases.get(key)
            if self._aliases is not None and written in encoded:
                other = encoded[written]
                if self._omits and self._may_skip(key) and _lacks_part(part, other):
                    continue  # the checks below would take the omitted element for a converted or unknown one
                if self._omits and _omits_element(part, other) and not self._may_skip(key):
                    raise Misfit(f"data.{name_of(field)} has an invalid element, which only the option unread may omit")
                if _is_converted(part, other):
                    raise Misfit(f"data.{name_of(field)} is stored with another type, so its meaning would be a guess")
                if _has_rounded(part, other):
                    raise Misfit(f"data.{name_of(field)}: {ROUNDED}")
            elif part == other:
                continue
            elif key not in lookups and not (key in encoded and (kind is dict or _ITERATED in lookups)):
                if self._may_skip(key):
                    continue
                if not self._has_effect(stored, key, encoded):
                    raise UnknownField(key)
            if kind is dict and other is None:  # a map that has got another name must not cost a read for each key
                other = next((o for o in encoded.values() if type(o) is dict and o.keys() == part.keys()), None)
            self.compare(part, other, field)

    def _has_effect(self, stored: dict[str, Any], key: str, encoded: dict[str, Any]) -> bool:
        """One read serves all objects of the event that have the same keys before and after, such as its lines."""
        field = key, tuple(stored), tuple(encoded)
        if field in self._effective:
            return True
        part = stored[key]
        stored[key] = None
        without = copied(self._stored)
        stored[key] = part
        try:
            has_effect = difference(self._data, self._decode(without), unstored=self._unstored) is not None
        except Exception:
            has_effect = True
        if has_effect:
            self._effective.add(field)
        return has_effect


def _in_order_of(stored: list[Any], encoded: list[Any]) -> list[Any]:
    """For each stored element, the encoded one that has most of its values, or else one that is left over."""
    free = defaultdict(list)  # the indexes of equal elements, descending: a search looks at only one of them
    for index in reversed(range(len(encoded))):
        free[frozenset(_values_in(encoded[index]))].append(index)
    holders = defaultdict(set)
    for own in free:
        for value in own:
            holders[value].add(own)
    wanted = [_values_in(part) & holders.keys() for part in stored]
    partners: dict[int, int] = {}
    # An element that has only some of the values of another must not take the partner of that.
    for at in sorted(range(len(stored)), key=lambda at: -len(wanted[at])):
        rarest = min(filter(None, map(holders.get, wanted[at])), key=len, default=None)  # so the search stays short
        if rarest:
            *_, best = min((-len(own & wanted[at]), len(own), free[own][-1], own) for own in rarest)
            partners[at] = free[best].pop()
            if not free[best]:
                for value in best:
                    holders[value].remove(best)
    rest = (encoded[index] for index in sorted(set(range(len(encoded))) - set(partners.values())))
    return [encoded[partners[at]] if at in partners else next(rest, None) for at in range(len(stored))]


def _values_in(part: Any, key: str = "") -> set[tuple[str, type, Any]]:
    """The values at any depth, each with the name of its field."""
    if type(part) is dict:
        return {value for name, inner in part.items() for value in _values_in(inner, name)}
    if type(part) is list:
        return {value for inner in part for value in _values_in(inner, key)}
    return {(key, type(part), part)} if isinstance(part, str | int | float) else set()


def _is_converted(stored: Any, encoded: Any) -> bool:
    """Whether a value has got another type of JSON, or its digits have become a time."""
    if type(stored) is dict and type(encoded) is dict:
        return False
    before, after = _elements(stored), _elements(encoded)
    if after and not _kinds(before) <= _kinds(after):
        return True
    return _count(str.isdigit, before) > _count(str.isdigit, after) and _count(_DAY.match, after) > 0


def _has_rounded(stored: Any, encoded: Any) -> bool:
    """Whether a whole number has become a float that lacks some of its digits."""
    large = [value for value in _elements(stored) if type(value) is int and 2**53 < abs(value) < sys.float_info.max]
    if not large:
        return False
    after = {(type(value), value) for value in _elements(encoded) if type(value) in (int, float)}
    return any((int, value) not in after and (float, float(value)) in after and is_rounded(value) for value in large)


def _omits_element(stored: Any, encoded: Any) -> bool:
    """A set also gets shorter if an element is stored twice."""
    before, after = _elements(stored), _elements(encoded)
    return len(before) > len(after) and len(set(map(repr, before))) > len(after)


def _lacks_part(stored: Any, encoded: Any) -> bool:
    """Whether an element or a key is gone, at any depth."""
    if type(stored) is list and type(encoded) is list:
        return len(stored) > len(encoded) or any(map(_lacks_part, stored, encoded))
    if type(stored) is dict and type(encoded) is dict:
        return any(key not in encoded or _lacks_part(part, encoded[key]) for key, part in stored.items())
    return False


def _elements(value: Any) -> list[Any]:
    """The elements of a list count together, since a set has no order."""
    if type(value) is list:
        return [element for part in value for element in _elements(part)]
    return [] if value is None else [value]


def _kinds(values: list[Any]) -> set[type]:
    return {int if type(value) is float else type(value) for value in values}


def _count(has_form: Callable[[str], object], values: list[Any]) -> int:
    return sum(type(value) is str and bool(has_form(value)) for value in values)

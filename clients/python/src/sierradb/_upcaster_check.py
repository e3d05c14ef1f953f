"""Finds the stored fields that an upcaster drops. A function declares no fields, so the check calls it again."""

import copy
from collections.abc import Callable, Iterator
from functools import reduce
from operator import getitem
from typing import Any, NoReturn

_FIELDS_MAX = 1000
_NESTED_MAX = 200  # lower, so that the keys of a map leave room for the outer fields


class _Unusable:
    """Stands in for a field's value. Python itself refuses most other uses of it."""

    __hash__ = None  # type: ignore[assignment]

    def __eq__(self, other: object) -> NoReturn:
        raise TypeError

    def __bool__(self) -> NoReturn:
        raise TypeError


class UpcasterCheck:
    """It tries each field once. `upcast` returns JSON, so that its results can be compared."""

    def __init__(self, upcast: Callable[[Any], Any]) -> None:
        self._upcast = upcast
        self._is_used: dict[tuple[str, ...], bool] = {}  # by the keys that lead to a field

    def dropped(self, value: Any) -> list[str]:
        return list(self._visit(value, value, (), ()))

    def _visit(self, whole: Any, value: Any, way: tuple[str | int, ...], keys: tuple[str, ...]) -> Iterator[str]:
        if type(value) is list:
            for i, part in enumerate(value):
                yield from self._visit(whole, part, (*way, i), keys)
        elif type(value) is dict:
            for key, part in value.items():
                field = (*keys, key)
                has_room = len(self._is_used) < (_NESTED_MAX if keys else _FIELDS_MAX)
                if field not in self._is_used and part is not None and has_room:
                    self._is_used[field] = self._uses(whole, way, key)
                    if not self._is_used[field]:
                        yield key
                if type(part) in (dict, list) and self._is_used.get(field):
                    yield from self._visit(whole, part, (*way, key), field)

    def _uses(self, whole: Any, way: tuple[str | int, ...], key: str) -> bool:
        try:
            same, without, spoiled = (copy.deepcopy(whole) for _ in range(3))
            del reduce(getitem, way, without)[key]
            reduce(getitem, way, spoiled)[key] = _Unusable()
            return not self._upcast(same) == self._upcast(without) == self._upcast(spoiled)
        except Exception:
            return True

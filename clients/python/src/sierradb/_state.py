"""The states that caches and aggregates build from events."""

import copy
import sys
from collections import deque
from collections.abc import Callable
from functools import cached_property, partial
from types import MemberDescriptorType
from typing import Any, TypeVar

State = TypeVar("State")

SHARED = "evolve has changed a part that all states share, such as an attribute of their class: make it in __init__"
CHANGED = (
    "the decider has changed the state of the cache, which only evolve may do: change a copy, and read a defaultdict "
    "with get"
)


def maker_of(initial: State | type[State]) -> Callable[[], State]:
    """Returns a function that makes a new state without events: it calls a class, and copies any other value."""
    if isinstance(initial, type):
        return initial
    if type(initial) in (int, float, str, bool, type(None)):
        return lambda: initial
    return partial(copy.deepcopy, copy.deepcopy(initial))


def watch(state: object, fault: str) -> Callable[[], None]:
    """Returns a function that raises a TypeError with the text `fault` if the state has changed since this call."""
    if state is None:
        return lambda: None
    before = content_of(state)

    def check() -> None:
        if content_of(state) != before:
            raise TypeError(fault)

    return check


def content_of(value: Any, path: tuple[int, ...] = ()) -> Any:
    """What a value holds now. A copy would not do, because many objects are equal only to themselves."""
    if id(value) in path:
        return None
    path += (id(value),)
    if isinstance(value, dict):
        return [(repr(key), content_of(part, path)) for key, part in value.items()]
    if isinstance(value, list | tuple | set | deque):
        return [content_of(part, path) for part in value]
    kind = type(value)
    if kind.__module__.partition(".")[0] in sys.stdlib_module_names:
        return repr(value)
    parts = {}
    for name in dir(value):
        declared = getattr(kind, name, None)
        is_in_class = isinstance(declared, list | dict | set | MemberDescriptorType)
        is_stored = is_in_class or name in getattr(value, "__dict__", ())
        if is_stored and not name.startswith("__") and not isinstance(declared, cached_property):
            parts[name] = content_of(getattr(value, name, None), path)
    return parts or repr(value)

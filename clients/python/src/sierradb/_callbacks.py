"""Callbacks that would return without having run. Their events would count as done."""

import inspect
from types import AsyncGeneratorType, CoroutineType, FunctionType, GeneratorType

from ._events import without_data

_UNFINISHED = (AsyncGeneratorType, CoroutineType, GeneratorType)
_DEFERS = inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR | inspect.CO_COROUTINE
_ADVICE = "use sierradb.asyncio for `async def`, and no `yield`"


def refuse_deferred(name: str, callback: object, *, awaits: bool = False) -> None:
    """Raises TypeError if it is known before any call. `awaits` says that the client awaits what a callback returns."""
    is_plain = type(callback) is FunctionType and not (callback.__code__.co_flags & _DEFERS or vars(callback))
    if callback is None or is_plain:  # `inspect` takes microseconds, and each decision asks
        return
    if not callable(callback):
        raise TypeError(f"{name} must be callable, got {type(callback).__name__}")
    generates = inspect.isgeneratorfunction(callback) or inspect.isasyncgenfunction(callback)
    if generates or (inspect.iscoroutinefunction(callback) and not awaits):
        raise TypeError(f"{name} would return without having run: {_ADVICE}")


def refuse_unfinished(name: str, result: object) -> None:
    """Raises TypeError if a callback, such as a lambda, has returned its work in place of doing it."""
    if not isinstance(result, _UNFINISHED):
        return
    if inspect.iscoroutine(result):
        result.close()  # else Python warns of it, too
    raise without_data(TypeError(f"{name} has returned a {type(result).__name__}, which nobody runs: {_ADVICE}"))

"""Turns dataclasses into JSON and back. The list of types is closed: pydantic and msgspec serve all others."""

import inspect
import math
import re
from collections.abc import Callable
from dataclasses import MISSING, Field, dataclass, fields, is_dataclass
from datetime import UTC, date, datetime
from decimal import Decimal
from enum import Enum
from functools import partial
from types import NoneType, UnionType
from typing import Any, Generic, Literal, NewType, TypeVar, Union, get_args, get_origin, get_type_hints
from uuid import UUID

Data = TypeVar("Data")
OnUnknown = Callable[[list[str]], list[str]]  # returns the fields of which it need not hear again

_PLAIN = (str, int, bool)  # JSON has these as they are
_DECIMAL = re.compile(r"[-+]?[0-9]+(\.[0-9]+)?([eE][-+]?[0-9]{1,6})?")
_UUID = re.compile(r"[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")


@dataclass(frozen=True)
class Codec(Generic[Data]):
    """`encode` turns data into what `json.dumps` takes. `decode` turns the result of `json.loads` into data, and raises
    an error if that does not fit. For a model of pydantic, it is
    `Codec(lambda order: order.model_dump(mode="json"), Order.model_validate)`."""

    encode: Callable[[Data], Any]
    decode: Callable[[Any], Data]


class Misfit(TypeError):
    """Its text names fields and types, but no value, so a group may store it."""


def codec_of(kind: Any, on_unknown: OnUnknown = lambda _: [], outer: tuple[type, ...] = ()) -> Codec[Any]:
    """It raises TypeError for a type that it does not know, so that a program fails at its start. `on_unknown` gets
    the stored fields that a dataclass lacks, unless they are null. `outer` has the dataclasses that contain the
    type."""
    if isinstance(kind, Codec):
        return kind
    kind = getattr(kind, "__value__", kind)  # of a `type` statement
    origin, arguments = get_origin(kind), get_args(kind)
    if isinstance(kind, NewType):
        return codec_of(kind.__supertype__, on_unknown, outer)
    if kind in _PLAIN:
        return Codec(lambda v: v, lambda v: _only(v, kind))
    if kind in _SCALARS:
        return _SCALARS[kind]
    if isinstance(kind, type) and issubclass(kind, Enum):
        return Codec(lambda v: _only(v, kind).value, kind)
    if origin is Literal and all(type(choice) in _PLAIN for choice in arguments):
        return Codec(lambda v: v, lambda v: _one_of(v, arguments))
    if origin in (Union, UnionType) and len(arguments) == 2 and NoneType in arguments:
        return _optional(codec_of(next(part for part in arguments if part is not NoneType), on_unknown, outer))
    if (origin in (list, set, frozenset) and arguments) or (origin is tuple and arguments[1:] == (...,)):
        return _collection(origin, codec_of(arguments[0], on_unknown, outer))
    if origin is dict and arguments[:1] == (str,):
        return _dictionary(codec_of(arguments[1], on_unknown, outer))
    if isinstance(kind, type) and is_dataclass(kind) and kind not in outer and all(f.init for f in fields(kind)):
        return _record(kind, on_unknown, outer)
    place = f" in {outer[-1].__name__}" if outer else ""
    raise TypeError(
        f"{kind!r}{place} needs a Codec, such as one made with pydantic. The client itself stores str, int, float, "
        "bool, Decimal, UUID, date, datetime, Enum and Literal; of these, X | None, list[X], set[X], frozenset[X], "
        "tuple[X, ...] and dict[str, X]; and dataclasses that neither contain themselves nor have init=False"
    )


def _only(value: Any, *kinds: type) -> Any:
    if type(value) not in kinds:
        raise Misfit(f"expected {kinds[0].__name__}, got {type(value).__name__}")
    return value


def _instance(value: Any, kind: type) -> Any:
    """Drivers and the tools that freeze the clock in tests have subclasses of UUID and datetime."""
    return value if isinstance(value, kind) else _only(value, kind)


def _one_of(value: Any, choices: tuple[Any, ...]) -> Any:
    if not any(type(value) is type(choice) and value == choice for choice in choices):
        raise Misfit(f"expected one of {choices}")
    return value


def _matching(value: Any, pattern: re.Pattern[str], what: str) -> Any:
    if not pattern.fullmatch(_only(value, str)):
        raise Misfit(f"expected {what}")
    return value


def _finite(value: Any) -> float:
    number = float(value if isinstance(value, float) else _only(value, float, int))
    if not math.isfinite(number):
        raise Misfit("expected a finite number")
    return number


def _utc(time: datetime) -> datetime:
    if time.utcoffset() is None:
        raise Misfit("the datetime has no time zone, as that of datetime.now(UTC) has")
    return time.astimezone(UTC)


def _day_text(day: Any) -> str:
    if isinstance(day, datetime):
        raise Misfit("expected date, got datetime")
    return date.isoformat(_instance(day, date))


def _time_text(time: Any) -> str:
    return _utc(_instance(time, datetime)).isoformat().replace("+00:00", "Z")


_SCALARS: dict[type, Codec[Any]] = {
    float: Codec(_finite, _finite),
    Decimal: Codec(lambda v: f"{_instance(v, Decimal):f}", lambda v: Decimal(_matching(v, _DECIMAL, "a decimal"))),
    UUID: Codec(lambda v: str(_instance(v, UUID)), lambda v: UUID(_matching(v, _UUID, "a UUID"))),
    date: Codec(_day_text, date.fromisoformat),
    datetime: Codec(_time_text, lambda v: _utc(datetime.fromisoformat(v))),
}


def _optional(part: Codec[Any]) -> Codec[Any]:
    return Codec(lambda v: None if v is None else part.encode(v), lambda v: None if v is None else part.decode(v))


def _collection(kind: type, part: Codec[Any]) -> Codec[Any]:
    def encode(value: Any) -> list[Any]:
        items = [part.encode(item) for item in _instance(value, kind)]
        # The order of a set differs between processes, and a repeated request must have the same bytes.
        return sorted(items, key=repr) if kind in (set, frozenset) else items

    def decode(value: Any) -> Any:
        return kind() if value is None else kind(map(part.decode, _only(value, list)))  # Go's nil slice is null

    return Codec(encode, decode)


def _dictionary(part: Codec[Any]) -> Codec[Any]:
    def encode(value: Any) -> dict[str, Any]:
        return {_instance(key, str): part.encode(item) for key, item in _instance(value, dict).items()}

    def decode(value: Any) -> dict[str, Any]:
        return {} if value is None else {key: part.decode(item) for key, item in _only(value, dict).items()}

    return Codec(encode, decode)


def _record(kind: type, on_unknown: OnUnknown, outer: tuple[type, ...]) -> Codec[Any]:
    hints = get_type_hints(kind)
    parts = {field.name: codec_of(hints[field.name], on_unknown, (*outer, kind)) for field in fields(kind)}
    readers = []
    for field in fields(kind):
        hint = hints[field.name]
        plain = hint if hint in _PLAIN else None
        readers.append((field.name, plain, parts[field.name].decode, partial(_missing, field, hint)))
    is_positional = _is_positional(kind, list(parts))
    settled = set(parts)
    are_settled = settled.issuperset

    def encode(value: Any) -> dict[str, Any]:
        _only(value, kind)  # the further fields of a subclass would be lost
        encoded = {}
        try:
            for name, part in parts.items():
                encoded[name] = part.encode(getattr(value, name))
        except Misfit as e:
            raise Misfit(f"{name}: {e}") from None
        return encoded

    def decode(value: Any) -> Any:
        if type(value) is not dict:
            _only(value, dict)
        items = []
        try:
            for name, plain, read, missing in readers:
                item = value.get(name)
                if type(item) is not plain:  # most fields need no call, and a load decodes each event of its stream
                    item = read(item) if name in value else missing()
                items.append(item)
        except Misfit as e:
            raise Misfit(f"{name}: {e}") from None
        if not are_settled(value):
            settled.update(on_unknown([key for key, item in value.items() if key not in settled and item is not None]))
        return kind(*items) if is_positional else kind(**dict(zip(parts, items, strict=True)))

    return Codec(encode, decode)


def _is_positional(kind: type, names: list[str]) -> bool:
    """Whether a class takes its fields in their order, which is faster than by name."""
    parameters = inspect.signature(kind).parameters.values()
    return [p.name for p in parameters if p.kind is p.POSITIONAL_OR_KEYWORD] == names


def _missing(field: Field[Any], hint: Any) -> Any:
    """The value of a field that the JSON lacks."""
    if field.default_factory is not MISSING:
        return field.default_factory()
    if field.default is not MISSING:
        return field.default
    if NoneType not in get_args(getattr(hint, "__value__", hint)):
        raise Misfit("the field is missing")
    return None

"""Turns dataclasses into JSON and back. The list of types is closed: pydantic and msgspec serve all others."""

import inspect
import math
import re
from base64 import b64decode, b64encode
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
    an error if that does not fit. A dataclass or a model of pydantic needs no codec."""

    encode: Callable[[Data], Any]
    decode: Callable[[Any], Data]


class Misfit(TypeError):
    """Its text names fields and types, but no value, so a group may store it."""


@dataclass
class Form:
    """How the dataclasses of one event type or state are stored, and who hears of what they lose."""

    camel_case: bool = False
    keep_offsets: bool | None = None  # None and False mean UTC
    on_unknown: OnUnknown = lambda _: []  # gets the stored fields that a dataclass lacks, unless they are null
    on_offset: Callable[[str], None] = lambda _: None  # gets a field whose time is moved to UTC
    has_code: bool = False  # whether a class computes values while it is decoded, which may differ between two reads
    has_aliases: bool = False  # whether a dataclass of pydantic may ignore a field that it gets by name
    is_state: bool = False  # an offset with seconds then becomes UTC, because a trimmed stream needs its snapshots


def codec_of(kind: Any, form: Form | None = None, outer: tuple[type, ...] = (), name: str = "") -> Codec[Any]:
    """It raises TypeError for a type that it does not know, so that a program fails at its start. `outer` has the
    dataclasses that contain the type, and `name` is its field in the last of them."""
    form = form or Form()
    if isinstance(kind, Codec):
        form.has_code = True
        return kind
    kind = getattr(kind, "__value__", kind)  # of a `type` statement
    origin, arguments = get_origin(kind), get_args(kind)
    inner = partial(codec_of, form=form, outer=outer, name=name)
    if isinstance(kind, NewType):
        return inner(kind.__supertype__)
    if kind in _PLAIN:
        return Codec(lambda v: v, lambda v: _only(v, kind))
    if kind is datetime:
        return _time(form, name)
    if kind in _SCALARS:
        return _SCALARS[kind]
    if isinstance(kind, type) and issubclass(kind, Enum):
        return Codec(lambda v: _only(v, kind).value, kind)
    if origin is Literal and all(type(choice) in _PLAIN for choice in arguments):
        return Codec(lambda v: v, lambda v: _one_of(v, arguments))
    if origin in (Union, UnionType) and len(arguments) == 2 and NoneType in arguments:
        return _optional(inner(next(part for part in arguments if part is not NoneType)))
    if (origin in (list, set, frozenset) and arguments) or (origin is tuple and arguments[1:] == (...,)):
        return _collection(origin, inner(arguments[0]))
    if origin is dict and arguments[:1] == (str,):
        return _dictionary(inner(arguments[1]))
    if isinstance(kind, type) and is_dataclass(kind) and kind not in outer and all(f.init for f in fields(kind)):
        return _record(kind, form, outer)
    place = f" in {outer[-1].__name__}" if outer else ""
    raise TypeError(
        f"{kind!r}{place} needs a Codec, or a model of pydantic around it. The client itself stores str, int, float, "
        "bool, bytes, Decimal, UUID, date, datetime, Enum and Literal; of these, X | None, list[X], set[X], "
        "frozenset[X], tuple[X, ...] and dict[str, X]; and dataclasses that neither contain themselves nor have "
        "init=False"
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


def _time(form: Form, name: str) -> Codec[datetime]:
    def checked(time: datetime) -> datetime:
        offset = time.utcoffset()
        if offset is None:
            raise Misfit("the datetime has no time zone, as that of datetime.now(UTC) has")
        if form.keep_offsets:
            if offset.total_seconds() % 60 == 0:
                return time
            if not form.is_state:
                raise Misfit("the offset of the datetime has seconds, which other languages can't read")
        if offset and form.keep_offsets is None:
            form.on_offset(name)
        return time.astimezone(UTC)

    return Codec(
        lambda v: checked(_instance(v, datetime)).isoformat().replace("+00:00", "Z"),
        lambda v: checked(datetime.fromisoformat(v)),
    )


def _day_text(day: Any) -> str:
    if isinstance(day, datetime):
        raise Misfit("expected date, got datetime")
    return date.isoformat(_instance(day, date))


_SCALARS: dict[type, Codec[Any]] = {
    float: Codec(_finite, _finite),
    Decimal: Codec(lambda v: f"{_instance(v, Decimal):f}", lambda v: Decimal(_matching(v, _DECIMAL, "a decimal"))),
    UUID: Codec(lambda v: str(_instance(v, UUID)), lambda v: UUID(_matching(v, _UUID, "a UUID"))),
    date: Codec(_day_text, date.fromisoformat),
    bytes: Codec(lambda v: b64encode(_instance(v, bytes)).decode(), lambda v: b64decode(_only(v, str), validate=True)),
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


def _record(kind: type, form: Form, outer: tuple[type, ...]) -> Codec[Any]:
    hints = get_type_hints(kind)
    parts = {field.name: codec_of(hints[field.name], form, (*outer, kind), field.name) for field in fields(kind)}
    keys = {name: _camel_case(name) if form.camel_case else name for name in parts}
    if len(set(keys.values())) < len(keys):
        raise TypeError(f"two fields of {kind.__name__} have the same name in camel case: rename one")
    form.has_aliases |= any(f.validation_alias for f in getattr(kind, "__pydantic_fields__", {}).values())
    form.has_code |= form.has_aliases or hasattr(kind, "__post_init__")
    form.has_code |= any(field.default_factory not in (MISSING, list, dict, set, frozenset) for field in fields(kind))
    readers = []
    for field in fields(kind):
        hint = hints[field.name]
        plain = hint if hint in _PLAIN else None
        readers.append((keys[field.name], plain, parts[field.name].decode, partial(_missing, field, hint)))
    writers = [(name, keys[name], part.encode) for name, part in parts.items()]
    is_positional = _is_positional(kind, list(parts))
    settled = set(keys.values())
    are_settled = settled.issuperset

    def encode(value: Any) -> dict[str, Any]:
        _only(value, kind)  # the further fields of a subclass would be lost
        encoded = {}
        try:
            for name, key, write in writers:
                encoded[key] = write(getattr(value, name))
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
            unknown = [key for key, item in value.items() if key not in settled and item is not None]
            settled.update(form.on_unknown(unknown))
        return kind(*items) if is_positional else kind(**dict(zip(parts, items, strict=True)))

    return Codec(encode, decode)


def _camel_case(name: str) -> str:
    return re.sub(r"(?<=[^_])_+(.)", lambda found: found[1].upper(), name.rstrip("_"))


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

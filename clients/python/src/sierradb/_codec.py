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

from ._difference import difference

Data = TypeVar("Data")

EMPTY_DEFAULTS = (list, dict, set, frozenset, tuple)  # the factories that are known to generate nothing
VARIES = "gets a new value at each read: give it a constant default, or derive it from the stored fields"
ROUNDED = "a float would round the whole number that is stored, so declare an int"
CHANGES = (
    "does not come back from its codec as it is: correct the type or the codec, or add the field to the type's option "
    "unstored"
)

_FIELD_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_]{0,63}")  # a key of another form may be data, such as an address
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


class UnknownField(Exception):
    """A stored field has a value that does not reach the data."""

    def __init__(self, key: str) -> None:
        super().__init__(name_of(key))


def name_of(key: str) -> str:
    return key if _FIELD_NAME.fullmatch(key) else "?"


@dataclass
class Form:
    """How the dataclasses of one event type or state are stored."""

    camel_case: bool = False
    keep_offsets: bool = True  # or else times are moved to UTC
    unread: frozenset[str] = frozenset()  # the stored fields that a dataclass may lack, or "*" for all
    unstored: frozenset[str] = frozenset()
    is_state: bool = False  # an offset with seconds then becomes UTC, because a trimmed stream needs its snapshots
    has_code: bool = False  # a codec sets it if the program's own code may change a value on its way
    names: tuple[tuple[str, str], ...] = ()  # a codec adds the name of each field, and the key that stores it


def codec_of(kind: Any, form: Form, outer: tuple[type, ...] = ()) -> Codec[Any]:
    """It raises TypeError for a type that it does not know, so that a program fails at its start. `outer` has the
    dataclasses that contain the type."""
    kind = getattr(kind, "__value__", kind)  # of a `type` statement
    origin, arguments = get_origin(kind), get_args(kind)
    inner = partial(codec_of, form=form, outer=outer)
    if isinstance(kind, NewType):
        return inner(kind.__supertype__)
    if kind in _PLAIN:
        return Codec(lambda v: v, lambda v: _only(v, kind))
    if kind is datetime:
        return _time(form)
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


def is_rounded(number: int) -> bool:
    """Whether the nearest float does not give a whole number back. Go and JavaScript write a large float as a whole
    number, with zeros in place of the digits that it does not need."""
    nearest = float(number)
    if nearest == number:
        return False
    digits = len(str(abs(number)).rstrip("0"))
    return number not in (Decimal(repr(nearest)), Decimal(f"{nearest:.{digits - 1}e}"))


def _stored_float(value: Any) -> float:
    number = _finite(value)
    if number != value and is_rounded(value):
        raise Misfit(ROUNDED)
    return number


def _exact_float(value: Any) -> float:
    if _finite(value) != value:
        raise Misfit("expected float, got an int with too many digits for that")
    return float(value)


def _time(form: Form) -> Codec[datetime]:
    def zoned(time: datetime) -> datetime:
        if time.utcoffset() is None:
            raise Misfit("the datetime has no time zone, as that of datetime.now(UTC) has")
        return time if form.keep_offsets else time.astimezone(UTC)

    def encode(value: Any) -> str:
        time = zoned(_instance(value, datetime))
        offset = time.utcoffset()
        if offset and offset.total_seconds() % 60:
            if not form.is_state:
                raise Misfit("the offset of the datetime has seconds, which other languages can't read")
            time = time.astimezone(UTC)
        return time.isoformat().replace("+00:00", "Z")

    return Codec(encode, lambda v: zoned(datetime.fromisoformat(v)))


def _day_text(day: Any) -> str:
    if isinstance(day, datetime):
        raise Misfit("expected date, got datetime")
    return date.isoformat(_instance(day, date))


_SCALARS: dict[type, Codec[Any]] = {
    float: Codec(_exact_float, _stored_float),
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
    parts = {field.name: codec_of(hints[field.name], form, (*outer, kind)) for field in fields(kind)}
    keys = {name: _camel_case(name) if form.camel_case else name for name in parts}
    if len(set(keys.values())) < len(keys):
        raise TypeError(f"two fields of {kind.__name__} have the same name in camel case: rename one")
    form.names += tuple(keys.items())
    has_code = _has_code(kind)
    form.has_code |= has_code
    may_generate = has_code or any(field.default_factory not in (MISSING, *EMPTY_DEFAULTS) for field in fields(kind))
    defaults = [(field.name, keys[field.name], field.default) for field in fields(kind)]
    readers = []
    for field in fields(kind):
        hint = hints[field.name]
        plain = hint if hint in _PLAIN else None
        readers.append((keys[field.name], plain, parts[field.name].decode, partial(_missing, field, hint)))
    writers = [(name, keys[name], part.encode) for name, part in parts.items()]
    is_positional = _is_positional(kind, list(parts))
    parameters = [_parameter(kind, name) for name in parts]
    known = {*keys.values(), *form.unread}
    are_known = known.issuperset
    may_skip_all = "*" in form.unread

    def encode(value: Any) -> dict[str, Any]:
        _only(value, kind)  # the further fields of a subclass would be lost
        encoded = {}
        try:
            for name, key, write in writers:
                encoded[key] = write(getattr(value, name))
        except Misfit as e:
            raise Misfit(f"{name}: {e}") from None
        has_more = not has_code and len(getattr(value, "__dict__", ())) > len(writers) and not form.is_state
        if has_more and (field := difference(value, decode(encoded), "instant", form.unstored)) is not None:
            raise Misfit(f"the attribute {field[1:]} {CHANGES}")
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
        if not are_known(value) and not may_skip_all:
            for key, item in value.items():
                if key not in known and item is not None:
                    raise UnknownField(key)
        return kind(*items) if is_positional else kind(**dict(zip(parameters, items, strict=True)))

    def decode_stable(value: Any) -> Any:
        """Reads a second time if the class has filled in a field that the JSON lacks."""
        data = decode(value)
        for name, key, default in defaults:
            if value.get(key) is None and (filled := getattr(data, name)) is not None and filled is not default:
                if (field := difference(data, decode(value), unstored=form.unstored)) is not None:
                    raise Misfit(f"{field[1:]} {VARIES}")
                break
        return data

    return Codec(encode, decode_stable if may_generate else decode)


def _has_code(kind: Any) -> bool:
    """Whether a class runs more than the __init__ that dataclasses has generated."""
    file = getattr(getattr(kind.__init__, "__code__", None), "co_filename", "")
    return hasattr(kind, "__post_init__") or not file.startswith("<")


def _parameter(kind: type, name: str) -> str:
    """A dataclass of pydantic takes a field by its alias, and would ignore it under its name."""
    alias = getattr(getattr(kind, "__pydantic_fields__", {}).get(name), "validation_alias", None)
    if not getattr(kind, "__pydantic_config__", {}).get("validate_by_alias", True):
        return name
    return next((choice for choice in getattr(alias, "choices", [alias]) if isinstance(choice, str)), name)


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
    default: Any = field.default
    if type(default).__module__ == "pydantic.fields":  # the result of its `Field` stands in place of the default
        if not default.is_required():
            return default.get_default(call_default_factory=True)
    elif default is not MISSING:
        return default
    if NoneType not in get_args(getattr(hint, "__value__", hint)):
        raise Misfit("the field is missing")
    return None

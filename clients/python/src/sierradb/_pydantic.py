"""The codec for a model of pydantic. The client never imports that package: a program that has a model has done so."""

import sys
from collections.abc import Iterator
from functools import cached_property
from typing import Any

from ._codec import EMPTY_DEFAULTS, Codec, Form, Misfit, codec_of
from ._difference import is_identical
from ._read_check import Aliases

# The parts of a core schema for which the strict mode takes only the JSON type that pydantic itself writes. It would
# also take a number for a Decimal, and digits for a time.
_EXACT = frozenset([
    "model", "model-fields", "model-field", "definitions", "definition-ref", "default", "nullable", "list", "dict",
    "none", "bool", "int", "float", "str", "uuid", "literal", "enum",
])  # fmt: skip
# With these, a field may be stored under a key that the model does not write, or its invalid value may be dropped.
_INEXACT = (
    "validation_alias", "serialization_alias", "serialization", "serialization_exclude", "serialization_exclude_if",
    "computed_fields", "on_error", "missing", "root_model",
)  # fmt: skip
# It turns each digit into 0, and all else but the point into a space. A regular expression would slow each read down.
_DIGITS = bytes(ord("0") if c in b"0123456789" else c if c == ord(".") else ord(" ") for c in range(256))
_LARGE_NUMBER = b" " + b"0" * 16


def is_model(kind: Any) -> bool:
    pydantic = sys.modules.get("pydantic")
    return pydantic is not None and isinstance(kind, type) and issubclass(kind, pydantic.BaseModel)


def codec_for(kind: Any, form: Form) -> Codec[Any]:
    """The codec for what a program gives as the data of an event type, or as a snapshot_codec."""
    if not is_model(kind) and not isinstance(kind, Codec):
        return codec_of(kind, form)
    if form.camel_case or not form.keep_offsets:
        raise TypeError("camel_case and keep_offsets=False are for dataclasses: a model or a Codec has its own rules")
    form.has_code = True
    return kind if isinstance(kind, Codec) else _codec_of_model(kind)


def _codec_of_model(model: Any) -> Codec[Any]:
    """It writes aliases, and also reads the names of the fields, which the line in the README of 0.9.0 has stored.

    The strict mode of pydantic would refuse each time and UUID behind a validator with mode="before". So an event type
    compares the stored JSON with that of the model, and refuses a value whose JSON type has changed."""
    pydantic = sys.modules["pydantic"]
    if _version() < (2, 11):
        raise TypeError(f"{model.__name__} needs pydantic 2.11 or later: install sierradb[pydantic], or pass a Codec")
    is_overridden = _overrides_validate(model)

    def encode(data: Any) -> Any:
        return data.model_dump(mode="json", by_alias=True, warnings=False)  # a warning would quote the data

    def decode(value: Any) -> Any:
        try:
            validate = model.model_validate if is_overridden else model.__pydantic_validator__.validate_python
            return validate(value, strict=False, by_alias=True, by_name=True)
        except pydantic.ValidationError as error:  # its text has the data, and so may the deeper parts of its place
            place = error.errors()[0]["loc"][:1]
            names = [name for name, field in model.model_fields.items() if place in ((name,), (field.alias,))]
            raise Misfit(f"{names[0] if names else 'a field'} is missing or invalid") from error

    return Codec(encode, decode)


def _version() -> tuple[int, ...]:
    return tuple(map(int, sys.modules["pydantic"].VERSION.split(".")[:2]))


def _overrides_validate(model: Any) -> bool:
    return model.model_validate.__func__ is not sys.modules["pydantic"].BaseModel.model_validate.__func__


class Declaration:
    """What the schema of a model tells. It is read at the first use, since a model may name a later class."""

    def __init__(self, model: Any, codec: Codec[Any]) -> None:
        self._model = model
        self._decode = codec.decode
        self._to_json = sys.modules["pydantic_core"].to_json
        self._from_json = sys.modules["pydantic_core"].from_json
        self._overrides_dump = model.model_dump is not sys.modules["pydantic"].BaseModel.model_dump

    def write(self, data: Any) -> Any:
        """The JSON value of data that comes back from its bytes exactly as it is. None leaves the verdict to the slower
        checks, which also word the errors."""
        if type(data) is not self._model or self._overrides_dump:
            return None
        try:
            text = data.__pydantic_serializer__.to_json(data, by_alias=True, warnings=False)
            value = self._from_json(text, allow_inf_nan=False)
            copy = self._decode(self._from_json(text) if self.has_code else value)  # the code may change its value
        except Exception:
            return None
        return value if is_identical(data, copy) else None

    def read(self, payload: bytes) -> Any:
        """The data, if one call of pydantic proves that the payload has only known fields, each with its own JSON type.
        None leaves the verdict to the slower checks."""
        try:
            if not self._is_exact or (self._has_floats and _may_have_no_float(payload)):
                return None
            return self._model.__pydantic_validator__.validate_json(payload, strict=True, extra="forbid")
        except Exception:
            return None

    @cached_property
    def _is_exact(self) -> bool:
        if self.has_code or _version() < (2, 12):  # which has added the argument `extra`
            return False
        return all(map(_is_exact, self._schema_nodes()))

    @cached_property
    def _has_floats(self) -> bool:
        return any(node["type"] == "float" for node in self._schema_nodes())

    def is_unchanged(self, stored: Any, data: Any) -> bool:
        """Whether the data gives the stored JSON again, so that its read has dropped, converted and made up nothing."""
        omits = not self.has_code  # an older event may then lack a field, since all defaults are constant
        try:
            text = data.__pydantic_serializer__.to_json(data, by_alias=True, exclude_unset=omits, warnings=False)
            return bool(text == self._to_json(stored))
        except Exception:  # only the program's own code can encode it
            return False

    @cached_property
    def has_code(self) -> bool:
        """Whether a read calls a function that may change the JSON, or generate a value."""
        return _overrides_validate(self._model) or any(
            node["type"].startswith("function-")
            or node.get("default_factory", list) not in EMPTY_DEFAULTS
            or node.get("post_init")
            or node.get("custom_init")
            for node in self._schema_nodes()
        )

    @cached_property
    def omits(self) -> bool:
        """Whether a part has `OnErrorOmit`."""
        return any(node.get("on_error") == "omit" for node in self._schema_nodes())

    @cached_property
    def aliases(self) -> Aliases:
        aliases: Aliases = {}
        for record in self._records():
            names = dict(_names(record))
            if any(read != written for read, written in names.items()):
                aliases.setdefault(frozenset(names.values()), {}).update(names)
        return aliases

    @cached_property
    def keys(self) -> frozenset[str]:
        """The keys of JSON that stand for a field, at any depth."""
        return frozenset(key for key, _ in self.names())

    def names(self) -> list[tuple[str, str]]:
        """Each name of a field, at any depth, and the key that stores the field."""
        return [pair for record in self._records() for pair in _names(record)]

    def _records(self) -> Iterator[dict[str, Any]]:
        kinds = "model-fields", "typed-dict", "dataclass-args"
        return (node for node in self._schema_nodes() if node["type"] in kinds)

    def _schema_nodes(self) -> Iterator[dict[str, Any]]:
        """A model that pydantic has not built yet has a mapping in place of its schema. To copy that builds it."""
        return _nodes(dict(self._model.__pydantic_core_schema__))


def _may_have_no_float(payload: bytes) -> bool:
    """For a float, pydantic would take the words for which JSON has no number, and round a large whole number."""
    return b"NaN" in payload or b"Infinity" in payload or _LARGE_NUMBER in payload.translate(_DIGITS)


def _is_exact(node: dict[str, Any]) -> bool:
    choices = [*node.get("expected", ()), *(member.value for member in node.get("members", ()))]
    return (
        node["type"] in _EXACT
        and not any(node.get(key) for key in _INEXACT)
        and all(type(choice) is str for choice in choices)
        and node.get("keys_schema", {"type": "str"}) == {"type": "str"}
        and node.get("config", {}).get("extra_fields_behavior") != "allow"
    )


def _nodes(schema: Any) -> Iterator[dict[str, Any]]:
    """The parts of a core schema, without those that only write."""
    if isinstance(schema, dict):
        is_node = isinstance(schema.get("type"), str)
        if is_node:
            yield schema
        for key, part in schema.items():
            if not (is_node and key in ("default", "metadata", "serialization")):
                yield from _nodes(part)
    elif isinstance(schema, list | tuple):
        for part in schema:
            yield from _nodes(part)


def _names(record: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """Each key that a class reads or computes, and the key under which it writes that field."""
    fields = record["fields"]
    for name, field in fields.items() if isinstance(fields, dict) else [(field["name"], field) for field in fields]:
        if not field.get("serialization_exclude"):
            alias = field.get("validation_alias") or name
            keys = [alias] if isinstance(alias, str) else [p[0] for p in alias if isinstance(p, list) and len(p) == 1]
            yield from ((key, field.get("serialization_alias") or name) for key in (name, *keys))
    for field in record.get("computed_fields") or ():
        written = field.get("alias") or field["property_name"]
        yield from ((key, written) for key in (field["property_name"], written))

"""Event types, which give the events of one name their data."""

import json
from codecs import BOM_UTF8
from collections.abc import Callable, Hashable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, Generic

from ._codec import Codec, Data, Form, Misfit
from ._difference import Times, difference
from ._events import Event, Expected, Key, New, Time, Unreadable, is_schema, json_text, scan, texts, value_of
from ._forget import ERASED, FORGOTTEN
from ._pydantic import codec_for, dump, is_computed, is_model
from ._read_check import FieldCheck, Fields, converted, fields_of, shape_of
from ._unknown_fields import UnknownFields, name_of

_SHAPES_MAX = 100
_SAMPLE_FIRST, _SAMPLE_EVERY = 100, 256  # the events that a check looks at, if it can only warn
_VARIES = "seems to get a new value at each read: give it a constant default, or derive it from the stored fields"


class Typed(Event, Generic[Data]):
    """An event whose `data` has the present schema of its type."""

    data: Data


class EventType(Generic[Data]):
    """Declares the events of one name. `data` is a dataclass, a model of pydantic, or a `Codec` for any other type.
    A missing field is an error unless it has a default or, in a dataclass, may be None. A stored field that the type
    lacks gets one warning, unless `unread` has its name.

    A dataclass stores and reads a datetime with its offset if `keep_offsets` is True, and otherwise in UTC. If you
    leave that argument out, a lost offset gets a warning. With `camel_case`, it stores `unit_price` as `unitPrice`.

    `schema` is the one that the program writes. `upcasters` has a function for each other schema that it reads, which
    turns that JSON into the present type. It must have no effects, because further calls find the fields that it drops.
    `tags` gives the tags of a new event."""

    def __init__(
        self,
        name: str,
        data: type[Data] | Codec[Data],
        *,
        schema: int = 1,
        upcasters: Mapping[int, Callable[[Any], Data]] | None = None,
        tags: Callable[[Data], Sequence[str]] | None = None,
        unread: Sequence[str] = (),
        keep_offsets: bool | None = None,
        camel_case: bool = False,
    ) -> None:
        if not isinstance(name, str) or name in ("", ERASED):
            raise TypeError(f'an event type needs a name, as in EventType("Paid", Payment): got {name!r}')
        self.name = name
        self._unknown = UnknownFields(name, texts("unread", unread))
        self._changes = UnknownFields(name, ())  # unknown fields must not use up the limit of these warnings
        form = Form(camel_case, keep_offsets, self._unknown.warn, self._warn_of_offset)
        self._codec: Codec[Data] = codec_for(data, form)
        self._has_code = form.has_code
        # The value with which a codec is tried is JSON, since a codec may begin with json.dumps. The codec of a
        # dataclass would refuse it even for a field that pydantic then ignores.
        self._wrong = None if form.has_aliases else [{"?": "?"}]
        # The codec of a dataclass itself reports the offsets that it drops.
        self._times: Times = "offset" if isinstance(data, Codec) or is_model(data) else "instant"
        self._refuses = is_model(data)  # the other codecs are older than these checks, so they only warn
        self._shapes: set[Hashable] = set()  # of the stored JSON that `_check` has passed
        self._checked = 0  # reads that `_check` has got, or that its sample has left out
        self._encoded: dict[int, int] = {}  # counts new data, and the results of each upcaster, by schema
        self._schema = schema
        self._upcasters = dict(upcasters or {})
        self._checks = {number: FieldCheck(partial(self._rewrite, number)) for number in (schema, *self._upcasters)}
        self._tags = tags
        for number in schema, *self._upcasters:
            if type(number) is not int or not is_schema(number):
                raise TypeError(f"the schemas of {name} must be whole numbers from 1 on, got {number!r}")
        if schema in self._upcasters:
            raise TypeError(f"{name} has an upcaster for its own schema {schema}: give the type a higher schema")
        if tags is not None and not callable(tags):
            raise TypeError(f"the tags of {name} must be a function of the data, got a {type(tags).__name__}")

    def new(
        self,
        stream: str,
        data: Data,
        *,
        expected: Expected = "any",
        metadata: Mapping[str, Any] | None = None,
        id: str | None = None,
        time: Time | None = None,
        tags: Sequence[str] = (),
        partition_key: Key = None,
    ) -> New:
        """An event to append, with `tags` after those of the type. It raises TypeError for data that `read` would
        refuse, or a model of pydantic that would come back changed. For other data, a sample of the calls warns."""
        name, schema = self.name, self._schema
        try:
            value = self._encode(data)
            copy = self._checked_copy(schema, data, value)
            if self._refuses:  # pydantic validates no default, so a Decimal may be 0, which `read` refuses as a number
                value = self._encode(copy)
            if value is None and name != FORGOTTEN:
                raise Misfit("the data is None, which a reader takes for {}")
        except Exception as error:
            detail = f": {error}" if isinstance(error, Misfit) else ""  # other errors may quote the data
            raise TypeError(f"the data does not fit the event type {name}{detail}") from error
        own = texts("tags", self._tags(data)) if self._tags else ()
        tags = tuple(dict.fromkeys(own + texts("tags", tags)))
        metadata = dict(metadata) if isinstance(metadata, Mapping) else metadata
        return New(
            stream, name, value, expected, metadata, id, time, tags=tags, partition_key=partition_key, schema=schema
        )

    def read(self, e: Event) -> Data:
        """The data of a stored event, in the present schema. It raises `Unreadable` for any other event."""
        if e.name != self.name:
            raise unreadable(e, f"is no {self.name}")
        schema = e.metadata.get("schema") if type(e.metadata) is dict else None
        if schema is not None and not is_schema(schema):
            raise unreadable(e, "has a schema that is no small whole number from 1 on")
        schema = 1 if schema is None else int(schema)
        if schema != self._schema and schema not in self._upcasters:
            raise unreadable(e, f"has the unknown schema {schema}: give its type an upcaster for that")
        try:
            text = e.payload.decode()
            value, end = scan(text, 0)
        except Exception:
            value = None
        try:
            if value is None or end != len(text):  # the rare forms, such as white space, are left to the slower way
                value = _json_of(e.payload)
            if schema == self._schema and not self._has_code:
                return self._codec.decode(value)
            shape = self._new_shape(schema, value)
            if schema != self._schema and (shape or self._checked > _SAMPLE_FIRST):  # a known shape has no new field
                check = self._checks[schema]
                self._unknown.warn([path[-1] for path in check.unused(value, fields_of(value, check.named), set())])
            data = self._decode(schema, value)
            if shape:
                self._check(e.payload, schema, shape, data)
            return data
        except Exception as error:
            remedy = (
                "correct the codec, or raise the schema and add an upcaster, which must keep a new field where stored "
                "events already have it"
            )
            if schema != self._schema:
                remedy = f"correct the upcaster of schema {schema}"
            detail = f" ({error})" if isinstance(error, Misfit) else ""
            raise unreadable(e, f"has data that does not fit its type{detail}: {remedy}") from error

    def _decode(self, schema: int, value: Any) -> Data:
        if schema == self._schema:
            return self._codec.decode(value)
        data = self._upcasters[schema](value)
        return self._checked_copy(schema, data, self._encode(data))

    def _checked_copy(self, schema: int, data: Data, value: Any) -> Data:
        copy = self._codec.decode(value)
        count = self._encoded[schema] = self._encoded.get(schema, -1) + 1
        if (self._refuses or _is_sampled(count)) and (field := difference(data, copy, self._times)) is not None:
            self._object(field, "does not come back from its codec as it is: correct the type or the codec")
        return copy

    def _new_shape(self, schema: int, value: Any) -> Hashable:
        """The shape of JSON that `_check` must get. The keys of a dict may give each event its own."""
        try:
            is_due = self._refuses or _is_sampled(self._checked)
            shape = (schema, shape_of(value, self._checks[schema].watched)) if is_due else None
        except RecursionError:
            return None
        is_new = shape not in self._shapes
        self._checked += is_new
        return shape if is_new else None

    def _check(self, payload: bytes, schema: int, shape: Hashable, data: Data) -> None:
        """Finds what a read has dropped, converted or made up. That takes an encoding and a second read."""
        value, kept, varying = _json_of(payload), None, None  # a codec may have changed the first value
        with suppress(Exception):  # a program that only reads may have no encoder
            kept = self._encode(data)
        if kept != value or self._checked <= _SAMPLE_FIRST:
            # To convert fields is the job of an upcaster, and a reader's encoder may fail or be a stub.
            if schema == self._schema and isinstance(kept, dict | list):
                self._compare(value, fields_of(value), fields_of(kept), data)
            with suppress(Exception):
                varying = difference(data, self._decode(schema, value))
        if varying is not None:
            self._object(varying, _VARIES)
        if len(self._shapes) >= _SHAPES_MAX:
            self._shapes.clear()
        self._shapes.add(shape)

    def _compare(self, value: Any, stored: Fields, kept: Fields, data: Data) -> None:
        lost = self._checks[self._schema].lost(value, stored, kept, self._wrong)
        self._unknown.warn([path[-1] for path in lost if not is_computed(data, kept, path)])
        if self._refuses and stored.keys() - kept.keys():  # the line in the README of 0.9.0 has stored no aliases
            named = fields_of(dump(data, by_alias=False))
            kept = min(kept, named, key=lambda form: len([*stored.keys() - form.keys(), *converted(stored, form)]))
        for key in converted(stored, kept) if self._refuses else ():
            self._object(f".{name_of(key)}", "is stored with another type, so its meaning would be a guess")

    def _object(self, field: str, fault: str) -> None:
        if self._refuses:
            raise Misfit(f"data{field} {fault}")
        self._changes.log_once(field + fault, f"in the event type {self.name}, data{field} {fault}")

    def _warn_of_offset(self, field: str) -> None:
        self._changes.log_once(
            "an offset",
            f"the event type {self.name} moves the time in {field or 'its data'} to UTC, which can change its day: "
            "give the type keep_offsets=True, or keep_offsets=False if you want UTC",
        )

    def _rewrite(self, schema: int, value: Any) -> Any:
        return self._encode(self._upcasters.get(schema, self._codec.decode)(value))

    def _encode(self, data: Data) -> Any:
        """The value that a reader's `json.loads` will give."""
        return json.loads(json_text(self._codec.encode(data)))

    def __repr__(self) -> str:
        return f"<EventType {self.name}>"


def _is_sampled(count: int) -> bool:
    return count < _SAMPLE_FIRST or count % _SAMPLE_EVERY == 0


def _json_of(payload: bytes) -> Any:
    value = value_of(payload)
    if isinstance(value, bytes) or payload.startswith(BOM_UTF8):  # as in the other clients
        raise Misfit("the payload is no JSON")
    return {} if value is None else value


def unreadable(e: Event, why: str) -> Unreadable:
    return Unreadable(f'UNREADABLE the event {e.name} with version {e.version} of the stream "{e.stream}" {why}')


Forgotten: EventType[None] = EventType(FORGOTTEN, Codec(lambda _: None, lambda _: None))
"""The type of the notice that `forget` appends."""

"""Event types, which give the events of one name their data."""

import json
from codecs import BOM_UTF8
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any, Generic

from ._codec import Codec, Data, Misfit, codec_of
from ._events import Event, Expected, Key, New, Time, Unreadable, json_text, scan, texts, value_of
from ._forget import ERASED, FORGOTTEN
from ._unknown_fields import UnknownFields
from ._upcaster_check import UpcasterCheck

_SCHEMA_LIMIT = 1 << 31


class Typed(Event, Generic[Data]):
    """An event whose `data` has the present schema of its type."""

    data: Data


class EventType(Generic[Data]):
    """Declares the events of one name. `data` is a dataclass, or a `Codec` for any other type. A missing field is
    an error unless it has a default or may be None. A stored field that the type lacks gets one warning, unless
    `unread` has its name. A datetime is read in UTC.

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
    ) -> None:
        if not isinstance(name, str) or name in ("", ERASED):
            raise TypeError(f'an event type needs a name, as in EventType("Paid", Payment): got {name!r}')
        self.name = name
        self._unknown = UnknownFields(name, texts("unread", unread))
        self._codec: Codec[Data] = codec_of(data, self._unknown.warn)
        self._has_own_codec = isinstance(data, Codec)
        self._schema = schema
        self._upcasters = dict(upcasters or {})
        self._checks = {number: UpcasterCheck(partial(self._upcast, number)) for number in self._upcasters}
        self._tags = tags
        for number in schema, *self._upcasters:
            if type(number) is not int or not 0 < number < _SCHEMA_LIMIT:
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
        refuse."""
        try:
            value = self._encode(data)
            self._codec.decode(value)
            if value is None and self.name != FORGOTTEN:
                raise Misfit("the data is None, which a reader takes for {}")
        except Exception as error:
            detail = f": {error}" if isinstance(error, Misfit) else ""  # other errors may quote the data
            raise TypeError(f"the data does not fit the event type {self.name}{detail}") from error
        own = texts("tags", self._tags(data)) if self._tags else ()
        tags = tuple(dict.fromkeys(own + texts("tags", tags)))
        metadata = dict(metadata) if isinstance(metadata, Mapping) else metadata
        return New(
            stream,
            self.name,
            value,
            expected,
            metadata,
            id,
            time,
            tags=tags,
            partition_key=partition_key,
            schema=self._schema,
        )

    def read(self, e: Event) -> Data:
        """The data of a stored event, in the present schema. It raises `Unreadable` for any other event."""
        if e.name != self.name:
            raise unreadable(e, f"is no {self.name}")
        schema = e.metadata.get("schema") if type(e.metadata) is dict else None
        if schema is None:
            schema = 1
        elif type(schema) in (int, float) and 0 < schema < _SCHEMA_LIMIT and schema % 1 == 0:
            schema = int(schema)  # JavaScript can't tell 2.0 from 2
        else:
            raise unreadable(e, "has a schema that is no small whole number from 1 on")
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
            if schema != self._schema:
                self._unknown.warn(self._checks[schema].dropped(value))
                value = self._upcast(schema, value)
            data = self._codec.decode(value)
            if self._has_own_codec:
                self._unknown.compare(value, data, self._codec)
            return data
        except Exception as error:
            remedy = (
                "correct the codec, or raise the schema and add an upcaster, which must keep a new field where stored "
                "events already have it"
            )
            if schema != self._schema:
                remedy = f"correct the upcaster of schema {schema}"
            raise unreadable(e, f"has data that does not fit its type: {remedy}") from error

    def _upcast(self, schema: int, value: Any) -> Any:
        """Returns JSON, so that the codec checks the result."""
        return self._encode(self._upcasters[schema](value))

    def _encode(self, data: Data) -> Any:
        """The value that a reader's `json.loads` will give."""
        return json.loads(json_text(self._codec.encode(data)))

    def __repr__(self) -> str:
        return f"<EventType {self.name}>"


def _json_of(payload: bytes) -> Any:
    value = value_of(payload)
    if isinstance(value, bytes) or payload.startswith(BOM_UTF8):  # as in the other clients
        raise Misfit("the payload is no JSON")
    return {} if value is None else value


def unreadable(e: Event, why: str) -> Unreadable:
    return Unreadable(f'UNREADABLE the event {e.name} with version {e.version} of the stream "{e.stream}" {why}')


Forgotten: EventType[None] = EventType(FORGOTTEN, Codec(lambda _: None, lambda _: None))
"""The type of the notice that `forget` appends."""

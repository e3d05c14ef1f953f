"""Event types, which give the events of one name their data."""

from codecs import BOM_UTF8
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import lru_cache, partial
from typing import Any, Generic

from ._codec import CHANGES, Codec, Data, Form, Misfit, UnknownField, codec_of
from ._difference import Times, difference, is_identical
from ._events import (
    SKIPPABLE,
    Error,
    Event,
    Expected,
    Key,
    New,
    Time,
    Unreadable,
    copied,
    is_schema,
    json_text,
    new_with,
    scan,
    texts,
    value_of,
    without_data,
)
from ._forget import ERASED, FORGOTTEN
from ._pydantic import Declaration, codec_for, is_model
from ._read_check import ReadCheck
from ._refused_fields import without_refused
from ._strict import check_flag

_BACKSLASH = ord("\\")


class Typed(Event, Generic[Data]):
    """An event whose `data` has the present schema of its type."""

    data: Data


class EventType(Generic[Data]):
    """Declares the events of one name. `data` is a dataclass, a model of pydantic, or a `Codec` for any other type.
    A missing field is an error unless it has a default or, in a dataclass, may be None. That default must be the same
    at each read.

    An event is unreadable if it has a field with a value that the type, its codec or its upcaster does not read.
    `unread` lists the fields that this reader passes over, or is "*" if it wants only those that it declares.
    `skippable` lists the fields that change no result: each new event names them in its metadata, so that readers which
    lack them pass over them. Both take the names as they are stored, at any depth.

    `new` refuses data that would not come back as it is. `unstored` lists the fields, by their names in the data, that
    the codec leaves out or changes on purpose. It removes no field itself.

    A dataclass stores and reads a datetime with its offset, or in UTC if `keep_offsets` is False. With `camel_case`, it
    stores `unit_price` as `unitPrice`.

    `schema` is the one that the program writes. `upcasters` has a function for each other schema that it reads, which
    turns that JSON into the present type. Like a codec, it must have no effects, because further calls find the fields
    that it drops. `tags` gives the tags of a new event.

    A codec or an upcaster has read a field if it looks the field up, or if its result depends on the field. Pydantic's
    `exclude=True` does not replace `unstored`, because it may be meant only for the replies of an API.

    The client's checks miss these losses: a default that changes slowly, like today's date, or only when the program
    starts; and a field that your own code looks up, and then discards. A test that freezes the clock also hides a
    default such as `now`. The client also can't tell whether your own codec reads a number as the enum or the time that
    the writer has meant, so store an enum as its name, and a time as text.

    In a field of pydantic with the type `Any` or `Sequence`, a tuple comes back as a list, without a warning. Pydantic
    stores a tiny decimal with an exponent, as in "3E-9", which code that parses the text must accept."""

    def __init__(
        self,
        name: str,
        data: type[Data] | Codec[Data],
        *,
        schema: int = 1,
        upcasters: Mapping[int, Callable[[Any], Data]] | None = None,
        tags: Callable[[Data], Sequence[str]] | None = None,
        unread: Sequence[str] = (),
        skippable: Sequence[str] = (),
        unstored: Sequence[str] = (),
        keep_offsets: bool = True,
        camel_case: bool = False,
    ) -> None:
        if not isinstance(name, str) or name in ("", ERASED):
            raise TypeError(f'an event type needs a name, as in EventType("Paid", Payment): got {name!r}')
        self.name = name
        self._unread = frozenset(texts("unread", unread))
        self._unstored = frozenset(texts("unstored", unstored))
        self._skippable = tuple(sorted(set(texts("skippable", skippable))))
        if "*" in (*self._skippable, *self._unstored):
            raise TypeError(f"a * is no wildcard in skippable or unstored: list each such field of {name}")
        in_utc = check_flag("keep_offsets", keep_offsets) is False
        form = Form(camel_case, not in_utc, self._unread, self._unstored)
        self._codec: Codec[Data] = codec_for(data, form)
        self._has_code = form.has_code
        self._names = form.names
        self._is_skippable_checked = not self._skippable
        self._times: Times = "instant" if in_utc else "offset"
        self._model = Declaration(data, self._codec) if is_model(data) else None
        self._is_declared = self._model is None and not isinstance(data, Codec)  # so its codec finds unknown fields
        self._codec_skipping = lru_cache(16)(partial(_codec_skipping, data, form))
        self._schema = schema
        self._upcasters = dict(upcasters or {})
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
        due: Time | None = None,
        tags: Sequence[str] = (),
        partition_key: Key = None,
    ) -> New:
        """An event to append, with `tags` after those of the type. It has copies of the data and the metadata. It
        raises TypeError for data that `read` would refuse or change. The attribute `codec_error` of that error may
        quote the data."""
        if not self._is_skippable_checked:  # not earlier, since a model may name a later class
            self._check_skippable()
        value, failure = None, None
        try:
            value = self._model.write(data) if self._model else None
            if value is None:
                value, copy = self._round_trip(data)
                if self._model:  # pydantic validates no default, so a Decimal may be 0, a number that `read` refuses
                    value = _value_of(json_text(self._codec.encode(copy)))
            if value is None and self.name != FORGOTTEN:
                raise Misfit("the data is None, which a reader takes for {}")
        except Exception as error:
            failure = error
        if failure is not None:
            detail = f": {failure}" if isinstance(failure, Misfit) else ""  # other errors may quote the data
            raise _caused(without_data(TypeError(f"the data does not fit the event type {self.name}{detail}")), failure)
        own = texts("tags", self._tags(data)) if self._tags else ()
        all_tags = own + texts("tags", tags)
        if metadata is not None:
            metadata = copied(dict(metadata) if isinstance(metadata, Mapping) else metadata)
        fields = {
            "stream": stream,
            "name": self.name,
            "data": value,
            "expected": expected,
            "metadata": metadata,
            "id": id,
            "time": time,
            "tags": tuple(dict.fromkeys(all_tags)) if all_tags else (),
            "due": due,
            "partition_key": partition_key,
            "schema": self._schema,
            "skippable": self._skippable,
            "_type": self,
        }
        return new_with(fields)

    def read(self, e: Event) -> Data:
        """The data of a stored event, in the present schema. It raises `Unreadable` for any other event."""
        if e.name != self.name:
            raise unreadable(e, f"is no {self.name}")
        raw = e.raw_metadata  # it is worth parsing only if it has the word, or an escape that may hide the word
        may_have_schema = "metadata" in e.__dict__ or raw.find(b"schema") >= 0 or _BACKSLASH in raw
        schema = _schema_of(e) if may_have_schema else 1
        if schema != self._schema:
            if schema not in self._upcasters:
                raise unreadable(e, f"has the unknown schema {schema}: give its type an upcaster for that")
        elif self._model:
            data: Data | None = self._model.read(e.payload)
            if data is not None:
                return data
        try:
            value = _json_of(e.payload)
            if schema != self._schema or not self._is_declared:
                return self._read_and_check(e, schema, value)
            try:
                return self._codec.decode(value)
            except UnknownField:
                known: Data = self._codec_skipping(_skippable_of(e)).decode(value)
                return known
        except Exception as error:
            failure = error
        raise self._refusal(e, schema, failure)

    def _read_and_check(self, e: Event, schema: int, value: Any) -> Data:
        """Reads through code whose declaration does not tell which fields it takes."""
        decode = self._upcasters.get(schema, self._codec.decode)
        model = self._model if schema == self._schema else None
        has_code = model is None or model.has_code
        stored = _json_of(e.payload) if has_code else value  # the code may change the first value
        try:
            data = result = decode(value)
        except Exception as error:
            stored = without_refused(stored, decode, partial(self._may_skip, e), error)
            data = result = decode(copied(stored))
        if model and model.is_unchanged(stored, data):
            return data
        encoded = None
        if schema != self._schema:
            encoded, result = self._round_trip(data)
            if self._model and is_identical(data, result):
                result = data  # in the copy, pydantic would count each field as set
        else:
            with suppress(Exception):  # a program that only reads may have no encoder
                encoded = self._codec.encode(data)
        if model or encoded != stored:
            aliases, keys, omits = (model.aliases, model.keys, model.omits) if model else (None, (), False)
            check = ReadCheck(stored, decode, data, partial(self._may_skip, e), self._unstored, aliases, keys, omits)
            if has_code:
                check.read_again()
            check.compare(stored, encoded)
        return result

    def _check_skippable(self) -> None:
        """Only the readers of an older release would notice a wrong name, in events that are already stored."""
        names = self._model.names() if self._model else self._names
        stored = {key for _, key in names}
        for name, key in names:
            if name in self._skippable and name not in stored and key not in self._skippable:
                raise TypeError(f'{self.name} stores the field {name} as "{key}": list that name in skippable')
        self._is_skippable_checked = True

    def _may_skip(self, e: Event, key: str) -> bool:
        return key in self._unread or "*" in self._unread or key in _skippable_of(e)

    def _round_trip(self, data: Data) -> tuple[Any, Data]:
        """The value that a reader's `json.loads` will give, and the data that it makes of that."""
        text = json_text(self._codec.encode(data))
        value = _value_of(text)
        copy = self._codec.decode(value if self._is_declared else _value_of(text))  # the code may change its value
        if self._has_code and (field := difference(data, copy, self._times, self._unstored)) is not None:
            raise Misfit(f"data{field} {CHANGES}")
        return value, copy

    def _refusal(self, e: Event, schema: int, failure: Exception) -> Unreadable:
        if isinstance(failure, UnknownField):
            return unreadable(
                e,
                f"has the field {failure}, which its type does not read: read the field, or add it to the type's "
                "option unread. A writer marks a new field that changes no result as skippable",
            )
        remedy = (
            "correct the codec, or raise the schema and add an upcaster, which must keep a new field where stored "
            "events already have it"
        )
        if schema != self._schema:
            remedy = f"correct the upcaster of schema {schema}"
        detail = f" ({failure})" if isinstance(failure, Misfit) else ""
        return _caused(unreadable(e, f"has data that does not fit its type{detail}: {remedy}"), failure)

    def _is_read_as(self, e: Event, new: New) -> bool:
        """Whether a stored event has the data of a new one, perhaps in the form of another release."""
        try:
            stored = self.read(e)
        except Unreadable:
            return False
        # The JSON tells True from 1, and has what an object hides. Only the data tells whether an order counts.
        encoded = _value_of(json_text(self._codec.encode(stored)))
        if _unordered(encoded) != _unordered(new.data):
            return False
        return encoded == new.data or difference(stored, self._codec.decode(copied(new.data))) is None

    def __repr__(self) -> str:
        return f"<EventType {self.name}>"


def _codec_skipping(kind: Any, form: Form, skippable: frozenset[str]) -> Codec[Any]:
    return codec_of(kind, replace(form, unread=form.unread | skippable))


def _unordered(value: Any) -> str:
    """A text that is the same for values of JSON which differ only in the order of their parts."""
    if type(value) is dict:
        return "{" + ",".join(sorted(f"{key!r}:{_unordered(part)}" for key, part in value.items())) + "}"
    return "[" + ",".join(sorted(map(_unordered, value))) + "]" if type(value) is list else repr(value)


def _schema_of(e: Event) -> int:
    schema = e.metadata.get("schema") if type(e.metadata) is dict else None
    if schema is not None and not is_schema(schema):
        raise unreadable(e, "has a schema that is no small whole number from 1 on")
    return 1 if schema is None else int(schema)


def _skippable_of(e: Event) -> frozenset[str]:
    """The fields that the writer of an event has marked. A * among them is no wildcard."""
    names = e.metadata.get(SKIPPABLE) if type(e.metadata) is dict else None
    if type(names) is list and all(type(name) is str for name in names):
        return frozenset(names) - {"*"}
    return frozenset()


def _caused(error: Error, failure: Exception) -> Error:
    """Attaches the error of a codec where no traceback prints it. The caller must be outside its except clause."""
    vars(error)["codec_error"] = (failure.__cause__ or failure) if isinstance(failure, Misfit) else failure
    return error


def _value_of(text: str) -> Any:
    """`json.loads` for the result of `json_text`, but fast."""
    return scan(text, 0)[0]


def _json_of(payload: bytes) -> Any:
    try:
        text = payload.decode()
        value, end = scan(text, 0)
        if value is not None and end == len(text):
            return value
    except Exception:
        pass  # the rare forms, such as white space, are left to the slower way
    value = value_of(payload)
    if isinstance(value, bytes) or payload.startswith(BOM_UTF8):  # as in the other clients
        raise Misfit("the payload is no JSON")
    return {} if value is None else value


def unreadable(e: Event, why: str) -> Unreadable:
    return Unreadable(f'UNREADABLE the event {e.name} with version {e.version} of the stream "{e.stream}" {why}')


Forgotten: EventType[None] = EventType(FORGOTTEN, Codec(lambda _: None, lambda _: None))
"""The type of the notice that `forget` appends."""

"""The codec for a model of pydantic. The client never imports that package: a program that has a model has done so."""

import sys
from functools import partial
from typing import Any

from ._codec import Codec, Form, Misfit, codec_of
from ._read_check import Fields, Path, fields_of


def is_model(kind: Any) -> bool:
    pydantic = sys.modules.get("pydantic")
    return pydantic is not None and isinstance(kind, type) and issubclass(kind, pydantic.BaseModel)


def codec_for(kind: Any, form: Form) -> Codec[Any]:
    """The codec for what a program gives as the data of an event type, or as a snapshot_codec."""
    if (is_model(kind) or isinstance(kind, Codec)) and (form.camel_case or form.keep_offsets is False):
        raise TypeError("camel_case and keep_offsets=False are for dataclasses: a model or a Codec has its own rules")
    return codec_of(_codec_of_model(kind) if is_model(kind) else kind, form)


def _codec_of_model(model: Any) -> Codec[Any]:
    """It writes aliases, and also reads the names of the fields, which the line in the README of 0.9.0 has stored.

    The strict mode of pydantic would refuse each time and UUID behind a validator with mode="before". So an event type
    compares the stored JSON with that of the model, and refuses a value whose JSON type has changed."""
    pydantic = sys.modules["pydantic"]
    if tuple(map(int, pydantic.VERSION.split(".")[:2])) < (2, 11):
        raise TypeError(f"{model.__name__} needs pydantic 2.11 or later: install sierradb[pydantic], or pass a Codec")

    def decode(value: Any) -> Any:
        try:
            return model.model_validate(value, strict=False, by_alias=True, by_name=True)
        except pydantic.ValidationError as error:  # its text has the data, and so may the deeper parts of its place
            place = error.errors()[0]["loc"][:1]
            names = [name for name, field in model.model_fields.items() if place in ((name,), (field.alias,))]
            raise Misfit(f"{names[0] if names else 'a field'} is missing or invalid") from error

    return Codec(partial(dump, by_alias=True), decode)


def dump(data: Any, by_alias: bool, **options: bool) -> Any:
    return data.model_dump(mode="json", by_alias=by_alias, warnings=False, **options)  # a warning would quote the data


def is_computed(data: Any, kept: Fields, path: Path) -> bool:
    try:  # for a round trip, pydantic leaves out each computed_field
        whole, rest = ([dump(data, alias, round_trip=trip) for alias in (True, False)] for trip in (False, True))
    except Exception:  # the data is no model, or only the program's own codec can encode it
        return False
    # Another part of the model may compute a field of the same name, so the field's own part must write it. The
    # program's own codec may move all fields. If a read has renamed that part, only the name is left to go by.
    written = {path[-1] in o for form in (fields_of(whole), kept) for o in form.get(path[:-1], []) if type(o) is dict}
    return written != {False} and str(whole).count(f"{path[-1]!r}: ") > str(rest).count(f"{path[-1]!r}: ")

"""How the state of an aggregate becomes the payload of a snapshot, and back."""

import json
from dataclasses import is_dataclass
from typing import Any

from ._codec import Codec, Misfit
from ._difference import difference
from ._events import compact, json_text
from ._state import content_of


def payload_of(state: Any, what: str, codec: Codec[Any] | None) -> tuple[bytes, str]:
    """The JSON of a state, and the part, if any, that comes back changed. It raises TypeError for an unequal copy."""
    cause: Exception | None = None  # its text may quote the state
    try:
        payload = compact(codec.encode(state) if codec else state) or b"null"
        copy = codec.decode(json.loads(payload)) if codec else json.loads(payload)
        if _is_equal(state, copy) if codec else _is_copy(state, copy):
            field = difference(state, copy, "zone") if codec else None
            return payload, "" if field is None else f"state{field}"
    except Exception as error:
        cause = error
    if codec:
        detail = f": {cause}" if isinstance(cause, Misfit) else ""
        raise TypeError(f"{what} does not come back from its snapshot_codec as it is{detail}") from cause
    raise TypeError(
        f"{what} does not come back from JSON as it is: with snapshots, a state consists of dict with str keys, list, "
        "str, int, float, bool and None, and has no subclass of them, or it has a snapshot_codec"
    )


def state_of(value: Any, codec: Codec[Any]) -> Any:
    """It raises an error if the JSON of a snapshot has other fields than the state. Unlike an event, a snapshot must
    not get the default of a new field, since earlier events may have changed that field."""
    state = codec.decode(value)
    if not _has_same_keys(value, json.loads(json_text(codec.encode(state)))):
        raise Misfit("the snapshot has other fields than the state")
    return state


def lacking_fields(state: Any, model: Any, keys: tuple[Any, ...]) -> set[tuple[Any, ...]]:
    """The fields that a dict has, and that a state lacks although it has the dict around them. Each is the keys that
    lead to it, after `keys`."""
    lacking: set[tuple[Any, ...]] = set()
    if isinstance(state, dict) and isinstance(model, dict):
        for key, part in model.items():
            if key not in state:
                lacking.add((*keys, key))
            elif isinstance(part, dict):
                lacking |= lacking_fields(state[key], part, (*keys, key))
    return lacking


def check_unshared(state: Any) -> None:
    seen = set()
    parts = [state]
    while parts:
        part = parts.pop()
        is_record = is_dataclass(part) and not isinstance(part, type)
        if isinstance(part, dict | list | set) or (is_record and not part.__dataclass_params__.frozen):
            if id(part) in seen:
                raise TypeError(
                    "the state holds one object twice, and JSON would make two of it: keep an id or a copy in the "
                    "second place, and change the revision"
                )
            seen.add(id(part))
        if is_record:
            parts.extend(getattr(part, name, None) for name in part.__dataclass_fields__)
        elif isinstance(part, dict | list | tuple):
            parts.extend(part.values() if isinstance(part, dict) else part)


def _is_equal(state: Any, copy: Any) -> bool:
    """Many classes have no comparison of their own."""
    return bool(state == copy) or (type(state) is type(copy) and content_of(state) == content_of(copy))


def _has_same_keys(one: Any, other: Any) -> bool:
    if isinstance(one, dict) and isinstance(other, dict):
        return one.keys() == other.keys() and all(_has_same_keys(one[key], other[key]) for key in one)
    if isinstance(one, list) and isinstance(other, list):
        return all(map(_has_same_keys, one, other))
    return True


def _is_copy(state: Any, copy: Any) -> bool:
    if type(state) is not type(copy):
        return False
    if isinstance(state, dict):
        return _is_copy(list(state), list(copy)) and _is_copy(list(state.values()), list(copy.values()))
    if isinstance(state, list):
        return len(state) == len(copy) and all(map(_is_copy, state, copy))
    return bool(state == copy)

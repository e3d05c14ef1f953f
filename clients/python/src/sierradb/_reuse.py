"""Notices that the id of a request is used for another request. These are generators like those of `_core`."""

import hashlib
import re

from ._core import Asking, Commands
from ._events import SierraError
from ._lineage import request_hash_in
from ._strict import Strictness

RECENT = 1000  # requests that a client remembers at most
# What Python, Django and Flask print for an object in place of its content.
_PRINTED = re.compile(r"<(bound method |coroutine object |(WSGI|ASGI)?Request[: ])| object at 0x[0-9a-fA-F]+>")


def check_text(strictness: Strictness, content: str | bytes) -> None:
    if isinstance(content, str) and _PRINTED.search(content):
        cause = "with_content has got the printed form of an object, which can't tell two requests apart"
        strictness.suspect(f"{cause}; pass the bytes of the body, or their HMAC")


def hash_of(id: str, target: str, content: bytes | None) -> str:
    """It is empty without content. clients/cases/README.md specifies the bytes."""
    return "" if content is None else hashlib.sha256(f"{id} {target}\0".encode() + content).hexdigest()[:32]


def check_content(commands: Commands, id: str, request_hash: str) -> Asking[str | None]:
    """Returns the name of the first event if its stored hash proves that the request has come before."""
    if not request_hash:
        return None
    try:
        stored = yield from commands.ask(["EGET", id])
    except SierraError as e:
        if e.code != "NOPERM":  # a user who may read only some streams gets that in place of null
            raise
        return None
    stored_hash = request_hash_in(stored[b"metadata"]) if stored else ""
    if stored_hash not in ("", request_hash):
        raise SierraError(
            "IDCONFLICT the id of this request was used with other content, or for another stream or key: give each "
            "request an id of its own, and each of its transactions a step"
        )
    return stored[b"event_name"].decode(errors="replace") if stored_hash else None


def check_target(strictness: Strictness, id: str, target: str, strict: bool | None) -> None:
    first = strictness.requests.get(id, target)
    if first != target:
        cause = "one request id is used for two streams or keys, so a transaction could be lost or stored twice"
        strictness.suspect(f'{cause}; give "{first}" and "{target}" a step each', strict)


def note_target(strictness: Strictness, id: str, target: str) -> None:
    if len(strictness.requests) >= RECENT:
        strictness.requests.clear()
    strictness.requests.setdefault(id, target)

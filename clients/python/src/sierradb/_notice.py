"""Appends the events without data that go with an erasure."""

from ._core import Asking, Commands
from ._events import Key, New, SierraError, WrongVersion, keyed, named, words

_TRIES = 10


def append_notice(commands: Commands, stream: str, name: str, key: Key) -> Asking[int]:
    """Appends at any version, and returns it. If append.strict_versioning demands an exact one, WRONGVER supplies that,
    because the user may lack the right to read."""
    notice = New(stream, name)
    for _ in range(_TRIES - 1):
        try:
            return (yield from _append(commands, notice, key))
        except WrongVersion as wrong:
            notice = New(stream, name, expected=wrong.current)
        except SierraError as error:
            if error.code != "INVALIDARG" or notice.expected != "any":
                raise
            notice = New(stream, name, expected="empty")
    return (yield from _append(commands, notice, key))


def _append(commands: Commands, notice: New, key: Key) -> Asking[int]:
    notice = named(notice)
    reply = yield from commands.ask(["EAPPEND", *words(notice), *keyed(key)], [notice])
    return int(reply[b"stream_version"])

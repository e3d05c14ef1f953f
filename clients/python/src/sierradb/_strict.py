"""Calls that are valid, but probably mistakes. A strict client refuses them, and another one logs a warning."""

import logging
from collections.abc import Iterable
from typing import Any
from weakref import WeakSet

from ._events import SierraError

VERDICT = "INVALIDARG STRICT: "  # then a cause without user data, a semicolon, and the remedy
log = logging.getLogger("sierradb")


class Strictness:
    """What one client does about mistakes. In its functions, `strict` is the option of a call, or None."""

    def __init__(self, strict: bool) -> None:
        self._strict = bool(_checked(strict))
        self._warned: dict[str, object] = {}  # by cause
        self.older: WeakSet[Any] = WeakSet()  # the connections to nodes that don't know UNLESS STRICT

    def refuses(self, strict: bool | None) -> bool:
        return self._strict if _checked(strict) is None else bool(strict)

    def suspect(self, text: str, strict: bool | None = None) -> None:
        """Reports a mistake. The text has the form of a server's verdict."""
        if self.refuses(strict):
            raise SierraError(VERDICT + text)
        if strict is None:
            self.warn_once(text)

    def warn_once(self, text: str) -> None:
        """Logs rather than warns, because test suites turn Python's warnings into errors."""
        mine = object()
        if self._warned.setdefault(text.partition(";")[0], mine) is mine:  # atomic among threads
            log.warning("a strict client would refuse this call: %s", text)

    def check_prefixes(self, prefixes: Iterable[object]) -> None:
        for prefix in prefixes:
            if isinstance(prefix, str) and prefix.endswith("*"):
                self.suspect(f"a * is no wildcard in a prefix; leave it out of {prefix!r}")

    def check_stream_ids(self, ids: Iterable[object]) -> None:
        for id in ids:
            if isinstance(id, str) and id.endswith("*"):
                self.suspect(f"a * is no wildcard in a stream id; in place of {id!r}, follow a prefix")

    def check_range(self, start: object, stop: int | None, backwards: bool) -> None:
        first = 0 if start is None and not backwards else start
        if isinstance(first, int) and isinstance(stop, int) and (stop > first if backwards else stop < first):
            self.suspect(f"the range is empty, because it stops before it starts; check start={start} and stop={stop}")

    def check_list(self, what: str, values: object) -> None:
        """A string in place of a list is one value, whatever it contains."""
        if isinstance(values, str) and "," in values:
            self.suspect(f"a comma does not separate {what}; {values!r} is only one of them: give a list")


class ConditionCheck:
    """Has the server check the condition of one append, with UNLESS STRICT."""

    def __init__(self, strictness: Strictness, strict: bool | None) -> None:
        self._older = strictness.older
        self._refuses = strictness.refuses(strict)
        self._skipped = False  # a try was sent without STRICT
        self.verdict = ""

    def words(self, plain: list[Any], connection: Any) -> list[Any]:
        """The command to send first on a connection."""
        if connection in self._older:
            self._skipped = True
            return plain
        at = plain.index("UNLESS") + 1
        return [*plain[:at], "STRICT", *plain[at:]]

    def repeats(self, error: Exception, connection: Any) -> bool:
        """Whether the append is sent again without STRICT after the server has refused it."""
        text = str(error)
        if text.startswith(VERDICT):
            self.verdict = text.removeprefix(VERDICT)
            if self._refuses:
                return False
        elif text.startswith("INVALIDARG ") and 'got "STRICT"' in text:
            self._older.add(connection)
        else:
            return False
        self._skipped = True
        return True

    @property
    def refused_late(self) -> bool:
        """Whether a node has refused an append that an older node may have stored before."""
        return self._refuses and self._skipped and bool(self.verdict)


def _checked(strict: object) -> object:
    if strict not in (None, True, False):  # "false" from the environment would count as true
        raise TypeError(f"strict is {strict!r}, expected True or False")
    return strict

"""Calls that are valid, but probably mistakes. The client refuses them, unless the call says strict=False."""

import logging
import re
from collections.abc import Iterable, Sequence
from typing import Any

from ._events import SierraError, hash_tag, lacks_zone

VERDICT = "INVALIDARG STRICT: "  # then a cause without user data, a semicolon, and the remedy
_DAY = 86400  # seconds
# What the four languages print for a missing value: as a key in braces, or as the last part of a stream id or a tag.
_MISSING = re.compile(r"\{(undefined|null|None|<nil>)\}|[-:=](undefined|null|None|<nil>)\Z")
log = logging.getLogger("sierradb")


class Strictness:
    """What one client does about mistakes. In its functions, `strict` is the option of a call, or None."""

    def __init__(self) -> None:
        self._warned: dict[str, object] = {}  # by cause
        self.requests: dict[str, str] = {}  # the stream or key of recent requests, by the id of their first event
        self.revisions: dict[tuple[str, str], int] = {}  # the aggregates of recent loads, by stream and revision
        self.removed_fields: set[tuple[Any, ...]] = set()  # revisions, with the keys of a field that evolve removes

    def suspect(self, text: str, strict: bool | None = None) -> None:
        """Refuses a mistake. The text has the form of a server's verdict, and may be stored as a job's reason."""
        if is_strict(strict):
            raise SierraError(VERDICT + text)

    def hint(self, text: str, strict: bool | None = None) -> None:
        """Logs what a correct program may meet, too."""
        if is_strict(strict):
            self.warn_once(text, "probably a mistake")

    def warn_once(self, text: str, headline: str) -> None:
        """Logs rather than warns, because test suites turn Python's warnings into errors."""
        mine = object()
        if self._warned.setdefault(text.partition(";")[0], mine) is mine:  # atomic among threads
            log.warning("%s: %s", headline, text)

    def check_prefixes(self, prefixes: Iterable[object], strict: bool | None = None) -> None:
        for prefix in prefixes:
            if isinstance(prefix, str) and prefix.endswith("*"):
                self.suspect(f"a * is no wildcard in a prefix; leave it out of {prefix!r}", strict)

    def check_prefix_list(self, prefixes: Sequence[object], strict: bool | None) -> None:
        """Takes the prefixes of a filter. A comma in a key in braces is not meant to separate them."""
        prefix = prefixes[0] if len(prefixes) == 1 else None
        if isinstance(prefix, str) and "," in prefix.replace("{" + hash_tag(prefix) + "}", "", 1):
            remedy = f"{prefix!r} is one prefix: give each by itself, as in Query(prefixes=[...])"
            self.suspect(f"a comma does not separate prefixes; {remedy}", strict)

    def check_tags(self, tags: Iterable[str], strict: bool | None) -> None:
        for tag in tags:
            self.check_missing(tag, strict)
            if tag != tag.strip():
                cause = "a tag begins or ends with white space, which makes it another tag"
                self.suspect(f"{cause}; remove that, as strip does", strict)

    def check_missing(self, text: object, strict: bool | None) -> None:
        """Refuses nothing, because the word may come from a user."""
        if isinstance(text, str) and _MISSING.search(text):
            cause = "a stream id, a key or a tag seems to be built from a missing value"
            self.hint(f"{cause}; check {text!r}, or pass strict=False", strict)

    def check_time(self, time: object, strict: bool | None) -> None:
        """Takes the time of an event. Tests count their times from 0, so the first day of 1970 is no mistake."""
        check_zone(time, strict)
        if isinstance(time, int | float) and _DAY <= time < 365 * _DAY:
            remedy = f"in place of {time}, give a datetime or its ISO text, such as '2026-01-01'"
            self.suspect(f"the time of an event is in 1970, because a number counts seconds; {remedy}", strict)

    def check_scope(self, key: str, prefixes: Sequence[str], strict: bool | None) -> None:
        """A search finds nothing under a prefix that does not go with its key."""
        home = _home_of(key)
        if home is not None and home in prefixes:
            self.suspect(f"a prefix lacks the braces of the key; write {{{home}}} for {home}", strict)
        self.check_hash_tags(key, prefixes, strict)

    def check_hash_tags(self, key: str, prefixes: Iterable[object], strict: bool | None) -> None:
        self.check_missing(key, strict)
        home = _home_of(key)
        for prefix in prefixes:
            if home is not None and isinstance(prefix, str) and hash_tag(prefix) not in (prefix, home):
                cause = "a prefix has another key in braces than the call, and only one partition is read"
                self.suspect(f"{cause}; correct the key {key!r} or the prefix {prefix!r}", strict)

    def check_stream_ids(self, ids: Iterable[object], strict: bool | None) -> None:
        """Takes the ids of streams to read."""
        for id in ids:
            if isinstance(id, str) and id.endswith("*"):
                self.suspect(f"a * is no wildcard in a stream id; in place of {id!r}, follow a prefix", strict)
            self.check_stream_id(id, strict)

    def check_stream_id(self, id: object, strict: bool | None) -> None:
        self.check_missing(id, strict)
        if isinstance(id, str) and id.endswith(("\n", "\r")):
            self.suspect(f"a stream id ends with a line break; remove it from {id!r}", strict)

    def check_range(self, start: object, stop: int | None, backwards: bool, strict: bool | None) -> None:
        first = 0 if start is None and not backwards else start
        if isinstance(first, int) and isinstance(stop, int) and (stop > first if backwards else stop < first):
            mistake = f"the range is empty, because it stops before it starts; check start={start} and stop={stop}"
            self.suspect(mistake, strict)

    def check_list(self, what: str, values: object, strict: bool | None) -> None:
        """A string in place of a list is one value, whatever it contains."""
        if isinstance(values, str) and "," in values:
            mistake = f"a comma does not separate {what}; the text is only one of them: give each by itself in a list"
            self.suspect(mistake, strict)

    def check_names(self, names: Sequence[str], strict: bool | None) -> None:
        """Takes the event names to select."""
        if "*" in names:
            self.suspect("a * is no wildcard for event names; to select all names, give none", strict)
        if len(names) == 1:
            self.check_list("event names", names[0], strict)


def _home_of(key: str) -> str | None:
    """The text in the braces of a key. Any other key may hold streams with any id."""
    return hash_tag(key[1:].removesuffix("}")) if key.startswith("{") else None


def check_zone(time: object, strict: bool | None) -> None:
    if time is not None and lacks_zone(time) and is_strict(strict):
        raise SierraError(
            f"{VERDICT}a time without a zone would be taken as local, so one in UTC would be hours off; give it one, "
            "as in datetime.now(UTC) or '2026-03-01T14:30:00Z'. If it is local, pass strict=False"
        )


def is_strict(strict: bool | None) -> bool:
    """Takes the option of a call."""
    return check_flag("strict", strict) is None or bool(strict)


def refuse_unsafe(name: str, flag: object, safe: bool, remedy: str) -> None:
    """Takes an option of which only the safe value exists."""
    if check_flag(name, flag) not in (None, safe):
        raise TypeError(f"{name}={flag} is not supported: {remedy}")


def check_flag(name: str, flag: object) -> object:
    if flag not in (None, True, False):  # "false" from the environment would count as true
        raise TypeError(f"{name} is {flag!r}, expected True or False")
    return flag

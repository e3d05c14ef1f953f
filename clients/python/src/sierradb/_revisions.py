"""Notices two aggregates that would load each other's snapshots, and two handlers that would share a checkpoint."""

from collections.abc import Hashable
from functools import partial
from typing import Any

from ._cases import Cases
from ._strict import Strictness

RECENT = 1000  # pairs of a stream and a revision that a client remembers at most
_DEPTH = 4  # of the functions that a function refers to


def fingerprint(initial: bytes, evolve: object) -> int:
    """It is the same for aggregates that a program builds anew from the same code."""
    return hash((initial, _code_of(evolve, _DEPTH, has_texts=True)))


def code_of(handler: object) -> Hashable:
    """The same for the handler of a read model. Its texts may name the database, such as that of a tenant."""
    return _code_of(handler, _DEPTH, has_texts=False)


def _code_of(part: Any, depth: int, has_texts: bool) -> Hashable:
    """Of the values in a closure, only texts and functions count. Others are mostly counters and connections."""
    if isinstance(part, str):
        return part if has_texts else None
    if not (callable(part) or isinstance(part, Cases)) or depth == 0:
        return None
    own: Hashable = getattr(part, "__qualname__", type(part).__qualname__)
    inner: list[Any] = []
    if isinstance(part, Cases):
        own = tuple(part._handled)
        inner = [part._handlers[name][1] for name in part._handled]
    elif isinstance(part, partial):
        inner = [part.func, *part.args, *part.keywords.values()]
    elif code := getattr(part, "__code__", None):
        own = code.co_code, code.co_consts, code.co_names
        inner = [_content_of(cell) for cell in getattr(part, "__closure__", None) or ()]
    return own, *(_code_of(each, depth - 1, has_texts) for each in inner)


def _content_of(cell: Any) -> object:
    try:
        return cell.cell_contents
    except ValueError:  # the variable has no value yet
        return None


def note_revision(strictness: Strictness, stream: str, revision: str, aggregate: int, strict: bool | None) -> None:
    """Takes the fingerprint of the aggregate."""
    if len(strictness.revisions) >= RECENT:
        strictness.revisions.clear()
    if strictness.revisions.setdefault((stream, revision), aggregate) != aggregate:
        strictness.suspect(
            "two aggregates use one revision on one stream, so each would load the snapshots of the other; give each "
            f'a new revision with its own name, such as "balance-2": "{stream}" is loaded with "{revision}"',
            strict,
        )

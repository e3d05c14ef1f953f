"""Queries, and how they and other filters are written in commands."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from ._events import Event, New, SierraError, texts
from ._strict import Strictness


@dataclass(frozen=True)
class QueryItem:
    """Matches the events that have one of the `names` and all of the `tags`. One of the two may be empty."""

    names: Sequence[str] = ()
    tags: Sequence[str] = ()

    def __post_init__(self) -> None:
        object.__setattr__(self, "names", texts("names", self.names))
        object.__setattr__(self, "tags", texts("tags", self.tags))


@dataclass(frozen=True)
class Query:
    """Matches the events that match one of the `items`, and whose stream ids begin with one of the `prefixes`. A list
    that is empty excludes nothing, so `Query()` matches every event."""

    items: Sequence[QueryItem] = ()
    prefixes: Sequence[str] = ()

    def __post_init__(self) -> None:
        items = (self.items,) if isinstance(self.items, QueryItem) else tuple(self.items)
        for i, item in enumerate(items):
            if not isinstance(item, QueryItem):
                raise TypeError(f"items[{i}] is a {type(item).__name__}, expected QueryItem(names=[...], tags=[...])")
        object.__setattr__(self, "items", items)
        object.__setattr__(self, "prefixes", texts("prefixes", self.prefixes))


def filter_of(query: Query) -> list[str]:
    """The words of a query in EPREAD and ETAPPEND."""
    if not isinstance(query, Query):
        raise TypeError(f"query is a {type(query).__name__}, expected Query([QueryItem(names=[...], tags=[...])])")
    for prefix in query.prefixes:
        if prefix.endswith("*"):  # a node accepts it in a read, which then finds nothing
            raise SierraError(f'INVALIDARG a * is no wildcard in the prefix "{prefix}": leave it out')
    words = [word for prefix in query.prefixes for word in ("PREFIX", prefix)]
    for i, item in enumerate(query.items):
        if not (item.names or item.tags):
            raise SierraError(f"SYNTAX query item {i} has neither names nor tags")
        if i > 0:
            words.append("OR")
        if item.names:
            words += ["EVENTS", _name_list(item.names)]
        words += [word for tag in item.tags for word in ("TAG", tag)]
    return words


def has_prefix_of(query: Query, stream: object) -> bool:
    """Whether the prefixes of a query include a stream."""
    return not query.prefixes or _text(stream).startswith(tuple(query.prefixes))


def matches(query: Query, e: New | Event) -> bool:
    """Whether a query would find an event in its partition."""
    tags = set(texts("tags", e.tags))
    fits = any((not item.names or _text(e.name) in item.names) and tags.issuperset(item.tags) for item in query.items)
    return has_prefix_of(query, e.stream) and (fits or not query.items)


def _text(word: object) -> str:
    return word.decode(errors="replace") if isinstance(word, bytes) else str(word)


def checked_filter(strictness: Strictness, query: Query, strict: bool | None) -> list[str]:
    """`filter_of`, which also refuses probable mistakes."""
    words = filter_of(query)
    strictness.check_prefix_list(query.prefixes, strict)
    for item in query.items:
        strictness.check_names(item.names, strict)
        strictness.check_tags(item.tags, strict)
        for tag in item.tags:
            if tag.endswith("*"):
                remedy = f"in place of {tag!r}, give the events a tag that they share"
                strictness.suspect(f"a * is no wildcard in a tag; {remedy}", strict)
    return words


def check_prefix(prefix: object) -> None:
    if isinstance(prefix, list | tuple | set | frozenset):
        raise TypeError(
            f"prefix is a {type(prefix).__name__}, expected one str: "
            "make a call for each prefix, or read the events of all with query=Query(prefixes=[...])"
        )


def narrowing(
    strictness: Strictness,
    partition: int | str | None,
    prefix: str,
    events: Iterable[str] | None,
    query: Query | None,
    strict: bool | None,
) -> list[str]:
    """The options of EPREAD for a filter. `partition` is the one to read, if there is just one."""
    key = partition if isinstance(partition, str) else ""  # a number may come from a loop over all partitions
    check_prefix(prefix)
    strictness.check_prefixes([prefix], strict)
    if query is not None:
        if prefix or events is not None:
            raise ValueError("query goes with neither prefix nor events: put them into the query")
        words = checked_filter(strictness, query, strict)
        strictness.check_hash_tags(key, query.prefixes, strict)
        return words
    strictness.check_prefix_list([prefix], strict)
    strictness.check_hash_tags(key, [prefix], strict)
    words = ["PREFIX", prefix] if prefix else []
    if events is None:
        return words
    names = texts("events", events if isinstance(events, str) else list(events))
    strictness.check_names(names, strict)
    return [*words, "EVENTS", _name_list(names)]


def _name_list(names: Sequence[str]) -> str:
    if not names or any(name[:1] in ("", ",") for name in names):
        raise ValueError(f"events must be names that are not empty and begin with no comma, or None: got {names!r}")
    return ",".join(name.replace(",", ",,") for name in names)

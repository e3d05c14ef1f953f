"""Explains why a checkpoint does not fit the filter of its read model.

A position has only a digest of its filter, so the client asks a node which smaller filter would fit.
"""

from itertools import chain, combinations, islice

import redis

from ._backlog import page_of
from ._events import SierraError
from ._forget import FORGOTTEN
from ._model import Model
from ._pages import PACKED_WITH_POSITIONS, Page
from ._positions import unfiltered
from ._query import Query, QueryItem, filter_of

_TRIES = 200  # enough for one of 200 names, two of 19, or three of 10


async def explain_change(model: Model, checkpoint: str, error: SierraError) -> SierraError:
    """Returns an error with the remedies if `error` is about another filter, and else `error`."""
    if "REFILTER" not in str(error):
        return error
    explained = SierraError(f"INVALIDARG the filter of the read model {model.name} {await _change(model, checkpoint)}")
    explained.__cause__ = error
    return explained


async def _change(model: Model, checkpoint: str) -> str:
    added = await _added_names(model, checkpoint)
    if not added:
        return "has changed since its checkpoint was stored: rebuild it under a new name"
    change, converted = f"has gained {', '.join(added)}, and its checkpoint", unfiltered(checkpoint)
    if await _may_have_passed(model, added, converted):
        return f"{change} may have passed such events: rebuild it under a new name"
    # The statement changes nothing once an old instance has moved the checkpoint, perhaps past such an event.
    return (
        f"{change} has passed no such event. To keep its tables, stop its old instances, and run: UPDATE "
        f"sierradb_checkpoints SET position = '{converted}' WHERE name = '{model.name}' AND position = '{checkpoint}'"
    )


async def _may_have_passed(model: Model, names: tuple[str, ...], position: str) -> bool:
    """It is False only if one page has all events with some names, and each of them follows a position."""
    only = filter_of(Query([QueryItem(names)], model.projection.query.prefixes))

    async def read(start: str) -> Page:
        words = ["EPREAD", "*", "FROM", start, *only, "COUNT", 1000, "BLOCK", 1]
        return page_of(await model.probe(words, PACKED_WITH_POSITIONS))

    try:
        stored = await read("0")
        return stored.more or not {e.id for e in stored.events} <= {e.id for e in (await read(position)).events}
    except (SierraError, redis.RedisError):
        return True


async def _added_names(model: Model, checkpoint: str) -> tuple[str, ...]:
    query = model.projection.query
    names = sorted({name for item in query.items for name in item.names} - {FORGOTTEN})
    subsets = chain.from_iterable(combinations(names, size) for size in range(1, len(names) + 1))
    for added in islice(subsets, _TRIES):
        smaller = _without(query, added)
        try:
            await model.probe(
                ["EPREAD", "*", "FROM", checkpoint, *model.projection.filter_for(smaller), "COUNT", 0], ()
            )
        except (SierraError, redis.RedisError) as e:
            if "REFILTER" not in str(e):
                break
        else:
            return added
    return ()


def _without(query: Query, names: tuple[str, ...]) -> Query:
    items = []
    for item in query.items:
        left = [name for name in item.names if name not in names]
        if left or not item.names:
            items.append(QueryItem(left, item.tags))
    return Query(items or [QueryItem([FORGOTTEN])], query.prefixes)  # without items, it would select all events

"""Explains why a checkpoint does not fit the filter of its read model.

A position has only a digest of its filter, so the client asks a node which smaller filter would fit.
"""

from itertools import chain, combinations, islice

import redis

from ._events import SierraError
from ._forget import FORGOTTEN
from ._model import Model
from ._query import Query, QueryItem

_TRIES = 200  # enough for one of 200 names, two of 19, or three of 10


async def explain_change(model: Model, checkpoint: str, error: SierraError) -> SierraError:
    """Returns an error with the remedies if `error` is about another filter, and else `error`."""
    if "REFILTER" not in str(error):
        return error
    added = await _added_names(model, checkpoint)
    change = f"has gained {', '.join(added)}" if added else "has changed"
    explained = SierraError(
        f"INVALIDARG the filter of the read model {model.name} {change} since its checkpoint was stored: rebuild the "
        "model under a new name. Or, if the change selects no event that is already stored, as with a new type, stop "
        "all instances, and store refilter(position) in the model's row"
    )
    explained.__cause__ = error
    return explained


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

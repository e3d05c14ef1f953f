"""Moves the checkpoint of a read model past one transaction.

Both clients share these coroutines, as they share those of `_connections`.
"""

import uuid
from collections.abc import AsyncGenerator
from contextlib import aclosing, closing

from ._backlog import ALLOW_DELETED, described, page_of
from ._checkpoints import RunCheckpoint
from ._core import PAGE
from ._events import Event, SierraError, event
from ._forget import FORGOTTEN
from ._forks import ForkGuard
from ._model import Model
from ._pages import refuse_trimmed, reporting_trims
from ._sessions import result_of
from ._strict import log

_WHICH = "give skip the id that STUCK names"


async def skip(model: Model, id: str | uuid.UUID) -> None:
    found = await model.probe(["EGET", str(id)])
    if found is None:
        raise SierraError(f"NOTFOUND there is no event {id}: {_WHICH}")
    target = event(found)
    with closing(ForkGuard(model.name)) as forks:
        checkpoint = RunCheckpoint(model.checkpoint, forks)
        is_moved = False
        while not is_moved:  # an instance may move the checkpoint past events that the model does not select
            stored = await checkpoint.load()
            behind = await _checkpoint_behind(model, stored, target)
            is_moved = await checkpoint.swap(stored, behind, lambda _: result_of(None))
    log.warning("the read model %s has skipped the transaction of %s", model.name, described(target))


async def _checkpoint_behind(model: Model, stored: str, target: Event) -> str:
    """The checkpoint after the transaction of an event, if that is the next one to apply."""
    at = await model.filter_check.check(stored, model.probe)
    passed: dict[str, Event] = {}  # one of each name
    end, why = "", "it has passed that event, or does not read it"
    async with aclosing(_events_after(model, at.position)) as events:
        async for e in events:
            if e.transaction == target.transaction:
                end = e.position
            elif end:
                break
            elif model.projection.selects(e):
                why = f"its next event is {described(e)}"
                break
            if end and e.name == FORGOTTEN:
                raise SierraError(
                    f"INVALIDARG the read model {model.name} must not skip the notice Forgotten, or its tables would "
                    "keep erased data: correct its handler"
                )
            passed[e.name] = e
    if not end:
        raise SierraError(
            f"INVALIDARG the read model {model.name} does not stand directly before the transaction of "
            f"{described(target)}: {why}; {_WHICH}"
        )
    return model.filter_check.after(at, list(passed.values()), end).stored


async def _events_after(model: Model, position: str) -> AsyncGenerator[Event, None]:
    options = ["COUNT", PAGE, "PACKED", "WITHPOSITIONS", *reporting_trims(model.projection.allows_deleted)]
    has_more = True
    while has_more:
        reply = await model.probe(["EPREAD", "*", "FROM", position or 0, *model.projection.filter, *options])
        refuse_trimmed(reply, ALLOW_DELETED)
        page = page_of(reply)
        for e in page.events:
            yield e
        position, has_more = page.position, page.more

"""The state that the events of a query lead to, kept between decisions."""

import asyncio
import copy
import re
import threading
from collections.abc import Callable, Iterable
from typing import Generic, NamedTuple
from weakref import WeakValueDictionary

from ._callbacks import refuse_deferred, refuse_unfinished
from ._events import Event, SierraError
from ._state import State, maker_of

_CHECKPOINT = re.compile(r"([0-9]{1,15}):([-0-9a-f]{36}):([0-9a-f]{16})")  # the same in the clients of all languages


class Checkpoint(NamedTuple):
    """Names the last event in a state. `scope` is a digest of the key, the query, and whether the state has passed
    over a trimmed event."""

    sequence: int
    id: str
    scope: str


class Cache(Generic[State]):
    """Lets `decide` read only new events. `state` is the state without events, of which the cache makes deep copies,
    or a class to call, such as `dict`. `evolve` returns the state after one more event, and may change the state
    that it gets. For one stream, use an `Aggregate`.

    The cache starts again if its last event is no longer stored, as after a restore, or if it is used with another key
    or query. It does not notice that earlier events were deleted. Once it has passed over a trimmed event, it also
    starts again in each call that does not allow that. Decisions that use one cache take turns.

    Because decisions take turns, a deciding function must not use its own cache in a further call."""

    def __init__(self, state: State | type[State], evolve: Callable[[State, Event], State]) -> None:
        refuse_deferred("evolve", evolve)
        self._initial: Callable[[], State] = maker_of(state)
        self._evolve = evolve
        self._state = self._initial()  # valid only if there is a last event
        self._last: Checkpoint | None = None
        self._changes = 0  # threads and tasks take turns only among themselves, so each looks for changes by the others
        self._thread_turn = threading.RLock()
        self._task_turns: WeakValueDictionary[asyncio.AbstractEventLoop, asyncio.Lock] = WeakValueDictionary()

    def snapshot(self) -> tuple[State, str]:
        """A copy of the state, and its checkpoint. Store both, and give them to `restore` at the next start.

        If you store the state as JSON, it must come back unchanged, which the client does not check for a cache."""
        with self._thread_turn:
            if self._last is None:
                return self._initial(), ""
            return copy.deepcopy(self._state), ":".join(map(str, self._last))

    def restore(self, state: State, checkpoint: str) -> None:
        """Replaces the content of the cache by a snapshot. An empty checkpoint empties the cache.

        Discard the stored snapshots of a cache when you change how its state evolves, because the client does not
        notice that."""
        match = _CHECKPOINT.fullmatch(checkpoint)
        if checkpoint and not match:
            raise SierraError(f"INVALIDARG {checkpoint!r} is not the checkpoint of a cache")
        with self._thread_turn:
            self._changes += 1
            self._state = copy.deepcopy(state)
            self._last = Checkpoint(int(match[1]), match[2], match[3]) if match else None

    def _task_turn(self) -> asyncio.Lock:
        """A lock of asyncio works in only one event loop."""
        return self._task_turns.setdefault(asyncio.get_running_loop(), asyncio.Lock())

    def _content(self) -> tuple[State, Checkpoint | None, int]:
        with self._thread_turn:
            return self._state, self._last, self._changes

    def _fold(
        self, state: State, last: Checkpoint | None, changes: int, events: Iterable[Event], scope: str
    ) -> tuple[State, Checkpoint | None, int] | None:
        """Makes the cache hold a state that ends at `last`, and then some further events. Returns the new content, or
        None if the cache has been changed more than `changes` times, because `state` may then have the events."""
        with self._thread_turn:
            if self._changes != changes:
                return None
            self._changes += 1
            self._last = None  # if evolve fails, it may have changed a part of the state
            for e in events:
                evolved = self._evolve(state, e)
                refuse_unfinished("evolve", evolved)
                if evolved is None and isinstance(state, list | dict | set):
                    raise TypeError("evolve has returned None: return the state, even if it was changed in place")
                state = evolved
                last = Checkpoint(e.sequence, e.id, scope)
            self._state = state
            self._last = last
            return self._content()

"""The spans of appends, loads and decisions."""

from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import NamedTuple, Protocol, runtime_checkable
from urllib.parse import urlsplit


class TracedCall(NamedTuple):
    """Describes a call for its span."""

    operation: str  # "append", "load" or "decide"
    target: str  # the stream, that of the first event, or the key of a decision by a query
    host: str  # of the client's first address, as is the port
    port: int


@runtime_checkable
class CallTracing(Protocol):
    """A further hook that a `Tracing` may have."""

    def wrap_call(self, call: TracedCall) -> AbstractContextManager[object]:
        """The span of a call, with all its tries. It should not become the active one, which `once` stores."""


class Spans:
    def __init__(self, tracing: object, url: str) -> None:
        self._tracing = tracing if isinstance(tracing, CallTracing) else None
        self._url = url

    def around(self, operation: str, target: object) -> AbstractContextManager[None]:
        if self._tracing is None:
            return nullcontext()
        node = urlsplit(self._url)
        return _inside(self._tracing, TracedCall(operation, str(target), node.hostname or "", node.port or 0))


@contextmanager
def _inside(tracing: CallTracing, call: TracedCall) -> Iterator[None]:
    """Unlike `with`, it lets no hook hide a failure."""
    span = tracing.wrap_call(call)
    span.__enter__()
    try:
        yield
    except BaseException as e:
        span.__exit__(type(e), e, e.__traceback__)
        raise
    span.__exit__(None, None, None)


def first_stream(events: object) -> str:
    """The events have not been checked yet."""
    return getattr(events[0], "stream", "") if isinstance(events, Sequence) and events else ""

"""The spans of appends, loads and decisions."""

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import NamedTuple, Protocol, runtime_checkable
from urllib.parse import urlsplit

from ._failures import end_span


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
    def __init__(self, tracing: object, url: str, has_texts: bool) -> None:
        self._tracing = tracing if isinstance(tracing, CallTracing) else None
        self._url = url
        self._has_texts = has_texts

    def around(self, operation: str, target: object) -> AbstractContextManager[None]:
        if self._tracing is None:
            return nullcontext()
        node = urlsplit(self._url)
        call = TracedCall(operation, str(target), node.hostname or "", node.port or 0)
        return _inside(self._tracing, call, self._has_texts)


@contextmanager
def _inside(tracing: CallTracing, call: TracedCall, has_texts: bool) -> Iterator[None]:
    span = tracing.wrap_call(call)
    span.__enter__()
    try:
        yield
    except BaseException as e:
        end_span(span, e, has_texts)
        raise
    end_span(span, None, has_texts)

"""How an error is shown in a log, a span or a stored reason, where `forget` can't reach it.

The text of an error from the program's own code or its SQL often quotes an event. So only its type, its code and its
frames are shown.
"""

import os
import re
import sysconfig
import traceback
from contextlib import AbstractContextManager, suppress
from contextvars import ContextVar
from typing import Any

import redis

from ._events import SierraError, Unknown, cut
from ._strict import log

REASON_MAX = 1024  # bytes of a reason that a server keeps; more might exceed its limit for an argument
_CAUSES_MAX = 10
_CODES = {"sqlstate": "SQLSTATE ", "pgcode": "SQLSTATE ", "sqlite_errorname": "", "errno": "errno "}  # by attribute
_CLIENT = os.path.dirname(__file__) + os.sep
_STANDARD_LIBRARY = sysconfig.get_path("stdlib") + os.sep
_OPTION = "To see the texts of errors, which may quote events, give the client log_error_texts=True"

spans_have_texts: ContextVar[bool] = ContextVar("sierradb error texts", default=False)


def end_span(span: AbstractContextManager[object], error: BaseException | None, has_texts: bool) -> None:
    """Unlike `with`, it lets no hook hide a failure."""
    token = spans_have_texts.set(has_texts)
    try:
        span.__exit__(type(error) if error is not None else None, error, getattr(error, "__traceback__", None))
    finally:
        spans_have_texts.reset(token)


def reason_of(error: BaseException, handler: object = None) -> str:
    """The type of an error, with its text if that has no data, and otherwise with its place. The handler is the place
    of an error that it has returned."""
    kind = type(error).__name__
    if not _has_no_data(error):
        return f"{kind} at {_place_of(error, handler)}"
    with suppress(Exception):  # of its __str__
        kind += f": {error}" if str(error) else ""
    return cut(kind, REASON_MAX)


def summary_of(error: BaseException, handler: object = None) -> str:
    """The reason, followed by the codes of the error and the types of its causes."""
    causes = [f", caused by {type(cause).__name__}{_code_of(cause)}" for cause in _chain_of(error)[1:]]
    return reason_of(error, handler) + ("" if _has_no_data(error) else _code_of(error)) + "".join(causes)


def frames_of(error: BaseException) -> str:
    """The traceback of an error and its causes, without their texts."""
    lines = []
    for each in _chain_of(error):
        lines.append(f"{type(each).__name__} (most recent call last):")
        for frame, line in traceback.walk_tb(each.__traceback__):
            lines.append(f'  File "{frame.f_code.co_filename}", line {line}, in {frame.f_code.co_name}')
    return "\n".join(lines)


def with_texts(error: BaseException) -> BaseException:
    """The error whose traceback has the most telling text."""
    return getattr(error, "codec_error", None) or error


def log_failure(level: int, line: str, error: BaseException, has_texts: bool) -> None:
    """Logs a line, followed by the traceback of an error."""
    if has_texts:
        log.log(level, "%s", line, exc_info=with_texts(error))
    else:
        log.log(level, "%s%s%s\n%s", line, "\n" if "\n" in line else ". ", _OPTION, frames_of(error))


def _has_no_data(error: BaseException) -> bool:
    is_own = isinstance(error, SierraError | Unknown) and type(error).__module__.partition(".")[0] == "sierradb"
    is_outage = isinstance(error, redis.ConnectionError | redis.TimeoutError)
    return is_own or is_outage or getattr(error, "_shows_text", False) is True


def _place_of(error: BaseException, handler: object) -> str:
    """The innermost frame of the program. One that is installed as a package has at least the outermost frame."""
    frames = [(frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(error.__traceback__)]
    outside = [frame for frame in frames if not frame[0].startswith((_CLIENT, _STANDARD_LIBRARY + "contextlib"))]
    own = [frame for frame in outside if not _is_library(frame[0])]
    code: Any = getattr(handler, "__code__", None)
    defined = [(code.co_filename, code.co_firstlineno)] if code else []
    # A handler that returns a library's coroutine without awaiting it has no frame.
    own = own or [place for place in defined if not _is_library(place[0]) and not place[0].startswith(_CLIENT)]
    file, line = (own[-1:] or outside or defined or frames[-1:] or [("unknown", 0)])[0]
    return re.sub(r"\s", "_", f"{os.path.basename(file)}:{line}")


def _is_library(file: str) -> bool:
    return file.startswith(("<", _STANDARD_LIBRARY)) or "site-packages" in file or "dist-packages" in file


def _code_of(error: BaseException) -> str:
    if isinstance(error, SierraError) and _has_no_data(error):
        return f" ({error.code})"
    for attribute, label in _CODES.items():
        code = getattr(error, attribute, None)
        if isinstance(code, str | int) and re.fullmatch(r"[0-9A-Z_]{1,40}", str(code)):
            return f" ({label}{code})"
    return ""


def _chain_of(error: BaseException) -> list[BaseException]:
    """An error and its causes, with the members of a group."""
    chain = [error]
    for each in chain:
        context = None if each.__suppress_context__ else each.__context__
        members = each.exceptions if isinstance(each, BaseExceptionGroup) else ()
        for cause in getattr(each, "codec_error", None), each.__cause__ or context, *members:
            if isinstance(cause, BaseException) and len(chain) <= _CAUSES_MAX and all(cause is not c for c in chain):
                chain.append(cause)
    return chain

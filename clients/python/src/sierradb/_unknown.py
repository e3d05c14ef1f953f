"""The error of a raw command that may have been carried out. It is an `Unknown` with the type of its cause."""

import redis

from ._events import SierraError, Unknown


class UnknownOutcome(Unknown):
    def __init__(self, text: str) -> None:
        super(Unknown, self).__init__(text)
        self.ids = []


class UnknownAfterLoss(UnknownOutcome, redis.ConnectionError):
    pass


class UnknownAfterSilence(UnknownOutcome, redis.TimeoutError):
    pass


class UnknownAfterReply(UnknownOutcome, SierraError):
    pass


def unknown_outcome(error: Exception) -> Unknown:
    """A refusal does not keep its type, since that would say that nothing was done."""
    kind = UnknownOutcome
    if isinstance(error, redis.ConnectionError):
        kind = UnknownAfterLoss
    elif isinstance(error, redis.TimeoutError):
        kind = UnknownAfterSilence
    elif isinstance(error, SierraError) and error.code in ("TIMEOUT", "DBOPFAILED"):
        kind = UnknownAfterReply
    unknown = kind(f"{str(error).rstrip('.')}; the outcome is unknown: the command may have been carried out")
    unknown.__cause__ = error
    return unknown

"""A payment that is charged, declined, or expired and perhaps refunded. saga_main.py runs it."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any, Protocol
from uuid import UUID

from sierradb import START, Aggregate, Job, Later, New, SierraDB


class Bank(Protocol):
    """Every handler may run twice, so the bank must repeat its first final answer for a key, also a refusal."""

    def charge(self, key: str, cents: int) -> dict[str, Any]: ...
    def refund(self, key: str) -> object: ...


def pay(db: SierraDB, request: str, cents: int) -> None:
    db.once(request).commit([New(f"payment-{UUID(request)}", "Requested", {"cents": cents})])


def create_groups(db: SierraDB, after: timedelta, timeout: timedelta = timedelta(seconds=30)) -> None:
    db.create_group("charge", start=START, prefix="payment-", events=["Requested"], timeout=timeout)  # the outbox
    db.create_group("expire", start=START, prefix="payment-", events=["Requested"], timeout=timeout, after=after)
    db.create_group("refund", start=START, prefix="payment-", events=["ChargedLate"], timeout=timeout)


def handlers(db: SierraDB, bank: Bank) -> dict[str, Callable[[Job], None]]:
    last_name = Aggregate("", lambda _, e: e.name)

    def settle(job: Job, then: dict[str, str]) -> None:
        db.once(job).decide_stream(
            job.stream, lambda last: [New(job.stream, then[last])] if last in then else [], aggregate=last_name
        )

    def charge(job: Job) -> None:  # also after Expired: an earlier try may have charged
        reply = bank.charge(job.stream, job.data["cents"])
        if "retryAt" in reply:
            raise Later(reply["retryAt"] / 1000)
        settle(job, {"Requested": "Charged", "Expired": "ChargedLate"} if reply["ok"] else {"Requested": "Declined"})

    def expire(job: Job) -> None:  # nothing to cancel: it looks at the state
        settle(job, {"Requested": "Expired"})

    def refund(job: Job) -> None:
        bank.refund(job.stream)
        settle(job, {"ChargedLate": "Refunded"})

    return {"charge": charge, "expire": expire, "refund": refund}

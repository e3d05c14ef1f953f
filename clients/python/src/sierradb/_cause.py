"""The causes that `once` takes: the job of a handler, and the id of a request."""

import asyncio
import threading
import uuid
from dataclasses import dataclass, field

from ._core import running_job
from ._events import canonical
from ._groups import Job
from ._id_from import id_from
from ._lineage import Lineage, lineage_of
from ._strict import Strictness


@dataclass(eq=False)
class Cause:
    """What the views of one cause share."""

    id: str
    group: str = ""  # of a job, and empty for a request
    key: str = ""  # the partition key of a job
    origin: str = ""  # the idempotency key of a job
    raw_metadata: bytes = b""  # of a job
    steps: dict[str, object] = field(default_factory=dict)  # the call that has taken each
    calls: set[object] = field(default_factory=set)  # those that have not ended
    succeeded: set[str] = field(default_factory=set)  # steps
    failures: list[tuple[str | None, object]] = field(default_factory=list)  # the step and the caller of each

    def __reduce__(self) -> tuple[type[None], tuple[()]]:
        """A pickled or deep copy of a job has no cause, because it would not know the steps that others take."""
        return type(None), ()

    @property
    def lineage(self) -> Lineage:
        """Most handlers never need it, so their jobs' metadata is not parsed."""
        return lineage_of(self.id, self.raw_metadata) if self.raw_metadata else Lineage(self.id, self.id, None)

    def note_failure(self, step: str | None) -> None:
        """`step` is None if the call has not got its step, so that no success of that step makes up for it."""
        self.failures.append((step, _caller()))

    def has_failed_elsewhere(self) -> bool:
        """Whether a call has failed in another task or thread, and its step has never succeeded."""
        return any(caller is not _caller() and step not in self.succeeded for step, caller in self.failures)

    def id_of(self, step: str, n: int) -> str:
        """The id of the event with the index `n` in the transaction of a step."""
        return id_from(self.origin or self.id, f"{self.group} {self.key} {step} {n}")


def _caller() -> object:
    try:
        return asyncio.current_task()
    except RuntimeError:  # this thread has no event loop
        return threading.current_thread()


def as_cause(job: Job, group: str) -> Cause:
    """Lets `once` take a job, whose ids are those of `group`."""
    cause = Cause(job.id, group, job.key, job.idempotency_key, job.raw_metadata)
    job.__dict__["_cause"] = cause
    return cause


def cause_of(strictness: Strictness, given: Job | str | uuid.UUID, strict: bool | None) -> Cause:
    """The cause of a job is the same in each call, and that of a request is a new one."""
    if isinstance(given, Job) and isinstance(cause := vars(given).get("_cause"), Cause):
        return cause
    if not isinstance(given, str | uuid.UUID):
        raise TypeError(
            "once takes the job that work has passed to the handler, and no copy of it, or the UUID of a request: "
            f"got another {type(given).__name__}"
        )
    try:
        id = canonical(given)
    except ValueError:
        raise ValueError(
            f"the request {given!r} is no UUID: for another key, pass id_from(namespace, key), with a fixed UUID as "
            "the namespace"
        ) from None
    running = running_job.get()
    if running is not None and id in (running.id, running.origin):
        mistake = "once has got the id of a job, so the ids of two groups can collide and the lineage is lost"
        strictness.suspect(f"{mistake}; pass the job itself, or strict=False", strict)
    return Cause(id)

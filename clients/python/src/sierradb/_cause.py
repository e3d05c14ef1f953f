"""The causes that `once` takes: the job of a handler, and the id of a request."""

import uuid
from dataclasses import dataclass, field

from ._groups import Job
from ._id_from import id_from
from ._lineage import Lineage, lineage_of
from ._strict import Strictness


@dataclass(eq=False)
class Cause:
    """What the views of one cause share. It has no lock, because a job must remain fit for pickle."""

    lineage: Lineage
    group: str = ""  # of a job, and empty for a request
    key: str = ""  # the partition key of a job
    steps: dict[str, object] = field(default_factory=dict)  # the call that has taken each
    calls: set[object] = field(default_factory=set)  # those that have not ended

    def id_of(self, step: str, n: int) -> str:
        """The id of the event with the index `n` in the transaction of a step."""
        return id_from(self.lineage.id, f"{self.group} {self.key} {step} {n}")


running: set[Cause] = set()  # the causes whose handlers run in this process


def as_cause(job: Job, group: str) -> Cause:
    """Lets `once` take a job, whose ids are those of `group`."""
    cause = Cause(lineage_of(job.id, job.metadata), group, job.key)
    vars(job)["_cause"] = cause
    return cause


def cause_of(strictness: Strictness, given: Job | str | uuid.UUID) -> Cause:
    """The cause of a job is the same in each call, and that of a request is a new one."""
    if isinstance(given, Job) and "_cause" in vars(given):
        cause: Cause = vars(given)["_cause"]
        return cause
    if not isinstance(given, str | uuid.UUID):
        raise TypeError(
            "once takes the job that work has passed to the handler, or the UUID of a request: "
            f"got another {type(given).__name__}"
        )
    try:
        id = str(uuid.UUID(str(given)))
    except ValueError:
        raise ValueError(
            f"the request {given!r} is no UUID: for another key, pass id_from(namespace, key), with a fixed UUID as "
            "the namespace"
        ) from None
    if any(other.lineage.id == id for other in running.copy()):
        strictness.doubt(
            "once has got the id of a job, so the ids of two groups can collide and the lineage is lost; "
            "pass the job itself"
        )
    return Cause(lineage_of(id, None))

"""The consumer groups, which all instances of the service share."""

from datetime import timedelta

from sierradb import START, Job, Later, SierraDB, Typed, Worker, on

from .decisions import courses
from .events import COURSE, CUSTOMER, DEPARTURE, Booking, CustomerErased, CustomerLeft, Departure, Erasure, SeatReserved


def create_groups(db: SierraDB, time_to_pay: timedelta) -> dict[str, Worker]:
    """Returns the worker of each group."""

    def release_seat(job: Job, e: Typed[Booking]) -> None:
        """Gets each reservation after the time to pay. Nothing cancels that: the decision looks at the state."""
        db.once(job).decide_stream(e.stream, lambda course: course.release(e.data.reservation), aggregate=courses)

    def forget_customer(job: Job, e: Typed[Departure]) -> None:
        """It is a job because it must be repeated until it succeeds."""
        position = db.begin_forget(CUSTOMER + e.stream.removeprefix(DEPARTURE))
        db.once(job).commit([CustomerErased.new(e.stream, Erasure(position))])

    def prove_erasure(_: Job, e: Typed[Erasure]) -> None:
        """The proof waits for every node. It has a group of its own, so that it holds up no further erasure."""
        if not db.is_forgotten(e.data.position):
            raise Later(timedelta(seconds=2))

    release = Worker(on(SeatReserved, release_seat))
    forget = Worker(on(CustomerLeft, forget_customer))
    prove = Worker(on(CustomerErased, prove_erasure))
    db.create_group("release", start=START, prefix=COURSE, events=release.names, after=time_to_pay)
    db.create_group("forget", start=START, prefix=DEPARTURE, events=forget.names)
    db.create_group("prove", start=START, prefix=DEPARTURE, events=prove.names)
    return {"release": release, "forget": forget, "prove": prove}

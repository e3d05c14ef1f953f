"""The consumer groups, which all instances of the service share."""

from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

from sierradb import START, Job, SierraDB, Typed, Worker, on

from .decisions import courses
from .events import COURSE, CUSTOMER, DEPARTURE, Booking, CustomerLeft, Departure, SeatReserved


def create_groups(db: SierraDB, time_to_pay: timedelta) -> dict[str, Worker]:
    """Returns the worker of each group."""

    def release_seat(job: Job, e: Typed[Booking]) -> None:
        """Gets each reservation after the time to pay. Nothing cancels that: the decision looks at the state."""
        db.once(job).decide_stream(e.stream, lambda course: course.release(e.data.reservation), aggregate=courses)

    def forget_customer(job: Job, e: Typed[Departure]) -> None:
        """It is a job because it takes seconds or minutes, and must be repeated until it succeeds."""
        # db.close() ends a call in another thread at once. The job then goes back to the group, and uses no try.
        with ThreadPoolExecutor(1) as other:
            other.submit(db.forget, CUSTOMER + e.stream.removeprefix(DEPARTURE)).result()

    release = Worker(on(SeatReserved, release_seat))
    forget = Worker(on(CustomerLeft, forget_customer))
    db.create_group("release", start=START, prefix=COURSE, events=release.names, after=time_to_pay)
    db.create_group("forget", start=START, prefix=DEPARTURE, events=forget.names)
    return {"release": release, "forget": forget}

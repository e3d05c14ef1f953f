"""Measures one decision in applications of two sizes: SIERRADB=path/to/sierradb python tests/measure_decisions.py"""

import statistics
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from conftest import serving
from eventsourcing.dcb.api import DCBEvent
from school import join

from eventsourcing_sierradb import SierraDBDatastore
from eventsourcing_sierradb.dcb import SierraDBDCBRecorder

SIZES, COURSES, PER_COURSE = (1000, 50_000), 100, 10


def filled(address: str, size: int) -> SierraDBDCBRecorder:
    """Each course has the same number of events, spread over the whole log."""
    recorder = SierraDBDCBRecorder(SierraDBDatastore(address, "School"))
    events = [DCBEvent("Joined", b"x" * 100, [f"course:{n % (size // PER_COURSE)}", f"old:{n}"]) for n in range(size)]
    for first in range(0, size, 1000):
        recorder.append(events[first : first + 1000])
    return recorder


def main() -> None:
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        recorders = {size: filled(stack.enter_context(serving(folder / str(size))), size) for size in SIZES}
        times: dict[int, list[float]] = {size: [] for size in SIZES}
        for n in range(3 * COURSES):
            for size, recorder in recorders.items():  # in turns, so that other load affects both alike
                began = time.perf_counter()
                join(recorder, f"course:{n % COURSES}", f"student:{n}")
                times[size].append(time.perf_counter() - began)
    for size in SIZES:
        print(f"{size:,} events: median {1000 * statistics.median(times[size]):.2f} ms for a decision")


if __name__ == "__main__":
    main()

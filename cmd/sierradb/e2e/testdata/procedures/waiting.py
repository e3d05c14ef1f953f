"""Waits for conditions."""

import time

PATIENCE = 240  # seconds; it only ends a trial that hangs, so it must outlast any delay on a busy machine


class Fault(Exception):
    """A step of the manual has failed, or has not had its effect."""


def until(condition, what):
    """Returns the first true result of `condition`."""
    deadline = time.monotonic() + PATIENCE
    pause = 0.02
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise Fault(f"waited in vain until {what}")
        time.sleep(pause)
        pause = min(1.5 * pause, 1)
    return result

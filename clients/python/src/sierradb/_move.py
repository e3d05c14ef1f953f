"""Moves a consumer group to another position."""

from dataclasses import dataclass

from ._core import Asking, Commands
from ._strict import check_flag


@dataclass(frozen=True)
class MovePreview:
    """How many jobs a move would repeat and skip, and how many are parked. With `more`, a bucket has stopped
    counting."""

    repeated: int
    skipped: int
    parked: int
    more: bool


def move_group(
    commands: Commands, group: str, start: str, again: str | None, discard: bool, dry_run: bool
) -> Asking[MovePreview | None]:
    if not (start and isinstance(start, str)):  # a position that is missing must not repeat all jobs
        raise TypeError(f"start is {start!r}, expected a position, START, LATEST or since(time)")
    words = ["EGROUP", "MOVE", group, "FROM", *start.split()]
    if again is not None:
        words += ["AGAIN", again]
    if check_flag("discard", discard):
        words.append("DISCARD")
    if check_flag("dry_run", dry_run):
        reply = yield from commands.ask([*words, "DRYRUN"])
        return MovePreview(reply[b"repeated"], reply[b"skipped"], reply[b"parked"], bool(reply[b"more"]))
    yield from commands.ask(words, once=True, is_raw=True)  # a second try would repeat the jobs since the first
    return None

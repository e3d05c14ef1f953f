"""Snapshots have streams of their own, so they outlive the events that a policy expires. Whichever of the two comes
second causes a warning. The reads for it make no call fail, since the user may lack the rights for them."""

from typing import Any

import redis

from ._core import Asked, Asking, Commands
from ._events import Closed, SierraError, hash_tag

KINDS_MAX = 100


def snapshots_of(stream: str) -> str:
    return f"snapshot-{{{stream}}}" if hash_tag(stream) == stream else f"snapshot-{stream}"


def check_new_snapshot(commands: Commands, stream: str, revision: str) -> Asking[None]:
    """Checks the first snapshot of each kind. That is a revision, and a stream id up to its first hyphen."""
    kind, seen = (stream.partition("-")[0], revision), commands.strictness.snapshot_kinds
    if kind not in seen and len(seen) < KINDS_MAX:
        seen.add(kind)
        yield from check_snapshots_expire(commands, [stream])


def check_snapshots_under(commands: Commands, prefix: str) -> Asking[None]:
    """Checks some of the streams of a new policy that have snapshots."""
    streams = []
    for before, after in ("snapshot-{", "}"), ("snapshot-", ""):
        page = yield from _ask(commands, "ESTREAMS", "PREFIX", f"{before}{prefix}", "COUNT", 100)
        for listed in page[b"streams"] if page else []:
            id = listed[b"stream_id"].decode()
            stream = id.removeprefix(before).removesuffix(after)
            if snapshots_of(stream) == id:
                streams.append(stream)
    if streams:
        yield from check_snapshots_expire(commands, streams)


def check_snapshots_expire(commands: Commands, streams: list[str]) -> Asking[None]:
    """Takes streams that have snapshots."""
    aging = [p for p in (yield from _ask(commands, "EKEEP", "LIST")) or [] if p[b"max_age"]]

    def expires(stream: str) -> bool:
        id = stream.encode()
        return any(id == p[b"stream"] if p[b"stream"] else id.startswith(p[b"prefix"]) for p in aging)

    for stream in streams:
        if expires(stream) and not expires(snapshots_of(stream)):
            commands.strictness.doubt(
                "the events of a stream expire, but its snapshots keep their data for ever; "
                f'give "{snapshots_of(stream)}" a policy with max_age, too, by a prefix that covers only the '
                "snapshots of streams that expire"
            )


def _ask(commands: Commands, *words: Any) -> Asked:
    try:
        return (yield from commands.ask(list(words), timeout=0))
    except (SierraError, Closed, redis.RedisError):
        return None

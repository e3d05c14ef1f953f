"""The state of a cluster, as ECLUSTER STATE reports it. Times are in seconds, and None if they are not known."""

from dataclasses import dataclass
from typing import Any

from ._core import Commands, Give, Steps


@dataclass(frozen=True)
class ClusterNode:
    """A node of a cluster. What the answering node does not know of it is None."""

    index: int
    state: str  # "up", "lost", "stopped" or "unheard"
    role: str  # "joining", "active", "draining" or "drained"
    id: str | None
    address: str | None  # for clients
    version: str | None
    up: float | None  # its uptime at the last contact
    heard: float | None  # the time since that contact
    reason: str | None  # why it is unreachable
    leads: int  # buckets
    copies: int  # replicas that it holds or is receiving
    bytes: int  # of those replicas
    free_bytes: int | None


@dataclass(frozen=True)
class ClusterReplica:
    """A bucket on one node."""

    node: int
    state: str
    entries_behind: int | None  # committed transactions that it has not stored
    behind: float | None  # it has all that was committed longer ago


@dataclass(frozen=True)
class ClusterMove:
    """A replica that is being filled. `source` is None for an additional one."""

    source: int | None
    target: int
    reason: str  # "balance", "drain", "loss", "factor" or "zone"
    bytes: int
    bytes_done: int


@dataclass(frozen=True)
class ClusterBucket:
    """A bucket, with its leader and its replicas."""

    bucket: int
    state: str  # "ok", "full", "read_only", "damaged" or "unavailable"
    leader: int | None
    leader_for: float | None
    term: int
    reason: str | None  # for the last change of leader
    replicas: list[ClusterReplica]
    move: ClusterMove | None


@dataclass(frozen=True)
class Cluster:
    """A cluster as the node with the index `node` sees it. `nodes` lacks removed nodes, so go by their `index`."""

    node: int
    nodes: list[ClusterNode]
    buckets: list[ClusterBucket]
    factor: int  # the target replication factor
    settled: bool  # no replica is moving or about to move
    waiting: list[str]  # why moves are blocked


def state(commands: Commands) -> Steps:
    yield Give(cluster_of((yield from commands.ask(["ECLUSTER", "STATE"]))))


def cluster_of(reply: dict[bytes, Any]) -> Cluster:
    s = _Fields(reply)
    buckets = [_bucket(_Fields(b)) for b in s("buckets")]
    nodes = [_node(_Fields(n)) for n in s("nodes")]
    waiting = [text.decode() for text in s("waiting")]
    return Cluster(s("node"), nodes, buckets, s("factor"), bool(s("settled")), waiting)


class _Fields:
    """Looks up the fields of a map in a reply."""

    def __init__(self, reply: dict[bytes, Any]) -> None:
        self._reply = reply

    def __call__(self, name: str) -> Any:
        value = self._reply[name.encode()]
        if isinstance(value, bytes):
            return value.decode(errors="replace")
        return value / 1000 if name.endswith("_ms") and value is not None else value


def _node(n: _Fields) -> ClusterNode:
    return ClusterNode(
        index=n("node"),
        state=n("state"),
        role=n("role"),
        id=n("node_id"),
        address=n("address"),
        version=n("version"),
        up=n("up_ms"),
        heard=n("heard_ms"),
        reason=n("reason"),
        leads=n("leads"),
        copies=n("copies"),
        bytes=n("bytes"),
        free_bytes=n("free_bytes"),
    )


def _bucket(b: _Fields) -> ClusterBucket:
    replicas = [
        ClusterReplica(r("node"), r("state"), r("entries_behind"), r("behind_ms")) for r in map(_Fields, b("replicas"))
    ]
    m = _Fields(b("move"))
    move = b("move") and ClusterMove(m("from"), m("to"), m("reason"), m("bytes"), m("bytes_done"))
    return ClusterBucket(b("bucket"), b("state"), b("leader"), b("leader_ms"), b("term"), b("reason"), replicas, move)

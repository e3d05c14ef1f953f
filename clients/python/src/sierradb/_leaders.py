"""Has the streams of the buckets that the usual node lacks read at their leaders.

The order needs nothing from the client: a leader refuses with TOONEW to show an event that the usual node may not have
heard of.
"""

import ipaddress
import math
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from . import _addresses, _leader_connections
from ._cluster import Cluster, cluster_of
from ._connections import Connections, ConnectionState, Greet, converse_once
from ._core import OPTIONS, Commands, Send
from ._events import SierraError
from ._leader_connections import LeaderConnections
from ._runtime import Tasks, Threads
from ._selection import partition_key_of
from ._strict import log

# The state of a cluster costs about as much as a call for each bucket, so a client that reads little does not ask.
READS_PER_PARTITION, READS_DUE_MAX = 4, 4096
PAUSE_MIN, PAUSE_MAX = 2.0, 64.0  # seconds between refreshes; the pause doubles while a leader is out of reach


class Way(NamedTuple):
    """How the client has reached its usual node, and the address that this node reports for itself."""

    verified: bool
    dialed: str
    remote: str
    reported: str

    def allows(self, other: str) -> bool:
        """Whether a connection to the reported address of another node is as safe as that to the usual node. Without
        TLS, the program may rely on a tunnel or a proxy in between, which such a connection would bypass."""
        is_direct = self.reported in (self.dialed, self.remote)
        return self.verified or (is_direct and _is_loopback(self.reported) == _is_loopback(other))


@dataclass
class _Routes:
    """They keep the order for one usual node. To end them, the client replaces the whole object, which needs no lock:
    a refresh that is under way only changes the old one."""

    usual: str = ""  # the id of the node
    partitions: int = 0
    table: list[str | None] = field(default_factory=list)  # for each bucket, the id of its leader if it is remote
    leaders: dict[str | None, LeaderConnections] = field(default_factory=dict)

    def lacks(self, id: str | None) -> bool:
        return id is not None and id in self.table and id not in self.leaders


class Leaders:
    def __init__(
        self,
        commands: Commands,
        urls: list[str],
        opener: Callable[[list[str], dict[str, Any]], Callable[[Greet], list[Any]]],
        runtime: Threads | Tasks,
    ) -> None:
        self._commands = commands
        self._urls = urls
        self._opener = opener
        self._runtime = runtime
        self._routes = _Routes()
        self._reads = 0
        self._reads_due = math.inf  # before the next look at the clock
        self._pause = 0.0
        self._is_settled = False
        self._refresh_at = 0.0
        self._refreshing: list[Any] = []  # the thread or task of the last refresh

    def leader_for(self, words: list[Any]) -> LeaderConnections | None:
        """Where a read of a stream should be tried first. It has an old table refreshed in the background."""
        self._reads += 1
        if self._reads >= self._reads_due:
            self._refresh_if_due()
        routes = self._routes
        if not routes.leaders or type(words[1]) is not str or (words[0] == "EREAD" and type(words[3]) is not int):
            return None
        given = words[words.index("PARTITION_KEY", 2) + 1] if "PARTITION_KEY" in words[2:] else None
        try:
            key = partition_key_of(words[1], given)
        except (SierraError, ValueError):  # the usual way has the right error
            return None
        leader = routes.leaders.get(routes.table[bucket_of(key, routes.partitions, len(routes.table))])
        return None if leader is None or leader.is_lost else leader

    async def note_greeting(self, state: ConnectionState | None) -> None:
        """Takes the state of each new connection to the usual node, or None if that has refused one."""
        if state is None:  # the other connections must not outlast the login, or use up its limit
            await self._forget()
            return
        can_route = state.partitions > 0 and not state.version.startswith("0.11.")
        self._reads_due = min(READS_PER_PARTITION * state.partitions, READS_DUE_MAX) if can_route else math.inf
        if state.id != self._routes.usual:
            await self._replace(_Routes(state.id, state.partitions))

    async def close(self) -> None:
        await self._forget()
        if self._runtime.awaits:  # a thread ends by itself
            self._runtime.cancel(self._refreshing)
            await self._runtime.join(self._refreshing)

    async def _forget(self) -> None:
        await self._replace(_Routes(self._routes.usual, self._routes.partitions))

    async def _replace(self, routes: _Routes) -> None:
        old, self._routes = self._routes, routes
        for leader in old.leaders.copy().values():
            await leader.close()

    def _refresh_if_due(self) -> None:
        self._reads = 0
        if self._commands.closed or time.monotonic() < self._refresh_at:
            return
        self._refresh_at = time.monotonic() + PAUSE_MAX  # a forked process never sees the end of this refresh
        refresh = self._refresh()
        try:
            self._refreshing = [self._runtime.start(refresh, "sierradb leaders")]
        except RuntimeError:  # no thread starts while the interpreter ends
            refresh.close()

    async def _refresh(self) -> None:
        remote: list[bool] | None = None
        try:
            remote = await self._find_leaders()
        except Exception as e:
            log.debug("the usual node has not named the leaders: %s", e)
            await self._forget()
        is_complete = remote is not None and all(remote)
        self._pause = PAUSE_MIN if is_complete else min(max(2 * self._pause, PAUSE_MIN), PAUSE_MAX)
        # The first nodes of a new cluster have all buckets only until the replicas have moved.
        self._refresh_at = time.monotonic() + (PAUSE_MAX if remote == [] and self._is_settled else self._pause)

    async def _find_leaders(self) -> list[bool] | None:
        """Says for each remote bucket whether its leader is reached. None means that the usual node has changed."""
        usual: Connections = self._commands.shared[self._commands.nodes > 1]  # the pool that reads use
        reply, state, remote_address = await usual.send(Send(["ECLUSTER", "STATE"]), _converse_noting_way)
        cluster, routes = cluster_of(reply), self._routes
        self._is_settled = cluster.settled
        if state.id != routes.usual:
            return None
        ids: dict[int | None, str | None] = {node.index: node.id for node in cluster.nodes}
        remote = [b for b in cluster.buckets if all(replica.node != cluster.node for replica in b.replicas)]
        leading = {b.bucket: ids.get(b.leader) for b in remote}
        routes.table = [leading.get(b.bucket) for b in cluster.buckets]
        for id, leader in routes.leaders.copy().items():
            if leader.is_lost or id not in routes.table:
                del routes.leaders[id]
                await leader.close()
        usual_url = self._urls[state.node % len(self._urls)]
        for address, url in self._candidates(routes, cluster, usual_url, remote_address).items():
            if self._is_current(routes) and any(map(routes.lacks, ids.values())):
                patience = _leader_connections.PATIENCE
                opener = self._opener([url], OPTIONS | {"socket_timeout": patience, "socket_connect_timeout": patience})
                await self._adopt(routes, LeaderConnections(usual, opener, address, cluster.node, routes.lacks))
        return [id in routes.leaders for id in leading.values()]

    def _candidates(self, routes: _Routes, cluster: Cluster, usual_url: str, remote: str) -> dict[str, str]:
        """URLs by their addresses. The program's are among them, because a reported address may be of no use outside
        its network."""
        own = next((node.address for node in cluster.nodes if node.index == cluster.node), None)
        way = Way(_addresses.is_verified(usual_url), _addresses.address_of(usual_url), remote, own or "")
        urls = list(self._urls)
        for node in cluster.nodes:
            if routes.lacks(node.id) and node.address and way.allows(node.address):
                with suppress(ValueError):
                    urls.insert(0, _addresses.moved(usual_url, node.address))
        used = {way.dialed, *(leader.address for leader in routes.leaders.values())}
        return {address: url for url in urls if (address := _addresses.address_of(url)) not in used}

    async def _adopt(self, routes: _Routes, leader: LeaderConnections) -> None:
        try:
            await leader.open()
        except Exception as e:
            log.debug("no leader is reached at %s: %s", leader.address, e)
            return
        routes.leaders[leader.id] = leader
        if not self._is_current(routes):
            await leader.close()

    def _is_current(self, routes: _Routes) -> bool:
        return routes is self._routes and not self._commands.closed


async def _converse_noting_way(node: Any, connection: Any, state: ConnectionState, step: Send) -> Any:
    reply = await converse_once(node, connection, state, step)
    ip, port = connection.peer()[:2]
    return reply, state, f"[{ip}]:{port}" if ":" in ip else f"{ip}:{port}"


def bucket_of(key: str, partitions: int, buckets: int) -> int:
    """The hash of a partition key is the 16 bits after the variant of its UUID."""
    return (int(key[19:23] + key[24:26], 16) >> 6 & 0xFFFF) % partitions % buckets


def _is_loopback(address: str) -> bool:
    try:
        return ipaddress.ip_address(address.rpartition(":")[0].strip("[]")).is_loopback
    except ValueError:
        return False

"""The choice of a node for a URL with spread=true, among its names and among the IP addresses of each."""

import asyncio
import hashlib
import os
import socket
from collections.abc import Iterable
from urllib.parse import urlsplit

import redis

# The first client that spreads draws the seed. So processes that were forked before it choose for themselves, and the
# new clients of later ones agree with those that they have inherited.
_process: dict[str, bytes] = {}


def _rank(address: str) -> bytes:
    return hashlib.sha256(_process.setdefault("seed", os.urandom(16)) + address.encode()).digest()


def shuffled(urls: Iterable[str]) -> list[str]:
    """The nodes in an order that is the same for all clients of the process."""
    return sorted(urls, key=lambda url: _rank(urlsplit(url).netloc.rpartition("@")[2]))


async def resolve(name: str, port: int, blocks: bool) -> list[str]:
    """The IP addresses of a name, in such an order."""
    try:
        if blocks:
            found = socket.getaddrinfo(name, port, type=socket.SOCK_STREAM)
        else:
            found = await asyncio.get_running_loop().getaddrinfo(name, port, type=socket.SOCK_STREAM)
    except OSError as e:
        raise redis.ConnectionError(f"Error connecting to {name}:{port}. {e}") from e
    ips = {str(entry[4][0]) for entry in found}
    return sorted(ips, key=_rank) if len(ips) > 1 else [name]  # which keeps the zone of an IPv6 address


class Host:
    """A name that may stand for several nodes. All connections go to one of its IP addresses until that fails."""

    def __init__(self) -> None:
        self._current = "", 0  # that address, and `Commands.node` when it was chosen

    def choose(self, ips: list[str], node: int) -> str:
        ip, since = self._current
        if ip not in ips or since < node:
            ip = ips[(ips.index(ip) + 1) % len(ips)] if ip in ips else ips[0]
            self._current = ip, node
        return ip

    def leave(self, ip: str) -> None:
        if self._current[0] == ip:
            self._current = ip, -1

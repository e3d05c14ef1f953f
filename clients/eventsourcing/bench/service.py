"""The service of the benchmark's table of services, on SierraDB or on the library's module for PostgreSQL.

dev/bench/harness.go describes its input and output."""

import json
import sys
from functools import cache
from urllib.parse import urlsplit
from uuid import UUID

from eventsourcing.application import Application
from eventsourcing.domain import Aggregate, event

HISTORY = 10  # events that a cart has before the measurement
NOTE = "x" * 200


class Cart(Aggregate):
    def __init__(self) -> None:
        self.cents = 0

    @event("ItemAdded")
    def add(self, sku: str, cents: int, note: str) -> None:
        self.cents += cents


class Shop(Application[UUID]):
    def open_cart(self) -> UUID:
        cart = Cart()
        while cart.version < HISTORY:
            cart.add("tea", 450, NOTE)
        self.save(cart)
        return cart.id

    def add_item(self, cart_id: UUID) -> int:
        cart: Cart = self.repository.get(cart_id)
        cart.add("tea", 450, NOTE)
        self.save(cart)
        return cart.version


@cache
def shop_at(address: str, is_postgres: bool) -> Shop:
    if not is_postgres:
        return Shop(env={"PERSISTENCE_MODULE": "eventsourcing_sierradb", "SIERRADB_URL": address})
    url = urlsplit(address)
    parts = {"HOST": url.hostname, "PORT": url.port, "USER": url.username, "PASSWORD": url.password}
    env = {f"POSTGRES_{name}": str(value) for name, value in parts.items()}
    return Shop(env={"PERSISTENCE_MODULE": "eventsourcing.postgres", "POSTGRES_DBNAME": url.path[1:], **env})


def measure(shop: Shop, calls: int, streams: int) -> None:
    carts = [shop.open_cart() for _ in range(streams)]
    print("ready", flush=True)
    sys.stdin.readline()
    print(sum(shop.add_item(carts[i % streams]) == HISTORY + 1 + i // streams for i in range(calls)), flush=True)


def main() -> None:
    print("service", flush=True)
    for line in sys.stdin:
        request = json.loads(line)
        measure(shop_at(request["address"], request["baseline"]), request["calls"], request["streams"])
        print("done", flush=True)


if __name__ == "__main__":
    main()

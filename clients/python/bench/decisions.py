"""Issues invoices with `last` and with a cache, and prints the median milliseconds of a decision in each store.

python bench/decisions.py STORES

STORES is a JSON list. Each store has an `address`, and `tenants`: each with its `key`, the `count` of its invoices and
the `checkpoint` of a cache that has counted them.
"""

import json
import statistics
import sys
import time
from collections import defaultdict
from contextlib import ExitStack
from typing import Any

from sierradb import Cache, Event, New, Query, QueryItem, SierraDB

DECISIONS = 200  # of each kind, in each store


def issue(db: SierraDB, key: str, cache: Cache[int] | None) -> float:
    """Appends the next invoice, and returns the milliseconds that this took."""

    def invoice(count: int) -> list[New]:
        return [New(f"{key}invoices", "Invoiced", count + 1, tags=["invoice"])]

    def after(last: list[Event]) -> list[New]:
        return invoice(last[0].data)

    query = Query([QueryItem(tags=["invoice"])], [key])
    began = time.perf_counter()
    if cache:
        db.decide(key, query, invoice, cache=cache)
    else:
        db.decide(key, query, after, last=1)
    return 1000 * (time.perf_counter() - began)


def restored(tenant: dict[str, Any]) -> Cache[int]:
    cache = Cache(0, lambda count, _: count + 1)
    cache.restore(tenant["count"], tenant["checkpoint"])
    return cache


def main(stores: list[dict[str, Any]]) -> None:
    took: dict[tuple[str, int], list[float]] = defaultdict(list)
    caches = [[restored(tenant) for tenant in store["tenants"]] for store in stores]
    with ExitStack() as stack:
        clients = [stack.enter_context(SierraDB(store["address"], strict=True)) for store in stores]
        for turn in range(DECISIONS):
            for i, store in enumerate(stores):  # in turn, so that a busy machine slows all alike
                tenant = turn % len(store["tenants"])
                key = store["tenants"][tenant]["key"]
                took["last", i].append(issue(clients[i], key, None))
                took["cache", i].append(issue(clients[i], key, caches[i][tenant]))
    print(json.dumps([[statistics.median(took[kind, i]) for i in range(len(stores))] for kind in ("last", "cache")]))


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: decisions.py STORES")
    main(json.loads(sys.argv[1]))

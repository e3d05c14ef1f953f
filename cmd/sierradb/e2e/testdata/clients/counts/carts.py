"""Carts that several writers fill at the same time, and a read model that counts what is in them. Both can be killed at
any moment, and so can the server.

    carts.py redis://localhost:9090 fill 1000      put 1,000 items into carts
    carts.py redis://localhost:9090 count file     keep in a file how many items each cart has
"""

import json
import os
import random
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from sierradb import Expected, SierraDB, WrongVersion

CARTS, WRITERS = 200, 16


def fill(db: SierraDB, items: int) -> None:
    """An item belongs behind the last one that its writer has seen."""
    last: dict[str, Expected] = {}
    for n in range(items):
        cart = f"cart-{random.randrange(CARTS)}"
        while True:
            try:
                last[cart] = db.append(cart, "ItemAdded", n, expected=last.get(cart, "empty"))
                break
            except WrongVersion as wrong:  # somebody was faster: decide anew
                last[cart] = "empty" if wrong.current is None else wrong.current


def count(db: SierraDB, file: str) -> None:
    """The position stands in the same file as the counts: so each event counts once."""
    table: dict[str, Any] = {"position": None, "items": {}}
    if os.path.exists(file):
        with open(file) as f:
            table = json.load(f)
    items, saved = table["items"], time.monotonic()
    for e in db.follow(table["position"]):
        if e.stream.startswith("cart-"):
            items[e.stream] = items.get(e.stream, 0) + 1
        if not e.more or time.monotonic() - saved > 0.05:
            with open(file + ".new", "w") as f:
                json.dump({"position": e.position, "items": items}, f)
            os.rename(file + ".new", file)
            saved = time.monotonic()


if __name__ == "__main__":
    url, what, argument = sys.argv[1:]
    if what == "count":
        count(SierraDB(url), argument)
    else:
        db = SierraDB(url)
        with ThreadPoolExecutor(WRITERS) as pool:
            list(pool.map(lambda _: fill(db, int(argument) // WRITERS), range(WRITERS)))

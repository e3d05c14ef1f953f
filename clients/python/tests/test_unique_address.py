"""The unique address of docs/guides/recipes.md, which examples/addresses.py has."""

import hmac
import os
import random
import runpy
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import pytest

from sierradb import SierraDB

with mock.patch.dict(os.environ, ADDRESS_SECRET="a secret"):
    guide = SimpleNamespace(**runpy.run_path(str(Path(__file__).parents[1] / "examples/addresses.py")))


@pytest.fixture
def store(server):
    with SierraDB(f"127.0.0.1:{server.port}") as db:
        yield db


def test_a_changed_address_is_free_again(store):
    guide.set_address(store, "1", "ada@example.com")
    guide.set_address(store, "1", "ada@example.com")
    with pytest.raises(guide.AddressInUse):
        guide.set_address(store, "2", " Ada@example.com")
    guide.set_address(store, "1", "lovelace@example.com")
    guide.set_address(store, "2", "ada@example.com")
    with pytest.raises(guide.AddressInUse):
        guide.set_address(store, "1", "ada@example.com")
    assert [e.name for e in store.read("{accounts}user-1")] == ["AddressTaken", "AddressReleased", "AddressTaken"]


def test_the_tags_have_only_a_keyed_hash_of_the_address(store):
    guide.set_address(store, "1", " Ada@example.com")
    (stored,) = store.read("{accounts}user-1")
    keyed_hash = hmac.digest(b"a secret", b"ada@example.com", "sha256").hex()
    assert sorted(stored.tags) == ["address-of:1", f"email:{keyed_hash}"]


def test_forget_frees_only_the_address_that_the_user_still_has(store):
    guide.set_address(store, "1", "old@example.com")
    guide.set_address(store, "1", "new@example.com")
    guide.set_address(store, "2", "old@example.com")
    store.forget("{accounts}user-1")
    guide.set_address(store, "3", "new@example.com")
    with pytest.raises(guide.AddressInUse):
        guide.set_address(store, "4", "old@example.com")


def test_concurrent_changes_never_share_an_address(store):
    def change(seed):
        draw = random.Random(seed)
        for _ in range(15):
            with suppress(guide.AddressInUse):
                guide.set_address(store, str(draw.randrange(3)), f"{draw.randrange(5)}@example.com")

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(change, range(4)))
    events = [e for user in range(3) for e in store.read(f"{{accounts}}user-{user}")]
    assert any(e.name == "AddressReleased" for e in events)
    used = frozenset()
    for e in sorted(events, key=lambda e: e.sequence):
        used = guide.in_use(used, e)
        assert len({address.email for address in used}) == len({address.user for address in used}) == len(used)

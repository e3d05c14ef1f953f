"""What help() and editors show of both clients."""

import inspect
import pickle
import re
import typing

import pytest

import sierradb
import sierradb.asyncio

METHODS = [name for name in vars(sierradb.SierraDB) if not name.startswith("_")]


@pytest.mark.parametrize("client", [sierradb.SierraDB, sierradb.asyncio.SierraDB])
def test_methods_show_no_internals(client: type) -> None:
    assert client.__doc__
    for name in METHODS:
        method = getattr(client, name)
        signature = str(inspect.signature(method))
        assert signature.startswith("(self"), name
        assert not re.search(r"sierradb\._|Generator| at 0x", signature), name
        assert method.__qualname__ == f"SierraDB.{name}"
        assert method.__doc__, name


def test_both_clients_take_the_same_arguments() -> None:
    def arguments(client: type, name: str) -> list[tuple[str, object, object]]:
        return [(p.name, p.kind, p.default) for p in inspect.signature(getattr(client, name)).parameters.values()]

    for name in ["__init__", *METHODS]:
        assert arguments(sierradb.asyncio.SierraDB, name) == arguments(sierradb.SierraDB, name), name


def test_classes_have_their_public_names() -> None:
    for name in sierradb.__all__:
        if isinstance(exported := getattr(sierradb, name), type):
            assert f"{exported.__module__}.{exported.__qualname__}" == f"sierradb.{name}"
            typing.get_type_hints(exported)  # raises if an annotation needs a name of the private module


def test_pickles_with_private_names_load() -> None:
    """Programs may have stored pickles that name the private module."""
    new = sierradb.New("cart-1", "Opened")
    stored = pickle.dumps(new, protocol=0)
    assert pickle.loads(stored) == new
    assert b"csierradb\nNew\n" in stored
    assert pickle.loads(stored.replace(b"csierradb\n", b"csierradb._events\n")) == new

"""What the library's suites do not try."""

import os
import pathlib
import random
import re
from uuid import uuid4

import pytest
from eventsourcing.persistence import InfrastructureFactoryError, IntegrityError, StoredEvent

import eventsourcing_sierradb as sierra


def test_readme(capsys, monkeypatch):
    readme = pathlib.Path(__file__).parent.parent.joinpath("README.md").read_text()
    code = re.search(r"```python\n(.*?)```", readme, re.DOTALL)[1]
    monkeypatch.delenv("PERSISTENCE_MODULE")
    exec(code.replace("localhost:9090", os.environ["SIERRADB_URL"]), globals())
    assert capsys.readouterr().out == "['tea'] 2\n"


def test_notifications_among_other_streams():
    datastore = sierra.SierraDBDatastore(os.environ["SIERRADB_URL"], f"a,{uuid4()}", text_ids=True)
    recorder = sierra.SierraDBApplicationRecorder(datastore)
    snapshots = sierra.SierraDBAggregateRecorder(datastore, "snapshots")
    ids = []
    for version in (1, 2):
        ids += recorder.insert_events([StoredEvent("cart", version, f"Shop:Cart.E{version}", b"")])
        snapshots.insert_events([StoredEvent("cart", 100 * version + i, "Snapshot", b"") for i in range(50)])
    assert [(n.id, n.originator_id) for n in recorder.select_notifications(None, 10)] == [(i, "cart") for i in ids]
    assert [n.id for n in recorder.select_notifications(None, 10, topics=["Shop:Cart.E2"])] == ids[1:]
    assert recorder.select_notifications(ids[0], 10, ids[1] - 1, inclusive_of_start=False) == []
    assert recorder.max_notification_id() == ids[1]
    assert [e.originator_version for e in snapshots.select_events("cart", lte=199, desc=True, limit=1)] == [149]


def test_strict_client_takes_any_id():
    datastore = sierra.SierraDBDatastore(os.environ["SIERRADB_URL"], f"{uuid4()}", text_ids=True, strict=True)
    recorder = sierra.SierraDBApplicationRecorder(datastore)
    for id in "cart-*", "cart\n":
        recorder.insert_events([StoredEvent(id, 1, "Shop:Cart.E", b"")])
        assert len(recorder.select_events(id)) == len(recorder.select_events(id, desc=True)) == 1


def test_deleted_events_are_left_out_if_that_is_allowed():
    datastore = sierra.SierraDBDatastore(os.environ["SIERRADB_URL"], f"{uuid4()}", text_ids=True, allow_deleted=True)
    recorder, db = sierra.SierraDBApplicationRecorder(datastore), datastore.db
    ids = recorder.insert_events([StoredEvent("cart", version, "Shop:Cart.E", b"") for version in (1, 2, 3, 4)])
    for e in list(db.read(f"{recorder.prefix}cart"))[1::2]:
        db.erase(e.id)
    assert [e.originator_version for e in recorder.select_events("cart", gt=0, lte=3)] == [1, 3]
    assert [n.id for n in recorder.select_notifications(None, 2)] == ids[::2]
    assert recorder.max_notification_id() == ids[2]
    with pytest.raises(IntegrityError):
        recorder.insert_events([StoredEvent("cart", 4, "Shop:Cart.E", b"")])
    db.trim(f"{recorder.prefix}cart", keep=0)
    recorder.insert_events([StoredEvent("cart", 5, "Shop:Cart.E", b"")])
    assert [e.originator_version for e in recorder.select_events("cart")] == [5]


def recorders(count):
    """Those of so many processes of one application."""
    application = str(uuid4())
    datastores = (
        sierra.SierraDBDatastore(os.environ["SIERRADB_URL"], application, text_ids=True) for _ in range(count)
    )
    return [sierra.SierraDBApplicationRecorder(datastore) for datastore in datastores]


def test_a_save_of_a_new_or_loaded_aggregate_reads_nothing(monkeypatch):
    monkeypatch.setattr(sierra.records, "_RECENT_FOR", 3600)
    monkeypatch.setattr(sierra.records.SierraDBRecorder, "_end", lambda *_: pytest.fail("a save has read its stream"))
    one, other = recorders(2)
    for version in 1, 2:
        one.insert_events([StoredEvent("cart", version, "Shop:Cart.E", b"")])
    other.select_events("cart")
    other.insert_events([StoredEvent("cart", 3, "Shop:Cart.E", b"")])
    assert [e.originator_version for e in one.select_events("cart")] == [1, 2, 3]


@pytest.mark.parametrize("seed", range(3))
def test_a_wrong_guess_of_the_end_changes_no_outcome(seed, monkeypatch):
    monkeypatch.setattr(sierra.records, "_RECENT_FOR", 3600)
    draw, processes = random.Random(seed), recorders(3)
    stored = {f"cart-{n}": [] for n in range(6)}
    for _ in range(120):
        recorder, id = draw.choice(processes), draw.choice(list(stored))
        numbers = stored[id]
        number = max((numbers[-1] if numbers else 0) + draw.choice([-2, -1, 0, 1, 1, 1, 3]), 0)
        if draw.random() < 0.3:
            assert [e.originator_version for e in recorder.select_events(id)] == numbers
        elif numbers and number <= numbers[-1]:
            with pytest.raises(IntegrityError):
                recorder.insert_events([StoredEvent(id, number, "Shop:Cart.E", b"")])
        else:
            recorder.insert_events([StoredEvent(id, number, "Shop:Cart.E", b"")])
            numbers.append(number)


def test_settings_are_named():
    with pytest.raises(InfrastructureFactoryError, match="SIERRADB_URL"):
        sierra.SierraDBFactory({})
    with pytest.raises(ValueError, match="without braces"):
        sierra.SierraDBFactory({"SIERRADB_URL": "localhost", "SIERRADB_APPLICATION": "{shop}"})

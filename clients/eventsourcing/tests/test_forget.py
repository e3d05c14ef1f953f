"""A forgotten aggregate leaves no data, and stops no reader."""

import os
from contextlib import suppress
from uuid import uuid4

import pytest
from eventsourcing.application import AggregateNotFoundError, Application
from eventsourcing.domain import Aggregate, event
from eventsourcing.persistence import IntegrityError, OperationalError
from eventsourcing.system import ProcessApplication, SingleThreadedRunner, System

from eventsourcing_sierradb import forget
from sierradb import SierraDB, SierraError


class Customer(Aggregate):
    def __init__(self, address):
        self.address = address

    @event("Moved")
    def move(self, address):
        self.address = address


def shop_class():
    return type(f"Shop{uuid4().hex}", (Application,), {"snapshotting_intervals": {Customer: 2}})


def streams_with(text):
    with SierraDB(os.environ["SIERRADB_URL"]) as db:
        return sorted(e.stream.partition("}")[2][:6] for e in db.follow(until_end=True) if text.encode() in e.payload)


def test_no_data_is_left_and_followers_go_on():
    seen = []

    class Mailer(ProcessApplication):
        def policy(self, domain_event, processing_event):
            seen.append(domain_event.originator_id)

    shops, address = shop_class(), uuid4().hex
    runner = SingleThreadedRunner(System([[shops, Mailer]]))
    runner.start()
    shop = runner.get(shops)
    with_snapshot, without = Customer("first"), Customer(address)
    with_snapshot.move(address)
    shop.save(with_snapshot, without)
    assert streams_with(address) == ["events", "events", "snapsh"]
    last = shop.recorder.max_notification_id()

    with pytest.raises(AggregateNotFoundError):
        forget(shop, without.id, uuid4())
    assert without.id in shop.repository
    assert forget(shop, with_snapshot.id, without.id)

    assert streams_with(address) == []
    assert shop.recorder.max_notification_id() is None
    for version in None, 2:
        with pytest.raises(AggregateNotFoundError):
            shop.repository.get(with_snapshot.id, version=version)
    other = Customer("other")
    shop.save(other)
    assert seen[-1] == other.id
    with shop.recorder.subscribe(gt=last) as subscription:
        assert next(subscription).originator_id == other.id
    runner.stop()


def test_no_cache_and_no_late_save_brings_the_data_back():
    shops, address = shop_class(), uuid4().hex
    shop, cached = shops(), shops({"AGGREGATE_CACHE_MAXSIZE": "10"})
    own = shops({"AGGREGATE_CACHE_MAXSIZE": "10", "AGGREGATE_CACHE_FASTFORWARD": "n"})
    customer = Customer(address)
    shop.save(customer)
    assert customer.id in cached.repository and customer.id in own.repository
    snapshot = Customer.Snapshot.take(customer)

    for _ in range(2):
        with suppress(OperationalError):  # the proof takes seconds, and the other test waits for one
            forget(own, customer.id, timeout=0)

    assert customer.id not in cached.repository and customer.id not in own.repository
    shop.snapshots.put([snapshot])
    customer.move(address)
    with pytest.raises(IntegrityError, match="is forgotten"):
        shop.save(customer)
    assert streams_with(address) == []


def test_a_snapshot_does_not_load_after_the_forget_of_the_client():
    shop, customer = shop_class()(), Customer("first")
    customer.move("second")
    shop.save(customer)
    with suppress(SierraError):
        shop.recorder.datastore.db.forget(f"{shop.recorder.prefix}{customer.id}", timeout=0)
    assert customer.id not in shop.repository


def test_an_erasure_takes_the_snapshots_and_keeps_late_ones_out():
    shop, address = shop_class()(), uuid4().hex
    customer = Customer("first")
    customer.move(address)
    shop.save(customer)
    db = shop.recorder.datastore.db
    db.erase(next(db.read(f"{shop.recorder.prefix}{customer.id}", 1)).id)
    assert streams_with(address) == []
    shop.snapshots.put([Customer.Snapshot.take(customer)])
    assert streams_with(address) == []

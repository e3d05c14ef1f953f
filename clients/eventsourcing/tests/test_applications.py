"""Applications whose events are deleted, whose writers race, or whose store is moved."""

import os
import re
import subprocess
from typing import Any
from uuid import UUID, uuid4

import pytest
import redis
from eventsourcing.application import Application
from eventsourcing.dcb.api import DCBAppendCondition, DCBEvent
from eventsourcing.domain import Aggregate, event
from eventsourcing.persistence import DataError, InfrastructureFactoryError, OperationalError, Tracking
from eventsourcing.system import Follower

import eventsourcing_sierradb as sierra
from eventsourcing_sierradb.dcb import SierraDBDCBRecorder
from eventsourcing_sierradb.records import Record
from sierradb import SierraDB


class Tally(Aggregate):
    def __init__(self) -> None:
        self.count = 0

    @event("Raised")
    def bump(self) -> None:
        self.count += 1


class Audit(Follower[UUID]):
    def __init__(self, upstream: Application[UUID]) -> None:
        super().__init__({"SIERRADB_URL": upstream.env["SIERRADB_URL"], "SIERRADB_APPLICATION": upstream.name + "-a"})
        self.versions: list[int] = []
        self.follow(upstream.name, upstream.notification_log)

    def policy(self, domain_event: Any, processing_event: Any) -> None:
        self.versions.append(domain_event.originator_version)


@pytest.fixture
def app(other_server: str) -> Any:
    """Its partition is empty in both stores, so that its notifications begin at 1."""
    with SierraDB(os.environ["SIERRADB_URL"]) as old, SierraDB(other_server) as new:
        names = iter(lambda: f"App{uuid4().hex}", None)
        name = next(n for n in names if all(db.sequence(f"{{{n}}}") is None for db in (old, new)))
    return type(name, (Application,), {"is_snapshotting_enabled": True})()


def client(app: Any) -> SierraDB:
    return app.recorder.datastore.db


def tally_at(app: Any, version: int, tally: Tally | None = None) -> Tally:
    tally = tally or Tally()
    while tally.version < version:
        tally.bump()
    app.save(tally)
    return tally


def erase(app: Any, tally: Tally, *versions: int, purpose: str = "events") -> None:
    for e in list(client(app).read(f"{{{app.name}}}{purpose}-{tally.id}")):
        if e.metadata in versions:
            client(app).erase(e.id)


def move(name: str, target: str) -> None:
    binary = os.environ.get("SIERRADB", "sierradb")
    export = [binary, "export", "--plain", "--address", os.environ["SIERRADB_URL"], "--prefix", "{" + name]
    lines = subprocess.run(export, check=True, capture_output=True).stdout
    subprocess.run([binary, "import", "--address", target, "-"], input=lines, check=True, capture_output=True)


@pytest.mark.parametrize("other", [2, 3])
def test_save_succeeds_although_its_snapshot_is_late(app: Any, other: int) -> None:
    app.snapshotting_intervals = {Tally: 2}
    tally = Tally()
    while tally.version < other:
        tally.bump()
    app.snapshots.put([Tally.Snapshot.take(tally)])
    assert len(app.save(tally)) == other
    assert [s.originator_version for s in app.snapshots.get(tally.id)] == [other]


@pytest.mark.parametrize("snapshot", [None, 2, 3])
def test_erased_last_event_is_refused(app: Any, snapshot: int | None) -> None:
    tally = tally_at(app, 4)
    if snapshot:
        app.take_snapshot(tally.id, snapshot)
    erase(app, tally, 4)
    for version in (None, 4, 9):
        with pytest.raises(DataError, match="behind version 3"):
            app.repository.get(tally.id, version=version)
    assert app.repository.get(tally.id, version=3).count == 2


def test_version_that_is_erased_is_refused(app: Any) -> None:
    tally = tally_at(app, 4)
    erase(app, tally, 3)
    with pytest.raises(DataError):
        app.repository.get(tally.id, version=3)


@pytest.mark.parametrize("trim", [False, True])
@pytest.mark.parametrize("snapshot", [None, 1, 3])
def test_all_events_are_deleted(app: Any, snapshot: int | None, trim: bool) -> None:
    tally = tally_at(app, 3)
    if snapshot:
        app.take_snapshot(tally.id, snapshot)
    if trim:
        client(app).trim(f"{app.recorder.prefix}{tally.id}", keep=0)
    else:
        erase(app, tally, 1, 2, 3)
    if trim and snapshot == 3:
        tally_at(app, 4, app.repository.get(tally.id))
        assert app.repository.get(tally.id).count == 3
    else:
        with pytest.raises(DataError):
            app.repository.get(tally.id)


@pytest.mark.parametrize("trim", [False, True])
def test_no_projector_gets_a_history_with_a_gap(app: Any, trim: bool) -> None:
    """Unlike an Aggregate, a function checks no versions."""
    tally = tally_at(app, 4)
    if trim:
        client(app).trim(f"{app.recorder.prefix}{tally.id}", keep=3)
    else:
        erase(app, tally, 2)
    with pytest.raises(DataError, match="SIERRADB_ALLOW_DELETED"):
        app.repository.get(tally.id, projector_func=lambda _, events: len(list(events)))
    assert [e.originator_version for e in app.events.get(tally.id, gt=2)] == [3, 4]
    allowing = type(app)({"SIERRADB_ALLOW_DELETED": "y"})
    assert allowing.repository.get(tally.id, projector_func=lambda _, events: len(list(events))) == 3


def test_follower_stops_at_trimmed_events(app: Any) -> None:
    tally, audit = tally_at(app, 1), Audit(app)
    audit.pull_and_process(app.name)
    tally_at(app, 3, tally)
    client(app).trim(f"{app.recorder.prefix}{tally.id}", keep=1)
    with pytest.raises(DataError, match=f"{tally.id}.*SIERRADB_ALLOW_DELETED"):
        audit.pull_and_process(app.name)
    with app.recorder.subscribe(gt=1) as subscription, pytest.raises(DataError):
        next(subscription)
    app.recorder.datastore.allow_deleted = True
    audit.pull_and_process(app.name)
    assert audit.versions == [1, 3]


def test_two_applications_do_not_share_the_name_of_their_streams() -> None:
    shop, mail = (type(name, (Application,), {}) for name in ("Shop", "Mail"))
    env = {"SIERRADB_APPLICATION": uuid4().hex}
    instances = [shop(env), shop(env)]
    with pytest.raises(InfrastructureFactoryError, match="MAIL_SIERRADB_APPLICATION"):
        mail(env)
    instances.append(mail(env | {"MAIL_SIERRADB_APPLICATION": uuid4().hex}))
    assert len({each.recorder.prefix for each in instances}) == 2


def test_erasure_takes_the_snapshot(app: Any) -> None:
    tally = tally_at(app, 3)
    app.take_snapshot(tally.id)
    erase(app, tally, 3)
    assert list(app.snapshots.get(tally.id)) == []
    with pytest.raises(DataError, match="no snapshot covers them"):
        app.repository.get(tally.id)


def test_erased_snapshot_gives_way_to_an_older_one(app: Any) -> None:
    tally = tally_at(app, 3)
    app.take_snapshot(tally.id)
    tally_at(app, 4, tally)
    app.take_snapshot(tally.id)
    erase(app, tally, 4, purpose="snapshots")
    assert [s.originator_version for s in app.snapshots.get(tally.id)] == [3]
    assert app.repository.get(tally.id).count == 3


@pytest.mark.parametrize("saved", [3, 4, 9])
def test_follower_notices_import(app: Any, other_server: str, monkeypatch: pytest.MonkeyPatch, saved: int) -> None:
    tally = tally_at(app, 2)
    app.take_snapshot(tally.id)
    tally_at(app, 3, tally)
    Audit(app).pull_and_process(app.name)
    client(app).trim(f"{{{app.name}}}snapshots-{tally.id}", keep=0)
    move(app.name, other_server)

    moved = type(app)({"SIERRADB_URL": other_server})
    tally_at(moved, saved, tally)
    audit = Audit(moved)
    with pytest.raises(OperationalError, match=re.escape(f"resume_tracking(Tracking({app.name!r}, 3))")):
        audit.pull_and_process(app.name)
    audit.recorder.resume_tracking(Tracking(app.name, 3))
    audit.pull_and_process(app.name)
    assert audit.versions == list(range(4, saved + 1))


def test_follower_goes_on_behind_deleted_events_and_a_faithful_import(app: Any, other_server: str) -> None:
    tally, audit = tally_at(app, 2), Audit(app)
    audit.pull_and_process(app.name)
    move(app.name, other_server)
    assert Audit(type(app)({"SIERRADB_URL": other_server})).recorder.max_tracking_id(app.name) == 2
    last = app.recorder.max_notification_id()
    erase(app, tally, 2)
    assert audit.recorder.max_tracking_id(app.name) == last
    client(app).trim(f"{app.recorder.prefix}{tally.id}", keep=0)
    assert audit.recorder.max_tracking_id(app.name) == last


def test_id_beyond_the_end_is_refused(app: Any) -> None:
    tally_at(app, 2)
    beyond, audit = client(app).sequence(f"{{{app.name}}}") + 100, Audit(app)
    audit.recorder.insert([Record(f"{audit.recorder.datastore.partition}tracking-{app.name}", beyond, "Tracked")])
    with pytest.raises(OperationalError, match="another store"):
        audit.pull_and_process(app.name)
    with pytest.raises(OperationalError, match="another store"):
        app.recorder.subscribe(gt=beyond)
    assert app.recorder.select_notifications(beyond, 10) == []


def test_decisions_notice_import(app: Any, other_server: str) -> None:
    name, decided = app.name, DCBEvent("Decided", b"", ["a"])
    old, new = (sierra.SierraDBDatastore(url, name) for url in (os.environ["SIERRADB_URL"], other_server))
    head = SierraDBDCBRecorder(old).append([decided] * 3)
    sierra.SierraDBTrackingRecorder(old).insert_tracking(Tracking(name, head))
    old.db.trim(SierraDBDCBRecorder(old).stream, keep=1)
    move(name, other_server)
    with pytest.raises(OperationalError, match="another store"):
        SierraDBDCBRecorder(new).append([decided], DCBAppendCondition(after=head))
    SierraDBDCBRecorder(new).append([decided] * 3)
    with pytest.raises(OperationalError, match="is 1 now"):
        sierra.SierraDBTrackingRecorder(new).max_tracking_id(name)


def test_subscription_can_be_made_while_the_server_is_down(app: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    tally_at(app, 2)
    last = app.recorder.max_notification_id()

    def refuse(*_: object) -> None:
        raise redis.ConnectionError("refused")

    monkeypatch.setattr(app.recorder.datastore.db, "sequence", refuse)
    with app.recorder.subscribe(gt=last - 1) as subscription:
        assert next(subscription).id == last


class FromZero(Tally):
    INITIAL_VERSION = 0


@pytest.mark.parametrize("kind", [Tally, FromZero])
def test_snapshot_may_cover_all_events(app: Any, kind: type[Tally]) -> None:
    tally = tally_at(app, 3, kind())
    app.take_snapshot(tally.id)
    client(app).trim(f"{app.recorder.prefix}{tally.id}", keep=0)
    assert app.repository.get(tally.id).version == 3
    assert list(app.events.get(tally.id, gt=0)) == []

"""Whole applications that meet a conflict, an outage, a restore, or events of another program."""

import os
import subprocess
from pathlib import Path
from typing import Any
from uuid import UUID, uuid4

import pytest
import redis
from conftest import free_port, serving
from eventsourcing.application import Application
from eventsourcing.dcb.api import DCBEvent
from eventsourcing.persistence import IntegrityError, OperationalError
from eventsourcing.system import Follower
from school import tagged
from test_applications import Audit, Tally, client, tally_at

from eventsourcing_sierradb import SierraDBApplicationRecorder, SierraDBDatastore
from eventsourcing_sierradb._dcb_untagged import UntaggedLog
from eventsourcing_sierradb.dcb import SierraDBDCBRecorder

DECIDED = DCBEvent("Decided", b"", ["a"])


def application(address: str = "") -> Any:
    return type(f"App{uuid4().hex}", (Application,), {})({"SIERRADB_URL": address or os.environ["SIERRADB_URL"]})


def tool(*words: str | Path) -> None:
    subprocess.run([os.environ.get("SIERRADB", "sierradb"), *words], check=True, capture_output=True)


class Billing(Follower[UUID]):
    """Raises its total for each event. A rival changes the total once, between the policy's read and its append."""

    def __init__(self, upstream: Application[UUID]) -> None:
        super().__init__({"SIERRADB_APPLICATION": upstream.name + "-b"})
        self.total = tally_at(self, 1).id
        self.rivals = 1
        self.follow(upstream.name, upstream.notification_log)

    def policy(self, domain_event: Any, processing_event: Any) -> None:
        total: Tally = self.repository.get(self.total)
        if domain_event.originator_version == 2 and self.rivals:
            self.rivals -= 1
            tally_at(self, total.version + 1, self.repository.get(self.total))
        total.bump()
        processing_event.collect_events(total)


def test_policy_that_meets_a_conflict_runs_again() -> None:
    app = application()
    tally_at(app, 3)
    billing = Billing(app)
    with pytest.raises(IntegrityError):
        billing.pull_and_process(app.name)
    billing.pull_and_process(app.name)
    assert billing.repository.get(billing.total).count == 3 + 1


def test_appends_fail_while_no_server_runs() -> None:
    datastore = SierraDBDatastore(f"127.0.0.1:{free_port()}", "Down", patience=0)
    app = application()
    app.recorder.datastore = datastore
    with pytest.raises(OperationalError):
        app.save(Tally())
    with pytest.raises(OperationalError):
        SierraDBDCBRecorder(datastore).append([DECIDED])


def test_programs_that_outlive_a_restore_get_errors(tmp_path: Path) -> None:
    with serving(tmp_path / "old") as address:
        app = application(address)
        decisions = SierraDBDCBRecorder(SierraDBDatastore(address, "Decisions"))
        tally = tally_at(app, 1)
        first = decisions.append([DECIDED])
        tool("backup", "--dir", tmp_path / "old", tmp_path / "backup")
        notifications = app.recorder.subscribe(gt=app.recorder.max_notification_id())
        decided = decisions.subscribe(after=first)
        tally_at(app, 4, tally)
        decisions.append([DECIDED] * 3)
        last = [next(notifications) for _ in range(3)][-1].id
        assert [next(decided).position for _ in range(3)] == [first + 1, first + 2, first + 3]
        unstarted = app.recorder.subscribe(gt=last)
    tool("restore", tmp_path / "backup", tmp_path / "new")

    with serving(tmp_path / "new", address), notifications, decided, unstarted:
        with pytest.raises(OperationalError, match="Restart the program"):
            tally_at(app, 5, tally)
        assert app.repository.get(tally.id).version == 1
        with pytest.raises(OperationalError, match="Rebuild the follower's state"):
            next(unstarted)
        tally_at(app, 9, app.repository.get(tally.id))
        decisions.append([DECIDED] * 9)
        for subscription in notifications, decided:
            with pytest.raises(OperationalError, match="WRONGPOS"):
                next(subscription)


def test_subscription_gives_each_event_once_when_it_has_caught_up() -> None:
    app = application()
    tally = tally_at(app, 3)
    with app.recorder.subscribe(gt=app.recorder.select_notifications(None, 1)[0].id) as subscription:
        versions = [next(subscription).originator_version]
        tally_at(app, 5, tally)
        versions += [next(subscription).originator_version for _ in range(3)]
    assert versions == [2, 3, 4, 5]


def fail(monkeypatch: pytest.MonkeyPatch, command: str, errors: list[Exception]) -> None:
    """Makes the next tries of a command fail. The errors are taken from the list."""
    parse = redis.Redis.parse_response

    def failing(node: redis.Redis, connection: Any, name: str) -> Any:
        reply = parse(node, connection, name)
        if errors and name == command:
            raise errors.pop()
        return reply

    monkeypatch.setattr(redis.Redis, "parse_response", failing)


def impatient_subscription() -> Any:
    """It begins after the first of two events of an aggregate."""
    app = application()
    tally_at(app, 2)
    app.recorder.datastore = SierraDBDatastore(os.environ["SIERRADB_URL"], app.name, patience=0)
    return app.recorder.subscribe(gt=app.recorder.max_notification_id() - 1)


@pytest.mark.parametrize("command", ["EPREAD", "EPSEQ"])
@pytest.mark.parametrize("error", [redis.ConnectionError("lost"), redis.BusyLoadingError("starting")])
def test_subscription_waits_beyond_its_patience(
    command: str, error: Exception, monkeypatch: pytest.MonkeyPatch
) -> None:
    with impatient_subscription() as subscription:
        subscription._db.wait_for_cluster(60)  # a client does not wait for a server that has never answered
        errors = [error] * 5
        fail(monkeypatch, command, errors)
        assert next(subscription).originator_version == 2
    assert not errors


def test_subscription_does_not_wait_after_a_refusal(monkeypatch: pytest.MonkeyPatch) -> None:
    with impatient_subscription() as subscription:
        fail(monkeypatch, "EPSEQ", [redis.ResponseError("NOPERM no right to read")])
        with pytest.raises(OperationalError, match="NOPERM"):
            next(subscription)


def test_subscription_reports_an_address_that_has_never_answered() -> None:
    recorder = SierraDBApplicationRecorder(SierraDBDatastore(f"127.0.0.1:{free_port()}", "Down", patience=0))
    with recorder.subscribe(gt=1) as subscription, pytest.raises(OperationalError, match="not up yet"):
        next(subscription)


@pytest.mark.parametrize("metadata", [None, {"by": "ann"}, "2", True])
def test_event_without_its_version_counts_from_one(metadata: Any) -> None:
    app = application()
    tally = tally_at(app, 1)
    tally.bump()
    stored = app.mapper.to_stored_event(tally.collect_events()[0])
    client(app).append(f"{app.recorder.prefix}{tally.id}", stored.topic, stored.state, metadata=metadata)
    tally_at(app, 3, app.repository.get(tally.id))
    assert [app.repository.get(tally.id, version=v).count for v in (2, 3)] == [1, 2]
    audit = Audit(app)
    audit.pull_and_process(app.name)
    assert audit.versions == [1, 2, 3]


def test_stream_without_a_uuid_stops_no_reader() -> None:
    app = application()
    client(app).append(f"{app.recorder.prefix}notes", "Noted")
    tally = tally_at(app, 1)
    assert [n.originator_id for n in app.recorder.select_notifications(None, 10)] == ["notes", tally.id]


def test_old_layout_takes_the_tags_of_an_event_without_a_list() -> None:
    log = UntaggedLog(SierraDBDatastore(os.environ["SIERRADB_URL"], uuid4().hex))
    log.datastore.db.append(log.stream, "Noted")
    log.datastore.db.append(log.stream, "Decided", tags=["a"], metadata={"by": "ann"})
    assert [e.event for e in log.read(tagged("a"), 0)[0]] == [DECIDED]

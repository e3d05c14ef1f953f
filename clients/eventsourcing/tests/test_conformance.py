"""The library's own suites, which come with its package."""

import os
import unittest
from typing import ClassVar
from unittest import mock
from uuid import uuid4

from eventsourcing.dcb import tests as dcb
from eventsourcing.tests import application, persistence, projection
from eventsourcing.utils import Environment, get_topic

import eventsourcing_sierradb as sierra
from eventsourcing_sierradb.dcb import SierraDBDCBRecorder
from eventsourcing_sierradb.records import Record
from sierradb import SierraDB


def new_name():
    """That of an application whose partition is empty, since the suites expect notifications to begin at 1."""
    with SierraDB(os.environ["SIERRADB_URL"]) as db:
        return next(name for name in iter(lambda: uuid4().hex, None) if db.sequence(f"{{{name}}}") is None)


def new_datastore():
    return sierra.SierraDBDatastore(os.environ["SIERRADB_URL"], new_name())


class TestAggregates(persistence.AggregateRecorderTestCase):
    def create_recorder(self):
        return sierra.SierraDBAggregateRecorder(new_datastore())


class TestApplications(persistence.ApplicationRecorderTestCase):
    def create_recorder(self):
        return sierra.SierraDBApplicationRecorder(new_datastore())

    def test_insert_subscribe(self):
        self.optional_test_insert_subscribe()


class TestTracking(persistence.TrackingRecorderTestCase):
    def create_recorder(self):
        return sierra.SierraDBTrackingRecorder(new_datastore())


class TestProcesses(persistence.ProcessRecorderTestCase):
    def create_recorder(self):
        return sierra.SierraDBProcessRecorder(new_datastore())


class TestNonInterleaving(persistence.NonInterleavingNotificationIDsBaseCase):
    def create_recorder(self):
        return sierra.SierraDBApplicationRecorder(new_datastore())


class Counters(sierra.SierraDBTrackingRecorder):
    """A view in SierraDB itself: a counter is the last number of a stream, and grows together with the tracking."""

    def count(self, name):
        return self.last_number(self.datastore.partition + name) or 0

    def add(self, name, tracking):
        self.insert([Record(self.datastore.partition + name, self.count(name) + 1, "Counted"), self.tracked(tracking)])

    def get_created_event_counter(self):
        return self.count("created")

    def get_subsequent_event_counter(self):
        return self.count("subsequent")

    def incr_created_event_counter(self, tracking):
        self.add("created", tracking)

    def incr_subsequent_event_counter(self, tracking):
        self.add("subsequent", tracking)


class TestFactory(persistence.InfrastructureFactoryTestCase[sierra.SierraDBFactory]):
    def setUp(self):
        self.env = Environment("Factory", {key: os.environ[key] for key in ("PERSISTENCE_MODULE", "SIERRADB_URL")})
        super().setUp()

    def expected_factory_class(self):
        return sierra.SierraDBFactory

    def expected_aggregate_recorder_class(self):
        return sierra.SierraDBAggregateRecorder

    def expected_application_recorder_class(self):
        return sierra.SierraDBApplicationRecorder

    def expected_tracking_recorder_class(self):
        return sierra.SierraDBTrackingRecorder

    def tracking_recorder_subclass(self):
        return Counters

    def expected_process_recorder_class(self):
        return sierra.SierraDBProcessRecorder


class OwnPartitions(unittest.TestCase):
    def setUp(self):
        names = {"SIERRADB_APPLICATION": new_name(), "COUNTERS_SIERRADB_APPLICATION": new_name()}
        self.enterContext(mock.patch.dict(os.environ, names))


class TestExample(OwnPartitions, application.ExampleApplicationTestCase):
    expected_factory_topic = get_topic(sierra.SierraDBFactory)


class TestApplication(OwnPartitions, application.ApplicationTestCase):
    pass


class TestView(projection.EventCountersViewTestCase):
    def construct_event_counters_view(self):
        return Counters(new_datastore())


class TestProjection(OwnPartitions, projection.AggregateEventCountersProjectionTestCase):
    view_class = Counters


class TestEventSourcedProjection(OwnPartitions, projection.EventSourcedProjectionTestCase):
    pass


class TestDecisions(dcb.DCBRecorderTestCase):
    def test_append_read(self):
        self._test_append_read(SierraDBDCBRecorder(new_datastore()))

    def test_append_subscribe(self):
        self._test_append_subscribe(SierraDBDCBRecorder(new_datastore()))


class TestDecisionProjection(OwnPartitions, projection.TaggedDecisionCountersProjectionTestCase):
    view_class = Counters
    env: ClassVar = {
        "PERSISTENCE_MODULE": "eventsourcing_sierradb.dcb",
        "EVENTCOUNTERS_PERSISTENCE_MODULE": "eventsourcing_sierradb",
        "MAPPER_TOPIC": "eventsourcing.dcb.msgpack:MessagePackMapper",
    }

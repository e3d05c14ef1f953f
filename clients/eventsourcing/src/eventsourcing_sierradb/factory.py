"""From environment variables to recorders."""

from collections.abc import Mapping
from typing import TypeVar

from eventsourcing.persistence import (
    AggregateRecorder,
    ApplicationRecorder,
    BaseInfrastructureFactory,
    InfrastructureFactory,
    InfrastructureFactoryError,
    ProcessRecorder,
)
from eventsourcing.utils import Environment, resolve_topic

from .recorders import (
    SierraDBAggregateRecorder,
    SierraDBApplicationRecorder,
    SierraDBProcessRecorder,
    SierraDBTrackingRecorder,
)
from .records import SierraDBDatastore

T = TypeVar("T")


class BaseSierraDBFactory(BaseInfrastructureFactory[SierraDBTrackingRecorder]):
    SIERRADB_URL = "SIERRADB_URL"
    SIERRADB_APPLICATION = "SIERRADB_APPLICATION"
    ORIGINATOR_ID_TYPE = "ORIGINATOR_ID_TYPE"

    def __init__(self, env: Environment | Mapping[str, str] | None) -> None:
        super().__init__(env)
        url = self.env.get(self.SIERRADB_URL)
        ids = (self.env.get(self.ORIGINATOR_ID_TYPE) or "uuid").lower()
        if not url:
            keys = ", ".join(self.env.create_keys(self.SIERRADB_URL))
            raise InfrastructureFactoryError(f"expected an address such as redis://localhost:9090 in one of {keys}")
        if ids not in ("uuid", "text"):
            raise InfrastructureFactoryError(f"{self.ORIGINATOR_ID_TYPE} must be uuid or text, got {ids!r}")
        application = self.env.get(self.SIERRADB_APPLICATION) or self.env.name or "application"
        self.datastore = SierraDBDatastore(url, application, text_ids=ids == "text")

    def close(self) -> None:
        self.datastore.close()


class SierraDBFactory(BaseSierraDBFactory, InfrastructureFactory[SierraDBTrackingRecorder]):
    def aggregate_recorder(self, purpose: str = "events") -> AggregateRecorder:
        return SierraDBAggregateRecorder(self.datastore, purpose)

    def application_recorder(self) -> ApplicationRecorder:
        return self._chosen(self.APPLICATION_RECORDER_TOPIC, SierraDBApplicationRecorder)(self.datastore)

    def tracking_recorder(
        self, tracking_recorder_class: type[SierraDBTrackingRecorder] | None = None
    ) -> SierraDBTrackingRecorder:
        chosen = tracking_recorder_class or self._chosen(self.TRACKING_RECORDER_TOPIC, SierraDBTrackingRecorder)
        return chosen(self.datastore)

    def process_recorder(self) -> ProcessRecorder:
        return self._chosen(self.PROCESS_RECORDER_TOPIC, SierraDBProcessRecorder)(self.datastore)

    def _chosen(self, key: str, usual: type[T]) -> type[T]:
        """The class that a variable names in place of the usual one."""
        topic = self.env.get(key)
        chosen = resolve_topic(topic) if topic else usual
        if not (isinstance(chosen, type) and issubclass(chosen, usual)):
            raise InfrastructureFactoryError(f"{key} must name a subclass of {usual.__name__}, got {topic!r}")
        return chosen

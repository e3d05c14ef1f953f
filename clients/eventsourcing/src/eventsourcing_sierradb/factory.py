"""From environment variables to recorders."""

from collections.abc import Mapping
from typing import TypeVar
from weakref import WeakSet

from eventsourcing.persistence import (
    AggregateRecorder,
    ApplicationRecorder,
    BaseInfrastructureFactory,
    InfrastructureFactory,
    InfrastructureFactoryError,
    ProcessRecorder,
)
from eventsourcing.utils import Environment, resolve_topic, strtobool

from .recorders import (
    SierraDBAggregateRecorder,
    SierraDBApplicationRecorder,
    SierraDBProcessRecorder,
    SierraDBTrackingRecorder,
)
from .records import SierraDBDatastore

T = TypeVar("T")

# The open factories that have their name from the variable without a prefix.
_sharing: WeakSet["BaseSierraDBFactory"] = WeakSet()


class BaseSierraDBFactory(BaseInfrastructureFactory[SierraDBTrackingRecorder]):
    SIERRADB_URL = "SIERRADB_URL"
    SIERRADB_APPLICATION = "SIERRADB_APPLICATION"
    SIERRADB_ALLOW_DELETED = "SIERRADB_ALLOW_DELETED"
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
        allow_deleted = self._flag(self.SIERRADB_ALLOW_DELETED)
        self._place = url, application
        self._purposes: set[str] = set()
        self.datastore = SierraDBDatastore(url, application, text_ids=ids == "text", allow_deleted=allow_deleted)

    def close(self) -> None:
        _sharing.discard(self)
        self.datastore.close()

    def _flag(self, key: str) -> bool:
        try:
            return strtobool(self.env.get(key) or "n")
        except ValueError:
            raise InfrastructureFactoryError(f"{key} must be y or n, got {self.env.get(key)!r}") from None

    def _datastore_for(self, *purposes: str) -> SierraDBDatastore:
        """Takes the kinds of streams that a recorder writes. All applications of a system get the variable without a
        prefix, and would then share these streams."""
        own_key = self.env.create_keys(self.SIERRADB_APPLICATION)[0]
        if own_key in self.env or not self.env.get(self.SIERRADB_APPLICATION):
            return self.datastore
        self._purposes.update(purposes)
        for other in list(_sharing):
            if other._place == self._place and other.env.name != self.env.name and other._purposes & self._purposes:
                raise InfrastructureFactoryError(
                    f"{self.SIERRADB_APPLICATION} would give {other.env.name} and {self.env.name} the same streams: "
                    f"give each application a variable with its name in front, such as {own_key}"
                )
        _sharing.add(self)
        return self.datastore


class SierraDBFactory(BaseSierraDBFactory, InfrastructureFactory[SierraDBTrackingRecorder]):
    def aggregate_recorder(self, purpose: str = "events") -> AggregateRecorder:
        return SierraDBAggregateRecorder(self._datastore_for(purpose), purpose)

    def application_recorder(self) -> ApplicationRecorder:
        chosen = self._chosen(self.APPLICATION_RECORDER_TOPIC, SierraDBApplicationRecorder)
        return chosen(self._datastore_for("events"))

    def tracking_recorder(
        self, tracking_recorder_class: type[SierraDBTrackingRecorder] | None = None
    ) -> SierraDBTrackingRecorder:
        chosen = tracking_recorder_class or self._chosen(self.TRACKING_RECORDER_TOPIC, SierraDBTrackingRecorder)
        return chosen(self._datastore_for("tracking"))

    def process_recorder(self) -> ProcessRecorder:
        chosen = self._chosen(self.PROCESS_RECORDER_TOPIC, SierraDBProcessRecorder)
        return chosen(self._datastore_for("events", "tracking"))

    def _chosen(self, key: str, usual: type[T]) -> type[T]:
        """The class that a variable names in place of the usual one."""
        topic = self.env.get(key)
        chosen = resolve_topic(topic) if topic else usual
        if not (isinstance(chosen, type) and issubclass(chosen, usual)):
            raise InfrastructureFactoryError(f"{key} must name a subclass of {usual.__name__}, got {topic!r}")
        return chosen

"""A persistence module for the eventsourcing library: PERSISTENCE_MODULE=eventsourcing_sierradb."""

from ._forget import forget
from .factory import SierraDBFactory
from .recorders import (
    SierraDBAggregateRecorder,
    SierraDBApplicationRecorder,
    SierraDBProcessRecorder,
    SierraDBTrackingRecorder,
)
from .records import SierraDBDatastore

__all__ = [
    "SierraDBAggregateRecorder",
    "SierraDBApplicationRecorder",
    "SierraDBDatastore",
    "SierraDBFactory",
    "SierraDBProcessRecorder",
    "SierraDBTrackingRecorder",
    "forget",
]

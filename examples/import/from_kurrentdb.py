"""Prints the events of KurrentDB as a file for `sierradb import`."""

import base64
import functools
import json
import math

from kurrentdbclient import KurrentDBClient
from kurrentdbclient.exceptions import NotFoundError, StreamIsDeletedError

client = KurrentDBClient("kurrentdb://localhost:2113?tls=false")


@functools.cache
def first_kept(stream: str) -> float:
    """`read_all` also returns the events that KurrentDB has deleted, but not yet removed from its files."""
    try:
        return min((e.stream_position for e in client.read_stream(stream, limit=1)), default=math.inf)
    except (NotFoundError, StreamIsDeletedError):
        return math.inf


for e in client.read_all():
    if e.stream_position < first_kept(e.stream_name):
        continue
    line = {
        "stream": e.stream_name,
        "name": e.type,
        "id": str(e.id),
        "time": e.recorded_at.isoformat(),
        "data_base64": base64.b64encode(e.data).decode(),
        "metadata_base64": base64.b64encode(e.metadata).decode(),
    }
    print(json.dumps(line))

"""Prints the events of the original SierraDB as a file for `sierradb import`."""

import base64
import json

import redis

old = redis.Redis(port=9090, protocol=3)
for partition in range(32):  # its partition.count
    page, at = {b"has_more": True}, 0
    while page[b"has_more"]:
        page = old.execute_command("EPSCAN", partition, at, "+", "COUNT", 1000)
        for e in page[b"events"]:
            at = e[b"partition_sequence"] + 1
            line = {
                "stream": e[b"stream_id"].decode(),
                "name": e[b"event_name"].decode(),
                "id": e[b"event_id"].decode(),
                "key": e[b"partition_key"].decode(),
                "transaction": e[b"transaction_id"].decode(),
                "time": e[b"timestamp"],
                "data_base64": base64.b64encode(e[b"payload"]).decode(),
                "metadata_base64": base64.b64encode(e[b"metadata"]).decode(),
            }
            print(json.dumps(line))

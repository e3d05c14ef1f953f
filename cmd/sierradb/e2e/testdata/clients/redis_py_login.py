"""redis-py logs in by each URL among the arguments, appends, and lists and kills a connection."""

import os
import sys

import redis

for i, url in enumerate(sys.argv[1:]):
    tls = {"ssl_ca_certs": os.environ["CA"]} if url.startswith("rediss") else {}
    with redis.from_url(url, **tls) as admin, redis.from_url(url, client_name=f"other{i}", **tls) as other:
        other.execute_command("EAPPEND", "logins", "Made")
        [found] = [c for c in admin.client_list() if c["name"] == f"other{i}"]
        assert admin.client_kill_filter(_id=found["id"]) == 1
        print(found["user"])

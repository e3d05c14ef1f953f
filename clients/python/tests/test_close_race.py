"""`close` in one thread, while a handler in another begins a command that must not be sent twice."""

from typing import Any

import pytest
import redis

import sierradb
from servers import Server, in_handler


@pytest.mark.parametrize("overtakes", [False, True])
def test_close_has_found_the_connection_idle(server: Server, monkeypatch: pytest.MonkeyPatch, overtakes: bool) -> None:
    """The closing thread pauses before it disconnects, and goes on once the handler has sent its command."""
    db = sierradb.SierraDB(server.url)
    db.execute("PING")
    pool = db._shared._idle
    get_connection, send_command = pool.take, redis.Connection.send_command
    doomed: list[redis.Connection] = []

    def begin_close() -> None:
        with monkeypatch.context() as paused:
            paused.setattr(redis.Connection, "disconnect", lambda connection: doomed.append(connection))
            db.close()

    def get_and_close(*arguments: Any) -> Any:
        connection = get_connection(*arguments)
        begin_close()
        return connection

    def send_and_end_close(connection: redis.Connection, *words: Any, **options: Any) -> None:
        send_command(connection, *words, **options)
        if words[0] == "EAPPEND":
            doomed[0].disconnect()

    monkeypatch.setattr(redis.Connection, "send_command", send_and_end_close)
    if overtakes:
        monkeypatch.setattr(pool, "take", get_and_close)
    else:
        begin_close()
    with in_handler(db):
        assert db.execute("EAPPEND", "a", "Done")[b"stream_version"] == 0

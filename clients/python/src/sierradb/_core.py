"""What to ask a server and what its answers mean, apart from all I/O.

Each command is a generator. It yields what to `Send`, or a pause in seconds, and is sent the
reply; what is meant for the caller it yields as `Give`, or returns if that is one result.
A client only drives it, blocking or not, so that both clients are the same.
"""

import itertools
import math
import random
import re
import socket
import ssl
import time
from collections.abc import Callable, Generator, Sequence
from contextvars import ContextVar
from typing import Any, NamedTuple, TypeAlias, TypeVar

import redis

from ._addresses import ignored_options, spreads
from ._events import (
    Appended,
    Closed,
    Duration,
    Key,
    Matched,
    New,
    SierraError,
    Stream,
    Unknown,
    WrongVersion,
    check_order,
    event,
    key_of,
    keyed,
    named,
    seconds,
    texts,
    words,
)
from ._outage import OutageLog
from ._packed_append import EVENTS_MIN, packed, versions_of
from ._pages import events_of
from ._query import check_prefix
from ._spans import Spans
from ._spread import Host
from ._strict import Strictness, check_flag, check_zone
from ._unknown import unknown_outcome

START = "0"  # a position: before all events
LATEST = "latest"  # a position: behind all that is there


class CertificateRefused(redis.ConnectionError):
    """The client trusts the certificate of no node."""

    code = "CERTIFICATE"


class Send(NamedTuple):
    words: list[Any]
    waits: bool = False  # for events that may come, and holds up its connection
    hasty: bool = False  # another node may answer sooner
    since: float = 0.0  # when its first try began to wait
    may_share: bool = False  # a batch with other commands
    unpacked: Callable[[], list[Any]] | None = None  # gives the other form, if the last word has packed events
    leader: Any = None  # the connections for a routed read


class Give(NamedTuple):
    value: Any


class GiveEach(NamedTuple):
    values: Sequence[Any]


Steps: TypeAlias = Generator[Any, Any, None]
Result = TypeVar("Result")
Asking: TypeAlias = Generator[Any, Any, Result]
Asked: TypeAlias = Asking[Any]
Effects: TypeAlias = Callable[[list[New]], list[New]]  # of `once`: gives the events their ids and their lineage
LOST = (redis.ConnectionError, redis.TimeoutError)
PASSING = {"BUSY", "UNAVAILABLE", "LOADING", "NOTLEADER", "TIMEOUT"}  # worth another try
ELSEWHERE = {"", "UNAVAILABLE", "LOADING", "TIMEOUT"}  # perhaps not at another node
REFUSED = {"DENIED", CertificateRefused.code}  # final once each node has had its turn
SURE = {"INVALIDARG", "TOOLARGE", "IDCONFLICT", "MATCHED"}  # true of the tries before, too
ERRORS: dict[str, type[SierraError]] = {"WRONGVER": WrongVersion, "MATCHED": Matched}
# Answers for which redis-py has types, some of them among LOST, and whose codes it leaves out.
STRIPPED = {
    "ReadOnlyError": "READONLY", "BusyLoadingError": "LOADING", "ExecAbortError": "EXECABORT",
    "AuthenticationError": "WRONGPASS", "NoPermissionError": "NOPERM",
}  # fmt: skip
FIRST_CONTACT = 2.0  # seconds of patience at most until a server has answered, because the address may be wrong
PAGE = 1000  # events or streams that are asked for at once
WAIT = 2000  # milliseconds that a read waits for events before it is asked again
# Seconds without a word after which a node is given up. The longest has to be longer than a node takes for an answer,
# and the shortest leaves a slow one a chance, however short the patience. A leader that is cut off from the others
# keeps an append for 10 s. Another node can take it after HASTY, by its id.
LONGEST, HASTY, SHORTEST = 15.0, 4.0, 1.0
# A node that is cut off acknowledges nothing: the connection ends after 5 s of that. Other systems than Linux lack some
# of these.
_KEEPALIVE = {"TCP_KEEPIDLE": 3, "TCP_KEEPINTVL": 1, "TCP_KEEPCNT": 3, "TCP_USER_TIMEOUT": 5000}
# For redis-py.
OPTIONS: dict[str, Any] = {
    "protocol": 3, "socket_keepalive": True,
    "socket_keepalive_options": {getattr(socket, name): n for name, n in _KEEPALIVE.items() if hasattr(socket, name)},
}  # fmt: skip
_NOT_UP = "to wait longer for a server that is not up yet, call wait_for_cluster first"
running_job: ContextVar[Any] = ContextVar("sierradb job", default=None)  # the `Cause` of the caller's handler


class Overdue(redis.TimeoutError):
    """A command has waited for its turn while no server answered those before it."""


class Displaced(redis.RedisError):
    """A command has got no reply, because its batch has failed before its turn. That says nothing about the command."""

    def __init__(self, was_sent: bool) -> None:
        super().__init__("An earlier command of the same connection has failed")
        self.was_sent = was_sent


class Full(redis.RedisError):
    """A node has refused a connection because of a limit. With `stays`, the caller should wait at that node."""

    def __init__(self, refusal: Exception, stays: bool) -> None:
        super().__init__(refusal)
        self.refusal = refusal
        self.stays = stays


class Commands:
    def __init__(
        self, patience: Duration, nodes: int, tracing: object = None, url: str = "", log_error_texts: bool = False
    ) -> None:
        self.strictness = Strictness()
        self.log_error_texts = bool(check_flag("log_error_texts", log_error_texts))
        self.spans = Spans(tracing, url, self.log_error_texts)
        patience = seconds(patience)
        self.patience = patience
        self.nodes = nodes
        self.node = 0  # counts on when one does not serve, which retires the connections made before
        self.hosts: list[Host] = []  # one for each node, if the client spreads
        self.shared: tuple[Any, ...] = ()  # the pools that calls share, which make room for other connections
        self.leaders: Any = None  # the `Leaders` of a client that routes reads
        self.met = False  # a server has answered
        self.silent_since = math.inf  # when the first try began that none has answered since
        self.closed = False
        self._outage = OutageLog(patience)
        self.handled: set[object] = set()  # the values of `running_job` whose handlers have not returned
        self.watches_states = False  # only the fixtures set it, because the checks are slow
        parts = max(math.ceil(min(patience, 1e6) / LONGEST), min(nodes, 2))
        self.limit = min(LONGEST, max(SHORTEST, patience / parts))
        self.hasty = min(HASTY, max(SHORTEST, patience / nodes))

    def is_in_handler(self) -> bool:
        """`close` spares the calls of a handler's thread or task, and of the tasks that it starts."""
        return running_job.get() in self.handled

    def has_ended(self, endless: bool = False) -> bool:
        """Whether `close` applies to the caller. An endless loop ends in a handler, too."""
        return self.closed and (endless or not self.is_in_handler())

    def take_options(self, url: str) -> None:
        if spreads(url):
            self.hosts = [Host() for _ in range(self.nodes)]
        if ignored := ignored_options(url):
            self.strictness.suspect(
                f"the client ignores an option of the URL; leave out {ignored[0]}, and use the arguments of SierraDB"
            )

    def options(self) -> list[dict[str, Any]]:
        """What redis-py is told for usual commands, for hasty ones, and for those that wait for events."""
        limits = self.limit, self.hasty, LONGEST
        return [{**OPTIONS, "socket_timeout": s, "socket_connect_timeout": min(s, 3)} for s in limits]

    def is_overdue(self, send: Send) -> bool:
        """Whether the servers were silent for all the patience of a command, while it waited behind others."""
        return time.monotonic() - max(send.since, self.silent_since) > 0.9 * max(self.patience, SHORTEST * self.nodes)

    def ask(
        self,
        words: list[Any],
        events: Sequence[New] = (),
        waits: bool = False,
        endless: bool = False,
        follows: bool = False,
        conditional: bool = False,
        once: bool = False,
        timeout: float | None = None,
        effect: str = "",
        is_raw: bool = False,
        unpacked: Callable[[], list[Any]] | None = None,
    ) -> Asked:
        """Sends a command until it is answered. All commands here may be sent twice: reads change nothing, and events
        have ids. With `once`, a command that may have been carried out is not sent again. A `timeout` replaces the
        patience, also before a server has answered. `effect` is added to the error if a try may have been carried
        out."""
        tries, began, pause, landed, silence = 0, 0.0, 0.01, False, 0.0
        refusing: set[int] = set()
        called = time.monotonic()
        since = called if timeout is None and not endless else math.inf
        # Only the first try does, so that no call fails by the fault of another one.
        may_share = not (follows or once or is_raw or unpacked)

        def outcome(error: Exception) -> Exception:
            return unknown_outcome(error) if is_raw and landed else _outcome(error, events, landed, effect)

        while True:
            if self.has_ended(endless):
                raise outcome(Closed())
            node, asked = self.node, time.monotonic()
            hasty = self.nodes > 1 and not (landed or follows or once)
            step, may_share = Send(words, waits, hasty, since, may_share, unpacked), False
            try:
                reply = yield step
                self.met, self.silent_since = True, math.inf
                if endless:
                    self._outage.note_reply(tries > 0)
                return reply
            except Overdue as e:
                raise outcome(e) from None
            except Displaced as e:
                landed = landed or e.was_sent
                silence += self._silence_of(asked, hasty)
                continue
            except Full as e:
                code, error = "BUSY", _explained(e.refusal)[1]
                self.met, self.silent_since = True, math.inf
                if not e.stays and self.nodes > 1:
                    self._leave(node, error)
            except redis.DataError as e:
                raise _wrong_type(words) or e from None
            except (redis.ResponseError, *LOST) as e:
                code, error = _explained(e)
                if _is_answer(e):
                    self.met, self.silent_since = True, math.inf
                landed = landed or code in ("TIMEOUT", "DBOPFAILED") or not (code or unsent(e))
            if code in ELSEWHERE | REFUSED and not _needs_upgrade(error) and not self.has_ended(endless):
                self._leave(node, error)
            if once and landed:
                raise outcome(error) if is_raw else error
            refusing.discard(node % self.nodes)
            if code in REFUSED:
                refusing.add(node % self.nodes)
                if len(refusing) == self.nodes:
                    raise outcome(error)
            elif conditional and landed and code == "TOOLARGE":  # the work depends on the state of the leader's index
                raise Unknown([str(e.id) for e in events], error)
            elif code and not _may_pass(code, error) and not (code == "DBOPFAILED" and events):
                raise outcome(error)
            tries, began = tries + 1, began or time.monotonic()  # a program that was busy has not waited yet
            silence += self._silence_of(asked, hasty)
            patience = self._patience_now() if timeout is None else timeout
            # Each node gets its chance, however long the one before took to fail.
            if (tries > self.nodes and time.monotonic() - began > patience) or (
                tries >= self.nodes and silence > 0.9 * patience
            ):
                if not (endless and self.met):
                    if timeout is None and (code == "LOADING" or not self.met):
                        error.args = (f"{str(error).rstrip('.')}; {_NOT_UP}",)
                    raise outcome(error)
                began, silence = time.monotonic(), 0.0
            if endless and self.met:
                self._outage.note_failure(called, error)
            yield random.uniform(pause / 2, pause)  # so that calls which fail together don't come back together
            pause = min(2 * pause, 1.0)

    def ask_stream(self, words: list[Any]) -> Asked:
        """`ask` for ESVER, ESCAN, or EREAD from a version, which the leader of the stream's bucket may answer."""
        leader = self.leaders and self.leaders.leader_for(words)
        return self._ask_leader(leader, words) if leader else self.ask(words)

    def _ask_leader(self, leader: Any, words: list[Any]) -> Asked:
        """After one try, the read takes the usual way, with all its patience."""
        try:
            return (yield Send(words, since=time.monotonic(), may_share=True, leader=leader))
        except Overdue:
            raise
        except (Displaced, redis.DataError):
            pass  # that says nothing about the leader
        except redis.RedisError as e:
            leader.is_lost |= _explained(e)[0] in ELSEWHERE | REFUSED
        return (yield from self.ask(words))

    def _silence_of(self, asked: float, hasty: bool) -> float:
        """Notes and returns for how long a try that has failed has waited for a silent node."""
        took, limit = time.monotonic() - asked, self.hasty if hasty else self.limit
        if not 0.9 * limit < took < 2 * limit:  # the node has refused, or the program was busy
            return 0.0
        self.silent_since = min(self.silent_since, asked)
        return took

    def _leave(self, node: int, error: Exception) -> None:
        """Fails over, unless another thread has done so. If the only address takes no new connection, the present ones
        are the best there are."""
        if self.node == node and (self.nodes > 1 or not unsent(error)):
            self.node = node + 1

    def _patience_now(self) -> float:
        return self.patience if self.met else min(self.patience, FIRST_CONTACT)

    def _check_new(self, new: New, strict: bool | None) -> None:
        if new.tags:
            self.strictness.check_list("tags", new.tags, strict)
            self.strictness.check_tags(texts("tags", new.tags), strict)
        if new.time is not None or new.due is not None:
            self.strictness.check_time(new.time, strict)
            check_zone(new.due, strict)
        self.strictness.check_stream_id(new.stream, strict)

    def append(self, new: New, strict: bool | None = None) -> Steps:
        self._check_new(new, strict)
        new = named(new)
        reply = yield from self.ask(["EAPPEND", *words(new), *keyed(new.partition_key)], [new])
        yield Give(reply[b"stream_version"])

    def commit(self, events: Sequence[New], *options: str, strict: bool | None = None) -> Steps:
        yield Give((yield from self.transaction(events, options, strict)))

    def transaction(
        self,
        events: Sequence[New],
        options: Sequence[Any],
        strict: bool | None,
        key: str = "",
        effects: Effects | None = None,
    ) -> Asking[Appended]:
        """Appends all events or none, which `listed` has returned. `options` come before the key, which is that of the
        first stream by default."""
        for new in events:
            self._check_new(new, strict)
        events = [named(new) for new in (effects(list(events)) if effects else events)]
        conditional = "UNLESS" in options
        takes_tags = conditional or any(new.tags for new in events)  # EMAPPEND also takes a stream named TAG
        check_order(events, takes_tags)
        head, key = ["ETAPPEND" if takes_tags else "EMAPPEND", *options], key_of(events, key)

        def unpacked() -> list[Any]:
            return [*head, key, *itertools.chain.from_iterable(map(words, events))]

        if len(events) >= EVENTS_MIN and (argument := packed(events)):
            asking = self.ask([*head, "PACKED", key, argument], events, conditional=conditional, unpacked=unpacked)
        else:
            asking = self.ask(unpacked(), events, conditional=conditional)
        reply = yield from asking
        versions, position = versions_of(reply[b"events"]), reply.get(b"position") or b""
        return Appended(versions, reply[b"partition_id"], reply[b"first_partition_sequence"], position.decode())

    def read(
        self,
        stream: str,
        start: int | None,
        backwards: bool,
        stop: int | None,
        limit: int | None,
        key: Key,
        strict: bool | None,
    ) -> Steps:
        self.strictness.check_stream_ids([stream], strict)
        self.strictness.check_range(start, stop, backwards, strict)
        at: int | str = ("+" if backwards else "-") if start is None else start
        count = 1 if backwards else PAGE  # often only the last event is wanted
        more = True
        while more and limit != 0:
            count = min(count, limit or count)
            if backwards:
                page = yield from self.ask_stream(["ESCAN", stream, at, "-", "COUNT", count, *keyed(key)])
                events = [event(e) for e in page[b"events"]]
            else:
                at = 0 if at == "-" else at  # EREAD has no word for the first version
                page = yield from self.ask_stream(["EREAD", stream, "FROM", at, "COUNT", count, *keyed(key), "PACKED"])
                events = events_of(page)
            wanted = [e for e in events if stop is None or (e.version > stop if backwards else e.version < stop)]
            yield GiveEach(wanted)
            count, limit = min(10 * count, PAGE), limit and limit - len(events)
            if more := page[b"has_more"] and len(wanted) == len(events) > 0:
                at = events[-1].version + (-1 if backwards else 1)

    def get(self, id: str) -> Steps:
        e = yield from self.ask(["EGET", str(id)])
        yield Give(None if e is None else event(e))

    def version(self, stream: str, key: Key, strict: bool | None = None) -> Steps:
        self.strictness.check_stream_ids([stream], strict)
        yield Give((yield from self.ask_stream(["ESVER", stream, *keyed(key)])))

    def wait_for_cluster(self, patience: Duration) -> Steps:
        limit = seconds(patience)
        if not isinstance(limit, int | float) or not limit >= 0:
            raise ValueError(f"patience must be a timedelta, a number of seconds or math.inf: got {patience!r}")
        yield Give((yield from self.ask(["PING"], timeout=limit)))

    def end(self) -> Steps:
        yield Give((yield from self.ask(["EPREAD", "*", "FROM", LATEST, "COUNT", 0]))[b"position"].decode())

    def execute(self, words: Sequence[Any], repeatable: bool = False) -> Steps:
        yield Give((yield from self.ask(list(words), once=not repeatable, is_raw=True)))

    def streams(self, prefix: str) -> Steps:
        check_prefix(prefix)
        self.strictness.check_prefixes([prefix])
        after: list[Any] = []
        more = True
        while more:
            page = yield from self.ask(["ESTREAMS", "PREFIX", prefix, "COUNT", PAGE, *after])
            for s in page[b"streams"]:
                last = Stream(
                    s[b"stream_id"].decode(), s[b"stream_version"], s[b"partition_key"].decode(), s[b"partition_id"]
                )
                after = ["AFTER", last.id, "PARTITION_KEY", last.key]
                yield Give(last)
            more = page[b"has_more"]

    def sequence(self, partition: int | str) -> Steps:
        yield Give((yield from self.ask(["EPSEQ", partition])))


def giving(asking: Asked) -> Steps:
    """Gives the result of a command that returns it."""
    yield Give((yield from asking))


def is_outage(e: Exception) -> bool:
    """Whether an error only says that SierraDB is away or overloaded, so that its traceback explains nothing."""
    return isinstance(e, (*LOST, Unknown)) or (isinstance(e, SierraError) and e.code in PASSING)


def _needs_upgrade(e: Exception) -> bool:
    """Whether a command needs a store format or a release that some node lacks."""
    return bool(re.match(r"UNAVAILABLE .*\bneeds? (format|version) \d", str(e)))


def is_full(e: Exception) -> bool:
    """Whether a node has refused a connection because of its own limit, or that of the user."""
    return bool(re.match(r"(ERR |UNAVAILABLE |Error connecting to the server\. )?max number of clients", str(e)))


def unsent(e: Exception) -> bool:
    """Whether a command can't have reached a server. redis-py has no type for that, but these words."""
    return "connecting to" in str(e)


def unmet(e: Exception) -> Exception:
    """The error of a connection on which nobody answered the first words, so that no command was sent."""
    return e if _is_answer(e) else redis.ConnectionError(f"Error connecting to the server. {e}")


def _wrong_type(words: list[Any]) -> Exception | None:
    """The error for a word that redis-py can't send. Its own error does not say which word that is."""
    for before, word in itertools.pairwise(words):
        if isinstance(word, bool) or not isinstance(word, str | bytes | memoryview | int | float):
            return redis.DataError(
                f"the argument after {before!r:.60} in {words[0]} is a {type(word).__name__}, expected a text or a "
                "number: check the order and the types of the arguments"
            )
    return None


def _may_pass(code: str, error: Exception) -> bool:
    """Whether another try may succeed. Only an operator can upgrade the format of a store."""
    return code in PASSING and ": send ECLUSTER UPGRADE" not in str(error)


def _is_answer(e: Exception) -> bool:
    return isinstance(e, redis.ResponseError) or type(e).__name__ in STRIPPED


def _explained(e: Exception) -> tuple[str, Exception]:
    """The code of an error, "" if the node was only out of reach, and the error as the caller gets it."""
    if _is_answer(e):
        code, text = _code(e)
        return code, ERRORS.get(code, SierraError)(text)
    if isinstance(e.__context__, ssl.SSLCertVerificationError):
        return CertificateRefused.code, CertificateRefused(str(e))
    return "", e


def _code(e: Exception) -> tuple[str, str]:
    """The code of an answer, and its text with it: redis-py leaves out those that it knows."""
    text, code = str(e), STRIPPED.get(type(e).__name__)
    if code == "WRONGPASS" and text.startswith("Authentication required"):  # redis-py has one type for both
        code = "NOAUTH"
    if not code and (known := re.match(r"[A-Z][A-Z0-9]+(?= |$)", text)):
        return known[0], text
    return code or "ERR", f"{code or 'ERR'} {text}"


def _outcome(error: Exception, events: Sequence[New], landed: bool, effect: str) -> Exception:
    """What the caller is told after the last try, if one of them may have landed."""
    code = error.code if isinstance(error, SierraError) else ""
    if events and landed and code not in SURE and not _passed(error, events):
        return Unknown([str(e.id) for e in events], error)
    if effect and landed:
        error.args = (f"{str(error).rstrip('.')}; {effect}",)
    return error


def _passed(error: Exception, events: Sequence[New]) -> bool:
    """Whether all streams have gone past what was expected, so that no earlier try can land."""
    at = error.current if isinstance(error, WrongVersion) else None
    if at is None or any(e.expected == "exists" for e in events):
        return False
    return all(e.expected < at for e in events if isinstance(e.expected, int))

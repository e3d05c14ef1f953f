"""The jobs that a worker holds: which may start, how many more to read, and what the group has to be told.

It does no I/O, reads no clock and has no lock. Its caller passes the time, by `time.monotonic`.
"""

import heapq
import math
from collections import defaultdict, deque
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from ._groups import Lease

HELD_MAX, HELD_PER_SLOT = 1000, 100  # jobs that run or wait
READ_AHEAD = 0.1  # seconds of work that a worker takes beyond its free slots
SLOW_AFTER = 1.0  # seconds for which a job may wait behind others, before the next renewal releases it
ACK_EVERY = 0.1  # seconds for which acknowledgements are gathered while their streams have further jobs
ACK_SOON = 0.01  # the same while only other streams have jobs, and these take less than that
_WEIGHT = 0.125  # of the last job in the mean time of a job
_LATE_RENEWALS = 3  # after which a job starts although its lease may be about to end

Dealt = dict[bytes, Any]
StreamKey = tuple[bytes, bytes]


@dataclass(eq=False, slots=True)
class Held:
    """One delivery of an event."""

    dealt: Dealt
    receipt: bytes
    stream: StreamKey
    number: int  # counts the deliveries
    received: float
    began: float = 0.0
    lease: Lease = field(default_factory=Lease)
    is_lost: bool = False  # its lease has ended, so the queue of its stream does not depend on it
    is_overdue: bool = False  # its handler has taken longer than max_lease, and may never return


class Schedule:
    def __init__(self, concurrency: int, max_lease: float) -> None:
        self._slots = concurrency
        self._max_lease = max_lease
        self._queues: dict[StreamKey, deque[Held]] = {}  # none is empty
        self._ready: list[tuple[int, StreamKey]] = []  # a heap of the queues whose streams are free
        self._unacknowledged: dict[StreamKey, bytes] = {}  # the receipts in `done` for which their streams wait
        self._received = 0
        self._mean = math.inf  # seconds for a job
        self._last_start = -math.inf
        self._late_renewals = 0
        self._has_suspect = False  # until the group knows how that job has ended
        self.running: dict[StreamKey, Held] = {}
        self.waiting = 0  # jobs in the queues
        self.timeout = 0.0  # of the group; 0 until a node has told it
        self.tries = 0  # likewise
        self.renewed = 0.0  # since when all leases are known to last for the timeout
        # Each entry of these stays until the group has confirmed it.
        self.done: list[bytes] = []
        self.unwanted: list[bytes] = []
        self.failures: list[tuple[bytes, list[Any]]] = []  # receipts, with the commands that report them
        self.pauses: list[tuple[Held, int]] = []  # with milliseconds; such a job still counts as running
        self.ack_at = math.inf

    def wanted(self) -> int:
        """How many jobs to read now."""
        if self._has_suspect and not self.waiting and self._is_settled():
            self._has_suspect = False
        if self._has_suspect or self.pauses or len(self.done) + len(self.failures) > HELD_MAX:
            return 0
        held = self.waiting + len(self.running)
        if self._slots == 1 and (held or not self._is_settled()):  # any reply may have a suspect job, without a mark
            return 0
        limit = min(HELD_PER_SLOT * self._slots, HELD_MAX)
        if not self._may_take_ahead():
            return max(0, min(self._slots - len(self.running.keys() | self._queues.keys()), limit - held))
        ahead = int(min(self._slots * READ_AHEAD / self._mean, limit - self._slots))
        room = self._slots + ahead - held
        free = self._slots - len(self.running) - len(self._ready)  # the queue of one stream fills only one slot
        if free <= 0 and room < ahead / 2:
            return 0
        return max(0, min(max(room, free), limit - held))

    def receive(self, events: list[Dealt], now: float) -> None:
        if not events:
            return
        if not (self.waiting or self.done or self._has_timely_job()):
            self.renewed = now
        queues: dict[StreamKey, deque[Held]] = defaultdict(deque)
        for e in events:
            stream = e[b"partition_key"], e[b"stream_id"]
            self._received += 1
            queues[stream].append(Held(e, e[b"receipt"], stream, self._received, now))
        for stream in queues:  # a stream comes again only after its lease has ended
            self._queues.pop(stream, None)
            if earlier := self.running.get(stream):
                _lose(earlier)
        # A job that hangs comes back as a suspect. To wait for that one would stop the whole worker.
        first = self.running.get(next(iter(queues)))
        may_wait = self.tries != 1  # with one try, a crash would park the job while it waits
        if events[0].get(b"suspect") and may_wait and not (first and first.is_overdue):
            self.release_waiting()
            self._has_suspect = True
        self._queues.update(queues)
        self._index()

    def startable(self, now: float) -> int:
        """How many jobs could start, if there were slots for them."""
        if self.pauses or self.is_stale(now) or (self._has_suspect and not self._is_settled()):
            return 0
        return len(self._ready)

    def is_stale(self, now: float) -> bool:
        """Whether the leases may be about to end, as after a pause of the process."""
        return now - self.renewed >= self.timeout * 2 / 3 and self._late_renewals < _LATE_RENEWALS

    def awaits_renewal(self, now: float) -> bool:
        """Whether nothing happens until the leases are renewed."""
        return self.waiting > 0 and not self.running and self.is_stale(now)

    def start(self, now: float) -> Held | None:
        if not self.startable(now):
            return None
        _, stream = heapq.heappop(self._ready)
        queue = self._queues[stream]
        job = queue.popleft()
        if not queue:
            del self._queues[stream]
        self.waiting -= 1
        self.running[stream] = job
        self._late_renewals = 0
        job.began = self._last_start = now
        job.lease.end = self.renewed + self.timeout
        return job

    def finish(self, job: Held, now: float) -> None:
        """The group hands out the next event of a stream only after the last acknowledgement, so that can't wait long.
        But a command for each quick job would cost as much as the job."""
        self.done.append(job.receipt)
        self._measure(job, now)
        has_next, may_gather = job.stream in self._queues, self._may_take_ahead()
        due = now
        if may_gather and has_next:
            due += ACK_EVERY
        elif may_gather and self._ready and self._mean < ACK_SOON:
            due += ACK_SOON
        if due < self.ack_at:
            self.ack_at = due
        self._end(job)
        if has_next and not may_gather:
            self._unacknowledged[job.stream] = job.receipt
            self._index()

    def note_acknowledged(self, count: int) -> None:
        """The group has confirmed the first entries of `done`."""
        del self.done[:count]
        if self._unacknowledged:
            self._unacknowledged = {s: receipt for s, receipt in self._unacknowledged.items() if receipt in self.done}
            self._index()

    def fail(self, job: Held, command: list[Any], now: float) -> None:
        """With the command, the later events of the stream go back, too. They come again only when the earlier ones
        are acknowledged, so that can't wait."""
        self.failures.append((job.receipt, command))
        self.ack_at = -math.inf
        self._measure(job, now)
        self._drop_queue(job)
        self._end(job)

    def release(self, job: Held) -> None:
        """Gives back a job that has started, at no cost to its tries."""
        self.unwanted.append(job.receipt)
        self.ack_at = -math.inf
        self.unwanted += [later.receipt for later in self._drop_queue(job)]
        self._end(job)

    def release_waiting(self, which: Callable[[Held], bool] = lambda _: True) -> None:
        """Gives back the queues whose first jobs meet a condition."""
        for stream in [stream for stream, queue in self._queues.items() if which(queue[0])]:
            self.unwanted += [job.receipt for job in self._queues.pop(stream)]
            self.ack_at = -math.inf
        self._index()

    def release_slow(self, now: float) -> None:
        """Gives back the jobs that have waited long behind others."""
        if self._has_suspect and self._has_timely_job():  # it would come back, and never get its turn
            return
        since = now - min(SLOW_AFTER, self._max_lease)
        if not self.running:
            since = min(since, self._last_start)
        self.release_waiting(lambda job: job.received <= since)

    def mark_overdue(self, now: float) -> int:
        """Returns how many handlers have passed max_lease since the last call. Their leases are left to end."""
        late = [job for job in self.running.values() if not job.is_overdue and now - job.began >= self._max_lease]
        for job in late:
            job.is_overdue = True
        return len(late)

    def receipts(self) -> list[bytes]:
        """Those whose leases have to be renewed."""
        running = [job.receipt for job in self.running.values() if not job.is_overdue]
        return [*self.done, *running, *(job.receipt for queue in self._queues.values() for job in queue)]

    def held(self) -> set[bytes]:
        """The receipts of the jobs that a closed connection would cost a try."""
        return {*self.receipts(), *self.unwanted, *(receipt for receipt, _ in self.failures)}

    def note_renewal(self, lost: set[bytes], timeout: float, sent: float, now: float) -> None:
        self.timeout = timeout
        self.renewed = max(self.renewed, sent)
        self._late_renewals = self._late_renewals + 1 if now - sent >= timeout * 2 / 3 else 0
        for job in self.running.values():
            if job.receipt in lost:
                _lose(job)
            elif not job.is_overdue and now < job.lease.end:  # a handler may have seen that its lease has ended
                job.lease.end = self.renewed + timeout
        kept = {stream: deque(j for j in queue if j.receipt not in lost) for stream, queue in self._queues.items()}
        self._queues = {stream: queue for stream, queue in kept.items() if queue}
        self._index()

    def tell_at(self) -> float:
        """When the group has to be told of jobs that have ended or are given back."""
        if self.unwanted or self.failures or self.pauses or (self.done and self._has_suspect):
            return -math.inf
        return self.ack_at

    def _may_take_ahead(self) -> bool:
        """Whether the group is known to have several tries. With one try, a crash parks the first unacknowledged job
        of each stream that the worker holds, so that must be the job which is running."""
        return self.tries > 1

    def _is_settled(self) -> bool:
        """Whether a crash of the process would cost no job that has started a try."""
        return not (self.done or self.unwanted or self.failures or self._has_timely_job())

    def _has_timely_job(self) -> bool:
        return any(not job.is_overdue for job in self.running.values())

    def _measure(self, job: Held, now: float) -> None:
        took = max(now - job.began, 1e-6)
        self._mean = took if self._mean == math.inf else self._mean + _WEIGHT * (took - self._mean)

    def _drop_queue(self, job: Held) -> deque[Held]:
        dropped = deque() if job.is_lost else self._queues.pop(job.stream, deque())
        self.waiting -= len(dropped)
        return dropped

    def _end(self, job: Held) -> None:
        del self.running[job.stream]
        if queue := self._queues.get(job.stream):
            heapq.heappush(self._ready, (queue[0].number, job.stream))
            if job.is_overdue and not self._has_suspect:  # the suspect that has waited for it must come again, alone
                self.release_waiting(lambda first: bool(first.dealt.get(b"suspect")))

    def _index(self) -> None:
        self.waiting = sum(map(len, self._queues.values()))
        busy = self.running.keys() | self._unacknowledged.keys()
        self._ready = sorted((queue[0].number, s) for s, queue in self._queues.items() if s not in busy)


def _lose(job: Held) -> None:
    job.is_lost = True
    job.lease.end = job.began

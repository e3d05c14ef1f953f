"""Dynamic consistency boundaries beyond the library's suite: deletions, rivals, cost, and the data of version 0.1."""

import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest
import redis
from conftest import serving
from eventsourcing.dcb import tests as suite
from eventsourcing.dcb.api import DCBAppendCondition, DCBEvent, DCBQuery, DCBQueryItem
from eventsourcing.persistence import DataError, IntegrityError, OperationalError
from school import first_term, join, tagged

from eventsourcing_sierradb import SierraDBDatastore
from eventsourcing_sierradb._dcb_untagged import UntaggedLog
from eventsourcing_sierradb.dcb import SierraDBDCBRecorder
from sierradb import SierraError

BINARY, HERE = os.environ.get("SIERRADB", "sierradb"), Path(__file__).parent


def recorder_of(name: str, address: str = "") -> SierraDBDCBRecorder:
    return SierraDBDCBRecorder(SierraDBDatastore(address or os.environ["SIERRADB_URL"], name))


@pytest.fixture
def recorder() -> SierraDBDCBRecorder:
    return recorder_of(uuid4().hex)


def test_strict_client_takes_any_type_and_tag() -> None:
    recorder = SierraDBDCBRecorder(SierraDBDatastore(os.environ["SIERRADB_URL"], uuid4().hex, strict=True))
    query = DCBQuery([DCBQueryItem(["A,B"], ["a*"])])
    recorder.append([DCBEvent("A,B", b"", ["a*"])], DCBAppendCondition(query))
    assert len(list(recorder.read(query))) == len(list(recorder.read(query, limit=1))) == 1
    with recorder.subscribe(query) as subscription:
        assert next(subscription).event.tags == ["a*"]
    assert recorder.append([DCBEvent("Named", b"", ["name:Ann "])])


@pytest.fixture
def old_store(tmp_path: Path) -> Iterator[str]:
    """Its partition has another event first, so that sequences and versions differ."""
    with serving(tmp_path / "old") as address:
        recorder_of("School", address).datastore.db.append("{School}other", "Noted")
        subprocess.run([BINARY, "import", "-a", address, HERE / "school-0.1.jsonl"], check=True, capture_output=True)
        yield address


def test_old_data_keeps_its_positions(old_store: str) -> None:
    old = recorder_of("School", old_store)
    assert [(e.position, e.event.type) for e in old.read(tagged("course:1"))] == [(2, "Defined"), (3, "Joined")]
    with pytest.raises(IntegrityError):
        old.append([DCBEvent("Joined", b"")], DCBAppendCondition(tagged("student:Zoë"), after=3))
    assert join(old, "course:1", "student:Bob") == 5
    with old.subscribe(tagged("course:1"), after=2) as subscription:
        assert [next(subscription).position for _ in range(2)] == [3, 5]
    last = next(old.datastore.db.read("{School}decisions", backwards=True))
    assert (last.metadata, last.tags) == (["course:1", "student:Bob"], ())  # as version 0.1 reads it


def test_old_layout_passes_the_suite() -> None:
    for test in suite.DCBRecorderTestCase._test_append_read, suite.DCBRecorderTestCase._test_append_subscribe:
        old = recorder_of(uuid4().hex)
        old._known = UntaggedLog(old.datastore)
        test(suite.DCBRecorderTestCase(), old)


def test_old_application_stays_old_when_all_is_trimmed(old_store: str) -> None:
    old = recorder_of("School", old_store)
    old.datastore.db.trim("{School}decisions", keep=0)
    with pytest.raises(DataError, match="SIERRADB_ALLOW_DELETED"):
        join(old, "course:1", "student:Zoë")
    old.datastore.allow_deleted = True
    assert join(old, "course:1", "student:Zoë") == 5
    assert old.stream == "{School}decisions"


@pytest.mark.skipif(not shutil.which("jq"), reason="needs jq")
def test_move_of_the_manual(old_store: str, other_server: str, recorder: SierraDBDCBRecorder) -> None:
    page = (HERE.parent / "README.md").read_text()
    (script,) = re.findall(r"```sh\n(sierradb export.*?)```", page, re.DOTALL)
    script = script.replace("sierradb ", '"$0" ').replace("old:9090", old_store).replace("new:9090", other_server)
    subprocess.run(["bash", "-o", "pipefail", "-c", script.replace("Shop", "School"), BINARY], check=True)
    moved = recorder_of("School", other_server)
    first_term(recorder)
    assert moved.stream == "{School}tagged"
    for query in None, tagged("student:Zoë"):
        assert [e.event for e in moved.read(query)] == [e.event for e in recorder.read(query)] != []


def test_both_layouts_are_refused(old_store: str) -> None:
    mixed = recorder_of("School", old_store)
    mixed.datastore.db.append("{School}tagged", "Joined", tags=["course:1"])
    with pytest.raises(OperationalError, match="both"):
        join(mixed, "course:1", "student:Bob")


def test_one_of_many_rivals_wins(recorder: SierraDBDCBRecorder) -> None:
    def claim(tag: str) -> bool:
        try:
            return bool(recorder.append([DCBEvent("Claimed", b"", [tag])], DCBAppendCondition(tagged(tag))))
        except IntegrityError:
            return False

    with ThreadPoolExecutor(8) as pool:
        assert sum(pool.map(claim, [f"seat:{n // 8}" for n in range(160)])) == 20


@pytest.mark.parametrize("earlier", [0, 1])
def test_head_covers_no_event_that_was_not_read(
    recorder: SierraDBDCBRecorder, monkeypatch: pytest.MonkeyPatch, earlier: int
) -> None:
    db, event = recorder.datastore.db, DCBEvent("Claimed", b"", ["a"])
    after, find = recorder.append([DCBEvent("Opened", b"")]) if earlier else None, db.find

    def then_a_rival(*args: Any, **options: Any) -> Any:
        found = find(*args, **options)
        recorder.append([event])
        return found

    monkeypatch.setattr(db, "find", then_a_rival)
    response = recorder.read(tagged("a"), after=after)
    assert (list(response), response.head) == ([], after)
    with pytest.raises(IntegrityError):
        recorder.append([event], DCBAppendCondition(tagged("a"), response.head))


def test_head_of_an_empty_application_holds_in_either_layout(recorder: SierraDBDCBRecorder) -> None:
    datastore, event = recorder.datastore, DCBEvent("Claimed", b"", ["a"])
    datastore.db.append(datastore.partition + "other", "Noted")
    condition = DCBAppendCondition(tagged("a"), recorder.read(tagged("a")).head)
    UntaggedLog(datastore).append([event], None)  # a rival with version 0.1 of the module
    with pytest.raises(IntegrityError):
        recorder.append([event], condition)


def test_erased_events_match_nothing(recorder: SierraDBDCBRecorder) -> None:
    db, event = recorder.datastore.db, DCBEvent("Claimed", b"", ["a"])
    recorder.append([event, event])
    for e in db.read(recorder.stream):
        db.erase(e.id)
    position = recorder.append([event], DCBAppendCondition())
    assert [e.position for e in recorder.read(limit=1)] == [position]
    with pytest.raises(IntegrityError):
        recorder.append([event], DCBAppendCondition(DCBQuery([DCBQueryItem(tags=["b"]), DCBQueryItem()])))


def test_a_trimmed_event_fails_the_reads_that_pass_over_it(recorder: SierraDBDCBRecorder) -> None:
    event = DCBEvent("Claimed", b"", ["a"])
    first, second = recorder.append([event]), recorder.append([event])
    recorder.datastore.db.trim(recorder.stream, keep=1)
    with recorder.subscribe() as subscription:
        for read in recorder.read, lambda: recorder.read(tagged("a"), limit=1), lambda: next(subscription):
            with pytest.raises(DataError, match="SIERRADB_ALLOW_DELETED"):
                read()
    assert [e.position for e in recorder.read(after=first)] == [second]
    recorder.datastore.allow_deleted = True
    assert [e.position for e in recorder.read()] == [second]


def test_other_streams_of_the_partition_match_nothing(recorder: SierraDBDCBRecorder) -> None:
    recorder.datastore.db.append(recorder.datastore.partition + "other", "Claimed", tags=["a"])
    assert list(recorder.read()) == []
    recorder.append([DCBEvent("Claimed", b"", ["a"])], DCBAppendCondition(tagged("a")))


def test_condition_with_too_much_work(recorder: SierraDBDCBRecorder, monkeypatch: pytest.MonkeyPatch) -> None:
    db, event = recorder.datastore.db, DCBEvent("Claimed", b"", ["a"])
    append_unless = db.append_unless

    def only_from_the_end(key: str, query: Any, events: Any, start: int, **options: Any) -> Any:
        if start == 0:
            raise SierraError("TOOLARGE read first")
        return append_unless(key, query, events, start, **options)

    recorder.append([DCBEvent("Opened", b"")])
    monkeypatch.setattr(db, "append_unless", only_from_the_end)
    recorder.append([event], DCBAppendCondition(tagged("a")))
    with pytest.raises(IntegrityError):
        recorder.append([event], DCBAppendCondition(tagged("a")))


def test_condition_need_not_match_its_events(caplog: pytest.LogCaptureFixture) -> None:
    recorder = SierraDBDCBRecorder(SierraDBDatastore(os.environ["SIERRADB_URL"], uuid4().hex))
    recorder.append([DCBEvent("Shipped", b"", ["shipment:1"])], DCBAppendCondition(tagged("cancelled:1")))
    assert caplog.messages == []


def test_bad_tags(recorder: SierraDBDCBRecorder) -> None:
    for tags in [""], ["x" * 256], [str(n) for n in range(33)]:
        with pytest.raises(DataError, match="tag"):
            recorder.append([DCBEvent("Claimed", b"", tags)])
    assert list(recorder.read()) == []


def test_decision_costs_what_it_reads(recorder: SierraDBDCBRecorder, monkeypatch: pytest.MonkeyPatch) -> None:
    """Counts what the server is asked and sends, since a time would depend on the machine."""
    first_term(recorder)
    recorder.append([DCBEvent("Joined", b"", [f"course:x{n}", f"student:x{n}"]) for n in range(3000)])
    parse, sent = redis.Redis.parse_response, []

    def counted(node: redis.Redis, connection: Any, name: str) -> Any:
        reply = parse(node, connection, name)
        if name == "EPREAD":
            sent.append((name, len(reply[b"heads"]) // reply[b"head_size"]))
        else:
            sent.append((name, len(reply[b"events"])))
        return reply

    monkeypatch.setattr(redis.Redis, "parse_response", counted)
    join(recorder, "course:1", "student:Zoë")
    assert sent == [("EPREAD", 3), ("ETAPPEND", 1)]

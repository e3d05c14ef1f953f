"""An application with dynamic consistency boundaries. school-0.1.jsonl is an export of what `first_term` stored with
version 0.1 of the module."""

from eventsourcing.dcb.api import DCBAppendCondition, DCBEvent, DCBQuery, DCBQueryItem, DCBRecorder


def tagged(*tags: str) -> DCBQuery:
    return DCBQuery([DCBQueryItem(tags=list(tags))])


def join(recorder: DCBRecorder, course: str, student: str) -> int:
    """One decision: reads what the course and the student have done, and appends unless that has changed."""
    query = DCBQuery([DCBQueryItem(["Defined", "Joined"], [course]), DCBQueryItem(["Joined"], [student])])
    head = recorder.read(query).head
    return recorder.append([DCBEvent("Joined", b"\xff\x00", [course, student])], DCBAppendCondition(query, head))


def first_term(recorder: DCBRecorder) -> None:
    recorder.append([DCBEvent("Opened", b"{}"), DCBEvent("Defined", b'{"seats":2}', ["course:1"])])
    join(recorder, "course:1", "student:Zoë")
    join(recorder, "course:2", "student:Zoë")

from wsgiref.types import StartResponse, WSGIEnvironment

from .models import Request, Session, Total, db
from .sales import sales


def application(environ: WSGIEnvironment, start_response: StartResponse) -> list[bytes]:
    stream = environ["PATH_INFO"][1:]
    with Session.begin() as session:
        session.add(Request())
        session.flush()
        db.append(stream, "Paid", {"cents": 1})
        sales.wait(60)
        cents = session.get_one(Total, stream).cents
    start_response("200 OK", [])
    return [b"%d" % cents]

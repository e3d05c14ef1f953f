"""The routes. FastAPI runs each in a thread, so they use the blocking client."""

import hmac
from contextlib import suppress
from dataclasses import asdict
from datetime import UTC, datetime
from typing import Annotated, Any
from uuid import UUID

from fastapi import Depends, FastAPI, Header, HTTPException, Request, Response
from pydantic import BeforeValidator
from sqlalchemy import Engine, select
from sqlalchemy.orm import Session

from sierradb import Once, Query, QueryItem, ReadModel, SierraDB, WrongVersion

from .catalog import CourseRow, CustomerRow
from .decisions import NotFoundError, courses, register, registered
from .events import COURSE, CUSTOMER, CUSTOMERS, DEPARTURE, Booking, Contact, CustomerLeft, Departure, Offer
from .web import Body, CourseInput, CustomerInput, Id, ReservationInput, SizeInput, answer_errors, parse_key

Key = Annotated[UUID, BeforeValidator(parse_key), Header(alias="Idempotency-Key")]


def create_app(db: SierraDB, model: ReadModel, engine: Engine, secret: bytes) -> FastAPI:
    app = FastAPI(openapi_url=None)  # authorization belongs here, as dependencies=[Depends(check_caller)]
    answer_errors(app)

    def keyed_hash(content: bytes) -> str:
        """Without the key, nobody can test a guess against what stays of a forgotten customer."""
        return hmac.new(secret, content, "sha256").hexdigest()

    def view_of(request: Request, key: Key, body: Body) -> Once:
        """Stores the events of a request one time, however often it comes, and refuses its key for another request."""
        return db.once(key).with_content(keyed_hash(request.url.path.encode() + b"\n" + body))

    of_request = Depends(view_of)

    @app.post("/courses", status_code=201)
    def open_course(key: Key, body: Body, once: Annotated[Once, of_request]) -> dict[str, UUID]:
        given = CourseInput.model_validate_json(body)
        stream, offer = f"{COURSE}{key}", Offer(given.title, given.seats, given.cents)
        once.decide_stream(stream, lambda course: course.open(stream, offer), aggregate=courses)
        return {"id": key}

    @app.get("/courses")
    def list_courses() -> list[dict[str, Any]]:
        model.wait()  # so that the caller sees its own writes
        with Session(engine) as session:
            rows = session.scalars(select(CourseRow).order_by(CourseRow.title, CourseRow.id).limit(100))
            return [asdict(row) for row in rows]

    @app.get("/courses/{id}")
    def show_course(id: Id, response: Response) -> dict[str, Any]:
        course, version = db.load(f"{COURSE}{id}", courses)
        course.check_exists()
        response.headers["ETag"] = f'"{version}"'
        return {
            "id": id,
            "title": course.title,
            "seats": course.seats,
            "cents": course.cents,
            "taken": len(course.taken),
        }

    @app.patch("/courses/{id}", status_code=204)
    def resize_course(id: Id, body: Body, if_match: Annotated[list[str] | None, Header()] = None) -> None:
        seats = SizeInput.model_validate_json(body).seats
        if if_match is None:
            raise HTTPException(428, "send the ETag of the course as If-Match")
        version = db.load(f"{COURSE}{id}", courses).version
        if version is None:
            raise NotFoundError("there is no such course")
        # A proxy that compresses makes an ETag weak.
        etags = [etag.strip().removeprefix("W/") for etag in ",".join(if_match).split(",")]
        if f'"{version}"' not in etags and "*" not in etags:
            raise HTTPException(412, "the course has changed")
        aggregate = courses if "*" in etags else courses.at(version)
        try:
            db.decide_stream(f"{COURSE}{id}", lambda course: course.resize(seats), aggregate=aggregate)
        except WrongVersion:
            raise HTTPException(412, "the course has changed") from None

    @app.post("/courses/{id}/reservations", status_code=201)
    def reserve_seat(id: Id, key: Key, body: Body, once: Annotated[Once, of_request]) -> dict[str, UUID]:
        booking = Booking(key, ReservationInput.model_validate_json(body).customer, datetime.now(UTC))
        is_registered = db.load(f"{CUSTOMER}{booking.customer}", registered).state
        # The decision refuses an unknown customer, because there a repeat of a stored request still succeeds.
        once.decide_stream(f"{COURSE}{id}", lambda course: course.reserve(booking, is_registered), aggregate=courses)
        return {"id": key}

    @app.post("/courses/{id}/reservations/{reservation}/payment", status_code=204)
    def pay_seat(id: Id, reservation: Id, once: Annotated[Once, of_request]) -> None:
        once.decide_stream(f"{COURSE}{id}", lambda course: course.pay(reservation), aggregate=courses)

    @app.post("/customers", status_code=201)
    def register_customer(key: Key, body: Body, once: Annotated[Once, of_request]) -> dict[str, UUID]:
        given = CustomerInput.model_validate_json(body)
        stream, contact = f"{CUSTOMER}{key}", Contact(given.name, given.email)
        tag = "email:" + keyed_hash(contact.email.strip().encode().lower())  # only ASCII letters, as in any language
        same_address = Query([QueryItem(tags=[tag])], [CUSTOMERS])
        with suppress(WrongVersion):  # the request is a repeat, and its customer was forgotten meanwhile
            once.decide(CUSTOMERS, same_address, lambda found: register(found, stream, contact, tag))
        return {"id": key}

    @app.get("/customers/{id}")
    def show_customer(id: Id) -> dict[str, Any]:
        model.wait()
        with Session(engine) as session:
            if row := session.get(CustomerRow, str(id)):
                return asdict(row)
        raise NotFoundError("there is no such customer")

    @app.delete("/customers/{id}", status_code=202, response_class=Response)
    def remove_customer(id: Id) -> None:
        if db.version(f"{CUSTOMER}{id}") is None:
            raise NotFoundError("there is no such customer")
        with suppress(WrongVersion):  # an earlier request has stored the event
            db.commit([CustomerLeft.new(f"{DEPARTURE}{id}", Departure(), expected="empty")])

    return app

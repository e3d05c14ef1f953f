"""What all routes share: the checks of their input, and the statuses of errors."""

import logging
import re
from typing import Annotated, Any
from uuid import UUID

import redis
import sqlalchemy.exc
from fastapi import Depends, FastAPI, HTTPException, Request
from fastapi.exceptions import RequestValidationError
from fastapi.responses import JSONResponse
from pydantic import BaseModel, BeforeValidator, Field, ValidationError
from starlette.exceptions import HTTPException as StarletteError

from sierradb import SierraError, Unknown

from .decisions import ConflictError, NotFoundError, UnknownCustomerError

BODY_MAX = 16 << 10
# A later try of the same request may succeed, perhaps at an instance of a newer release.
PASSING = {"BEHIND", "BUSY", "LOADING", "MATCHED", "NOTLEADER", "TIMEOUT", "UNAVAILABLE", "UNREADABLE", "WRONGVER"}
PASSING |= {"DBOPFAILED", "DISKFULL", "READONLY"}  # these may need an operator first
OUTAGES = (Unknown, redis.RedisError, sqlalchemy.exc.OperationalError, sqlalchemy.exc.TimeoutError)
REFUSALS = {NotFoundError: 404, ConflictError: 409, UnknownCustomerError: 422}


def parse_id(text: Any) -> UUID:
    if not (isinstance(text, str) and re.fullmatch(r"[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}", text)):
        raise ValueError("expected a UUID")
    return UUID(text)


def parse_key(text: str) -> UUID:
    """The standard puts an Idempotency-Key in quotes, and many callers leave them out."""
    return parse_id(re.sub(r'^"(.*)"$', r"\1", text))


Id = Annotated[UUID, BeforeValidator(parse_id)]
Text = Annotated[str, Field(min_length=1, max_length=200, pattern=r"^[^\x00]*$")]  # PostgreSQL refuses NUL


class SizeInput(BaseModel, strict=True):
    seats: int = Field(ge=1, le=10_000)


class CourseInput(SizeInput):
    title: Text
    cents: int = Field(ge=0, le=100_000_000)


class CustomerInput(BaseModel, strict=True):
    name: Text
    email: Annotated[str, Field(max_length=200, pattern=r"^[^\x00]*@[^\x00]*$")]


class ReservationInput(BaseModel, strict=True):
    customer: Id


async def read_body(request: Request) -> bytes:
    """The routes parse the body themselves, because a repeated request is known by its bytes."""
    body = b""
    async for part in request.stream():
        body += part
        if len(body) > BODY_MAX:
            raise HTTPException(413, f"the body has more than {BODY_MAX} bytes")
    try:
        body.decode()
    except UnicodeDecodeError:
        raise HTTPException(400, "the body must be UTF-8") from None
    return body


Body = Annotated[bytes, Depends(read_body)]


def status_of(error: Exception) -> tuple[int, str]:
    if isinstance(error, StarletteError):
        return error.status_code, error.detail
    if isinstance(error, RequestValidationError | ValidationError):
        first = error.errors()[0]
        status = 404 if first["loc"][:1] == ("path",) else 400
        return status, ": ".join([*map(str, first["loc"]), first["msg"]])
    if type(error) in REFUSALS:
        return REFUSALS[type(error)], str(error)
    code = error.code if isinstance(error, SierraError) else ""
    if code == "IDCONFLICT":
        return 422, "the Idempotency-Key was used for another request"
    if code in PASSING or isinstance(error, OUTAGES):
        logging.warning("a request has failed: %s", error)
        return 503, "the service is unavailable: repeat the request"
    logging.error("a request has failed", exc_info=error)
    return 500, "the service has failed"


def answer_errors(app: FastAPI) -> None:
    def answer(_: Request, error: Exception) -> JSONResponse:
        status, text = status_of(error)
        return JSONResponse({"error": text}, status)

    for kind in StarletteError, RequestValidationError, ValidationError, SierraError, *OUTAGES, *REFUSALS, Exception:
        app.add_exception_handler(kind, answer)

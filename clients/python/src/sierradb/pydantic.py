"""`Binary` is the type for bytes in a model of pydantic. It takes and returns raw bytes, and stores Base64."""

from base64 import b64decode, b64encode
from typing import Annotated

from pydantic import BeforeValidator, PlainSerializer

_READ = BeforeValidator(lambda v: b64decode(v, validate=True) if isinstance(v, str) else v)
Binary = Annotated[bytes, _READ, PlainSerializer(lambda v: b64encode(v).decode(), when_used="json")]

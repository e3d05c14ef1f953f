"""Valid JSON that the module json refuses: whole numbers with thousands of digits, and deep nesting."""

import json
import re
from decimal import Decimal
from typing import Any

DEPTH_MAX = 10_000  # that of Go's encoding/json

_STRING_OR_BRACKET = re.compile(r'"(?:[^"\\]++|\\.)*+"?|[][{}]')


def parse(text: str) -> Any:
    """Parses each array and object by itself, with NaN in place of those that it contains. It raises ValueError for
    text that is no JSON."""
    levels: list[tuple[list[str], list[Any]]] = [([], [])]  # the text so far, and the values of its placeholders
    at = 0
    for token in _STRING_OR_BRACKET.finditer(text):
        if token[0] in ("[", "{"):
            levels[-1][0].append(text[at : token.start()] + "NaN")
            levels.append(([], []))
            at = token.start()
        elif token[0] in ("]", "}") and len(levels) > 1:
            pieces, inner = levels.pop()
            levels[-1][1].append(_flat("".join(pieces) + text[at : token.end()], inner))
            at = token.end()
        if len(levels) > DEPTH_MAX + 1:
            raise ValueError("the JSON is nested too deeply")
    pieces, inner = levels[0]
    if len(levels) > 1:
        raise ValueError("a bracket is not closed")
    return _flat("".join(pieces) + text[at:], inner)


def _flat(text: str, inner: list[Any]) -> Any:
    values = iter(inner)

    def next_value(_: str) -> Any:
        for value in values:
            return value
        raise ValueError("JSON has neither NaN nor Infinity")

    return json.loads(text, parse_constant=next_value, parse_int=_whole)


def _whole(digits: str) -> int | Decimal:
    """Python limits the digits of an int because their conversion takes quadratic time. A Decimal is as exact."""
    try:
        return int(digits)
    except ValueError:
        return Decimal(digits)

"""Reads the sections of the manual, and the blocks that they print."""

import re
import textwrap
from dataclasses import dataclass
from pathlib import Path

from waiting import Fault

ROOT = Path(__file__).resolve().parents[5]
BLOCK = re.compile(r"(?ms)^ *```(\w*)\n(.*?)^ *```$")
HEADING = re.compile(r"(?m)^#{2,3} (.*)$")
STEP = re.compile(r"(?m)^\d+\. ")

planted = {}  # by page, the text that this trial reads in place of the real one


@dataclass(frozen=True)
class Block:
    language: str
    code: str
    start: int
    end: int


def page(name):
    return planted.get(name) or (ROOT / "docs" / name).read_text()


def pattern_of(phrase):
    """Matches a phrase, wherever the page breaks its lines."""
    return r"\s+".join(map(re.escape, phrase.split()))


def plant(name, old, new):
    planted[name], count = re.subn(pattern_of(old), lambda _: new, page(name))
    if count == 0:
        raise LookupError(f"{name} no longer has the text that the planted fault replaces: {old}")


def anchor_of(heading):
    return re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-")


class Section:
    """The text between the heading of a link, such as guides/changes.md#replace-the-event, and the next heading."""

    def __init__(self, link):
        name, anchor = link.split("#")
        parts = HEADING.split(page(name))
        texts = dict(zip(map(anchor_of, parts[1::2]), parts[2::2], strict=True))
        if anchor not in texts:
            raise Fault(f"the manual has no section {link}")
        self.link = link
        self.text = texts[anchor]
        self.is_planted = name in planted
        self.blocks = [Block(m[1], textwrap.dedent(m[2]), *m.span()) for m in BLOCK.finditer(self.text)]

    def find(self, phrase):
        """The offset of a phrase, or None if a planted fault has removed it."""
        match = re.search(pattern_of(phrase), self.text)
        if not match and not self.is_planted:
            raise Fault(f'{self.link} no longer says "{phrase}"')
        return match and match.start()

    def block_at(self, offset):
        return next((block for block in self.blocks if block.start <= offset < block.end), None)

    def block_with(self, phrase):
        return self.block_at(self.find(phrase))

    def numbered_steps(self):
        """The range of offsets of each item of the first numbered list."""
        steps = []
        for match in STEP.finditer(self.text):
            if steps and match[0] == "1. ":
                break
            end = re.compile(r"\n(?=\S)|\Z").search(self.text, match.end()).start()
            steps.append(range(match.start(), end))
        return steps

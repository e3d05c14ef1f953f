"""Turns the output of `go doc -all` into Markdown."""

import re
import subprocess
import textwrap

# A declaration begins in the first column, and only the lines of its body follow before its comment.
DECLARATION = re.compile(r"(?m)^((?:const|var|func|type) .*\n(?:(?:\t.*|[})].*|(?=\n+[\t})]))\n)*)")
NAME = re.compile(r"(?P<kind>func|type) (?:\(\w* ?\*?(?P<receiver>\w+)[^)]*\) )?(?P<name>\w+)")
SECTION = re.compile(r"(?m)^(CONSTANTS|VARIABLES|FUNCTIONS|TYPES)\n")


def go_reference(packages: list[str]) -> str:
    text = "# The Go API\n\n"
    for package in packages:
        output = subprocess.check_output(["go", "doc", "-all", f"./{package}"], text=True)
        overview, *parts = DECLARATION.split(SECTION.sub("", output.partition("\n")[2]))
        text += f"## sierradb/{package}\n\n{prose(overview)}"
        for declaration, comment in zip(parts[::2], parts[1::2], strict=True):
            text += f"{heading(declaration)}```go\n{declaration}```\n\n{prose(comment)}"
    return text


def heading(declaration: str) -> str:
    match = NAME.match(declaration)
    if match is None:
        return ""
    if match["receiver"]:
        return f"#### {match['receiver']}.{match['name']}\n\n"
    return f"### {match['name']}\n\n"


def prose(comment: str) -> str:
    """Go's references to names, as in [Client.Append], become code. A comment's own headings become bold."""
    text = ""
    for paragraph in textwrap.dedent(comment).strip("\n").split("\n\n"):
        if not paragraph.startswith(("    ", "\t")):
            paragraph = re.sub(r"\[(\*?[\w./]+)\]", r"`\1`", paragraph.replace("<", "&lt;"))
            paragraph = re.sub(r"^# (.*)", r"**\1**", re.sub(r"(?m)^  - ", "\n- ", paragraph))
        text += paragraph + "\n\n"
    return text

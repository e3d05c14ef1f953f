"""Writes the repository's Markdown pages and the site's settings into a folder, as Zensical needs them: stage.py FOLDER

The project has no public address, so each source file that a page links to becomes a page of the site, too.

The pages stay plain Markdown, because tests run their listings, and most readers see them on a code host. So this
script adds what only a site needs, such as tabs and the navigation. For the same reason, a page has the code of its
examples written out, and a test compares that with the example program.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import textwrap
from pathlib import Path

from go_reference import go_reference
from lists import with_strict_lists

HERE = Path(__file__).parent
MANUAL = "docs/README.md"
INTERNALS = "docs/internals/README.md"
PICTURES = {".png", ".svg"}
GO_PACKAGES = ["client", "client/clienttest", "node/embedded", "commands", "core/event", "core/route"]
# deploy/site/build writes these after the manual, over the pages that stand in for them.
OTHER_REFERENCES = {"python": "Python", "typescript": "TypeScript", "java": "Java"}

CODE_OR_LINK = re.compile(r"(?ms)^ *```.*?^ *```$|`[^`\n]*`|\]\((?P<path>[^):#\s]+)(?P<anchor>#[^)\s]*)?\)")
TABS = re.compile(r"(?s)<!-- tabs -->(.*?)<!-- end -->")
TAB = re.compile(r"(?s)\*\*(\w+)\*\*\n\n(```.*?\n```)")
REFERENCES_MARK = "<!-- references -->"  # in docs/reference/api.md
NOT_SEARCHED = "---\nsearch:\n  exclude: true\n---\n\n"


class Stage:
    def __init__(self, folder: Path) -> None:
        self.pages = folder / "pages"
        listed = subprocess.check_output(["git", "ls-files", "--cached", "--others", "--exclude-standard"], text=True)
        self.files = [Path(name) for name in listed.splitlines() if os.path.exists(name)]

    def write(self, name: Path, text: str) -> None:
        (self.pages / name).parent.mkdir(parents=True, exist_ok=True)
        (self.pages / name).write_text(text, "utf-8")

    def add_manual(self) -> None:
        for file in self.files:
            if is_page(file):
                self.write(file, self.convert(file))
            elif file.suffix in PICTURES and file.parts[0] == "docs":
                (self.pages / file).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(file, self.pages / file)

    def convert(self, page: Path) -> str:
        def link(match: re.Match[str]) -> str:
            if match["path"] is None:
                return match[0]
            target = Path(os.path.normpath(page.parent / match["path"]))
            if is_page(target) or target.suffix in PICTURES or not target.exists():
                return match[0]
            return f"]({os.path.relpath(self.add_source(target), page.parent)})"

        text = CODE_OR_LINK.sub(link, with_strict_lists(page.read_text("utf-8")))
        text = TABS.sub(as_tabs, text).replace(REFERENCES_MARK, references())
        # A search should find the user's answer first.
        return NOT_SEARCHED + text if page.parts[:2] in (("docs", "decisions"), ("clients", "cases")) else text

    def add_source(self, source: Path) -> Path:
        """Makes a page of a file, or of the list of a folder's files, and returns its name."""
        name = Path("source", "-".join(source.parts).replace(".", "_") + ".md")
        if source.is_dir():
            content = "".join(f"- `{file}`\n" for file in self.files if source in file.parents)
        else:
            content = f"``````{source.suffix[1:]}\n{source.read_text('utf-8')}``````\n"
        self.write(name, f"{NOT_SEARCHED}# {source}\n\n{content}")
        return name

    def add_references(self) -> None:
        self.write(Path("api/go/index.md"), go_reference(GO_PACKAGES))
        for folder, language in OTHER_REFERENCES.items():
            stand_in = f"{NOT_SEARCHED}# {language}\n\nThis quick build lacks the reference. `make docs` builds it.\n"
            self.write(Path("api", folder, "index.md"), stand_in)


def is_page(file: Path) -> bool:
    # Zensical skips hidden folders, so the site shows their Markdown as a source file.
    return file.suffix == ".md" and "testdata" not in file.parts and not file.parts[0].startswith(".")


def as_tabs(section: re.Match[str]) -> str:
    return "\n".join(f'=== "{title}"\n\n{textwrap.indent(code, "    ")}\n' for title, code in TAB.findall(section[1]))


def references() -> str:
    languages = {"go": "Go", **OTHER_REFERENCES}
    return " | ".join(f"**[{language}](../../api/{folder}/index.md)**" for folder, language in languages.items())


def sections_of(index: Path) -> list[object]:
    """Each section of an index is one of the navigation, with the pages that it links to as a whole."""
    sections: list[object] = []
    for section in index.read_text("utf-8").split("\n## ")[1:]:
        links = re.findall(r"\[([^\]]+)\]\(([^)#]+\.md)\)", section)
        pages = [(" ".join(title.split()), os.path.normpath(index.parent / path)) for title, path in links]
        sections.append({section.partition("\n")[0]: [{title: page} for title, page in pages if page != INTERNALS]})
    return sections


def navigation() -> list[object]:
    internals = [{"All pages": INTERNALS}, *sections_of(Path(INTERNALS))]
    return [{"Overview": "README.md"}, {"All pages": MANUAL}, *sections_of(Path(MANUAL)), {"Internals": internals}]


def main(folder: Path) -> None:
    stage = Stage(folder)
    stage.add_manual()
    stage.add_references()
    shutil.copy(HERE / "style.css", stage.pages)
    settings = (HERE / "zensical.yml").read_text("utf-8")
    (folder / "zensical.yml").write_text(f"{settings}nav: {json.dumps(navigation())}\n", "utf-8")


if __name__ == "__main__":
    main(Path(sys.argv[1]))

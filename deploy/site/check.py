"""Checks the site that deploy/site/build has made in a folder: check.py FOLDER"""

import os
import re
import sys
from collections.abc import Iterator
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

from markdown_it import MarkdownIt

LOADED_IN_STYLE = re.compile(r"""(?:url\(|@import)\s*["']?((?:https?:)?//[^"')\s]+)""")


class Page(HTMLParser):
    """What a page of HTML defines, links to and loads, and the lists of its text."""

    def __init__(self, html: str) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: list[str] = []
        self.loads: list[str] = []
        self.lists = ""  # such as "ol(**ul(*))"
        self._is_text = False
        self.feed(html)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        values = {name: value or "" for name, value in attrs}
        self.anchors.add(values.get("id", ""))
        if tag == "a" and "href" in values:
            self.links.append(values["href"])
        elif "src" in values or tag == "link":
            self.loads.append(values.get("src") or values["href"])
        self._is_text |= tag == "article"
        if self._is_text:
            self.lists += {"ol": f"ol{values.get('start', '')}(", "ul": "ul(", "li": "*"}.get(tag, "")

    def handle_endtag(self, tag: str) -> None:
        self._is_text &= tag != "article"
        if self._is_text and tag in ("ol", "ul"):
            self.lists += ")"


def link_faults(file: Path, pages: dict[Path, Page]) -> Iterator[str]:
    page = pages[file]
    for address in {*page.links, *page.loads}:
        url = urlsplit(address)
        if url.netloc or url.scheme:
            if address in page.loads and url.scheme != "data":
                yield f"loads {address} from another host"
            continue
        target = Path(os.path.normpath(file.parent / unquote(url.path))) if url.path else file
        if not target.exists():
            yield f"links to {address}, which does not exist"
        elif target in pages and unquote(url.fragment) not in pages[target].anchors:
            yield f"links to {address}, which is no heading"


def list_faults(source: Path, page: Page) -> Iterator[str]:
    """The site's Markdown is not GitHub's, and may end or join lists without a warning."""
    on_github = Page("<article>" + MarkdownIt().enable("table").render(source.read_text("utf-8"))).lists
    if page.lists != on_github:
        yield f"has the lists {page.lists}, but {on_github} on GitHub: see lists.py"


def faults_of(site: Path) -> Iterator[str]:
    pages = {file: Page(file.read_text("utf-8")) for file in site.rglob("*.html") if file.name != "404.html"}
    for file, page in pages.items():
        name = file.relative_to(site)
        source = name.with_name("README.md") if name.name == "index.html" else name.with_suffix(".md")
        faults = list(link_faults(file, pages))
        if source.exists():
            faults += list_faults(source, page)
        elif name.parts[0] == "api" and name.parts[1] != "go":
            faults = [fault for fault in faults if fault.startswith("loads")]  # other tools answer for these links
        yield from (f"{name} {fault}" for fault in faults)
    for style in site.rglob("*.css"):
        for address in LOADED_IN_STYLE.findall(style.read_text("utf-8")):
            yield f"{style.relative_to(site)} loads {address} from another host"


if __name__ == "__main__":
    sys.exit("\n".join(sorted(faults_of(Path(sys.argv[1], "site")))) or None)

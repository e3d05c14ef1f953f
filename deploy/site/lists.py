"""Writes the lists of a page so that the site's Markdown reads them as GitHub's does."""

import textwrap

from markdown_it import MarkdownIt

BLOCKS = {"paragraph_open", "fence", "table_open", "code_block"}


def with_strict_lists(page: str) -> str:
    """The site needs four spaces for each level of a list, and an empty line between a paragraph and a list."""
    lines = page.split("\n")
    depth = 0
    item_start = -1
    is_first_item = False
    for token in MarkdownIt().enable("table").parse(page):
        if token.type in ("bullet_list_open", "ordered_list_open"):
            is_first_item = True
        elif token.type in ("list_item_open", "list_item_close"):
            depth += token.nesting
            item_start = token.map[0] if token.map else -1
        elif depth > 0 and token.type in BLOCKS and token.map:
            start, end = token.map
            block = lines[start:end]
            if token.type == "paragraph_open":
                block = [line.lstrip() for line in block]
            level = depth + (token.type == "code_block")
            lines[start:end] = textwrap.indent(textwrap.dedent("\n".join(block)), "    " * level).split("\n")
            if start == item_start:
                lines[start] = lines[start].removeprefix("    ")
            if not token.hidden or (is_first_item and depth == 1):  # the paragraphs of a tight list are hidden
                lines[start] = "\n" + lines[start]
            is_first_item = False
    return "\n".join(lines)

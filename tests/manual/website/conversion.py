"""Converts a page from the Markdown of GitHub to that of the generator, and keeps its links inside the website."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

_LINK = re.compile(r"(?<!!)\[([^\]]*)\]\((?![a-z]+:|#)([^)#\s]+)[^)\s]*\)")
_ITEM = re.compile(r"(?:[-*]|\d+\.) +(?=\S)")
_DIAGRAM_SCRIPT = "scripts/@mermaid-js/tiny/dist/mermaid.tiny.js"


def convert_page(page: Path, root: Path, target: Path) -> None:
    """Write a page of the checkout in `root` to the same place below `target`, with the files that it links to."""
    place = page.relative_to(root)
    text = _LINK.sub(lambda link: _local_link(link, page, root, target), page.read_text("utf-8"))
    text = _indent_lists(_unescape_pipes(text))
    if "```mermaid" in text:  # The script is large, and the theme would fetch it from the internet.
        text += f'\n<script src="{"../" * (len(place.parts) - 1)}{_DIAGRAM_SCRIPT}"></script>\n'
    (target / place).parent.mkdir(parents=True, exist_ok=True)
    (target / place).write_text(text, "utf-8")


def _local_link(link: re.Match[str], page: Path, root: Path, target: Path) -> str:
    """A linked source file is copied as text, which browsers display. A link to a folder becomes the folder's path."""
    linked = (page.parent / link[2]).resolve()
    if not linked.exists() or not linked.is_relative_to(root):
        raise SystemExit(f"{page.relative_to(root)} links to {link[2]}, which is not in the repository")
    place = linked.relative_to(root)
    if linked.is_dir():
        return link[1] if f"`{place}" in link[1] else f"{link[1]} (`{place}`)"
    if linked.is_relative_to(root / "docs") or linked == root / "README.md":
        return link[0]
    (target / place).parent.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(linked, target / f"{place}.txt")
    return f"[{link[1]}]({link[2]}.txt)"


def _unescape_pipes(text: str) -> str:
    """GitHub needs a backslash before a pipe in a table's code, but the generator would display it."""

    def unescape(row: re.Match[str]) -> str:
        return re.sub(r"`[^`]+`", lambda code: code[0].replace("\\|", "|"), row[0])

    return re.sub(r"^ *\|.*$", unescape, text, flags=re.M)


def _indent_lists(text: str) -> str:
    """The generator needs four spaces for each level of a list, and a blank line between an item and other blocks."""
    lines: list[str] = []
    columns: list[int] = []  # where the text of each open item starts
    fence = ""
    for line in text.splitlines():
        content = line.lstrip(" ")
        indent = len(line) - len(content)
        if not content:
            lines.append("")
            continue
        depth = len(columns)
        if not fence:
            columns = [column for column in columns if column <= indent]
        converted = " " * 4 * len(columns) + line[columns[-1] if columns else 0 :]
        if fence:
            fence = "" if content == fence else fence
        elif opening := re.match(r"`{3,}", content):
            fence = opening[0]
        elif item := _ITEM.match(content):
            if depth == len(columns) == 0 or _follows_a_later_block(lines):
                lines.append("")
            columns.append(indent + item.end())
        lines.append(converted)
    return "\n".join(lines) + "\n"


def _follows_a_later_block(lines: list[str]) -> bool:
    """Whether the current block is the second paragraph or the code of an item, rather than a run of items."""
    block = lines[len(lines) - lines[::-1].index("") :] if "" in lines else lines
    return bool(block) and block[0].startswith(" ")

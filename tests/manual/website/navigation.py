"""Derives the website's navigation from the manual's index, so that nobody keeps a second list of pages.

Each row of the index's table is a section. The pages that only its introduction names come first. A link to a folder's
`README.md` also brings the pages of that folder that the index does not list.
"""

from __future__ import annotations

import re
from pathlib import Path

Entry = str | dict[str, "str | list[Entry]"]

_LINK = re.compile(r"\[([^\]]+)\]\(([^)#]+\.md)[^)]*\)")
_ROW = re.compile(r"^\| (\*\*.+?) \|(.+)$", re.M)
_FOLDER_TITLES = {"adr": "Decisions"}


def navigation(root: Path) -> list[Entry]:
    """The value of `nav` for the checkout in `root`. It has each page once."""
    index = root / "docs" / "README.md"
    text = index.read_text("utf-8")
    listed = {index}

    def new_links(markdown: str) -> dict[Path, str]:
        links = {page: title for page, title in _links(markdown, index.parent).items() if page not in listed}
        listed.update(links)
        return links

    rows = {title.replace("**", ""): new_links(cell) for title, cell in _ROW.findall(text)}
    sections = {"Start": new_links(text)} | rows
    entries: list[Entry] = [{"Overview": "README.md"}, {"Index": "docs/README.md"}]
    for title, links in sections.items():
        pages: list[Entry] = []
        for page, label in links.items():
            is_folder = page.name == "README.md"
            pages.append({label: _folder(root, page.parent, listed) if is_folder else _name(root, page)})
        entries.append({title: pages})
    return entries


def _folder(root: Path, folder: Path, listed: set[Path]) -> list[Entry]:
    """The folder's README, its unlisted pages in the order in which the README links to them, and its subfolders."""
    readme = folder / "README.md"
    first = [readme] if readme.exists() else []
    linked = [page for page in _links(readme.read_text("utf-8"), folder) if page.parent == folder] if first else []
    others = [page for page in (*linked, *sorted(folder.glob("*.md"))) if page not in listed]
    entries: list[Entry] = [_name(root, page) for page in dict.fromkeys((*first, *others))]
    for child in sorted({page.parent for page in folder.glob("*/*.md")}):
        if child / "README.md" not in listed:
            entries.append({_FOLDER_TITLES.get(child.name, child.name.capitalize()): _folder(root, child, listed)})
    return entries


def _links(markdown: str, folder: Path) -> dict[Path, str]:
    return {(folder / target).resolve(): label for label, target in _LINK.findall(markdown)}


def _name(root: Path, page: Path) -> str:
    return page.relative_to(root).as_posix()

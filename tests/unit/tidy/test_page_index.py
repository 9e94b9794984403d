"""The index leads to every page, and a search of the manual finds each standard term."""

from __future__ import annotations

import json
import re
from pathlib import Path

from manual.website.navigation import navigation
from support.tree import ROOT, files, name_of

DOCS = ROOT / "docs"
INDEX = DOCS / "README.md"
STANDARD_TERMS = {
    *("authentication", "permission", "endpoint", "unavailable", "automatic", "replication", "checkpoint"),
    *("rate limit", "autoscaling", "invalid", "SLA", "RPO", "RTO", "retention", "state machine", "failover"),
    *("switchover", "active site", "partition leader", "unmet", "missing", "credentials", "CA", "URL", "reject"),
    *("source status", "position", "cursor", "metric", "unreachable", "pipeline", "headroom", "disk space"),
    *("duplicate", "action request", "pause", "guarantee", "caller", "fast path", "output topic"),
    *("configuration", "certified"),
}


def linked_pages(text: str, folder: Path) -> set[Path]:
    return {(folder / link).resolve() for link in re.findall(r"\]\(([^)#]+\.md)[^)]*\)", text)}


def occurs_in_prose(term: str, markdown: str) -> bool:
    """Code, comments and link targets are not prose. A word may have a suffix, but an acronym must match exactly."""
    prose = " ".join(re.sub(r"```.*?```|<!--.*?-->|`[^`]*`|\]\([^)]*\)", " ", markdown, flags=re.S).split())
    pattern = rf"\b{term}s?\b" if term.isupper() else rf"(?i)\b{term}"
    return re.search(pattern, prose) is not None


def test_every_page_is_in_the_index() -> None:
    """The index lists a page itself, or lists the README of a folder that contains and lists the page.

    The decision records are listed by their folder, which `test_page_decisions.py` checks.
    """
    listed = linked_pages(INDEX.read_text("utf-8"), DOCS)
    for readme in [page for page in listed if page.name == "README.md"]:
        linked = linked_pages(readme.read_text("utf-8"), readme.parent)
        listed |= {page for page in linked if page.is_relative_to(readme.parent)}
    pages = {path for path in files() if path.is_relative_to(DOCS) and path.suffix == ".md"}
    decisions = set((DOCS / "internals/adr").glob("*.md"))
    missing = sorted(map(name_of, pages - listed - decisions - {INDEX}))
    assert missing == [], "Link to each of these pages from docs/README.md or from the README.md of its folder."


def test_the_navigation_of_the_website_has_every_page_once() -> None:
    entries = re.findall(r'"([^"]+\.md)"', json.dumps(navigation(ROOT)))
    assert sorted(entries) == sorted(map(name_of, [ROOT / "README.md", *DOCS.rglob("*.md")]))


def test_the_index_fits_on_one_screen() -> None:
    text = INDEX.read_text("utf-8")
    assert len(text.splitlines()) <= 30
    assert len(text.split()) <= 350


def test_the_manual_uses_every_standard_term() -> None:
    pages = [path.read_text("utf-8") for path in files() if path.is_relative_to(DOCS) and path.suffix == ".md"]
    unused = [term for term in sorted(STANDARD_TERMS) if not any(occurs_in_prose(term, page) for page in pages)]
    assert unused == []


def test_only_prose_counts() -> None:
    assert occurs_in_prose("rate limit", "Rate\nlimits apply.")
    assert not occurs_in_prose("failover", "Run `finality site failover`, or see [this](TAKEOVER.md#failover).")
    assert not occurs_in_prose("failover", "```sh\nfinality site failover\n```")
    assert not occurs_in_prose("SLA", "Use Slack or SLACK.")

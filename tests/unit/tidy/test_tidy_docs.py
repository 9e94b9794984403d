"""Documents are true: links lead somewhere, named files exist, invariants are quoted where they are enforced."""

from __future__ import annotations

import re
from collections import defaultdict
from functools import cache
from pathlib import Path

import pytest

from support.tree import PACKAGE, ROOT, files, name_of, python_files, text_of

ARCHITECTURE = ROOT / "docs/internals/ARCHITECTURE.md"
INVARIANT = re.compile(r"\bI([1-9][0-9]?)\b")
RULE = re.compile(r"\b[LT][1-9]\b")
LINK = re.compile(r"\[[^\]]*\]\(([^)\s]+)\)")
NAMED = re.compile(r"`([a-z_]+(?:/[\w.*-]+)+/?)`")
DOCUMENTS = [path for path in files() if path.suffix == ".md" and "LICENSES" not in path.parts]
REFERENCE = ROOT / "docs" / "reference"  # Readers search these pages, so they may have any length.
MAX_LINES = 300  # of a document; what is longer is split


def ids_of(text: str) -> set[str]:
    """Invariant ids that a text quotes."""
    return {f"I{number}" for number in INVARIANT.findall(text)}


@cache
def quotes() -> dict[str, set[str]]:
    """Files of ours that quote an invariant, by id."""
    found: dict[str, set[str]] = defaultdict(set)
    for path in python_files():
        for invariant in ids_of(text_of(path) or ""):
            if path != Path(__file__):
                found[invariant].add(name_of(path))
    return found


def anchors_of(path: Path) -> set[str]:
    """Names of the headings of a document, as links spell them."""
    headings = re.findall(r"^#+ (.+)$", text_of(path) or "", re.M)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).strip().replace(" ", "-") for heading in headings}


def test_invariant_table_is_complete() -> None:
    rows = re.findall(r"^\| (I\d+) \|", text_of(ARCHITECTURE) or "", re.M)
    assert rows == [f"I{number}" for number in range(1, 16)]


def test_every_invariant_that_code_quotes_is_in_the_table() -> None:
    known = set(re.findall(r"^\| (I\d+) \|", text_of(ARCHITECTURE) or "", re.M))
    assert {invariant: where for invariant, where in quotes().items() if invariant not in known} == {}


@pytest.mark.parametrize("number", range(1, 16))
def test_every_invariant_is_quoted_where_it_is_enforced(number: int) -> None:
    product = PACKAGE.relative_to(ROOT).as_posix()
    assert [where for where in quotes()[f"I{number}"] if where.startswith(product)]


@pytest.mark.parametrize("path", DOCUMENTS, ids=name_of)
def test_relative_links_and_anchors_resolve(path: Path) -> None:
    broken = []
    for link in LINK.findall(text_of(path) or ""):
        if re.match(r"[a-z]+:", link):
            continue
        place, _, anchor = link.partition("#")
        target = (path.parent / place).resolve() if place else path
        if not target.exists() or (anchor and anchor not in anchors_of(target)):
            broken.append(link)
    assert broken == []


@pytest.mark.parametrize("path", DOCUMENTS, ids=name_of)
def test_files_that_a_document_names_exist(path: Path) -> None:
    bases = (ROOT, PACKAGE, path.parent)
    folders = {part.name for base in (ROOT, PACKAGE) for part in base.iterdir() if part.is_dir()}
    missing = [
        name
        for name in NAMED.findall(text_of(path) or "")
        if name.split("/")[0] in folders and not any((base / name).exists() for base in bases)
    ]
    assert missing == []


def test_documents_that_code_names_exist() -> None:
    missing = [
        f"{name_of(path)}: {name}"
        for path in files()
        if not path.is_relative_to(ROOT / "tests" / "data")
        for name in re.findall(r"\bdocs/[\w/.-]+\.md\b", text_of(path) or "")
        if not (ROOT / name).exists()
    ]
    assert missing == []


@pytest.mark.parametrize("path", [path for path in DOCUMENTS if not path.is_relative_to(REFERENCE)], ids=name_of)
def test_a_document_has_at_most_300_lines(path: Path) -> None:
    assert len((text_of(path) or "").splitlines()) <= MAX_LINES


def test_the_runbook_of_released_alert_rules_keeps_its_url() -> None:
    """Users have copied these rules into their Prometheus, so neither the page nor its heading may move."""
    released = {("docs/PROBLEMS.md", "alerts-from-metrics")}
    current = set(re.findall(r"(docs/[\w/-]+\.md)#([\w-]+)", text_of(ROOT / "deploy/monitoring/alerts.yaml") or ""))
    assert current
    for page, anchor in released | current:
        assert anchor in anchors_of(ROOT / page), page


def test_only_the_internals_and_the_upgrade_page_name_a_fold_version() -> None:
    exempt = {"internals", "cli", "UPGRADE.md"}
    pages = [path for path in DOCUMENTS if not exempt & set(path.relative_to(ROOT).parts)]
    assert [name_of(path) for path in pages if re.search(r"(?i)fold\s+versions?\s+\d", text_of(path) or "")] == []


def test_glossary_terms_are_unique_and_sorted() -> None:
    words = re.findall(r"^\| ([a-z][a-z ]*?) \|", text_of(ROOT / "docs/reference/GLOSSARY.md") or "", re.M)[1:]
    assert len(words) > 20
    assert words == sorted(set(words))


def test_rule_ids_cited_in_code_are_defined() -> None:
    """L rules stand with the leadership, T rules with the transactions; nobody quotes one that is in neither."""
    leader = text_of(PACKAGE / "workers" / "reconciler" / "leader.py") or ""
    transactions = text_of(PACKAGE / "kafka" / "client" / "transaction.py") or ""
    known = set(RULE.findall(leader + transactions)) | {"L7"}  # L7: the readers', `kafka/client/watch.py`
    wrong = {
        f"{name_of(path)}: {rule}"
        for path in python_files()
        if path.is_relative_to(PACKAGE)
        for rule in RULE.findall(text_of(path) or "")
        if rule not in known
    }
    assert wrong == set()

"""The product reaches the notes only through collections, each of which is declared once and is in the reference."""

from __future__ import annotations

import ast

import pytest

from manual.note_kinds import COMMAND, PAGE, page
from support.notes.declared import declared_collections
from support.tree import PACKAGE, nodes_of, python_files

# The store, the functions that carry a collection's write to its thread, and the readers that filter by key.
ALLOWED = {
    "core/notes.py": {"note_key", "Note", "table"},
    "core/note_collections.py": {"note_key", "put_note", "changes_of", "table"},
    "api/access/token_refresher.py": {"note_key", "put_note"},
    "api/access/authenticator.py": {"put_note"},
    "api/backend/notes.py": {"note_key", "put_note"},
    "api/intake/ping_pairing.py": {"note_key"},
    "kafka/notes_tail.py": {"note_key"},
}


def calls():
    for path in python_files():
        if path.is_relative_to(PACKAGE):
            name = path.relative_to(PACKAGE).as_posix()
            yield from ((name, node) for node in nodes_of(path) if isinstance(node, ast.Call))


def raw_access(call):
    name = getattr(call.func, "attr", "") or getattr(call.func, "id", "")
    if name in ("note_key", "Note"):
        return name
    if not isinstance(call.func, ast.Attribute) or name not in (
        "put_note",
        "one",
        "all",
        "count",
        "table",
        "changes_of",
    ):
        return ""
    is_on_notes = ast.unparse(call.func.value).endswith("notes")
    has_raw_shape = name != "count" and (len(call.args) >= 3 or any(isinstance(x, ast.Starred) for x in call.args))
    return name if is_on_notes or has_raw_shape else ""


def test_no_code_reads_or_writes_a_note_without_a_collection():
    found = [(name, call.lineno, how) for name, call in calls() if (how := raw_access(call))]
    assert [row for row in found if row[2] not in ALLOWED.get(row[0], ())] == []


@pytest.mark.parametrize(
    "code",
    [
        "x.put_note(b'new/1', {}, now)",
        "given.put_note(*note)",
        "x.all('new', dict, now)",
        "notes.table('new')",
        "note_key(a, b)",
    ],
)
def test_raw_access_is_recognised(code):
    assert raw_access(ast.parse(code, mode="eval").body)


def test_each_kind_is_declared_once_at_the_top_of_a_module():
    declarations = [name for name, call in calls() if getattr(call.func, "id", "") == "Collection"]
    assert len({collection.kind for collection in declared_collections()}) == len(declarations) > 0


def test_the_reference_is_up_to_date():
    assert PAGE.read_text("utf-8") == page(), f"Run: {COMMAND}"

"""Each line holds one assignment or one asserted fact, wherever splitting it keeps the behaviour."""

from __future__ import annotations

from support.packed_statements import find_packed
from support.tree import name_of, python_files, text_of, tree_of


def test_no_statement_is_packed_if_it_can_be_split() -> None:
    found = [
        (name_of(path), packed.statement.lineno)
        for path in python_files()
        for packed in find_packed(text_of(path), tree_of(path))
        if not packed.obstacle
    ]
    places = "\n".join(f"{name}:{line}" for name, line in found)
    names = " ".join(dict.fromkeys(name for name, _ in found))
    assert not found, f"{places}\nSplit them: PYTHONPATH=tests .venv/bin/python -m support.packed_statements {names}"

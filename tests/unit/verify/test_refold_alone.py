"""The slow fold stands alone: the standard library, itself, and the two files that bind a library each."""

from __future__ import annotations

import ast
import sys
from pathlib import Path

import pytest

from finality import core
from finality.verify import refold

FILES = sorted(Path(str(refold.__file__)).parent.glob("*.py"))


def imported(path: Path) -> set[str]:
    """Every module that a file imports, by full name."""
    names: set[str] = set()
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Import):
            names |= {alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom):
            assert not node.level, "relative imports hide where something comes from"
            names.add(str(node.module))
    return names


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.name)
def test_refold_shares_no_module_with_the_fold(path: Path) -> None:
    """An error of a shared module would be an error of both."""
    for name in imported(path):
        own = name.startswith("finality.verify.refold")
        shared = name in ("finality.core.cel", "finality.core.vote_signatures")
        assert own or shared or name.split(".")[0] in sys.stdlib_module_names, name


@pytest.mark.parametrize("name", ["cel.py", "vote_signatures.py"])
def test_shared_library_wrappers_import_no_finality_module(name: str) -> None:
    """The bindings bring no other module along."""
    binding = Path(str(core.__file__)).parent / name
    assert not [name for name in imported(binding) if name.startswith("finality")]

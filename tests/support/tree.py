"""The files of this checkout, for tests that read the project itself."""

from __future__ import annotations

import ast
import gc
import shutil
import subprocess
from collections.abc import Iterator
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PACKAGE = ROOT / "services" / "finality"


@cache
def files() -> tuple[Path, ...]:
    """Every project file: tracked by git, or new and not ignored. Without git, every file that is not ignored."""
    if (ROOT / ".git").exists() and shutil.which("git"):
        words = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
        found = subprocess.run(words, cwd=ROOT, capture_output=True, check=True).stdout.decode().split("\0")
        paths = [ROOT / name for name in found if name]
    else:
        from pathspec import GitIgnoreSpec  # Only the main test environment has it.

        ignored = GitIgnoreSpec.from_lines([".git", *(ROOT / ".gitignore").read_text("utf-8").splitlines()])
        paths = [path for path in ROOT.rglob("*") if not ignored.match_file(path.relative_to(ROOT))]
    return tuple(sorted(path for path in set(paths) if path.is_file()))


def python_files() -> tuple[Path, ...]:
    """Our Python files."""
    return tuple(path for path in files() if path.suffix == ".py")


@cache
def text_of(path: Path) -> str | None:
    """A file's text, or None for a binary file."""
    try:
        return path.read_text("utf-8")
    except UnicodeDecodeError:
        return None


@cache
def tree_of(path: Path) -> ast.Module:
    """A Python file, parsed."""
    tree = ast.parse(path.read_text("utf-8"), str(path))
    gc.freeze()  # The trees stay until the process ends, and the collector would scan a million nodes again and again.
    return tree


@cache
def nodes_of(path: Path) -> tuple[ast.AST, ...]:
    """Every node of a Python file."""
    return tuple(ast.walk(tree_of(path)))


def name_of(path: Path) -> str:
    """A path relative to the checkout."""
    return path.relative_to(ROOT).as_posix()


def statements(tree: ast.AST) -> Iterator[ast.AST]:
    """The statements at any depth. They are a tenth of the nodes, and no expression contains one."""
    for block in ("body", "handlers", "cases", "orelse", "finalbody"):
        for node in getattr(tree, block, ()):
            yield node
            yield from statements(node)


def imports(tree: ast.Module) -> Iterator[str]:
    """Every module that a file imports, also inside functions; `from a import b` gives `a` and `a.b`."""
    for node in statements(tree):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module:
            yield node.module
            yield from (f"{node.module}.{alias.name}" for alias in node.names)

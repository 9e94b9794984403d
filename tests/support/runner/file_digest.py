"""Hashes what a file does. For Python that is its syntax tree, and for every other file its bytes.

Comments, formatting and docstrings are left out, except for the docstrings that the product may use as data. The tree
is written in a form of our own, because `ast.dump` differs between versions of Python.
"""

from __future__ import annotations

import ast
from collections.abc import Iterator
from functools import cache
from hashlib import sha256
from pathlib import PurePath

__all__ = ["file_digest", "used_docstrings"]

_INERT_DECORATORS = {  # These do not read the docstring. Any other decorator might.
    *("property", "cached_property", "setter", "staticmethod", "classmethod", "abstractmethod", "overload"),
    *("cache", "lru_cache", "contextmanager", "asynccontextmanager", "pytest", "given", "settings", "example"),
}
_CLASSES_WITHOUT_SCHEMA = {"NamedTuple", "Protocol"}
_Definition = ast.Module | ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef


@cache
def file_digest(path: PurePath, content: bytes) -> bytes:
    """The hash of a file, whose `path` is relative to the checkout."""
    if path.suffix != ".py":
        return sha256(content).digest()
    try:
        tree = ast.parse(content)
    except (SyntaxError, ValueError):
        return sha256(content).digest()
    interpreter = content.partition(b"\n")[0] if content.startswith(b"#!") else b""
    parts = [ascii((interpreter, used_docstrings(path, tree, content)))]
    _write(tree, parts)
    return sha256("\n".join(parts).encode()).digest()


def used_docstrings(path: PurePath, tree: ast.Module, content: bytes) -> list[tuple[str, str]]:
    """The name and the docstring of each definition whose docstring may be help text, a description or data."""
    reads_docstrings = b"__doc__" in content and any(_is_docstring_access(node) for node in ast.walk(tree))
    has_commands = path.is_relative_to("services/finality/cli")  # Some commands are registered without a decorator.
    return [
        (getattr(node, "name", ""), docstring)
        for node in _definitions(tree)
        if (docstring := ast.get_docstring(node, clean=False)) is not None
        if reads_docstrings or _is_described(node, has_commands and node in tree.body)
    ]


def _is_docstring_access(node: ast.AST) -> bool:
    return getattr(node, "id", None) == "__doc__" or getattr(node, "attr", None) == "__doc__"


def _is_described(node: _Definition, may_be_command: bool) -> bool:
    """Typer, Litestar and `operation` read the docstrings of functions, and msgspec those of classes with fields."""
    if isinstance(node, ast.Module):
        return False
    if isinstance(node, ast.ClassDef):
        has_fields = any(isinstance(statement, ast.AnnAssign) for statement in node.body)
        return has_fields and not any(_names(base) & _CLASSES_WITHOUT_SCHEMA for base in node.bases)
    is_registered = any(not _names(decorator) & _INERT_DECORATORS for decorator in node.decorator_list)
    return is_registered or (may_be_command and not node.name.startswith("_"))


def _names(node: ast.expr) -> set[str]:
    """The parts of a dotted name, without the arguments of a call or a subscript."""
    match node:
        case ast.Name(name):
            return {name}
        case ast.Attribute(owner, name):
            return _names(owner) | {name}
        case ast.Call(target) | ast.Subscript(target):
            return _names(target)
    return set()


def _definitions(node: ast.AST) -> Iterator[_Definition]:
    if isinstance(node, _Definition):
        yield node
    for block in ("body", "handlers", "cases", "orelse", "finalbody"):
        for child in getattr(node, block, ()):
            yield from _definitions(child)


def _write(value: object, parts: list[str]) -> None:
    """Append the lines of a node, a list or a name. Empty fields are left out, because newer versions add some."""
    if isinstance(value, ast.Constant):
        parts.append(f"={value.value!a}")  # Unlike `repr`, this does not depend on the version of Unicode.
    elif isinstance(value, ast.AST):
        parts.append(f"({type(value).__name__}")
        for field in value._fields:
            child = _joined(value.values) if isinstance(value, ast.JoinedStr) else getattr(value, field, None)
            if field != "ctx" and child is not None and child != []:
                parts.append(f".{field}")
                _write(child, parts)
        parts.append(")")
    elif isinstance(value, list):
        for item in value:
            if not (isinstance(item, ast.Expr) and _is_text(item.value)):
                _write(item, parts)
    else:
        parts.append(f"'{value!a}")


def _joined(pieces: list[ast.expr]) -> list[ast.expr]:
    """The pieces of an f-string with adjacent texts merged and empty ones removed. Versions split them differently."""
    merged: list[ast.expr] = []
    for piece in pieces:
        if merged and _is_text(piece) and _is_text(merged[-1]):
            merged[-1] = ast.Constant(merged[-1].value + piece.value)
        elif not _is_text(piece) or piece.value:
            merged.append(piece)
    return merged


def _is_text(node: ast.expr) -> bool:
    return isinstance(node, ast.Constant) and isinstance(node.value, str)

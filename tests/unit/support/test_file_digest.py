"""Tidying a Python file keeps its digest, and a change of its behaviour does not."""

from __future__ import annotations

import ast
import json
import re
from pathlib import PurePath

import pytest

from support.runner.file_digest import file_digest, used_docstrings
from support.tree import PACKAGE, ROOT, python_files, statements, tree_of

MODULE = "services/finality/core/sample.py"
COMMANDS = "services/finality/cli/sample.py"
VERSION_SAMPLE = """
class A(B, frozen=True):
    "Doc."
    x: int = 1
async def f(a, /, b=None, *c, d, e=u"\\U0001fae8", **g) -> None:
    try:
        return {**a, 1: f"{a!r:>{b}} {{" "x" f"{c=}{d:}" f"", 2: [... for i in c if i]}
    except* E as error:
        del a[1:, ::2]
match f(1e3, b"", -0j):
    case [A(x=None), *_] | {"k": True, **rest}:
        pass
"""


def digest(text, path=MODULE):
    return file_digest(PurePath(path), text.encode())


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("x = 1", "# Why.\n\nx = 1  # Because.\n"),
        ("f('a', 1000)", 'f(\n    "a",\n    1_000,\n)'),
        ("x = f'a {b} c d'", "x = (f'a {b} '\n 'c' f' d')"),
        ('"Old."\nx = 1', '"""New."""\nx = 1'),
        ("def f():\n return 1", "def f():\n 'Added.'\n return 1"),
        ("class A:\n 'Old.'\n @property\n def f(s): 'Old.'", "class A:\n 'New.'\n @property\n def f(s): 'New.'"),
        ("class A(NamedTuple):\n 'Old.'\n x: int", "class A(NamedTuple):\n 'New.'\n x: int"),
        ("@pytest.mark.slow\ndef test(): 'Old.'", "@pytest.mark.slow\ndef test(): 'New.'"),
    ],
)
def test_tidying_keeps_the_digest(before, after):
    assert digest(before) == digest(after)


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("x = 1", "x = 1.0"),
        ("x = 1", "y = 1"),
        ("x = 'None'", "x = None"),
        ("x = 'a # b'", "x = 'a # c'"),
        ("x = '''a\n b'''", "x = '''a\n  b'''"),
        ("x = f'{a}'", "x = f'{a!r}'"),
        ("x = f'{a=}'", "x = f'{a = }'"),
        ("x = a[1:]", "x = a[:1]"),
        ("x = (a + b) * c", "x = a + b * c"),
        ("if a:\n b\n c", "if a:\n b\nc"),
        ("def f(*, a=1, b): pass", "def f(*, a, b=1): pass"),
        ("import a\nimport b", "import b\nimport a"),
        ("#!/usr/bin/python3\nx = 1", "#!/usr/bin/python2\nx = 1"),
        ("not Python # a", "not Python at all # b"),
        ("'| a |'\nRULES = __doc__", "'| b |'\nRULES = __doc__"),
        ("def f(): 'Old.'\nHELP = f.__doc__", "def f(): 'New.'\nHELP = f.__doc__"),
        ("@get('/', cache=1)\nasync def f(): 'Old.'", "@get('/', cache=1)\nasync def f(): 'New.'"),
        ("def f():\n @app.command()\n def g(): 'Old.'", "def f():\n @app.command()\n def g(): 'New.'"),
        ("class A(Struct):\n 'Old.'\n x: int", "class A(Struct):\n 'New.'\n x: int"),
    ],
)
def test_a_change_of_behaviour_changes_the_digest(before, after):
    assert digest(before) != digest(after)


def test_the_docstring_of_a_command_counts_without_a_decorator():
    assert digest("def serve(): 'Old.'", COMMANDS) != digest("def serve(): 'New.'", COMMANDS)


def test_every_byte_of_another_file_counts():
    assert digest("a = 1", "a.toml") != digest("a = 1 # Why.", "a.toml")


def test_the_digest_is_the_same_in_every_version_of_python():
    assert digest(VERSION_SAMPLE).hex()[:16] == "4b40ad8aa1f92908"


@pytest.mark.slow
def test_no_ignored_docstring_is_in_the_help_or_in_a_schema():
    """Other tests keep these generated files equal to what the product prints and serves."""
    pages = [path.read_text("utf-8") for path in ROOT.glob("docs/reference/cli/*.md")]
    for path in ROOT.glob("schemas/**/*.json"):
        pages += map(json.loads, re.findall(r'"(?:description|summary)": ?(".*?(?<!\\)")', path.read_text("utf-8")))
    published = {line.strip() for page in pages for line in page.splitlines()}
    counted = set()
    every = set()
    for path in python_files():
        if path.is_relative_to(PACKAGE):
            tree = tree_of(path)
            counted |= {text for _, text in used_docstrings(path.relative_to(ROOT), tree, path.read_bytes())}
            kinds = ast.Module | ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef
            every |= {ast.get_docstring(node, False) for node in (tree, *statements(tree)) if isinstance(node, kinds)}

    def published_among(docstrings):
        return {text.partition("\n")[0] for text in docstrings if text} & published

    assert len(published_among(counted)) > 100
    assert published_among(every) == published_among(counted)

"""The splitter rewrites packed statements only where the order of evaluation does not matter."""

from __future__ import annotations

import ast
import sys
from pathlib import Path
from textwrap import indent

import pytest

from support.packed_statements import find_packed, main, split_source


def function(body: str) -> str:
    return "def f(self, a):\n" + indent(body, "    ") + "\n"


def constructor(body: str, bases: str = "") -> str:
    return f"class C({bases}):\n    def __init__(self):\n" + indent(body, " " * 8) + "\n"


@pytest.mark.parametrize(
    ("packed", "split"),
    [
        ("a, b = g(), h()", "a = g()\nb = h()"),
        ("a, b = 'é', b + 1  # Why.", "# Why.\na = 'é'\nb = b + 1"),
        ("a, b = (\n    1,\n    2,  # Two.\n)", "a = 1\n# Two.\nb = 2"),
        ("self.x, self.y = g(), []", "self.x = g()\nself.y = []"),
        ("(a, b), c = (1, 2), 3", "a = 1\nb = 2\nc = 3"),
        ("with g():\n    a, b = 1, h()\n    h(a)", "with g():\n    a = 1\n    b = h()\n    h(a)"),
        ("assert (a.x, g()) == (1, []), a", "assert a.x == 1, a\nassert g() == [], a"),
        ("assert (a.x, len(a.y)) == ([], b)", "assert a.x == []\nassert len(a.y) == b"),
        ("assert (a, b > 9) == (None, True)", "assert a is None\nassert b > 9"),
        ("assert (a in b, a < b) == (False, False)", "assert a not in b\nassert not (a < b)"),
        ("assert (a or b, type(a)) == (1, int)", "assert (a or b) == 1\nassert type(a) is int"),
    ],
)
def test_safe_statement_is_split(packed: str, split: str) -> None:
    assert split_source(function(packed))[0] == function(split)


def test_constructor_attributes_are_split() -> None:
    assert split_source(constructor("self.x, self.y = g(), h()"))[0] == constructor("self.x = g()\nself.y = h()")


@pytest.mark.parametrize(
    ("source", "reason"),
    [
        (function("a, b = b, a"), "swap"),
        (function("old, self.x = self.x, []"), "take-and-reset"),
        (function("a, b = 1, a + 1"), "reads an earlier target"),
        (function("g = lambda: a\na, b = 1, g()"), "closure"),
        (function("global x\nx, b = 1, g()"), "global"),
        (function("self.x, b = 1, self.property"), "earlier attribute"),
        (function("a[0], b = 1, g()"), "earlier attribute or item"),
        (function("try:\n    a, b = 1, g()\nfinally:\n    h(a)"), "raises"),
        (function("with suppress(OSError):\n    a, b = 1, g()\nreturn a"), "raises"),
        (function("a, b = 1, (yield)"), "yields"),
        (function("a, b = 1, (c := 2)"), "assigns a name"),
        (function("a, b = 1, 2  # type: ignore"), "instructs a tool"),
        (function("if a: a, b = 1, 2"), "shares a line"),
        (constructor("self.x, self.y = 1, self.g()"), "earlier attribute"),
        (constructor("super().__init__()\nself.x, self.y = 1, g()", "Base"), "earlier attribute"),
        (function("assert (a.sent, g()) == ([], 1)"), "could change an earlier value"),
        (function("assert (a.sent, list(b)) == ([], [])"), "could change an earlier value"),
        (function("assert (len(a), g()) == (a.size, 1)"), "could change an earlier value"),
        (function("assert (a, a.size) == (g(), 1)"), "could change a later actual value"),
        (function("assert (a.x, a.y) == (1, True)"), "may not be a bool"),
        (function("assert (a.x, a.y) == (1, math.nan)"), "NaN"),
        (function("try:\n    assert (a, g()) == (1, 2)\nexcept AssertionError:\n    pass"), "handler"),
    ],
)
def test_unsafe_statement_is_left_with_a_reason(source: str, reason: str) -> None:
    [packed] = find_packed(source, ast.parse(source))
    assert reason in packed.obstacle
    assert split_source(source) == (source, 0)


@pytest.mark.parametrize("source", ["a, b = g()", "a, *b = 1, 2", "assert (a, b) != (1, 2)", "assert (a, b) == (1,)"])
def test_other_statements_are_not_packed(source: str) -> None:
    assert list(find_packed(source, ast.parse(source))) == []


def test_command_rewrites_a_folder_and_reports_the_rest(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    file = tmp_path / "example.py"
    file.write_text("a, b = 1, 2\na, b = b, a\n")
    monkeypatch.setattr(sys, "argv", ["packed_statements", str(tmp_path)])
    main()
    assert file.read_text() == "a = 1\nb = 2\na, b = b, a\n"
    assert f"{file}:3: left because it is a swap" in capsys.readouterr().out

"""A predicate with a precompiled pattern gives the same result as the CEL library's own `matches`."""

from __future__ import annotations

import sys
from typing import Any

import pytest
import re2
from cel_expr_python import cel
from hypothesis import example, given, settings
from hypothesis import strategies as st

from finality.core.cel import Facts, compile_predicate, compiled_pattern
from support.contract_documents import DETERMINISTIC

LIBRARY = cel.NewEnv(variables={"name": cel.Type.STRING, "labels": cel.Type.Map(cel.Type.STRING, cel.Type.STRING)})
ATOMS = r"a b K é ß 𐐀 . ^ $ \b \B \A \z \d \w \s \pN \PL \p{Greek} [a-c] [^a] [[:upper:]] \x00 \x{e9} \C \Qa.\E \n"
OPERATORS = r"( ) (?: (?P<n> (?<m> (?i) (?s) (?m) (?U) | * + ? *? {2} {0,3} {2,} \1 (?= ["
PARTS = [*ATOMS.split(), *OPERATORS.split()]
TEXTS = st.text("abABkKKéÉßẞſλ𐐀𐐨1٣_ .\n\0", max_size=6)


def judged(source: str, name: str) -> str:
    return compile_predicate(source).judge(Facts({"name": name}, {}, False, {"matches": name}, {}, False, frozenset()))


def by_library(source: str, name: str) -> str:
    value = LIBRARY.compile(source).eval(data={"name": name, "labels": {"matches": name}})
    return str(value.value()).lower() if value.type() == cel.Type.BOOL else "ERROR"


@pytest.mark.slow(also_in_python=True)
@settings(DETERMINISTIC, max_examples=200)
@given(st.lists(st.sampled_from(PARTS), max_size=5).map("".join), st.lists(TEXTS, min_size=1, max_size=4))
@example("b", ["a\0b"])
@example("", [""])
def test_any_pattern_matches_the_same_texts(pattern: str, texts: list[str]) -> None:
    source = f"name.matches(r'{pattern}')"
    if by_library(source, "") == "ERROR":
        with pytest.raises(ValueError, match="not a valid regular expression"):
            compile_predicate(source)
    else:
        assert [judged(source, text) for text in texts] == [by_library(source, text) for text in texts]


@pytest.mark.parametrize(
    "source",
    [
        "labels.matches.matches('^a') && size(labels) > 0",
        "labels.absent.matches('a')",
        "labels.absent.matches('a') || name.matches('b')",
        "(name + 'matches(').matches('b.*s\\\\($')",
        "name . matches // comment\n ('\\x61')",
        "[name, size(name)][size(name) > size('a') ? size('a') : size('')].matches('a')",
        "(name + '\\x00b').matches('\\x00b$')",
    ],
)
def test_the_surrounding_expression_behaves_the_same(source: str) -> None:
    for name in ("a", "ab", "b", ""):
        assert judged(source, name) == by_library(source, name), name


def test_a_pattern_is_compiled_once(monkeypatch: pytest.MonkeyPatch) -> None:
    compilations = []
    searches = []
    original = re2.compile

    class Counted:
        def __init__(self, pattern: bytes, options: Any) -> None:
            compilations.append(pattern)
            self._compiled = original(pattern, options)

        def search(self, text: bytes) -> Any:
            searches.append(text)
            return self._compiled.search(text)

    monkeypatch.setattr(re2, "compile", Counted)
    assert {judged("name.matches('^once-[0-9]+$')", f"once-{number}") for number in range(20)} == {"true"}
    compiled_pattern.cache_clear()
    assert len(compilations) == 1
    assert len(searches) == 20


@pytest.mark.slow
def test_both_libraries_have_the_same_unicode_tables() -> None:
    """This fails when an upgrade of either library would change what a stored contract matches."""
    every = "".join(chr(code) for code in range(1, sys.maxunicode + 1) if not 0xD800 <= code < 0xE000)
    names = [
        "Lu",
        "Ll",
        "Lt",
        "Lm",
        "Lo",
        "Mn",
        "Mc",
        "Me",
        "Nd",
        "Nl",
        "No",
        "P",
        "S",
        "Z",
        "Cc",
        "Cf",
        "Co",
        "Latin",
        "Greek",
        "Cyrillic",
        "Han",
        "Arabic",
        "Common",
    ]
    for pattern in [*(rf"\p{{{name}}}" for name in names), r"(?i:\p{Lu})", r"(?i:\p{Ll})"]:
        runs = compiled_pattern(f"{pattern}+").findall(every.encode())
        inside = b"".join(runs).decode()
        outside = every.translate(dict.fromkeys(map(ord, inside)))
        assert by_library(f"name.matches(r'^{pattern}+$')", inside) == "true", pattern
        assert by_library(f"name.matches(r'{pattern}')", outside) == "false", pattern

"""Predicates: checked when they are admitted, true only on evidence, and bounded."""

from __future__ import annotations

import subprocess
import sys
import time
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from finality.core.cel import MAX_SOURCE, Facts, compile_predicate
from support.contract_documents import DETERMINISTIC

FACTS = Facts(
    texts={"phase": "SUCCEEDED", "reason": "", "word": "done", "name": "prod.daily.etl"},
    numbers={"attempts": 2.0, "retries": 1.0, "parts": 0.0, "run_time_ms": 799.5},
    fenced=False,
    labels={"team": "data"},
    metrics={"rows_out": 3.0, "accuracy": 0.92, "zero": 0.0, "rows-in": 4.0},
    conflict=False,
    contested=frozenset({"both"}),
)


@pytest.mark.parametrize(
    ("source", "answer"),
    [
        ("rows_out > 0", "true"),
        ("0 < rows_out && accuracy >= 0.92", "true"),
        ("rows_out == 3", "true"),
        ("metrics.rows_out > 2 && metrics['rows-in'] == 4", "true"),
        ("attempts <= 2 && run_time_ms <= 800", "true"),
        ("retries > 1", "false"),
        ("phase == 'SUCCEEDED' || latency_ms < 1", "MISSING"),
        ("latency_ms < 800", "MISSING"),
        ("nothing > 0", "MISSING"),
        ("!(nothing > 0)", "MISSING"),
        ("true || nothing > 0", "MISSING"),
        ("metrics.nothing > 0", "MISSING"),
        ("has(metrics.nothing)", "false"),
        ("has(metrics.nothing) ? metrics.nothing > 1 : true", "true"),
        ("has(metrics.nothing) || rows_out > 0", "true"),
        ("!has(metrics.nothing) && metrics.nothing > 1", "ERROR"),
        ("both > 0", "CONFLICT"),
        ("has(metrics.both)", "CONFLICT"),
        ("labels.team == 'data'", "true"),
        ("labels.none == 'data'", "ERROR"),
        ("!(labels.none == 'data')", "ERROR"),
        ("'team' in labels", "true"),
        ("size(labels) == 1", "true"),
        ("reason in ['', 'OOM']", "true"),
        ("name.matches('^prod[.].*')", "true"),
        ("name.startsWith('prod') && name.contains('daily') && name.endsWith('etl')", "true"),
        ("rows_out / 2 > 1", "true"),
        ("fenced", "false"),
        ("rows_out >\n  0 // a comment", "true"),
        (r"word == 'd\u006fne'", "true"),
        (r"word != r'\d'", "true"),
    ],
)
def test_predicate_evaluates_to_the_expected_result(source: str, answer: str) -> None:
    assert compile_predicate(source).judge(FACTS) == answer


def test_conflicting_endings_make_phase_predicates_conflict() -> None:
    facts = FACTS._replace(conflict=True)
    assert compile_predicate("phase == 'SUCCEEDED'").judge(facts) == "CONFLICT"
    assert compile_predicate("rows_out > 0").judge(facts) == "true"


@pytest.mark.parametrize(
    ("source", "reason"),
    [
        ("", "empty"),
        ("  \n ", "empty"),
        ("rows_out", "not true or false"),
        ("'text'", "not true or false"),
        ("rows_out > 'a'", "no matching overload.*character 10"),
        ("1 < rows_out && rows_out > 'a'", "character 26"),
        ("phase == 1", "no matching overload"),
        ("rows_out > 0 &&", "Syntax error"),
        ("rows_out > > 0", "Syntax error"),
        ("phase.matches('(')", "not a valid regular expression"),
        ("phase.matches(word)", "without a literal pattern"),
        ("labels.all(k, true)", "comprehension"),
        ("[1, 2].exists(k, k > 1)", "comprehension"),
        ("[1, 2].map(k, k * 2) == [2, 4]", "comprehension"),
        ("{'a': 1}.a == 1", "cannot be read"),
        ("size(metrics) > 0", "metrics as a whole"),
        ("metrics[word] > 0", "metrics as a whole"),
        ("timestamp('2020-01-01T00:00:00Z').getHours('Europe/Berlin') == 1", "not available"),
        ("dyn(phase) == 1", "not available"),
        ("siz(labels) > 0", "did you mean 'size'"),
        ("rows_out / zero > 1", "may be zero"),
        ("rows_out / 0 > 1", "may be zero"),
        ("rows_out / 0.0 > 1", "may be zero"),
        (".phase == ''", "with a dot"),
        ("'''a''' == 'a'", "cannot be read"),
        ("b'a' == b'a'", "cannot be read"),
        ("1u > 0u", "cannot be read"),
        ("0x10 > 1", "cannot be read"),
        ("rows_out > 1e3", "cannot be read"),
        ("`a` > 1", "cannot be read"),
        ("rows_out == 12345678901234567890", "15 digits"),
        ("break > 1", "reserved"),
        ("x" * (MAX_SOURCE + 1), "characters long"),
        ("phase == '\ud800'", "not a valid condition|read"),
        ("phase == 'a\x00", "read"),
    ],
)
def test_invalid_predicate_is_rejected_in_one_line(source: str, reason: str) -> None:
    with pytest.raises(ValueError, match=reason) as refusal:
        compile_predicate(source)
    assert "\n" not in str(refusal.value)


def _answer(source: str, facts: Facts) -> str:
    """What a predicate says, `refused` when it is refused on one line."""
    try:
        return compile_predicate(source).judge(facts)
    except ValueError as refusal:
        return "refused" if "\n" not in str(refusal) else str(refusal)


BOMBS = [
    "(" * 500 + "true" + ")" * 500,
    "!" * 1000 + "true",
    "[" * 400 + "]" * 400 + " == []",
    "&&".join(["true"] * 170),
    "||".join(["rows_out>0"] * 80),
    "+".join(["1"] * 500) + ">0",
    "+".join(["word"] * 125) + " == ''",
    "true ? " * 120 + "true" + " : true" * 120,
    "[1,2,3,4,5,6,7,8,9].all(a,[1,2,3,4,5,6,7,8,9].all(b,[1,2,3,4,5,6,7,8,9].all(c,true)))",
    "word.matches('" + "(a*)*" * 190 + "')",
    "word.matches('((((a{100}){100}){100}){100})')",
    "word.matches('" + "(?:" * 200 + "x" + ")" * 200 + "')",
    "word.matches('" + "a?" * 400 + "a" * 200 + "')",
    "word.matches('\\\\pL{1000}')",
]


@pytest.mark.parametrize("source", BOMBS, ids=range(len(BOMBS)))
def test_a_bomb_costs_little_time_and_memory(source: str) -> None:
    facts = FACTS._replace(texts={**FACTS.texts, "word": "a" * 256})
    begin = time.process_time()
    assert _answer(source, facts) in ("true", "false", "ERROR", "refused")
    assert time.process_time() - begin < 2


def test_bombs_and_bad_patterns_leave_memory_and_standard_error_alone() -> None:
    program = (
        "import resource, sys\n"
        "from finality.core.cel import compile_predicate\n"
        "compile_predicate('true')\n"
        "unit = 1 if sys.platform == 'darwin' else 1024\n"
        "before = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * unit\n"
        "for source in eval(sys.stdin.read()):\n"
        "    try:\n"
        "        compile_predicate(source)\n"
        "    except ValueError:\n"
        "        pass\n"
        "print(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * unit - before)\n"
    )
    bad = [
        f"word.matches({pattern!r})" for pattern in ("(", "[", "a**", "(?P<x", "a{2,1}", "(?<=a)", "[z-a]", "x{9999}")
    ]
    done = subprocess.run(
        [sys.executable, "-c", program],
        input=repr(BOMBS + bad), capture_output=True, text=True, check=True, timeout=120,
    )  # fmt: skip
    assert done.stderr == ""
    assert int(done.stdout) < 200 * 2**20


def test_metric_name_close_to_a_built_in_name_gets_a_warning() -> None:
    assert compile_predicate("atempts > 1").doubts == (("treats 'atempts' as a metric", "did you mean 'attempts'?"),)
    assert compile_predicate("rows_out > 1").doubts == ()


@DETERMINISTIC
@given(st.text(st.characters(codec="utf-8"), max_size=40))
def test_any_text_is_a_predicate_or_is_refused(source: str) -> None:
    assert _answer(source, FACTS) in ("true", "false", "MISSING", "CONFLICT", "ERROR", "refused")


ATOMS = st.sampled_from(
    ["rows_out > 0", "nothing > 1", "metrics.both < 1", "has(metrics.nothing)", "phase == ''", "labels.none == ''",
     "fenced", "latency_ms < 5", "metrics['nothing'] > 0", "retries >= 1"]
)  # fmt: skip
TREES: Any = st.recursive(
    ATOMS,
    lambda inner: st.one_of(
        inner.map(lambda text: f"!({text})"),
        st.tuples(inner, st.sampled_from(["&&", "||"]), inner).map(lambda row: f"({row[0]} {row[1]} {row[2]})"),
        st.tuples(inner, inner, inner).map(lambda row: f"({row[0]} ? {row[1]} : {row[2]})"),
    ),
    max_leaves=5,
)


@DETERMINISTIC
@given(TREES)
def test_no_combination_is_true_while_something_that_it_mentions_is_missing(source: str) -> None:
    answer = compile_predicate(source).judge(FACTS)
    allowed_for = "has(metrics.nothing)" in source
    if "both" in source:
        assert answer == "CONFLICT"
    elif "latency_ms" in source or (not allowed_for and "nothing" in source):
        assert answer == "MISSING"
    else:
        assert answer in ("true", "false", "ERROR", "MISSING")

"""`docs/PROBLEMS.md` has a line for every fault, alert, rejection and exit code of the product, no other.

Names are found in the code itself, wherever it lies: in what is raised as `IntegrityFault` and `Rejected`, and in the
alerts that are made.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from functools import cache

import pytest
from confluent_kafka import KafkaError

from finality.core import errors
from finality.core.alerts import FAILURE_NAMES, MONITOR_NAMES, SITE_TAKEOVER
from finality.core.errors import FinalityError, IntegrityFault, Rejected
from finality.kafka.client.errors import translate
from support.tree import PACKAGE, ROOT, nodes_of, python_files

TEXT = (ROOT / "docs" / "PROBLEMS.md").read_text("utf-8")
CODE = re.compile(r"[A-Z][A-Z0-9]*(?:_[A-Z0-9]+)*")
TELL = ("begins", "asks", "tell_troubles")


@cache
def nodes() -> list[ast.AST]:
    """Parsed on first use, because every pytest process imports this file."""
    return [node for path in python_files() if path.is_relative_to(PACKAGE) for node in nodes_of(path)]


def rows(heading: str) -> list[list[str]]:
    """Cells of the table rows under a heading, without its two first lines."""
    (part,) = re.findall(rf"^## {heading}\n(.*?)(?=^## |\Z)", TEXT, re.M | re.S)
    lines = [line for line in part.splitlines() if line.startswith("|")]
    return [[cell.strip() for cell in line.strip("|").split(" | ")] for line in lines[2:]]


def written(heading: str, column: int = 0) -> list[str]:
    """Codes in a column, each as often as it stands there."""
    return [code for row in rows(heading) for code in re.findall(r"`([A-Z0-9_]+)`", row[column])]


def codes(node: ast.AST) -> Iterator[str]:
    """Every text within a piece of code that is a code."""
    for part in ast.walk(node):
        if isinstance(part, ast.Constant) and isinstance(part.value, str) and CODE.fullmatch(part.value):
            yield part.value


def first_words(*calls: str) -> set[str]:
    """Codes that are given first to functions or classes of these names."""
    return {
        code
        for node in nodes()
        if isinstance(node, ast.Call) and node.args
        if getattr(node.func, "id", getattr(node.func, "attr", "")) in calls
        for code in codes(node.args[0])
    }


def returned(*functions: str) -> set[str]:
    """Codes that functions of these names return."""
    found = [node for node in nodes() if isinstance(node, ast.FunctionDef) and node.name in functions]
    assert {node.name for node in found} == set(functions)
    return {code for node in found for part in ast.walk(node) if isinstance(part, ast.Return) for code in codes(part)}


def of_the_broker() -> list[FinalityError]:
    """What every error of Kafka's client becomes."""
    numbers = {value for name, value in vars(KafkaError).items() if name.isupper() and isinstance(value, int)}
    return [translate(KafkaError(number), "") for number in numbers if number]


def compare(heading: str, known: set[str], there: list[str]) -> None:
    assert len(there) == len(set(there)), f"'{heading}' in docs/PROBLEMS.md names a code twice"
    missing = known - set(there)
    gone = set(there) - known
    assert not missing, (
        f"add {', '.join(sorted(missing))} to the table '{heading}' of docs/PROBLEMS.md: a line of its own that says "
        "what it means and what to do, or put it into the first cell of a line that fits"
    )
    assert not gone, f"no code gives {', '.join(sorted(gone))} any more: take it out of '{heading}' in docs/PROBLEMS.md"


def test_every_fault_is_documented() -> None:
    faults = {error.name for error in of_the_broker() if isinstance(error, IntegrityFault)}
    compare("Faults", first_words("IntegrityFault", "MissingRecords") | faults, written("Faults"))


def test_every_rejection_is_documented() -> None:
    remedies = next(
        node for node in nodes() if isinstance(node, ast.AnnAssign) and getattr(node.target, "id", "") == "_REMEDIES"
    )
    known = first_words("Rejected") | returned("fold_lease", "_cause") | set(codes(remedies))
    known |= {error.code for error in of_the_broker() if isinstance(error, Rejected)}
    compare("Rejected records", known, written("Rejected records"))


def test_every_alert_is_documented() -> None:
    compare(
        "Alerts", first_words("Alert", "_alert") | {*FAILURE_NAMES, *MONITOR_NAMES, SITE_TAKEOVER}, written("Alerts")
    )
    causes = {code for node in nodes() if isinstance(node, ast.Assign) for code in _assigned_cause(node)}
    causes |= {code for node in nodes() if isinstance(node, ast.Call) for code in _of_quarantine(node)}
    alerts = [node for node in nodes() if isinstance(node, ast.Call) and getattr(node.func, "attr", "") == "_alert"]
    causes |= {code for node in alerts if len(node.args) > 1 for code in codes(node.args[1])}
    conditional = {code for node in nodes() if isinstance(node, ast.Assign) for code in _chosen_cause(node)}
    compare("Alerts", causes | conditional, written("Alerts", 1))


def test_every_logged_service_state_is_documented() -> None:
    """But those for developers."""
    calls = [node for node in nodes() if isinstance(node, ast.Call) and node.args]
    named = [node for node in calls if getattr(node.func, "id", getattr(node.func, "attr", "")) in TELL]
    told = {
        node.args[0].value
        for node in named
        if isinstance(node.args[0], ast.Constant)
        and "'debug'" not in map(ast.unparse, [row.value for row in node.keywords])
    }
    assert "waiting" in told
    assert {name for row in rows("What services say") for name in re.findall(r"`(\w+)`", row[0])} == told


def _of_quarantine(node: ast.Call) -> Iterator[str]:
    if getattr(node.func, "id", "") == "Quarantine" and len(node.args) == 3:
        yield from codes(node.args[2])


def _assigned_cause(node: ast.Assign) -> Iterator[str]:
    """`cause = A` or `cause, why = A, …`."""
    match node.targets[0], node.value:
        case ast.Name(id="cause"), ast.Constant():
            yield from codes(node.value)
        case ast.Tuple(elts=[ast.Name(id="cause"), *_]), ast.Tuple(elts=[first, *_]):
            yield from codes(first)


def _chosen_cause(node: ast.Assign) -> Iterator[str]:
    """`cause, word = (A, …) if … else (B, …)`."""
    target = node.targets[0]
    value = node.value
    if isinstance(target, ast.Tuple) and getattr(target.elts[0], "id", "") == "cause" and isinstance(value, ast.IfExp):
        yield from codes(value)


@pytest.mark.parametrize(
    "error", [kind for kind in vars(errors).values() if isinstance(kind, type) and issubclass(kind, FinalityError)]
)
def test_every_exit_code_is_documented(error: type[FinalityError]) -> None:
    assert str(error.exit_code) in {row[0] for row in rows("Exit codes")}

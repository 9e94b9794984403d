"""Decimal units and lists of bounds, in both implementations of the fold and in the readers of bounds."""

from __future__ import annotations

import json

import pytest

from finality.api.http.series_responses import limits_of
from finality.core.contracts.contract import ContractError, compile_contract
from finality.core.contracts.quantity import UNITS
from finality.features.alerts.unmet_requirement_text import unmet_in_words
from finality.features.contracts.admission import faults_alone
from finality.features.contracts.given import Given
from finality.features.contracts.monitor_edit import edited
from finality.features.contracts.sentences import sentences_of
from finality.verify.refold.requirements.contracts import compiled
from finality.verify.refold.strict_json import document_of
from support.contract_documents import tree
from support.histories.small_partition import Partition
from support.tree import ROOT

RANGE = [">= 1 MB", "≤2GB"]


def document(**metrics):
    return json.dumps(tree({"targetState": {"metrics": metrics}})).encode()


def outcome(bounds, value):
    partition = Partition({"settle": "none", "targetState": {"metrics": {"bytes": bounds}}})
    return partition.event("SUCCEEDED", at=1, metrics={"bytes": str(value)})[-1]


@pytest.mark.parametrize(("unit", "size"), {"kB": 1e3, "MB": 1e6, "GB": 1e9, "TB": 1e12, "TiB": 2**40}.items())
def test_the_size_of_a_unit(unit, size):
    assert outcome(f"== 2 {unit}", 2 * int(size))["outcome"] == "SATISFIED"
    assert compiled(document_of(document(bytes=f"== 2 {unit}"))).bounds["bytes"][0].limit == 2 * size


def test_the_manual_lists_every_unit():
    page = (ROOT / "docs/contracts/CONTRACTS.md").read_text()
    table = page.partition("| Base unit |")[2].partition("\n\n")[0]
    assert [unit for unit in UNITS if unit and f"`{unit}`" not in table] == []


@pytest.mark.parametrize(
    ("value", "expected"),
    [(999_999, "VIOLATED"), (10**6, "SATISFIED"), (2 * 10**9, "SATISFIED"), (2 * 10**9 + 1, "VIOLATED")],
)
def test_every_bound_of_a_list_must_hold(value, expected):
    entry = outcome(RANGE, value)
    assert entry["outcome"] == expected
    assert entry["expected"]["metrics.bytes"] == ">= 1 MB and <= 2 GB"
    assert entry["actual"]["metrics.bytes"] == f"{value} B"


@pytest.mark.parametrize("bounds", ["> 1 kB", "<1TiB ", ["> 0"], ["> 0", "< 1 GiB"], RANGE], ids=str)
def test_only_version_7_accepts_the_new_forms(bounds):
    data = document(bytes=bounds)
    assert compile_contract(data).version == compiled(document_of(data)).version
    assert compile_contract(data).expected == compiled(document_of(data)).expected
    with pytest.raises(ContractError, match="needs fold version 7"):
        compile_contract(data, 6)
    with pytest.raises(ValueError, match="needs fold version 7"):
        compiled(document_of(data), 6)


@pytest.mark.parametrize(
    ("metrics", "message"),
    [
        ({"m": []}, "metrics.m: is empty"),
        ({"m": ["> 0"] * 5}, "metrics.m: has 5 items; use at most 4"),
        ({"m": ["> 1 s", "< 1 MB"]}, "metrics.m: mixes units of B and of s"),
        ({"m": ["> 0", 5]}, r"metrics.m\[1\]: 5 is not a string"),
        ({"m": ["> 0", ["< 5"]]}, r"metrics.m\[1\]: a list is not a string"),
        ({"m": ["> 0", "< 2x"]}, r"write relative: \{metrics.m:"),
        ({"m": "> 0 and < 5"}, "is not a valid bound"),
        ({"m": "> 1 KB"}, "did you mean 'kB'"),
        ({f"m{number}": ["> 0", "< 9", "!= 5"] for number in range(11)}, "has 33 bounds in total; use at most 32"),
    ],
)
def test_both_implementations_reject_invalid_bounds(metrics, message):
    with pytest.raises(ContractError, match=message):
        compile_contract(document(**metrics))
    with pytest.raises(ValueError, match=r"\w"):
        compiled(document_of(document(**metrics)))


@pytest.mark.parametrize(
    ("bounds", "is_refused"),
    [
        ([">= 2 GB", "<= 1 MB"], True),
        (["> 1", "<= 1"], True),
        ([">= 1", "<= 1", "!= 1"], True),
        ([">= 1 kB", "<= 1000"], False),
        (["> 1", "< 2", "!= 1.5"], False),
    ],
)
def test_bounds_that_no_value_meets_are_refused(bounds, is_refused):
    faults = faults_alone(compile_contract(document(m=bounds)))
    assert ["which no value meets" in fault.reason for fault in faults] == [True] * is_refused


def test_the_readers_show_every_bound():
    contract = compile_contract(document(bytes=RANGE))
    expected = {"metrics.bytes": contract.expected["metrics.bytes"]}
    assert [limit.value for limit in limits_of(expected, None)] == [1e6, 2e9]
    assert unmet_in_words(expected, {"metrics.bytes": "20 B"}) == [
        "bytes was 20 B; the contract requires at least 1 MB and at most 2 GB"
    ]
    assert "A run must report bytes >= 1 MB and <= 2 GB." in str(sentences_of(contract, True, "", False))


def test_the_editor_keeps_and_writes_lists():
    given = Given(zone="", metrics={"rows": "> 0 and < 9"})
    contract = edited(compile_contract(document(bytes=RANGE)), given, [])
    metrics = json.loads(contract.document)["spec"]["targetState"]["metrics"]
    assert metrics == {"bytes": [">= 1 MB", "<= 2 GB"], "rows": ["> 0", "< 9"]}

"""A site that has not switched yet refuses, in one line, a contract that its fold would reject."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest

from finality.core.contracts.contract import compile_contract
from finality.core.errors import UsageError
from finality.features.contracts import admission
from support.contract_documents import tree


@pytest.mark.parametrize(
    ("spec", "needed", "feature"),
    [
        ({"selector": {"series": "a"}}, 3, "selector.series"),
        ({"objective": {"met": "99%"}}, 3, "objective"),
        ({"splitBy": []}, 5, "an empty splitBy"),
        ({"selector": {"series": "a"}, "pingId": "a" * 40}, 5, "pingId"),
        ({"targetState": {"metrics": {"bytes": "> 1 MB"}}}, 7, "the unit MB of the metric bytes"),
        ({"targetState": {"metrics": {"rows": ["> 1", "< 9"]}}}, 7, "the list of bounds of the metric rows"),
    ],
)
def test_a_newer_feature_is_refused_until_the_switch(monkeypatch, spec, needed, feature):
    control = SimpleNamespace(fold=needed - 1)
    site = SimpleNamespace(genesis=SimpleNamespace(fold_version=1), kafka=None, names=None)
    monkeypatch.setattr("finality.kafka.send_command.read_control", lambda *_: control)
    contract = compile_contract(json.dumps(tree(spec)).encode())
    line = f"{feature} needs? fold version {needed}, but this site still runs version {needed - 1}; apply the contract"
    with pytest.raises(UsageError, match=line):
        admission.admit(site, contract, [])
    control.fold = needed
    assert admission.admit(site, contract, []) == []

"""The history of contracts says since when the site has used fold version 7."""

from types import SimpleNamespace

import pytest

from finality.calendar.days_off import NEVER
from finality.core.log.commands import CommandRecord
from finality.site import contract_commands
from finality.site.audit.control_tail import ControlTail, GivenCommand


@pytest.mark.parametrize(
    ("first", "switches", "expected_ns"), [(7, [], 0), (6, [], NEVER), (5, [6], NEVER), (5, [6, 7, 7], 2 * 10**6)]
)
def test_the_first_switch_to_version_7_counts(monkeypatch, first, switches, expected_ns):
    commands = [
        GivenCommand(CommandRecord(epoch=1, number=number, op="fold", fold=fold), number, "")
        for number, fold in enumerate(switches, 1)
    ]
    monkeypatch.setattr(ControlTail, "read", lambda *_, recheck: commands)
    monkeypatch.setattr(contract_commands, "_kept", {})
    genesis = SimpleNamespace(partitions=1, fold_version=first)
    site = SimpleNamespace(name="a", names=SimpleNamespace(control="c"), genesis=genesis, genesis_value=b"")
    assert contract_commands.contract_history(site).version_7_since == expected_ns

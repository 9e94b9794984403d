"""The rows of `/api/v1/takeovers` state what the reachable sites know, and leave the rest unknown."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from finality.core.errors import DependencyError, UsageError
from finality.core.hashing import encode
from finality.core.log.commands import CommandRecord
from finality.core.log.control_topic import ControlLog, Numbered
from finality.core.records import COMMAND, FORCED, GENESIS, KIND, Record
from finality.site.fork import query_sites, takeovers
from support.histories.fork_reports import GENESIS_VALUE, forked, report

REQUEST = {"epoch": 2, "at": "2023-11-14T22:13:20.000Z", "old": "primary", "new": "dr", "planned": False}
UNKNOWN = {"not_copied": None, "owed": None, "changed": None}


@pytest.fixture
def row_with(monkeypatch):
    """Return a function that summarizes the failover of `forked`, given the result or the error of `fork_of`."""
    sites = forked()
    control = SimpleNamespace(commands=sites.commands, forced={2}, recoveries={})
    monkeypatch.setattr(takeovers, "newest_control", lambda context: (Mock(genesis_value=GENESIS_VALUE), control))
    monkeypatch.setattr(query_sites, "read_to_end", lambda *arguments, upto: iter([sites.order]))

    def summarize(result):
        monkeypatch.setattr(takeovers, "fork_of", Mock(side_effect=[result]))
        (row,) = takeovers.takeovers_of(SimpleNamespace(sites=("primary", "dr")), 5)
        return row

    return summarize


def test_losses_are_counted_if_both_sites_respond(row_with):
    assert row_with((report(forked()), "")) == {**REQUEST, "not_copied": 2, "owed": 2, "changed": 2, "trouble": ""}


def test_losses_are_unknown_while_the_old_site_is_unreachable(row_with):
    assert row_with((report(forked(), away=True), "no broker")) == {**REQUEST, **UNKNOWN, "trouble": "no broker"}


def test_time_sites_and_kind_are_known_while_the_new_site_is_unreachable(row_with):
    assert row_with(DependencyError("no broker")) == {**REQUEST, **UNKNOWN, "trouble": "no broker"}


def test_changed_outcomes_are_not_counted_from_a_shortened_list(row_with):
    found = report(forked())
    del found["outcomes"][1:]
    assert row_with((found, ""))["changed"] is None


def test_the_epochs_of_a_restore_are_no_takeovers(monkeypatch):
    steps = [CommandRecord(epoch, 0, "epoch", generation=number, site="primary") for epoch, number in ((2, -7), (3, 1))]
    control = SimpleNamespace(commands=[Numbered((row.epoch, 0), encode(row), row.epoch) for row in steps])
    for module in (takeovers, query_sites):
        monkeypatch.setattr(module, "newest_control", lambda *_: (Mock(genesis_value=GENESIS_VALUE), control))
    context = SimpleNamespace(sites=("primary", "dr"))
    assert takeovers.takeovers_of(context, 5) == []
    with pytest.raises(UsageError, match="a restore began epoch 3"):
        query_sites.fork_of(context)


def test_a_failover_is_dated_by_the_site_that_recorded_it_first(monkeypatch):
    command = encode(CommandRecord(2, 0, "epoch", generation=1, site="dr"))
    logs = {"primary": ControlLog(), "dr": ControlLog()}
    for log, at_ms in zip(logs.values(), (9_000, 1_000), strict=True):
        log.read(Record(0, 0, None, GENESIS_VALUE, ((KIND, GENESIS),)))
        log.read(Record(0, 1, None, command, ((KIND, COMMAND), (FORCED, b"")), at_ms))
    monkeypatch.setattr(query_sites, "read_control", lambda name, names: logs[name])
    sites = SimpleNamespace(open=lambda name: SimpleNamespace(kafka=name, names=None))
    assert query_sites.newest_control(SimpleNamespace(sites=logs), sites)[1].forced_at == 10**9

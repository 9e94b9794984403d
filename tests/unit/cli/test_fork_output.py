"""`site fork` names each command that an operator must repeat, and counts it once."""

from types import SimpleNamespace

import pytest

from finality.cli import site_fork
from finality.core.errors import Failed
from finality.core.hashing import encode
from finality.core.records import COMMAND
from finality.site.fork.unreplicated_commands import describe_command
from support.histories.fork_reports import forked, report

APPLY = {"op": "contract", "document": {"metadata": {"name": "backup"}}}


def command(fields):
    return encode({"epoch": 1, "number": 1, **fields})


@pytest.mark.parametrize(
    ("fields", "text"),
    [
        (APPLY, "apply the contract default/backup"),
        ({"op": "rollout-end", "tenant": "acme", "name": "load", "job": "aborted"}, "end the rollout of acme/load"),
        ({"op": "close", "job": "t/s/i/run/1\nt/s/i/run/2"}, "close t/s/i/run/1, t/s/i/run/2"),
        ({"op": "fold", "fold": 4}, "switch to fold version 4"),
    ],
)
def test_a_command_is_described(fields, text):
    assert describe_command(command(fields)) == text


def test_the_copies_in_eight_partitions_are_one_command(monkeypatch, capsys):
    sites = forked(copied=4)
    sites.old.write(COMMAND, command(APPLY))
    found = report(sites)
    found["orphans"] = [found["orphans"][0] | {"partition": partition} for partition in range(8)]
    found["sums"]["fates"]["OPEN"] = 8

    def fork_of(context, epoch, keep, progress, in_order):
        for row in found["orphans"]:
            keep(SimpleNamespace(**row, value=command(APPLY)), None)
        return found, ""

    monkeypatch.setattr(site_fork, "context_of", lambda _: None)
    monkeypatch.setattr(site_fork, "fork_of", fork_of)
    with pytest.raises(Failed, match=r"^1 command reached only"):
        site_fork.fork(None)
    assert capsys.readouterr().out.count("apply the contract default/backup") == 1

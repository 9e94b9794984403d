"""A rename adds a name to a series, in the order of the log."""

import pytest

from finality.core.log.commands import CommandRecord
from finality.core.log.reissued_commands import to_give_again
from support.histories.small_partition import Partition

NEEDS_ROWS = {"targetState": {"metrics": {"rows": "> 10"}}, "settle": "none"}


def rename(part, name, new_name):
    (entry,) = part.command(op="rename", tenant="default", name=name, job=new_name)
    return entry


def empty_run(part, series):
    job = f"default/s/i/run/{part.position}"
    return part.event("SUCCEEDED", job, series=series, metrics={"rows": "0"})[-1]


@pytest.mark.parametrize("pattern", ["load", "lo*"])
def test_a_selector_matches_every_name_until_the_rename_is_undone(pattern):
    part = Partition(NEEDS_ROWS | {"selector": {"series": pattern}})
    assert rename(part, "load", "import")["new_name"] == "import"
    runs = [empty_run(part, name) for name in ("load", "import")]
    assert [(run["outcome"], run["series"], run.get("reported_as")) for run in runs] == [
        ("VIOLATED", "import", "load"),
        ("VIOLATED", "import", None),
    ]
    rename(part, "load", "")
    runs = [empty_run(part, name) for name in ("load", "import")]
    assert [(run["outcome"], run["series"]) for run in runs] == [("VIOLATED", "load"), ("SATISFIED", "import")]


def test_an_open_run_is_certified_under_the_current_name():
    part = Partition(NEEDS_ROWS | {"selector": {"job": "load"}})
    part.event("RUNNING", name="load")
    rename(part, "load", "import")
    outcome = part.event("FAILED")[-1]
    assert outcome["name"] == "import"
    assert outcome["reported_as"] == "load"
    assert outcome["contract"][0] == "c"


def test_the_contract_of_the_latest_name_wins_unless_it_is_only_a_pattern():
    part = Partition()
    for name, series in (("first", "a"), ("second", "b"), ("all", "*")):
        part.contract(NEEDS_ROWS | {"selector": {"series": series}}, name)
    rename(part, "a", "b")
    assert empty_run(part, "a")["contract"][0] == "second"
    rename(part, "b", "c")
    assert empty_run(part, "c")["contract"][0] == "second"
    rename(part, "c", "a")
    assert [empty_run(part, name)["contract"][0] for name in "abc"] == ["first"] * 3


def test_version_6_knows_no_rename():
    assert rename(Partition(fold=6), "load", "import")["error"] == "UNKNOWN_OPERATION"


def test_a_forced_failover_repeats_the_last_command_about_each_name():
    saved = [CommandRecord(0, 0, "rename", tenant="t", name=name, job="new") for name in "ab"]
    undo = b'{"epoch":1,"number":3,"op":"rename","tenant":"t","name":"a"}'
    assert [(one.name, one.job) for one in to_give_again(saved, [{(1, 3): undo}])] == [("b", "new"), ("a", "")]

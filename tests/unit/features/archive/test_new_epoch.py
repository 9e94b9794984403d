"""The commands that a restore adds, checked with the rules by which every reader accepts them."""

from finality.core.hashing import encode
from finality.core.log.accept_input import Home, InputTip, accept_input
from finality.core.log.commands import CommandRecord, decode_command
from finality.core.log.control_topic import ControlLog
from finality.core.records import COMMAND, KIND, Record
from finality.features.archive.new_epoch import NewEpoch

HOME = Home("primary", 1)
ARCHIVED = [
    Record(0, number, None, encode(CommandRecord(1, number, op, name=f"n{number}")), [(KIND, COMMAND), ("by", b"ann")])
    for number, op in enumerate(("contract-delete", "limit", "rerun", "contract-delete"), 1)
]


def control_of(records, fold=6):
    control = ControlLog()
    control.fold = fold
    for record in records:
        control.read(record)
    return control


def added_input(topic_id, fold=6):
    return list(NewEpoch(control_of([], fold), HOME, topic_id).input_records([], None))


def test_the_site_is_active_in_the_same_generation_and_a_later_epoch():
    tip = InputTip(7, bytes(32), 1, HOME)
    for record in added_input("topic"):
        tip = accept_input(record.key, record.value, record.headers, tip, HOME).tip
    assert tip.active == HOME
    assert tip.epoch == 3


def test_only_the_same_restore_adds_the_same_input():
    assert added_input("topic") == added_input("topic") != added_input("another topic")


def test_a_log_of_fold_version_1_keeps_its_epoch():
    assert added_input("topic", fold=1) == []


def test_commands_that_one_partition_lacks_are_given_again_except_a_rerun():
    epoch = NewEpoch(control_of(ARCHIVED), HOME, "topic")
    list(epoch.input_records([ARCHIVED[0], ARCHIVED[3]], None))  # The fold ignores a command that is out of turn.
    list(epoch.input_records(ARCHIVED, None))
    added = list(epoch.control_records(ARCHIVED))
    control = control_of([*ARCHIVED, *added])
    assert control.ignored == 0
    assert control.leads == (3, *HOME)
    given = [(row.place, decode_command(row.value).name) for row in control.commands if row.place > (3, 0)]
    assert given == [((3, 1), "n2"), ((3, 2), "n4")]
    assert ("by", b"ann") in added[-1].headers


def test_no_command_is_repeated_if_every_partition_has_them_all():
    epoch = NewEpoch(control_of(ARCHIVED), HOME, "topic")
    list(epoch.input_records(ARCHIVED, None))
    assert [decode_command(record.value).op for record in epoch.control_records(ARCHIVED)] == ["epoch", "epoch"]

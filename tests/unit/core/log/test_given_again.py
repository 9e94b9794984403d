"""What is given again in a new epoch: all that lasts, and what some partitions had and others had not."""

from __future__ import annotations

from typing import Any

import msgspec

from finality.core.hashing import encode
from finality.core.log.commands import CommandRecord
from finality.core.log.reissued_commands import to_give_again


def contract(name: str, text: str) -> CommandRecord:
    document = encode({"metadata": {"name": name, "tenant": "t"}, "text": text})
    return CommandRecord(0, 0, "contract", document=msgspec.Raw(document))


def placed(number: int, command: CommandRecord, **more: Any) -> tuple[tuple[int, int], bytes]:
    return (1, number), encode(msgspec.structs.replace(command, epoch=1, number=number, **more))


OLD = contract("x", "old")
NEW = contract("x", "new")
OTHER = contract("y", "")
HELD = CommandRecord(0, 0, "quarantine", job="t/s/i/k/1")


def test_the_newest_contract_version_is_resent_if_any_partition_had_it() -> None:
    rows = dict([placed(7, NEW, if_version="v1")])
    assert to_give_again([OLD, OTHER], [rows, {}]) == [OTHER, NEW]
    assert to_give_again([OLD, OTHER], [rows, rows]) == [OTHER, NEW]


def test_a_removed_contract_stays_removed() -> None:
    gone = CommandRecord(0, 0, "contract-delete", tenant="t", name="x")
    assert to_give_again([OLD], [dict([placed(3, gone)]), {}]) == [gone]


def test_job_commands_are_resent_only_if_a_partition_is_missing_them() -> None:
    rows = dict([placed(4, HELD)])
    assert to_give_again((), [rows, rows]) == []
    assert to_give_again((), [rows, {}]) == [HELD]


def test_a_command_already_in_the_new_epoch_is_not_resent() -> None:
    (_, value) = placed(1, NEW)
    assert to_give_again([NEW], [{}], [value]) == []


def test_a_change_in_the_new_epoch_is_not_undone() -> None:
    rollout = msgspec.structs.replace(contract("x", "canary"), op="rollout", upto=10)
    assert to_give_again([OLD, rollout, OTHER], [{}], [placed(1, NEW)[1]]) == [OTHER]
    assert to_give_again([OLD, rollout], [{}], [placed(1, OLD)[1]]) == [rollout]

"""The tips of a log and the answers to commands cost only the newest records."""

from __future__ import annotations

from functools import cache
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest

from finality.core.log.accept_blocks import LogTip
from finality.core.log.control_topic import ControlLog
from finality.core.log.genesis import decode_genesis
from finality.core.log.read_entries import LogView
from finality.core.names import Names
from finality.core.records import GENESIS, KIND, Record
from finality.site import await_command, log_end_positions, log_reader
from support.api.api_case import CONTRACT, model_events
from support.histories.borg_history import HOME
from support.histories.control_in_memory import KAFKA
from support.histories.log_history import certified_log

TAIL = 10
SHORT_TAIL = 3


@cache
def history() -> tuple[bytes, list[Record]]:
    genesis, records = certified_log(model_events(), 1, CONTRACT)
    assert len(records) > 20
    return genesis, records


class Site:
    """An `OpenSite` of one partition that counts the records of its log that are read."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.genesis_value, self.all = history()
        self.genesis = msgspec.structs.replace(decode_genesis(self.genesis_value), partitions=1)
        self.home = HOME
        self.names = Names()
        self.kafka = KAFKA
        self.is_mirrored = False
        self.log: list[Record] = []
        self.fetched = 0
        control = ControlLog()
        control.read(Record(0, 0, None, self.genesis_value, ((KIND, GENESIS),)))
        for name, value in {"_known": {}, "_TAIL": TAIL, "_SHORT_TAIL": SHORT_TAIL}.items():
            monkeypatch.setattr(log_end_positions, name, value)
        monkeypatch.setattr(log_end_positions, "read_control", lambda *_: control)
        monkeypatch.setattr(
            log_end_positions, "last_records", lambda *where: self._read(max(0, len(self.log) - where[-1]))
        )
        monkeypatch.setattr(await_command, "start_offsets", lambda *_: {0: 0})
        for module in (log_end_positions, await_command):
            monkeypatch.setattr(module, "end_offsets", lambda *_: {0: len(self.log)})
        for module in (log_end_positions, await_command, log_reader):
            monkeypatch.setattr(module, "read_to_end", self._read)

    def _read(self, *where: Any, upto: int | None = None) -> list[Record]:
        self.fetched += len(self.log[where[-1] : upto])
        return self.log[where[-1] : upto]

    def true_tip(self, count: int | None = None) -> LogTip:
        view = LogView(self.genesis_value, 0, HOME)
        for record in self.log[:count]:
            view.read(record)
        return view.tip

    def cost_of_tip(self: Any, log: list[Record]) -> int:
        self.log = [msgspec.structs.replace(row, offset=at) for at, row in enumerate(log)]
        self.fetched = 0
        tip = log_end_positions.tips_of(self)[0]
        true = self.true_tip()
        assert tip.index == true.index
        assert tip.chain == true.chain
        assert tip.term == true.term
        assert tip.sites == true.sites
        return int(self.fetched)


@pytest.fixture
def site(monkeypatch: pytest.MonkeyPatch) -> Any:
    return Site(monkeypatch)


def test_a_tip_costs_the_new_records_or_a_short_tail(site: Any) -> None:
    costs = [site.cost_of_tip(site.all[:end]) for end in (0, 4, 4, 9, 11, 11, 20, 14, 5)]
    assert costs == [0, 4, 0, 6, 3, 0, SHORT_TAIL, SHORT_TAIL + TAIL, 5]


@pytest.mark.parametrize("is_known", [False, True])
def test_records_that_do_not_count_never_become_the_tip(site: Any, is_known: bool) -> None:
    if is_known:
        site.cost_of_tip(site.all[:18])
    assert site.cost_of_tip([*site.all[:18], site.all[12]]) >= TAIL


def test_a_log_that_was_written_again_is_noticed(site: Any) -> None:
    site.cost_of_tip([*site.all[:5], site.all[2], site.all[2]])
    site.cost_of_tip(site.all[:8])


def commit_at(site: Any, offset: int, reached: tuple[int, int]) -> Any:
    after = site.true_tip(offset + 1)
    header = b'h\0[9,"0",%d,%d]' % reached
    return SimpleNamespace(
        tip=site.true_tip(offset), block_offset=offset, index=after.index, chain=after.chain, header=header
    )


def test_awaiting_a_command_reads_the_commit_record_and_no_state(site: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    site.log = site.all[:20]
    monkeypatch.setattr(await_command, "_LONG", 5)
    monkeypatch.setattr(await_command, "last_state", lambda *_, needed: pytest.fail("the state was loaded"))
    monkeypatch.setattr(await_command, "last_commit", lambda *_: commit_at(site, 18, (1, 1)))
    assert await_command.await_command(site, (1, 2), 1e-9) == {}
    assert site.fetched == 3
    monkeypatch.setattr(await_command, "blocks_before", lambda *_: iter(()))
    assert await_command.await_command(site, (1, 1), 1e-9)[0]["number"] == 1


def test_a_commit_record_that_the_log_does_not_confirm_is_ignored(site: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    site.log = site.all[:20]
    commit = commit_at(site, 18, (1, 9))
    commit.chain = bytes(32)
    monkeypatch.setattr(await_command, "last_commit", lambda *_: commit)
    assert await_command.await_command(site, (1, 9), 1e-9) == {}
    assert await_command.await_command(site, (1, 1), 1e-9)[0]["op"] == "contract"

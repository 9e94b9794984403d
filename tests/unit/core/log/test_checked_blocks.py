"""Readers share the check of a block only if its bytes and everything else that acceptance reads are the same."""

from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from bench.path_records import borg_log
from finality.core.log import read_entries
from finality.core.log.accept_input import Home
from finality.core.log.packed_blocks import RecentBlocks
from finality.core.log.read_entries import CheckedBlocks, LogView


@pytest.fixture(scope="module")
def history():
    return borg_log(1_000)


@pytest.fixture
def checks(monkeypatch):
    monkeypatch.setattr(read_entries, "CHECKED", CheckedBlocks())
    monkeypatch.setattr(read_entries, "RECENT", RecentBlocks(0))
    monkeypatch.setattr(read_entries, "accept_decoded", Mock(wraps=read_entries.accept_decoded))
    return read_entries.accept_decoded


def read(view, records):
    return [entry for record in records for entry in view.read(record)]


def test_a_second_reader_gets_the_same_entries_without_checking_large_blocks(history, checks):
    genesis, home, _, log, _ = history
    first = LogView(genesis, 0, home)
    second = LogView(genesis, 0, home)
    entries = read(first, log)
    assert checks.call_count == len(log)
    assert len(entries) > 900
    assert read(second, log) == entries
    assert second.tip == first.tip
    assert checks.call_count < 2 * len(log) - 1


def test_a_changed_block_a_repeated_one_and_one_at_another_site_are_still_rejected(history, checks):
    genesis, home, _, log, _ = history
    read(LogView(genesis, 0, home), log)
    at = max(range(len(log)), key=lambda offset: len(log[offset].value))
    view = LogView(genesis, 0, home)
    read(view, log[:at])
    assert view.read(replace(log[at], value=log[at].value.replace(b"/job/", b"/jab/", 1))) == []
    view.home = Home("elsewhere", 1)
    assert view.read(log[at]) == []
    view.home = home
    assert len(view.read(log[at])) > 16
    assert view.read(log[at]) == []
    assert view.ignored == {"CHAIN": 1, "NOT_ACTIVE": 1, "FIRST": 1}


def test_the_oldest_blocks_leave_at_the_limit(history, checks, monkeypatch):
    genesis, home, _, log, _ = history
    monkeypatch.setattr(read_entries, "CHECKED", CheckedBlocks(32 * 500))
    for _ in range(2):
        read(LogView(genesis, 0, home), log)
    assert checks.call_count == 2 * len(log)

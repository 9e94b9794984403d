"""A validator that cannot verify its cursor does not repeat a miss whose record has expired, and loses no other."""

from hashlib import sha256

import pytest
from msgspec.structs import replace

from finality.core.log.read_entries import CertifiedEntry
from finality.features.alerts.checkpoints import MARKS
from finality.features.alerts.rules import log_cursor
from support.across_runs import indexed_site
from support.across_runs.watched_site import DAY


@pytest.fixture
def site(watched, monkeypatch):
    """A site whose entries have chain hashes, as real ones do."""

    def certified(number, position, ordinal, entry, previous, chain, *rest):
        return CertifiedEntry(number, position, ordinal, entry, previous, sha256(entry).digest(), *rest)

    monkeypatch.setattr(indexed_site, "CertifiedEntry", certified)
    return watched()


def fail_and_recover(site, failures=1):
    """Return the start of a further run, which is the entry of the stored cursor."""
    for _ in range(failures):
        site.run("db", "FAILED")
    assert site.sent() == ["VIOLATED"]
    site.run("db")
    started = site.start("other")
    site.problems.step()
    assert site.sent() + site.sent() + site.sent() == ["recovered"]
    return started


def stop_for_a_week(site, *events):
    site.tick(site.time + 8 * DAY)
    site.case.now = site.time // 10**6
    for event in events:
        site.event(event | {"at": str(site.time), "end": str(site.time)})
    site.tick(site.time + 60 * 10**9)
    site.case.now = site.time // 10**6


def restart(site):
    site.use_receivers()
    site.problems.step()
    return site.sent() + site.sent() + site.sent()


def test_a_verified_cursor_repeats_nothing(site):
    fail_and_recover(site)
    stop_for_a_week(site)
    assert restart(site) == []


@pytest.mark.parametrize("failures", [1, 3])
@pytest.mark.parametrize(("phase", "expected"), [("SUCCEEDED", []), ("FAILED", ["VIOLATED"])])
def test_a_later_entry_has_replaced_the_entry_of_the_cursor(site, monkeypatch, failures, phase, expected):
    monkeypatch.setattr(log_cursor, "_MAX_MISSES", 2)
    started = fail_and_recover(site, failures)
    stop_for_a_week(site, started | {"phase": phase})
    assert restart(site) == expected
    assert restart(site) == []


def test_a_rebuilt_index_has_no_chain_hashes(site):
    fail_and_recover(site)
    stop_for_a_week(site)
    with site._base.writing():
        site._base.execute("update entries set chain = null, epoch = null")
    assert restart(site) == []


def test_the_index_is_still_being_rebuilt_when_the_validator_starts(site):
    fail_and_recover(site)
    stop_for_a_week(site)
    with site._base.writing():
        site._base.execute("create table later as select * from entries")
        site._base.execute("delete from entries")
    assert restart(site) == []
    with site._base.writing():
        site._base.execute("insert into entries select * from later")
    site.problems.step()
    assert site.sent() == []


def test_a_miss_of_another_history_is_announced_even_at_the_same_position(site):
    fail_and_recover(site)
    notes = site.case.kept.notes
    mark = MARKS.get(notes, "0", site.case.wall_ns())
    lost = tuple(replace(miss, chain="ab" * 8) for miss in mark.misses)
    MARKS.put(notes, "0", replace(mark, chain="ab" * 32, misses=lost), site.case.wall_ns())
    stop_for_a_week(site)
    assert restart(site) == ["VIOLATED", "recovered"]

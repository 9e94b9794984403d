"""The consumer and the translation of offsets stay exact in any history of two sites."""

from __future__ import annotations

from random import Random

import pytest

from finality.consumer import MissingRecords, UsageError
from finality.consumer.choose_source import SourceChooser
from finality.consumer.feed import Feed
from finality.consumer.locate import locate
from finality.consumer.position import Position
from finality.features.group_sync.translate import last_shared
from unit.consumer.model_sites import Sites


class Reader:
    """A consumer that is restarted from its stored position before every batch. `undos` has the indexes reported."""

    def __init__(self, sites, read_at="active"):
        self.table = {}
        self.undos = []
        self.stored = ""
        self.now_s = 0.0
        self.choice = None
        self.batch = None
        self._sites = sites
        self._read_at = read_at
        self.restart()

    def restart(self):
        """Forget also what the chooser has learnt."""
        self._chooser = SourceChooser(0, self._read_at, 120, self._has_filler)

    def _has_filler(self, site, topic, takeover):
        return self._sites.topic(site, topic).view().has_filler(takeover)

    def read(self, count=10**9):
        position = Position.parse(self.stored, 0) if self.stored else Position()
        self.choice = self._chooser.choose(self._sites.states(self.now_s), position.epoch, self.now_s)
        source = self.choice.source
        if source is None:
            return
        chosen = self._sites.topic(source.site, source.topic)
        start = locate(position, chosen.view(), [one.view() for one in self._sites.topics if one is not chosen])
        if start.position != position:
            self.undos.append(start.position.index)
            self.table = {index: value for index, value in self.table.items() if index <= start.position.index}
            self.stored = str(start.position)
        messages = self._sites.topic(start.partition.site, start.partition.topic).messages(start.offset, count)
        self.batch = Feed(source, start).batch_of(messages)
        if self.batch is not None:
            self.stored = self.batch.position
            for outcome in self.batch.outcomes:
                assert outcome.index not in self.table
                self.table[outcome.index] = outcome.value

    def catch_up(self):
        for _ in range(len(self._sites.topics) + 1):
            self.read()


def take_a_step(sites, dice, may_surprise):
    """With `may_surprise`, the operators also return to the old site, or fail over to a half-filled standby."""
    draw = dice.random()
    if draw < 0.5:
        sites.certify(dice.choice((1, 2, 9, 150)), dice.choice(("outcome", "outcome", "delta", "digest")))
    elif sites.standby is None:
        if may_surprise and draw < 0.6:
            sites.fail_over(old_site_folds_it=dice.random() < 0.5)
        elif draw < 0.8:
            starts_late = dice.random() < 0.3
            sites.prepare_failback(starts_late)
            sites.replicate(1 if may_surprise and not starts_late else 10**9)
    elif draw < 0.8:
        sites.replicate(dice.choice((1, 5, 200)))
    elif draw < 0.9:
        sites.switch_over()
    else:
        sites.fail_over(dice.choice((0, 0, 3)) if not has_commands_to_copy(sites) else 0, dice.random() < 0.5)


def has_commands_to_copy(sites):
    return any(b'"control"' in entry.entry for entry in sites.active.history[len(sites.standby.history) :])


def come_to_rest(sites):
    if sites.standby is None:
        sites.prepare_failback()
    sites.certify(1)
    sites.replicate()


@pytest.mark.slow
@pytest.mark.parametrize("seed", [*range(60), 110, 1200, 1260, 1749, 2181, 2892])
def test_every_consumer_ends_with_the_final_history(seed):
    dice = Random(seed)
    sites = Sites(fold=5 + seed % 2)
    sites.certify(1, "digest")  # A site's first tick causes one.
    sites.replicate()
    may_surprise = seed % 3 == 0
    readers = {
        (mode, share): Reader(sites, mode) for mode in ("active", "standby", "standby-only") for share in (1, 0.1)
    }
    for _ in range(40):
        take_a_step(sites, dice, may_surprise)
        for (_, share), reader in readers.items():
            reader.now_s += dice.choice((0, 1, 200))
            if dice.random() < share:
                reader.read(dice.choice((1, 7, 1_000)))
    come_to_rest(sites)
    for (mode, _), reader in readers.items():
        reader.catch_up()
        assert reader.table == sites.active.outcomes(), mode
        assert may_surprise or mode != "standby-only" or not reader.undos


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(60))
def test_a_translated_offset_follows_only_entries_that_the_group_has_read(seed):
    dice = Random(seed)
    sites = Sites()
    for _ in range(30):
        take_a_step(sites, dice, may_surprise=True)
    for _ in range(20):
        source, target = dice.sample(sites.topics, 2)
        read = source.view().last_entry_before(dice.randrange(2 * len(source.records) + 1))
        shared = last_shared(source.view(), read, target.view()) if read else None
        if shared is not None:
            assert shared.number <= read.number
            assert source.history[shared.number - 1].chain == target.history[shared.number - 1].chain
        if read and (same := target.view().first_after(read.number - 1)) and same[1:5] == read[1:5]:
            assert shared == same


def forked(fold=6, **options):
    """Index 10 is the last that dr keeps, and a consumer has read up to 20 at primary."""
    sites = Sites(fold)
    reader = Reader(sites)
    sites.certify(20)
    sites.replicate(10 - options.get("kept", 0))
    reader.read()
    sites.fail_over(**options)
    return sites, reader


@pytest.mark.parametrize("options", [{}, {"kept": 4}, {"old_site_folds_it": True}])
def test_it_is_told_the_index_of_the_fork_after_several_takeovers(options):
    sites, reader = forked(**options)
    sites.certify(30)
    sites.prepare_failback()
    sites.switch_over()
    sites.certify(5)
    sites.fail_over()
    reader.catch_up()
    assert reader.undos == [10]
    assert reader.table == sites.active.outcomes()


def test_a_return_to_the_old_site_withdraws_what_the_other_one_had_certified():
    sites, reader = forked()
    sites.certify(3)
    reader.catch_up()
    sites.fail_over()
    reader.catch_up()
    assert reader.undos == [10, 10]
    assert list(reader.table) == list(range(1, 21))


def test_it_moves_to_a_standby_whose_earlier_release_wrote_no_filler_at_the_switchover():
    sites = Sites()
    reader = Reader(sites)
    sites.certify(3)
    sites.certify(1, "delta")
    sites.switch_over()
    sites.standby.records.pop()
    sites.certify(2)
    reader.catch_up()
    sites.certify(2)
    sites.replicate()
    moved = Reader(sites, "standby-only")
    moved.stored = reader.stored
    moved.catch_up()
    assert moved.undos == []
    assert list(moved.table) == [8, 9]


def test_a_takeover_without_a_filler_at_any_site_is_an_error():
    sites, reader = forked(announces=False)
    sites.certify(30)
    with pytest.raises(MissingRecords, match="does not announce the takeover of epoch 2"):
        reader.read()


def test_a_filler_that_has_expired_is_read_at_another_site():
    sites, reader = forked()
    sites.certify(30)
    sites.prepare_failback()
    sites.replicate()
    sites.active.expire(15)
    reader.catch_up()
    assert reader.undos == [10]
    assert reader.table == sites.active.outcomes()
    late = forked()[1]
    late._sites = sites
    sites.standby.expire(15)
    with pytest.raises(MissingRecords, match="does not announce"):
        late.read()


def test_entries_that_have_expired_at_every_site_are_an_error_except_for_a_new_consumer():
    sites = Sites()
    reader = Reader(sites)
    sites.certify(5)
    reader.read()
    sites.certify(20)
    sites.replicate()
    sites.active.expire(9)
    sites.standby.expire(7)
    with pytest.raises(MissingRecords, match="begins at index 7, but the consumer has read only up to index 5"):
        reader.read()
    new = Reader(sites)
    new.catch_up()
    assert list(new.table) == list(range(7, 26))


def test_it_seeks_instead_of_reading_from_the_start():
    sites = Sites()
    reader = Reader(sites)
    sites.certify(20_000)
    reader.read(9_000)
    sites.active.reads = 0
    reader.read(1)
    assert len(reader.table) == 9_001
    assert sites.active.reads < 1_000


def test_it_waits_for_a_standby_that_is_behind_and_then_says_that_it_reads_at_the_active_site():
    sites = Sites()
    readers = {mode: Reader(sites, mode) for mode in ("standby", "standby-only")}

    def read_at(now_s):
        for reader in readers.values():
            reader.now_s = now_s
            reader.read()
        return [(len(reader.table), reader.choice.warning.partition(",")[0]) for reader in readers.values()]

    sites.certify(9)
    assert read_at(0) == [(0, ""), (0, "")]
    sites.replicate(4)
    assert read_at(2) == [(4, ""), (4, "")]
    assert not readers["standby"].batch.is_withdrawable
    assert read_at(3) == read_at(119) == [(4, "waiting for a standby to publish the latest entries")] * 2
    assert read_at(120) == [
        (9, "reading at the active site primary"),
        (4, "waiting for a standby to publish the latest entries"),
    ]
    assert readers["standby"].batch.is_withdrawable
    sites.replicate()
    sites.certify(1)
    assert read_at(121) == [(9, ""), (9, "")]


@pytest.mark.parametrize("is_restarted", [False, True])
def test_after_a_switchover_it_waits_for_the_new_standby_of_a_quiet_partition(is_restarted):
    sites = Sites()
    reader = Reader(sites, "standby")
    sites.certify(3)
    sites.switch_over()
    reader.read()
    reader.now_s = 1_000
    sites.certify(2)
    if is_restarted:
        reader.restart()
    reader.read()
    reader.now_s += 119
    reader.read()
    assert len(reader.table) == 3
    sites.replicate()
    reader.read()
    assert len(reader.table) == 5
    assert reader.choice.source.site == "primary"


@pytest.mark.parametrize(
    "text", ["", "1043", "{}", '{"source":"/finality/00/1"}', 1043, None, pytest.param(" " * 10**6, id="long")]
)
def test_a_position_that_is_not_this_partitions_is_rejected(text):
    with pytest.raises(UsageError, match="the position of partition 0 is "):
        Position.parse(text, 0)


def test_it_waits_for_a_standby_that_is_being_rebuilt():
    sites = Sites()
    reader = Reader(sites, "standby")
    sites.switch_over()
    sites.certify(3)
    sites.replicate()
    reader.read()
    sites.archive = sites.standby
    sites.prepare_failback()
    sites.certify(2)
    reader.read()
    reader.now_s = 119
    reader.read()
    assert len(reader.table) == 3


def test_the_position_of_another_installation_is_rejected():
    sites = Sites()
    sites.certify(3)
    with pytest.raises(UsageError, match="belongs to another installation"):
        locate(Position("/finality/ffff/0", 2, 1), sites.active.view(), [])

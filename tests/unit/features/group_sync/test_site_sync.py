"""`SiteSync` on sites in memory, at which the same entry has different offsets."""

import pytest

from finality.core.errors import Failed
from finality.core.names import Names
from finality.features.group_sync.site_sync import SiteSync
from finality.kafka.group_offsets import REPLACED, TRANSLATED, Commit
from unit.consumer.model_sites import Sites

GROUP = "billing"


class ModelCluster:
    """The topics of one site of the model, and the commits of one group there."""

    def __init__(self, sites, site):
        self.site = site
        self.groups = {GROUP: self}
        self.commits = {}
        self._sites = sites

    @property
    def topic(self):
        return self._sites.topic(self.site, self.generations(["outcomes"])["outcomes"][0])

    def generations(self, kinds):
        return dict.fromkeys(kinds, self._sites.states()[self.site].topics)

    def open(self, topic, partitions):
        return {one: self._sites.topic(self.site, topic).view() for one in partitions}

    def read(self, topics, partitions):
        return {place: commit for place, commit in self.commits.items() if place[0] in topics}

    def move(self, commits):
        self.commits |= commits

    def commit_after(self, index):
        """Commit as the group does when it has read this index."""
        self.commits[self.topic.name, 0] = Commit(self.topic.view().first_after(index - 1).offset + 1)

    def next_index(self):
        return next(self.topic.view().labels_from(self.commits[self.topic.name, 0].offset)).number

    def sync(self):
        return SiteSync(self, Names(generation=self.topic.home.generation), ["outcomes"], [0])


@pytest.fixture
def sites():
    """dr is active and has every entry. The second generation at primary begins at index 22, and ends at 42."""
    sites = Sites()
    sites.certify(20)
    sites.replicate()
    sites.fail_over()
    sites.prepare_failback(starts_late=True)
    sites.certify(20)
    sites.replicate()
    return sites


@pytest.fixture
def dr(sites):
    return ModelCluster(sites, "dr")


@pytest.fixture
def primary(sites):
    return ModelCluster(sites, "primary")


def test_the_group_continues_with_the_same_entry_at_another_offset(dr, primary):
    dr.commit_after(30)
    assert primary.sync().follow(GROUP, dr)
    assert primary.next_index() == 31
    assert primary.commits == {("finality.outcomes.g2", 0): Commit(17, TRANSLATED)}


def test_a_site_that_is_behind_gets_the_rest_of_the_move_later(sites, dr, primary):
    sites.certify(10)
    dr.commit_after(50)
    sync = primary.sync()
    assert not sync.follow(GROUP, dr)
    sites.replicate()
    assert primary.next_index() == 43
    assert sync.follow(GROUP, dr)
    assert primary.next_index() == 51


def test_it_never_moves_a_group_backwards(dr, primary):
    dr.commit_after(30)
    primary.commit_after(35)
    primary.sync().follow(GROUP, dr)
    assert primary.next_index() == 36


def test_a_translated_offset_does_not_undo_a_reset(dr, primary):
    dr.commit_after(40)
    primary.sync().follow(GROUP, dr)
    dr.commit_after(25)
    dr.sync().follow(GROUP, primary)
    assert dr.next_index() == 26


def test_a_site_that_lacks_unread_entries_is_reported(dr, primary):
    dr.commit_after(10)
    with pytest.raises(Failed, match="begins after index 10, which the group has reached"):
        primary.sync().follow(GROUP, dr)
    assert primary.commits == {}


def test_the_group_leaves_a_replaced_generation(primary):
    primary.sync().leave_replaced(GROUP)
    assert primary.commits == {("finality.outcomes", 0): Commit(40, REPLACED)}

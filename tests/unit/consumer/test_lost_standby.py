"""The default consumer leaves a standby that is lost, and returns only to one that keeps up."""

from unit.consumer.model_sites import Sites
from unit.consumer.test_consumer_histories import Reader


def test_a_backlog_that_only_the_lost_standby_was_to_supply_is_read_at_the_active_site():
    sites = Sites()
    reader = Reader(sites, "standby")
    sites.certify(9)
    sites.replicate()
    reader.read(4)
    sites.silent_since_s["dr"] = 0.0
    reader.now_s = 119
    reader.read()
    assert len(reader.table) == 4
    assert reader.choice.warning.startswith("waiting for a standby")
    reader.now_s = 120
    reader.read()
    assert len(reader.table) == 9
    assert "because the standby dr cannot be read" in reader.choice.warning


def test_it_does_not_wait_again_for_a_standby_that_is_still_catching_up():
    sites = Sites()
    reader = Reader(sites, "standby")
    sites.certify(2)
    sites.replicate(1)
    reader.read()

    def site_after(wait_s, replicated):
        sites.certify(10)
        sites.replicate(replicated)
        reader.now_s += wait_s
        reader.read()
        return reader.choice.source.site

    assert site_after(120, 0) == "primary"
    assert site_after(1, 5) == "primary"
    assert len(reader.table) == 22
    assert site_after(1, 20) == "dr"

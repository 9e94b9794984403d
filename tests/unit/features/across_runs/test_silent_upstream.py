"""An upstream run that reports again after a gap decides its dependants."""

from contextlib import closing

import pytest

from finality.core.records import KIND, Record
from finality.features.across_runs.evidence_sender import EvidenceSender
from finality.features.across_runs.open_upstream_watch import SilentRuns
from support.across_runs.dependent_runs import MINUTE, SECOND, contract, key, run
from support.across_runs.indexed_site import IndexedSite

NOON = (20_000 * 24 + 12) * 60 * MINUTE
GAP = (NOON + MINUTE, NOON + 2 * MINUTE)
(RUNNING,) = run("import", 0, NOON, None)


class SiteWithGap(IndexedSite):
    """It is also the reader of its own input."""

    def __init__(self, file):
        super().__init__(file, [contract("report", {"settle": "none", "after": [{"series": "import"}]})], 1, fold=4)
        self.read = None

    def start_validator(self):
        def has_gap(since, until):
            return GAP[0] <= until and since <= GAP[1]

        def open_input(partitions, since):
            self.read = 0
            return Reader(self)

        self.sender = EvidenceSender(self.jobs, self, self, has_gap=has_gap, silent=SilentRuns(open_input, self))

    def wall_ns(self):
        return self.time

    def outcome_after(self, duration):
        self.run_until(self.time + duration, duration // 4)
        return self.latest_entries[key("report")]["outcome"]


class Reader:
    def __init__(self, site):
        self._site = site

    def poll(self, limit, timeout_s):
        rows = self._site.log[self._site.read :][:limit]
        self._site.read += len(rows)
        return [Record(0, 0, None, value, ((KIND, kind),), 0) for _, kind, value in rows]

    def close(self):
        self._site.read = None


@pytest.fixture
def site(tmp_path):
    with closing(SiteWithGap(tmp_path / "index")) as made:
        made.start_validator()
        made.tick(NOON)
        made.event(RUNNING)
        made.run_until(NOON + 4 * MINUTE, MINUTE)
        for event in run("report", 0, NOON + 3 * MINUTE, NOON + 4 * MINUTE):
            made.event(event)
        assert made.outcome_after(2 * MINUTE) == "UNPROVEN"
        yield made


@pytest.mark.parametrize("is_validator_down", [False, True])
def test_a_report_from_after_the_start_decides_the_dependant_permanently(site, is_validator_down):
    if is_validator_down:
        site.kill_validator()
    site.event(RUNNING | {"at": str(site.time)})
    if is_validator_down:
        site.start_validator()
    assert site.outcome_after(MINUTE) == "VIOLATED"
    assert site.read is None
    entries = len(site.entries)
    site.start_validator()
    assert site.outcome_after(MINUTE) == "VIOLATED"
    assert len(site.entries) == entries


def test_a_report_from_before_the_start_decides_nothing_and_the_watch_ends_after_a_day(site):
    site.event(RUNNING | {"at": str(GAP[1] + SECOND)})
    assert site.outcome_after(MINUTE) == "UNPROVEN"
    assert site.read is not None
    assert site.outcome_after(25 * 60 * MINUTE) == "UNPROVEN"
    assert site.read is None

"""An item that keeps failing delays only the missed runs that can be its own."""

from __future__ import annotations

import sys
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from finality.core.errors import DependencyError
from finality.features.collectors.collector_lag import CollectorLag
from finality.features.collectors.poller import starting_position
from finality.features.collectors.systems.slurm import Slurm
from finality.features.collectors.watched_items import WatchedItems
from finality.options import CollectorOptions
from finality.settings import Context
from finality.site.collector_positions import save_position
from support.api.kept_notes import InMemoryNotes
from support.contract_documents import contract
from support.systems.polling import NOW, MemoryOutlet

HOUR_MS = 3_600_000


class Watching:
    """A collector whose items in `down` fail, and the validator's view of it."""

    def __init__(self, kind: str, *watch: str) -> None:
        self.now = NOW * 1000
        self.down = set()
        self._notes = InMemoryNotes().notes
        self._options = CollectorOptions(kind, watch=watch)
        self._lag = CollectorLag(Context({}, collectors={"ci": self._options}), self._notes)
        self._position = starting_position(None, self._options, 1, self.now)
        self.pass_hours(1)

    def _system(self, options: CollectorOptions) -> SimpleNamespace:
        def runs(window):
            if options.watch[0] in self.down:
                raise DependencyError("status 404")
            return ()

        return SimpleNamespace(max_window_s=0, lists_late=False, runs=runs)

    def pass_hours(self, hours: int) -> None:
        """The collector is restarted before each poll."""
        for _ in range(hours):
            self.now += HOUR_MS
            items = WatchedItems(self._system, MemoryOutlet(), self._options, self._position, lambda: self.now)
            with pytest.raises(DependencyError) if self.down else nullcontext():
                items.poll()
            self._position = items.position
            save_position(self._notes, "ci", items.position, self.now * 10**6)
            self._lag.follow(1, self.now * 10**6)

    def hours_behind(self, spec: dict, after_ms: int = HOUR_MS // 2) -> int:
        known = self._lag.known_until(contract(spec), (self.now + after_ms) * 10**6)
        return (self.now - known // 10**6) // HOUR_MS


@pytest.mark.parametrize(
    ("kind", "selector"),
    [
        ("github", lambda item: {"series": f"{item.upper()}/*"}),
        ("github", lambda item: {"labels": {"repository": item}}),
        ("gitlab", lambda item: {"series": f"{item}@main"}),
        ("jenkins", lambda item: {"series": f"{item}/build"}),
        ("slurm", lambda item: {"labels": {"cluster": item}}),
        ("slurm", lambda item: {"instance": item}),
    ],
)
def test_a_contract_that_names_an_item_waits_only_for_it(kind: str, selector) -> None:
    made = Watching(kind, "shop", "shop2")
    made.down = {"shop"}
    made.pass_hours(2)
    assert made.hours_behind({"selector": selector("shop2")}, after_ms=0) == 1, "its records may not be ingested yet"
    assert [made.hours_behind({"selector": selector(item)}) for item in ("shop", "shop2")] == [2, 0]
    assert made.hours_behind({"selector": selector("shop2"), "after": [{"series": "load"}]}) == 2
    made.pass_hours(8)
    assert [made.hours_behind({"selector": selector(item)}) for item in ("shop", "shop2")] == [10, 0]


def test_any_other_contract_waits_for_six_hours() -> None:
    made = Watching("temporal", "gone", "shop")
    spec = {"selector": {"job": "nightly"}}
    made.down = {"gone"}
    made.pass_hours(7)
    assert made.hours_behind(spec) == 7
    made.pass_hours(1)
    assert made.hours_behind(spec) == 0
    made.down = set()
    made.pass_hours(1)
    made.down = {"gone"}
    made.pass_hours(2)
    assert made.hours_behind(spec) == 2, "a recovery starts the wait again"


def test_an_outage_of_the_whole_system_counts_against_no_item() -> None:
    made = Watching("temporal", "slow", "shop")
    made.down = {"slow", "shop"}
    made.pass_hours(10)
    made.down = {"slow"}
    made.pass_hours(1)
    assert made.hours_behind({"selector": {"job": "nightly"}}) == 11


def test_each_slurm_cluster_has_its_own_position() -> None:
    sacct = (sys.executable, "-c", "import sys; sys.exit(any('gone' in word for word in sys.argv[1:]))")
    options = CollectorOptions("slurm", command=sacct, watch=("gone", "birch"), backfill="10m")
    start = starting_position(None, options, 1, NOW * 1000)
    items = WatchedItems(Slurm, MemoryOutlet(), options, start, lambda: NOW * 1000)
    with pytest.raises(DependencyError, match="1 of 2 watched items cannot be read: gone"):
        items.poll()
    assert items.position.until == start.until
    assert items.position.ahead == {"birch": NOW * 1000}

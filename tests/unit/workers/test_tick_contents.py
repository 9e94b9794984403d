"""From the API's heartbeat to the gaps in a leader's ticks."""

from itertools import dropwhile
from types import SimpleNamespace

import pytest

from finality.core.errors import Retry, UsageError
from finality.core.hashing import encode
from finality.core.interfaces import IntakeGaps
from finality.core.log.ticks import Completeness
from finality.core.records import TICK
from finality.kafka.intake_heartbeat import IntakeWatch
from finality.workers.reconciler.tick_contents import TickContents
from support.histories.long_partition import DAY, SECOND, START, LongPartition, key


class Site:
    def __init__(self, fold=4, contract=None):
        self.part = LongPartition(contract, fold)
        self.seen = Completeness(1)
        self.now = START
        self.beats = []
        self.late = []
        self.error = None
        self.forced_at = 0
        self.new_leader()

    def new_leader(self):
        self._position = 0
        watch = IntakeWatch(self._read, SimpleNamespace(wall_ns=lambda: self.now), is_inline=True)
        self._contents = TickContents(SimpleNamespace(behind=lambda: self.late, held=lambda: self.late), watch.gaps)

    def _read(self, since):
        if self.error:
            raise self.error
        found = self.beats[self._position :]
        is_first = not self._position
        self._position = len(self.beats)
        return dropwhile(lambda beat: is_first and beat < since, found)  # Kafka seeks in the same way.

    def run(self, seconds, api=True, leader=True, skew=0):
        for _ in range(seconds):
            self.now += SECOND
            self.beats += [self.now + skew * SECOND] * api
            if leader and (tick := self._contents.tick(self.part.state, self.now, self.forced_at)):
                self.part.record(TICK, encode(tick))
                self.seen.take(0, encode(tick))
        return [tuple(round((time - START) / SECOND) for time in gap) for gap in self.seen.gaps]


def test_a_stalled_ingest_puts_every_source_behind_and_lets_log_time_run():
    contents = TickContents(is_stalled=lambda: True)
    assert contents.tick(LongPartition().state, START, 0).behind == ("*",)


def test_a_stop_of_everything_is_in_the_first_tick_and_senders_get_time_to_retry():
    site = Site()
    site.run(10)
    site.run(20, api=False, leader=False)
    site.new_leader()
    assert site.run(1, api=False) == [(10, 31)]
    assert site.run(5) == [(10, 32)]
    assert site.seen.behind() == {"*": START + 10 * SECOND}
    assert site.run(10) == [(10, 32)]
    assert site.seen.behind() == {}


def test_a_short_silence_a_stopped_leader_and_a_skewed_clock_leave_no_gap():
    site = Site()
    site.run(10)
    site.run(5, api=False)
    site.run(100, leader=False)
    site.new_leader()
    assert site.run(1) == site.run(20, skew=-60) == site.run(20, skew=60) == site.run(20) == []


@pytest.mark.parametrize(("skew", "corrected_s"), [(30, 20), (100, 0), (100, 20), (100, 90), (3_000, 0), (3_000, 90)])
def test_a_corrected_clock_hides_no_later_stop(skew, corrected_s):
    site = Site()
    site.run(10)
    site.run(80, skew=skew)
    site.run(corrected_s)
    site.run(35, api=False, leader=False)
    site.new_leader()
    stop = 90 + corrected_s
    assert site.run(5)[-1][0] <= stop
    assert site.run(1)[-1][1] >= stop + 35


def test_two_apis_whose_clocks_differ_leave_no_gap():
    site = Site()
    for second in range(100):
        site.run(1, leader=second < 10, skew=-30 * (second % 2))
    site.new_leader()
    assert site.run(20) == []


def test_a_corrected_jump_of_the_leaders_clock_is_no_gap_later():
    now = [START]
    watch = IntakeWatch(lambda since: iter(now), SimpleNamespace(wall_ns=lambda: now[0]), is_inline=True)
    for second in (1, 2, 3_003, 3_004, 5, 6):
        now[0] = START + second * SECOND
        known = watch.gaps(START, 0)
    assert known == IntakeGaps((), 0)


def test_a_silent_api_holds_deadlines_for_ten_minutes_and_counts_as_removed_after_a_day():
    site = Site()
    site.run(1)
    assert site.run(610, api=False) == [(1, 611)]
    assert site.seen.behind() == {}
    site.new_leader()
    assert site.run(9, api=False) == [(1, 620)]
    site.now += DAY
    assert site.run(1, api=False) == site.run(20, api=False)
    assert site.seen.behind() == {}


def test_without_an_api_only_an_outage_of_kafka_is_a_gap():
    site = Site()
    assert site.run(20, api=False) == []
    site.error = Retry("no broker responds")
    site.run(20, api=False)
    site.error = None
    assert site.run(20, api=False) == [(20, 41)]
    site.error = UsageError("the topic is missing")
    assert site.run(20, api=False) == [(20, 41)]
    assert site.seen.log_time == site.now


def test_a_forced_failover_leaves_a_gap_although_the_standby_had_an_api():
    site = Site()
    site.run(10)
    site.run(40, leader=False)
    site.forced_at = site.now
    assert site.run(20) == [(5, 51)]


def test_many_late_sources_hold_only_their_own_tenant():
    site = Site()
    site.run(1)
    site.late = [f"beta/s{number}" for number in range(101)]
    site.run(9)
    assert site.seen.complete_until("beta", "s1") == START + SECOND
    assert site.seen.complete_until("acme", None) == site.now


def test_a_stopped_validator_is_named_at_a_site_that_has_only_schedules():
    for spec, behind in (({"deadline": "1h"}, ()), ({"expect": {"cron": "0 * * * *"}}, ("validator",))):
        contents = TickContents(validator=lambda log_time, since: IntakeGaps((), START))
        assert contents.tick(LongPartition(spec, 4).state, START + 1, 0).behind == behind


def test_a_collector_in_a_tick_leaves_the_schedules_to_the_validator():
    tick = TickContents(collectors=lambda: ["collector:acme/slurm"]).tick(LongPartition(fold=4).state, START, 0)
    seen = Completeness(1)
    seen.take(0, encode(tick))
    assert tick.behind == ("collector:acme/slurm",)
    assert seen.complete_until("acme", "slurm") == seen.complete_until("acme", None) == START


def polled_in_ticks(part, *answers):
    """Fold a tick for each answer of the collectors' watch, with a new leader each time. Return their `polled`."""
    found = []
    for answer in answers:
        part.time += SECOND
        tick = TickContents(polled=lambda epoch, answer=answer: answer).tick(part.state, part.time, 0)
        part.record(TICK, encode(tick))
        assert part.state.log_time == part.time
        found.append({scope: int(until) for scope, until in tick.polled or ()})
    return found


def test_a_tick_has_only_the_changes_of_the_polled_sources():
    unknown = {"acme/slurm": 0}
    read = {"acme/slurm": START}
    ticks = polled_in_ticks(LongPartition(), unknown, unknown, read, read, unknown, {}, {})
    assert ticks == [{"acme/slurm": 1}, {}, read, {}, {}, {"acme/slurm": 0}, {}]
    assert polled_in_ticks(LongPartition(fold=6), read) == [{}]
    assert encode(TickContents().tick(LongPartition().state, START + 1, 0)) == b'{"at":"%d"}' % (START + 1)


def test_many_polled_sources_take_turns_in_the_ticks():
    part = LongPartition()
    scopes = [f"tenant-{number}/slurm" for number in range(150)]
    polled_in_ticks(part, *(dict.fromkeys(scopes, START + number) for number in range(4)))
    assert part.state.polled.keys() == set(scopes)
    assert min(part.state.polled.values()) == START + 2


@pytest.mark.parametrize("scope", ["*", "default/lake", "default/", "collector:default/slurm"])
def test_a_run_waits_for_evidence_until_the_delayed_reports_have_settled(scope):
    site = Site(contract={"settle": "none", "after": [{"series": "load"}], "evidenceWait": "1m", "deadline": "2m"})
    site.part.event("SUCCEEDED", key("report"), start=START, at=START)
    site.part.event("RUNNING", key("hung"), at=START)
    site.late = [scope]
    site.run(180)
    site.late = []
    site.run(40)
    assert site.part.last(key("report"))["marks"] == ["AWAITING_EVIDENCE"]
    assert site.part.last(key("hung"))["outcome"] == "EXPIRED"
    assert site.seen.complete_until("default", None) == site.now
    site.run(12)
    assert site.part.last(key("report"))["outcome"] == "UNPROVEN"
    assert site.part.state.behind == ()


def test_a_source_of_another_tenant_does_not_prolong_the_wait_for_evidence():
    site = Site(contract={"after": [{"series": "load"}]})
    site.late = ["beta/lake"]
    site.run(10)
    site.late = []
    site.run(1)
    assert site.part.state.behind == ()


@pytest.mark.parametrize("caught_up_s", [0, 6])
def test_a_new_leader_starts_the_wait_for_evidence_again(caught_up_s):
    site = Site(contract={"settle": "none", "after": [{"series": "load"}], "evidenceWait": "1m"})
    site.part.event("SUCCEEDED", key("report"), start=START, at=START)
    site.late = ["default/lake"]
    site.run(180)
    site.late = []
    site.run(caught_up_s)
    site.new_leader()
    site.run(35)
    assert site.part.last(key("report"))["marks"] == ["AWAITING_EVIDENCE"]
    site.run(17)
    assert site.part.last(key("report"))["outcome"] == "UNPROVEN"


def test_a_run_waits_for_evidence_until_the_runs_that_a_stopped_leader_held_up_have_settled():
    site = Site(contract={"settle": "none", "after": [{"series": "load"}], "evidenceWait": "1m"})
    site.part.event("SUCCEEDED", key("report"), start=START, at=START)
    site.run(10)
    site.run(300, leader=False)
    site.new_leader()
    site.run(40)
    assert site.part.last(key("report"))["marks"] == ["AWAITING_EVIDENCE"]
    site.run(12)
    assert site.part.last(key("report"))["outcome"] == "UNPROVEN"


def test_possibly_unread_heartbeats_are_not_treated_as_a_gap():
    clock = SimpleNamespace(wall_ns=lambda: START)
    watch = IntakeWatch.reading(SimpleNamespace(read=lambda since: iter(beats), close=list), clock)
    watch._is_inline = True
    beats = [START - 6 * SECOND - SECOND // 2]
    assert watch.gaps(START, 0) == IntakeGaps((), 0)

"""After a start, a schedule with a long grace period reads its old input without delaying other schedules."""

import pytest

from finality.core.records import EVENT, GENESIS, KIND, TICK, Record
from finality.features.schedules import input_runs
from finality.features.schedules.long_past import LongPast
from support.contract_documents import contract
from support.schedule_site import HOUR, START, Reader

HOURLY = contract({"selector": {"job": "hourly"}, "expect": {"cron": "0 * * * *", "grace": "10m"}}, "hourly")


def daily(name="daily", grace="1d", **more):
    return contract({"selector": {"job": name}, "expect": {"cron": "0 6 * * *", "grace": grace}, **more}, name)


def missed(site, name):
    rows = [row for row in site.sent if row.get("reason") == "NEVER_BEGAN" and name in row["job"]]
    return [(int(row["slot"]) - START) // HOUR for row in rows]


def run_for(site, running, hours, daily_at=()):
    for _ in range(hours * 12):
        site.pass_time(5, runs=True)
        if site.now in [START + hour * HOUR for hour in daily_at]:
            site.run("daily")
        running.step()


@pytest.fixture
def slow(site, monkeypatch):
    """Readers return three hours of input in a step."""

    def poll(reader, limit, timeout_s):
        found = site.records[reader.position : reader.position + 39]
        reader.position += len(found)
        return found

    monkeypatch.setattr(Reader, "poll", poll)


@pytest.mark.usefixtures("slow")
def test_each_schedule_waits_only_for_about_as_much_input_as_it_needs(site):
    contracts = [HOURLY, daily(), daily("weekly", "7d")]
    running = site.validator(*contracts)
    run_for(site, running, 221, daily_at=range(6, 190, 24))
    running.close()
    site.sent.clear()
    site.pass_time(60)
    running = site.validator(*contracts)
    steps = {}
    for step in range(200):
        running.step()
        steps = {name: step for name in ("hourly", "daily", "weekly") if missed(site, name)} | steps
    assert steps["hourly"] <= 1 < steps["daily"] < 20 < steps["weekly"]
    assert [missed(site, name) for name in ("hourly", "daily", "weekly")] == [[222], [198], [54]]
    assert sum(reader.is_open for reader in site.readers) == 1


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("past", ["a run", "a gap", "nothing"])
def test_a_slot_is_decided_from_the_old_input_while_new_input_arrives(site, past):
    running = site.validator(HOURLY, daily())
    run_for(site, running, 7, daily_at=[6] if past == "a run" else [])
    site.pass_time(5)
    gaps = [[str(START + 5 * HOUR), str(START + 7 * HOUR)]] if past == "a gap" else []
    site.append(TICK, {"at": str(site.now + 1), "gaps": gaps})
    run_for(site, running, 22)
    running.close()
    site.pass_time(60, runs=True)
    running = site.validator(HOURLY, daily())
    run_for(site, running, 3)
    assert missed(site, "hourly") == []
    assert missed(site, "daily") == ([6] if past == "nothing" else [])
    assert [notice.contract.name for notice in site.notices] == ["daily"] * (past == "a gap")


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("more", "is_current"), [({}, True), ({"deadline": "2h"}, False)])
def test_the_validator_counts_as_down_only_while_a_run_may_wait_for_its_slot(site, more, is_current):
    contracts = [HOURLY, daily(**more)]
    running = site.validator(*contracts)
    run_for(site, running, 30)
    running = site.validator(*contracts)
    running.step()
    assert running.is_current == is_current
    run_for(site, running, 3)
    assert running.is_current


def test_the_second_reader_takes_over_a_busy_log_of_unevenly_read_partitions(site, monkeypatch):
    """It gets one partition far sooner than the other, and always trails the end of the log."""
    log = {partition: [Record(partition, 0, None, b"{}", ((KIND, GENESIS),), 0)] for partition in (0, 1)}

    def grow():
        for partition, records in log.items():
            tick = b'{"at": "%d"}' % (START + len(records) * 10**8)
            records.append(Record(partition, len(records), None, tick, ((KIND, TICK),), 0))
            records.append(Record(partition, len(records), None, b"{}", ((KIND, EVENT),), 0))

    class Uneven:
        def __init__(self, start, speeds, trails):
            self.positions = dict.fromkeys(log, start)
            self.speeds = speeds
            self.trails = trails

        def poll(self, limit, timeout_s):
            found = []
            for partition, at in self.positions.items():
                found += log[partition][at : min(at + self.speeds[partition], len(log[partition]) - self.trails)]
            self.positions |= {record.partition: record.offset + 1 for record in found}
            return found

        def close(self):
            pass

    for _ in range(200):
        grow()
    monkeypatch.setattr(input_runs, "_BATCH", 5)
    second = input_runs.InputRuns(Uneven(0, (100, 10), 3), 2)
    monkeypatch.setattr("finality.features.schedules.long_past.read_runs", lambda *_: second)
    main = input_runs.InputRuns(Uneven(300, (100, 100), 0), 2)
    past = LongPast(site)
    past.plan({("a", "new"): START - HOUR, ("a", "old"): 0}, START)
    for _ in range(500):
        grow()
        if not past.is_near(main):
            main.step()
        past.reader(main)[0].step(main.offsets)
        if past.replace(main) is second:
            break
    assert second.offsets == main.offsets
    assert past.places == set()

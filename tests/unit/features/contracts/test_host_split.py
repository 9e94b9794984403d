"""Suggestions split a job that runs on the same hosts in every slot, and no other job."""

import random

import pytest
import yaml

from finality.core.contracts.document import Expect
from finality.core.event import Event
from finality.features.contracts.host_split import Start, split_of
from finality.features.contracts.stored_runs import Effort
from finality.features.contracts.suggest import suggest_from_events

MIDNIGHT = 1_767_225_600
DAY = 86_400
HOSTS = ["db1", "db2", "db3"]


def suggested(labels_of, stagger=0, days=14):
    """Suggest a contract for a daily job. `labels_of` returns the labels of each of a day's runs."""
    events = []
    for day in range(days):
        for number, labels in enumerate(labels_of(day)):
            start = (MIDNIGHT + day * DAY + 7_200 + number * stagger) * 10**9
            times = {"start": str(start), "end": str(start + 60 * 10**9), "at": str(start + 60 * 10**9)}
            job = f"default/canonical/prod/run/{day}-{number}"
            events.append(Event(job=job, series="dump", phase="SUCCEEDED", labels=labels, **times))
    (found,) = suggest_from_events(events, "UTC", Effort(10_000, 600)).contracts
    return found, yaml.safe_load(found.text)["spec"]


def on(*hosts):
    return [{"host": host} for host in hosts]


@pytest.mark.parametrize("stagger", [0, 20, 400])
def test_each_host_is_expected_and_the_grace_covers_the_last(stagger):
    found, spec = suggested(lambda day: on(*HOSTS), stagger)
    assert spec["splitBy"] == ["host"]
    assert spec["expect"]["per"] == "series"
    assert spec["expect"]["cron"] == "0 2 * * *"
    assert found.flagged == 0
    assert found.missed_runs == 0


def test_a_host_that_has_stopped_keeps_the_schedule_and_is_reported():
    found, spec = suggested(lambda day: on(*HOSTS[: 3 if day < 9 else 2]))
    assert spec["splitBy"] == ["host"]
    assert spec["expect"]["cron"] == "0 2 * * *"
    assert found.missed_runs >= 4
    assert "--label host=db3" in found.text


def test_containers_are_split_only_by_their_regions():
    _, spec = suggested(lambda day: [{"host": f"{day}-{region}", "region": region} for region in ("eu", "us")])
    assert spec["splitBy"] == ["region"]


@pytest.mark.parametrize(
    "labels_of",
    [
        lambda day: on("db1"),
        lambda day: on(HOSTS[day % 3]),
        lambda day: on("old" if day < 7 else "new"),
        lambda day: on(f"pod-{day}-a", f"pod-{day}-b"),
        lambda day: on("db1", "db2", f"pod-{day}"),
        lambda day: on(HOSTS[day % 3], HOSTS[(day + 1) % 3]),
        lambda day: [{"node": "n1"}, {"node": "n2"}],
        lambda day: [{"host": "db1"}, {"host": "laptop", "trigger": "manual"}],
    ],
    ids=["one", "in turn", "moved", "containers", "mixed", "two of three", "nodes", "by hand"],
)
def test_other_jobs_are_not_split(labels_of):
    _, spec = suggested(labels_of)
    assert "splitBy" not in spec
    assert "per" not in spec["expect"]


@pytest.mark.parametrize("gap", [60, 300, 3_600])
@pytest.mark.parametrize("hosts", [2, 3, 20])
def test_a_job_on_any_one_host_is_never_split(gap, hosts):
    for seed in range(50):
        chance = random.Random(seed)
        names = [chance.randrange(hosts) if seed else number % hosts for number in range(chance.randrange(6, 80))]
        times = [number * gap + chance.random() * gap / 10 for number in range(len(names))]
        assert split_of([Start(at, at, {"host": f"h{name}"}) for at, name in zip(times, names, strict=True)]) is None


def test_a_known_schedule_decides_what_one_slot_is():
    def starts(apart):
        times = [(day * DAY + number * apart, host) for day in range(5) for number, host in enumerate(HOSTS[:2])]
        return [Start(at, at, {"host": host}) for at, host in times]

    assert split_of(starts(600)).values == HOSTS[:2]
    assert split_of(starts(600), Expect(cron="0,10 0 * * *")) is None
    assert split_of(starts(1_800)) is None
    assert split_of(starts(1_800), Expect(cron="0 0 * * *", grace="1h")).values == HOSTS[:2]

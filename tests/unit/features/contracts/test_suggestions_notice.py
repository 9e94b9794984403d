"""Unedited suggestions page for a failed, a killed, a hung and a missing run, and not for a run that uses more."""

import pytest
import yaml

from finality.core.contracts.read_yaml import load_contract
from finality.core.errors import UsageError
from finality.core.event import Event
from finality.features.contracts.crontabs.suggest import suggest_from_crontab
from finality.features.contracts.stored_runs import Effort, Period
from finality.features.contracts.suggest import Given, propose_contract, stored_runs_of, suggest_from_events
from support.across_runs.dependent_runs import MINUTE, SECOND
from support.across_runs.watched_site import DAY, HOUR, MIDNIGHT, WatchedSite


def effort():
    return Effort(10_000, 600)


def events_of(start, factor=1.0, phase="SUCCEEDED", **fields):
    """The two reports of the wrapper. factor: the run's work, where 1 takes a minute."""
    job = f"default/script/default/run/job@{start}"
    common = {"job": job, "name": "job", "series": "job", "start": str(start)} | fields
    end = str(start + int(factor * MINUTE))
    used = {"cpu_seconds": 50, "peak_memory_bytes": 10**8, "usage_read_bytes": 10**6, "usage_io_wait_seconds": 2}
    metrics = {name: f"{value * factor:.3f}" for name, value in used.items()} | {"exit_code": "0"}
    return [
        common | {"phase": "RUNNING", "at": str(start)},
        common | {"phase": phase, "at": end, "end": end, "metrics": metrics},
    ]


def from_events(events):
    return suggest_from_events([Event(**one) for one in events], "UTC", effort()).contracts[0].text


def from_history(_, period):
    starts = [MIDNIGHT - number * period + SECOND for number in range(20, 0, -1)]
    return from_events([event for n, start in enumerate(starts) for event in events_of(start, 1 + n % 3 / 100)])


CRON = {5 * MINUTE: "*/5 * * * *", HOUR: "0 * * * *", DAY: "0 0 * * *"}


def from_crontab(folder, period):
    (folder / "tab").write_text(f"{CRON[period]} /opt/job.sh | logger\n")
    return suggest_from_crontab(folder / "tab", "default", "UTC").contracts[0].text


def from_schedule(_, period):
    return propose_contract(
        "default", "job", Given(CRON[period]), [], [], Period(0, MIDNIGHT), effort()
    ).suggestion.text


def live(site, period, fates):
    """Play one run for each slot from the next one on. Returns the causes of the notifications."""
    first = (site.time // period + 1) * period
    events = []
    for number, fate in enumerate(fates):
        start = first + number * period + SECOND
        factor = {"heavy": 2, "hung": 2.5 * period / MINUTE + 15}.get(fate, 1)
        reports = events_of(start, factor, "FAILED" if fate == "failed" else "SUCCEEDED")
        events += reports[: {"missing": 0, "killed": 1}.get(fate, 2)]
    checks = [first + number * period + part for number in range(len(fates)) for part in (period // 2, period - MINUTE)]
    sent = []
    for at, event in sorted(
        [(int(one["at"]), one) for one in events] + [(at, None) for at in checks], key=lambda r: r[0]
    ):
        site.until(max(at, site.time + 7 * SECOND))
        if event:
            site.event(event)
        else:
            site.wait(SECOND * 7)
            sent += site.sent()
    return sent


@pytest.mark.parametrize(
    ("suggest", "period"),
    [(from_history, HOUR), (from_crontab, DAY), (from_crontab, 5 * MINUTE), (from_schedule, HOUR)],
)
def test_each_kind_of_miss_pages_and_a_heavier_run_does_not(tmp_path, monkeypatch, suggest, period):
    text = suggest(tmp_path, period)
    assert "cannot notice" not in text
    site = WatchedSite(tmp_path, monkeypatch, [load_contract(text, "")[0]])
    try:
        assert live(site, period, ["healthy", "heavy", "healthy"]) == []
        for fate, cause in (
            ("failed", "VIOLATED"),
            ("killed", "EXPIRED"),
            ("missing", "VIOLATED"),
            ("hung", "EXPIRED"),
        ):
            sent = live(site, period, [fate, *["healthy"] * 6])
            assert sent[:1] in ([cause], [cause.replace("EXPIRED", "OVERDUE")]), (fate, sent)
    finally:
        site.close()


def test_a_given_schedule_is_kept_and_shows_what_would_have_paged(watched):
    site = watched(other={})
    for hour in (1, 2, 5):
        site.until(MIDNIGHT + hour * HOUR)
        site.run("job", "FAILED" if hour == 2 else "SUCCEEDED", series="job")
    period = Period(MIDNIGHT, site.time + 10 * MINUTE)
    runs = stored_runs_of(site.jobs, "default", "job", period, effort())
    found = propose_contract("default", "job", Given("0 * * * *"), runs, [], period, effort())
    assert found.suggestion.runs == 3
    assert found.suggestion.flagged == 1
    assert found.suggestion.missed_runs == 2
    assert [(run.began - MIDNIGHT) // HOUR for run in found.misses] == [4, 3, 2]
    assert sum("It notices" in one for one in found.sentences.notices) == 3
    assert found.sentences.blind_spots == []
    unscheduled = propose_contract("default", "job", Given(), runs, [], period, effort())
    assert unscheduled.sentences.blind_spots == [
        "It cannot notice a run that never starts. Add a schedule as expect.cron."
    ]
    with pytest.raises(UsageError, match="write minute, hour"):
        propose_contract("default", "job", Given("at noon"), runs, [], period, effort())


def test_the_schedule_is_found_among_runs_with_other_triggers():
    events = []
    for day in range(12):
        events += events_of(MIDNIGHT + day * DAY + 2 * HOUR, labels={"trigger": "scheduled"})
        events += events_of(MIDNIGHT + day * DAY + (500 + day * 53) * MINUTE)
    assert yaml.safe_load(from_events(events))["spec"]["expect"]["cron"] == "0 2 * * *"


@pytest.mark.parametrize("source", ["slurm", "batch"])
def test_an_array_counts_once(source):
    events = []
    for day in range(12):
        submitted = MIDNIGHT + day * DAY + HOUR
        for task in range(6):
            fields = {"job": f"default/{source}/x/job/{day}_{task}"}
            fields |= {"created": str(submitted + task * 10**6)} if source == "batch" else {}
            events += events_of(submitted + SECOND + task * (20 + day) * MINUTE, **fields)
    text = from_events(events)
    assert yaml.safe_load(text)["spec"]["expect"]["cron"] == "0 1 * * *"
    assert "flagged 0 of 72 past runs." in text

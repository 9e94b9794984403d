"""A dry run on stored outcomes agrees with the live site, and shows what other contracts would change."""

from __future__ import annotations

import json
from contextlib import closing

import pytest
import yaml
from litestar.testing import TestClient
from typer.testing import CliRunner

from finality.cli.contracts import app
from finality.core.errors import UsageError
from finality.core.event import ORDER_LABEL
from finality.features.contracts.preview import preview
from finality.features.contracts.stored_runs import Effort, Period
from finality.features.schedules.missed_run_events import missed_job
from support.across_runs.dependent_runs import MINUTE, SECOND, SPECS, contract, document, history, key, run
from support.across_runs.indexed_site import IndexedSite
from support.across_runs.stored_week import StoredWeek, served_week
from support.command import faults_of

HOUR = 60 * MINUTE
DAY = 24 * HOUR
FIRST = 20_000 * DAY
DAILY = {"expect": {"cron": "0 0 * * *"}}


@pytest.fixture
def stored(tmp_path):
    """Makes a site that has folded some events, and returns a function that previews contracts on it."""
    sites = []

    def make(applied, events, until):
        site = IndexedSite(tmp_path / f"{len(sites)}.sqlite", applied)
        sites.append(site)
        site.tick(until - HOUR)
        site.start_validator()
        for event in events:
            site.event(event)
        site.run_until(until, 5 * MINUTE)
        return lambda *given, since=0, most=1000: preview(
            site.jobs, given, applied, Period(since, until), Effort(most, 600)
        )

    yield make
    for site in sites:
        site.close()


def nights(*days, **fields):
    starts = {day: FIRST + day * DAY for day in days}
    return [event for day, at in starts.items() for event in run("night", day, at, at + 10 * MINUTE, **fields)]


def changes(found):
    return {one.key.rpartition("/")[2]: (one.before, one.after) for one in found.comparison.changes}


@pytest.mark.parametrize("seed", range(3))
def test_the_applied_contracts_change_nothing_wherever_the_period_begins(stored, seed):
    applied = [contract(name, spec) for name, spec in SPECS.items()]
    tried = stored(applied, history(seed, FIRST, 10), FIRST + 14 * HOUR)
    whole = tried(*applied)
    assert changes(whole) == {}
    assert whole.comparison.after["VIOLATED"] > 5
    for one in applied:
        part = tried(one, since=FIRST + 5 * HOUR)
        assert changes(part) == {}
        assert 0 < len(part.results) < sum(row["contract"] == one.name for row in whole.results)


def test_a_new_schedule_finds_the_missed_runs_of_the_period_up_to_now(stored):
    found = stored([], nights(0, 2, 4), FIRST + 5 * DAY + 2 * HOUR)(contract("night", DAILY), since=FIRST + 2 * DAY + 1)
    assert changes(found) == {f"night@2024-10-{day}T00:00Z": ("NONE", "VIOLATED") for day in ("07", "09")}
    assert found.comparison.newly_missed == 2
    assert found.comparison.before == {"SATISFIED": 1}


def test_placeholders_and_marked_jobs_fill_no_slot_in_a_replay(stored):
    old = contract("night", DAILY)
    placeholder = missed_job(old, FIRST + DAY, FIRST + DAY + 5 * MINUTE)
    tried = stored(
        [old], [*nights(0, 2), placeholder, *nights(1, labels={ORDER_LABEL: "a" * 32})], FIRST + 2 * DAY + 3 * HOUR
    )
    assert changes(tried(old)) == {}
    assert tried(old).comparison.after == {"SATISFIED": 3, "VIOLATED": 1}
    holiday = contract("night", {"expect": {"cron": "0 0 * * *", "holidays": ["2024-10-05"]}})
    for given in (holiday, contract("night", {})):
        assert changes(tried(given)) == {"night@2024-10-05T00:00Z": ("VIOLATED", "NONE")}
        assert tried(given).comparison.no_longer_missed == 1


def test_what_the_validator_added_under_the_old_schedule_is_not_replayed(stored):
    old = contract("night", {"expect": {"cron": "0 0 * * *", "finishBy": "00:05"}})
    finish = {"job": key("night", 0), "metrics": {"finality.finish_by": str((FIRST + 5 * MINUTE) // SECOND)}}
    tried = stored([old], [*nights(0), finish], FIRST + 3 * HOUR)
    later = contract("night", {"expect": {"cron": "0 0 * * *", "finishBy": "00:30"}})
    assert [row["actual"]["finishBy"] for row in tried(later).results] == ["20m early"]

    old = contract("night", DAILY, deadline="1h")
    slots = [{"job": key("night", day), "slot": str(FIRST + day * DAY)} for day in range(3)]
    tried = stored([old], [*nights(0, 1, 2), *slots], FIRST + 2 * DAY + 3 * HOUR)
    assert changes(tried(contract("night", {"expect": {"cron": "58 23 * * *"}}, deadline="1h"))) == {}


def test_a_more_specific_applied_contract_keeps_its_runs(stored):
    tried = stored([contract("night", {})], [*nights(0), *run("day", 0, FIRST, FIRST + HOUR)], FIRST + 3 * HOUR)
    found = tried(contract("all", {"selector": {"job": "*"}, "deadline": "1m"}))
    assert changes(found) == {"day-0": ("SATISFIED", "EXPIRED")}


def test_unevaluable_terms_keep_the_outcome_and_are_listed_in_the_notes(stored):
    spec = {"stages": ["Loaded"], "livenessProbe": {"httpGet": {"url": "http://model/healthz"}}}
    old = contract("night", spec)
    events = [*nights(0), *nights(1, conditions={"Loaded": True}), {"job": key("old"), "phase": "SUCCEEDED"}]
    found = stored([old], events, FIRST + 2 * DAY)(old)
    assert changes(found) == {}
    assert found.comparison.after["SATISFIED"] == 1
    for words in ("stages are not", "probes are not polled", "earlier attempts", "fold version 3", "kept for 1 run"):
        assert any(words in note for note in found.notes), words


def test_the_limits_shorten_the_period_or_stop_the_work(stored):
    found = stored([], nights(*range(6)), FIRST + 6 * DAY)(contract("night", {}), most=2)
    assert [row["job"] for row in found.results] == [key("night", 4), key("night", 5)]
    assert "only the newest 2 runs" in found.notes[0]
    with pytest.raises(UsageError, match="choose a shorter one"):
        Effort(1, -1).report(0, "")


def test_the_api_answers_within_the_tenants_of_the_caller(tmp_path):
    body = {"contract": yaml.safe_dump(document("import", {"deadline": "2h"})), "history": "30d"}
    with closing(StoredWeek(tmp_path)) as site, TestClient(site.app()) as client:
        path = "/api/v1/contracts/dry-run"
        other = {"x-other": "1"}
        assert client.post(path, json=body).json()["history"]["no_longer_missed"] == 4
        assert client.post(path, json=body, headers=other).status_code == 403
        for wrong in ({"events": ""}, {"history": ""}, {"history": "soon"}, {"history": "2999-01-01"}):
            assert client.post(path, json=body | wrong).status_code == 400
        path = "/api/v1/contracts/suggestions"
        assert [one["name"] for one in client.get(path).json()["contracts"]] == ["import-2", "report-2"]
        for query in ("", "?tenant=default"):
            assert client.get(path + query, headers=other).json() == {"contracts": [], "skipped": [], "notes": []}
        assert client.get(f"{path}?zone=../x").status_code == 400


def command(*words):
    return CliRunner().invoke(app, list(map(str, words)), catch_exceptions=False)


def test_the_commands_query_a_running_api(tmp_path):
    file = tmp_path / "c.yaml"
    file.write_text(yaml.safe_dump(document("import", {"limits": {"runTime": "10m"}, "objective": {"met": "90%"}})))
    with served_week(tmp_path) as address:
        words = ("dry-run", file, "--history", "30d", "--api", address)
        shown = command(*words, "--fail-on", "VIOLATED")
        found = json.loads(command(*words, "--json").stdout)
        suggested = command("suggest", "--history", "30d", "--api", address).stdout
    assert shown.exit_code == 1
    assert "2 runs would newly miss, 0 would no longer" in shown.stdout
    assert "import: objective 90%: missed, with 57.1428% (4 met, 3 missed)" in shown.stdout
    assert not faults_of("contracts-dry-run", found)
    assert found["by_outcome"] == {"SATISFIED": 4, "VIOLATED": 3}
    assert [one["spec"]["selector"] for one in yaml.safe_load_all(suggested)] == [
        {"series": "import"},
        {"series": "report"},
    ]


def test_a_dry_run_on_files_judges_the_objective_and_says_what_it_leaves_out(tmp_path):
    spec = {"objective": {"met": "50%"}, "compensations": [{"on": "VIOLATED", "action": "again"}]}
    (tmp_path / "c.yaml").write_text(yaml.safe_dump(document("night", spec)))
    (tmp_path / "e").write_text("".join(json.dumps(one) + "\n" for one in [*nights(0), *nights(1, phase="FAILED")]))
    found = json.loads(command("dry-run", tmp_path / "c.yaml", tmp_path / "e", "--json").stdout)
    assert not faults_of("contracts-dry-run", found)
    assert [(one["attained"], one["verdict"]) for one in found["objectives"]] == [(50, "met")]
    assert found["notes"][0].startswith("night: actions are not run")
    for words in ((), (tmp_path / "e", "--history", "1d"), (tmp_path / "e", "--api", "http://127.0.0.1")):
        with pytest.raises(UsageError, match="--history"):
            command("dry-run", tmp_path / "c.yaml", *words)

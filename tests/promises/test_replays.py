"""A recording gives both tenants the same reports, and the judge detects results that depend on order or a restart."""

import json
from collections import Counter

import pytest

from promises.judge.replays import order_differences, restart_differences
from promises.model import Attempt, Company, Intent, Series, SimulatedRun
from promises.processes import python
from promises.stories.design import ContractDesign
from promises.stories.recording import DISORDERED, IN_ORDER, record_story
from promises.stories.story import Step, Story
from promises.terms import ContractTerms
from promises.views import ReportRow, Views

BEGIN = 1_700_000_040
EDIT_AT = BEGIN + 310
# Each site acknowledges some reports and then drops them.
LOSSY_SITE = """
import json
from datetime import datetime
from promises import run
from promises.stories import replay
from promises.virtual.installation import VirtualInstallation as Site
request, delete_index = Site.request, Site.delete_index
def lossy(site, method, path, token, body):
    is_report = path.endswith("events/canonical") and body.startswith(b"{{")
    return (202, b"") if is_report and {is_lost} else request(site, method, path, token, body)
Site.request = lossy
Site.delete_index = lambda site: (delete_index(site), setattr(site, "is_rebuilt", True))
replay.draw_restart = lambda played: replay.Restart("{restart}", played.requests[2].at - 3, played.requests[-1].at + 9)
raise SystemExit(run.main())
"""


@pytest.fixture(scope="module")
def recording():
    """Twenty runs fail, one in every half minute. The contract is edited in the middle."""
    terms = ContractTerms(
        "acme", "load", {"selector": {"series": "load"}, "reconcilePolicy": "strict", "compensations": [{}]}
    )
    series = Series("acme", "load", "canonical", terms)
    company = Company(1, BEGIN, BEGIN + 600, 0, False)
    company.contract_changes = [(BEGIN - 10, terms, "application"), (EDIT_AT, terms, "edit")]
    for number, start in enumerate(range(BEGIN, BEGIN + 600, 30)):
        attempt = Attempt(start, 2, "failed", {}, intent=Intent())
        for report in attempt.reports:
            report.delivered = report.at
        company.runs.append(SimulatedRun(f"r{number}", series, start, [attempt]))
    return record_story(company)


def reports(recording, tenant):
    """Return the arrival times of each report, in the order of first arrival."""
    found = {}
    for request in recording.requests:
        if request.tenant == tenant and "job" in request.document:
            event = request.document | {"job": request.document["job"].removeprefix(tenant)}
            found.setdefault(json.dumps(event), []).append(request.at)
    return found


def test_second_tenant_gets_shuffled_duplicated_and_delayed_reports(recording):
    usual = reports(recording, IN_ORDER)
    disordered = reports(recording, DISORDERED)
    assert sorted(usual) == sorted(disordered)
    assert list(usual) != list(disordered)
    assert set(map(len, disordered.values())) == {1, 2}
    assert max(disordered[event][0] - times[0] for event, times in usual.items()) > 60


def test_recording_contains_only_what_promise_9_covers(recording):
    usual = reports(recording, IN_ORDER)
    disordered = reports(recording, DISORDERED)
    assert all((at < EDIT_AT) == (usual[event][0] < EDIT_AT) for event, times in disordered.items() for at in times)
    specs = [request.document["spec"] for request in recording.requests if request.method == "PUT"]
    assert Counter(name for spec in specs for name in spec) == {"selector": 4, "alerts": 4}


def views(verdict="missed", status="failing", jobs=1, late_run=True):
    """Both tenants have a slot whose late run has failed. The arguments change the second tenant's results."""
    found = Views(0, [], [], [], [], {}, {})
    for tenant, own in ((IN_ORDER, ("missed", "failing", 1, False)), (DISORDERED, (verdict, status, jobs, late_run))):
        keys = (f"{tenant}/slot", f"{tenant}/run") if own[3] else (f"{tenant}/run",)
        found.report.append(ReportRow(keys, tenant, "load", 0, own[0]))
        found.series.append({"tenant": tenant, "name": "load", "status": own[1]})
        alert = {"tenant": tenant, "cause": "VIOLATED", "series": "load", "affected": ["load"], "affected_count": 1}
        found.alerts.append(alert | {"jobs": own[2], "recovered": "" if own[2] else "2023-11-15T09:00:00Z"})
    return found


def test_slot_with_late_run_equals_the_run_alone():
    assert order_differences(views(status="late")) == []
    assert restart_differences(views(late_run=False), views(), "stopped validator") == []


@pytest.mark.parametrize(
    ("changes", "view"),
    [
        ({"verdict": "met"}, "verdict"),
        ({"verdict": "neither"}, "verdict"),
        ({"status": "ok"}, "status"),
        ({"jobs": 0}, "alert"),
        ({"jobs": 2}, "alert"),
    ],
)
def test_differing_result_is_detected(changes, view):
    found = order_differences(views(**changes)) + restart_differences(views(), views(**changes), "restart")
    assert [one.symptom for one in found] == [f"{view} depends on the order", f"{view} depends on a restart"]


@pytest.mark.parametrize(
    ("is_lost", "restart", "cause"),
    [
        ("site.now() - datetime.fromisoformat(json.loads(body)['at']).timestamp() > 5", "", "the order"),
        ("site.sites['primary'].named('validator')[0].is_held", "stopped validator", "a stopped validator"),
        ("hasattr(site, 'is_rebuilt')", "rebuilt index", "a rebuilt index"),
    ],
    ids=("late reports", "stopped validator", "rebuilt index"),
)
def test_replay_detects_lost_reports(tmp_path, is_lost, restart, cause):
    story = Story("1.1", (ContractDesign(),), (Step("run", 0, {"ending": "failed"}),) * 4)
    (tmp_path / "story.json").write_text(story.file_text())
    program = LOSSY_SITE.format(is_lost=is_lost, restart=restart)
    arguments = ("--story", tmp_path / "story.json", "--replay", "restart" if restart else "order", "--shrink", 0)
    done = python("-c", program, *arguments, "--processes", 1, "--json", tmp_path / "results.json")
    (result,) = json.loads((tmp_path / "results.json").read_text())
    assert done.returncode == 1
    assert {one["kind"].partition(":")[0] for one in result["violations"]} == {f"9 verdict depends on {cause}"}

"""The API's side of the agent, on the real fold and index: which job a summary reaches, and what it may change."""

from __future__ import annotations

import json
import time
from contextlib import closing

import pytest
from litestar.testing import TestClient

from finality.core.contracts.contract import ContractError, compile_contract
from finality.core.results.node_reports import NODES
from finality.index.usage_labels import usage_labels
from finality.verify.refold.requirements.contracts import compiled
from finality.verify.refold.strict_json import document_of
from support.agent.reported_site import ReportedSite
from support.histories.small_partition import BASE

JOB = "default/kubernetes/default/job/u1"
POD = {"kind": "pod", "id": "0f5e", "name": "etl-7-x7k2p", "namespace": "team"}
BOUND = {"metrics": {"usage_write_errors": "== 0"}}


@pytest.fixture
def site(tmp_path):
    with closing(ReportedSite(tmp_path, by_root={"slurm"})) as made, TestClient(made.app) as made.client:
        yield made


def post(site, body, token=""):
    return site.client.post(
        "/api/v1/agent-reports", json=body, headers={"authorization": f"Bearer {token or site.token}"}
    )


def report(site, reference=POD, token="", instance="", **fields):
    job = {"reference": reference, "seen": time.time_ns() // 10**6, **fields}
    answer = post(site, {"node": "n1", "instance": instance, "jobs": [job]}, token)
    assert answer.status_code == 200, answer.text
    return answer.json()[0]


def get(site, path, tenants=None):
    token = site.access.add("reader", tenants).text
    return site.client.get(f"/api/v1/{path}", headers={"authorization": f"Bearer {token}"}).json()


def run(site, phase, key=JOB, name="etl-7", **fields):
    site.event(key, phase, name=name, series="etl", **{"labels": {"namespace": "team"}} | fields)


def test_a_summary_after_the_end_decides_the_outcome_and_changes_nothing_else(site):
    site.apply("etl", settle="30s", targetState=BOUND, agent={"cpuQuota": "50%", "hangTimeout": "1m"})
    now = time.time_ns()
    times = {"created": str(now - 9), "start": str(now - 5), "end": str(now)}
    run(site, "SUCCEEDED", attempt=1, revision_epoch="3", revision="7", **times)
    site.tick()
    site.tick(20)
    answer = report(site, number=5, metrics={"usage_write_errors": "0"})
    assert answer == {"key": JOB, "has_ended": True, "policy": {"cpu_percent": 50, "hang_seconds": 60}}
    site.tick(31)
    said = site.jobs.job(JOB).run
    assert said.kind == "outcome"
    assert said.outcome == "SATISFIED"
    assert said.phase == "SUCCEEDED"
    assert said.attempts == 1
    assert said.marks == ()
    assert {name: getattr(said, name) for name in times} == times


def test_the_newest_summary_counts_but_no_zero_hides_a_fault(site):
    site.apply("etl", targetState=BOUND)
    run(site, "RUNNING")
    for number, cpu, errors in ((2, "2", "7"), (3, "3", "0"), (1, "1", "0")):
        report(site, number=number, metrics={"usage_cpu_seconds": cpu, "usage_write_errors": errors})
    run(site, "SUCCEEDED")
    said = site.jobs.job(JOB).run
    assert said.outcome == "VIOLATED"
    assert said.metrics == {"usage_cpu_seconds": "3", "usage_write_errors": "7"}


def test_a_summary_after_the_outcome_amends_it(site):
    site.apply("etl", targetState=BOUND)
    run(site, "SUCCEEDED")
    assert site.jobs.job(JOB).run.outcome == "UNPROVEN"
    report(site, number=1, metrics={"usage_write_errors": "0"})
    assert site.jobs.job(JOB).run.kind == "amendment"
    assert site.jobs.job(JOB).run.outcome == "SATISFIED"


def test_a_summary_does_not_open_a_job_that_the_fold_has_forgotten(tmp_path):
    with closing(ReportedSite(tmp_path, max_finished=1, digest_every=1)) as site, TestClient(site.app) as site.client:
        for key in (JOB, JOB + "2", JOB + "3"):
            run(site, "SUCCEEDED", key, at=str(time.time_ns()))
        report(site, key=JOB, number=1, metrics={"usage_cpu_seconds": "1"})
        assert "beyond-memory" in [entry["kind"] for entry in site.partition.entries[-2:]]
        assert not site.partition.fold.state.jobs


def test_no_job_is_created_and_no_other_tenant_is_reached(site):
    run(site, "RUNNING")
    before = site.partition.position
    stranger = site.access.add("producer", ["acme"]).text
    told = {
        "number": 1,
        "metrics": {"usage_cpu_seconds": "1"},
        "decisions": [{"at": 1, "action": "warn", "reason": ""}],
    }
    assert report(site, key=JOB + "x", **told) == report(site, key="no key", **told) == {}
    assert report(site, token=stranger, **told) == report(site, token=stranger, key=JOB, **told) == {}
    assert (
        report(site, {**POD, "namespace": "other"}, **told) == report(site, {"kind": "slurm", "id": "1"}, **told) == {}
    )
    assert (site.partition.position, site.decisions("")) == (before, [])


def test_a_summary_that_could_be_held_or_reach_another_partition_is_left_out(site):
    site.apply("etl", ordering={"revisions": "contiguous"})
    run(site, "RUNNING", revision="1")
    site.event("default/slurm/a/job/7", "RUNNING", parent="default/slurm/a/job/6")
    before = site.partition.position
    for reference in (POD, {"kind": "slurm", "id": "7"}):
        assert report(site, reference, number=9, metrics={"usage_cpu_seconds": "1"})["key"]
    assert site.partition.position == before


@pytest.mark.parametrize(
    ("job", "pod", "is_found"),
    [
        ("etl", "etl-x7k2p", True),
        ("etl", "etl-12-x7k2p", True),
        ("a" * 63, "a" * 58 + "x7k2p", True),
        ("a" * 60, "a" * 55 + "-3-x7k2p", True),
        ("etl", "etl-5d8f7c9b6-x7k2p", False),
        ("etl-nightly", "etl-x7k2p", False),
    ],
)
def test_a_pod_belongs_to_the_job_that_named_it(site, job, pod, is_found):
    run(site, "RUNNING", name=job)
    assert report(site, {**POD, "name": pod}).get("key") == (JOB if is_found else None)


def test_an_earlier_job_of_that_name_and_an_ambiguous_id_do_not_match(site):
    run(site, "SUCCEEDED", end=str(time.time_ns() - 60 * 10**9))
    assert report(site) == {}
    for key in ("a/job/47", "b/job/47", "a/job/470"):
        site.event(f"default/slurm/{key}", "RUNNING")
    assert report(site, {"kind": "slurm", "id": "47"}) == {}
    assert report(site, {"kind": "slurm", "id": "47"}, instance="b")["key"] == "default/slurm/b/job/47"


def test_nodes_and_interventions_stay_within_the_callers_tenants(site, monkeypatch):
    state = {"node": "other", "cpu": 0.5, "history": [[60, 0.25]]}
    for token in ("", site.access.add("producer", ["acme"]).text):
        assert post(site, {"node": "n1", "state": state}, token).json() == []
    assert [(row["node"], row["tenants"]) for row in get(site, "nodes")] == [("n1", []), ("n1", ["acme"])]
    (own,) = get(site, "nodes", ["acme"])
    assert (own["tenants"], own["memory"], own["history"][0]["cpu"], own["is_stale"]) == (["acme"], None, 0.25, False)
    monkeypatch.setitem(vars(NODES), "limit", NODES.limit._replace(maximum=2))
    post(site, {"node": "n2", "state": state})
    assert len(get(site, "nodes")) == 2

    run(site, "RUNNING")
    decisions = [{"at": 1_000, "action": action, "reason": "why"} for action in ("freeze", "thaw")]
    for _ in range(2):
        report(site, decisions=decisions)
    assert [row["action"] for row in get(site, f"interventions?job={JOB}", ["default"])] == ["thaw", "freeze"]
    assert get(site, "interventions", ["acme"]) == get(site, "interventions?node=n2") == []


def test_invalid_reports_are_explained(site):
    bodies = [
        {"node": "a/b"},
        {"node": "n1", "state": {"node": "n1", "cpu": 2}},
        {"node": "n1", "jobs": [{"reference": POD, "metrics": {"accuracy": "1"}}]},
        {"node": "n1", "jobs": [{"reference": POD, "metrics": {"usage_x": "1e9"}}]},
        {"node": "n1", "jobs": [{"reference": POD}] * 101},
    ]
    for answer in (post(site, body) for body in bodies):
        assert answer.status_code == 400
        assert "$." in answer.json()["detail"]
    assert post(site, {"node": "n1"}, site.access.add("reader").text).status_code == 403
    assert post(site, {"node": "n1"}, "wrong").status_code == 401


def test_faults_are_found_as_causes_and_failed_writes_by_node_and_series(site):
    for number in range(120):
        is_killed = number % 4 == 0
        is_full = number in (1, 7)
        metrics = {"usage_oom_kills": str(int(is_killed)), "usage_write_errors": "0"}
        metrics |= {"usage_write_errors": "7", "usage_write_errors_ENOSPC": "7"} if is_full else {}
        phase = "FAILED" if is_killed else "SUCCEEDED"
        run(site, phase, f"{JOB}{number}", metrics=metrics, labels={"host": f"n{number % 3}"})
    found = get(site, "causes")
    assert found["causes"][0]["when"] == {"labels.usage.oom_killed": "true"}
    assert found["causes"][0]["missed"] == 30
    assert len(get(site, "jobs?label=usage.oom_killed=true")["jobs"]) == 30
    cells = [(one["node"], one["series"], one["jobs"], one["codes"]) for one in found["write_errors"]["cells"]]
    assert cells == [("n1", "etl (default)", 2, {"ENOSPC": 14})]


@pytest.mark.parametrize(
    ("rules", "version", "is_valid"),
    [
        ({}, 3, True),
        ({"priorityClass": "batch", "cpuQuota": "150%", "pinnedCores": [3, 0], "hangTimeout": "90s"}, 3, True),
        ({}, 2, False),
        *(({"cpuQuota": quota}, 3, False) for quota in ("0%", "1.5", "50%\n", 2)),
        *(({"pinnedCores": cores}, 3, False) for cores in ([], [-1], [8192], [True], [0] * 257)),
        ({"priorityClass": "high"}, 3, False),
        ({"hangTimeout": "0s"}, 3, False),
    ],
)
def test_both_implementations_read_the_rules_alike(rules, version, is_valid):
    text = json.dumps({**BASE, "metadata": {"name": "c"}, "spec": {"agent": rules}}).encode()
    if is_valid:
        assert compile_contract(text).version == compiled(document_of(text), version).version
        return
    if version >= 3:  # Only the verifier knows older versions.
        with pytest.raises(ContractError, match=r"spec\.agent"):
            compile_contract(text)
    with pytest.raises(ValueError, match=r"\w"):
        compiled(document_of(text), version)


def test_a_wait_becomes_a_label_from_a_quarter_of_the_run_time_on():
    metrics = {"usage_throttled_seconds": "2.5", "usage_io_wait_seconds": "2.4", "usage_oom_kills": "0"}
    assert usage_labels(metrics, 10 * 10**9) == {"usage.throttled": "true"}
    assert usage_labels(metrics, None) == {}


def test_the_summaries_of_several_pods_are_combined_in_any_order(site):
    site.apply("etl", targetState={"metrics": {"usage_peak_memory_bytes": "<= 1000"}})
    run(site, "RUNNING")
    for pod, number, peak, cpu in (
        ("a", 5, "8000", "2.5"),
        ("b", 9, "100", "1"),
        ("c", 1, "9", "4"),
        ("b", 9, "100", "1"),
    ):
        metrics = {"usage_peak_memory_bytes": peak, "usage_cpu_seconds": cpu}
        report(site, {**POD, "id": pod}, number=number, metrics=metrics)
    run(site, "SUCCEEDED")
    said = site.jobs.job(JOB).run
    assert said.outcome == "VIOLATED"
    assert said.metrics == {"usage_peak_memory_bytes": "8000", "usage_cpu_seconds": "7.5"}

"""The graph of one run: its critical path, its usual times and its scheduling drift."""

from __future__ import annotations

from contextlib import closing

import msgspec
import pytest

from finality.core.event import encode_event
from finality.core.records import EVENT
from finality.features.causes.critical_path_graph import explain
from finality.features.causes.from_files import Recording
from finality.features.causes.run_timestamps import THRESHOLD
from finality.index.read_index import IndexReader
from support.api.incident import SLOW, incident_events, key_of, run_events
from support.api.written_runs import HOUR, T0, index_runs, run_entry
from support.histories.planted_causes import SECOND, START

KEY = key_of("it")
QUEUE = {"queue": "batch"}


def explained(events, key=KEY, threshold=THRESHOLD):
    recording = Recording([])
    for event in events:
        recording._step(EVENT, encode_event(event))
    recording._take(recording._fold.let_end())
    return recording.explain(key, threshold)


def path_of(found):
    return [(one.text, round(one.seconds, 3), one.usual_s) for one in found.stretches if one.critical]


def gaps_of(found):
    return [(gap.text, gap.verdict, gap.kind) for gap in found.scheduling]


def test_the_critical_path_leads_through_the_children_that_held_the_run_up():
    found = explained([event for event in incident_events() if "request" not in event.labels], SLOW)
    assert path_of(found) == [
        ("waiting to start", 540, 0.2),
        ("waiting for child extract to start", 1, None),
        ("child extract", 39, 39),
        ("waiting for child transform to start", 5, None),
        ("child transform", 300, 60),
        ("finishing after the last child", 5, None),
    ]
    assert "child audit" in [one.text for one in found.stretches if not one.critical]
    assert found.summary.startswith("The critical path took 15 min, of which 9 min")
    assert '"waiting to start" took 9 min longer than usual' in found.summary
    assert gaps_of(found) == [("waiting to start", "drift", "queue blocking")]


def test_the_wait_is_split_at_the_schedule_and_at_the_binding():
    bound = {"bound_at": f"{START // SECOND + 40}.25"}
    found = explained(run_events(KEY, (10, 40.5, 100), slot=str(START), metrics=bound))
    assert [node.kind for node in found.nodes] == ["scheduled", "created", "bound", "started", "ended"]
    assert gaps_of(found) == [
        ("waiting for its scheduler", "drift", "unclassified"),
        ("waiting for a node", "drift", "unclassified"),
        ("starting on the node", "none", ""),
    ]


@pytest.mark.parametrize(
    ("zero", "wait", "threshold_ms", "verdict"),
    [
        *((START + 1, 0.5, 500, "none"), (START + 1, 0.501, 500, "drift"), (START + 1, 0.501, 600, "none")),
        *((START, 0, 500, "unknown"), (START, 1, 500, "unknown"), (START, 2, 500, "drift"), (START, 1, 2_000, "none")),
        (START + 1, 0, 500, "unknown"),
    ],
)
def test_the_verdict_respects_the_threshold_and_the_precision(zero, wait, threshold_ms, verdict):
    found = explained(run_events(KEY, (0, wait, 60), zero=zero), threshold=threshold_ms * 10**6)
    assert [gap.verdict for gap in found.scheduling] == [verdict]


@pytest.mark.parametrize(
    ("times", "labels", "tenant", "kind"),
    [
        ((1, 90, 95), QUEUE, "acme", "queue blocking"),
        ((1, 150, 155), QUEUE, "acme", "queue blocking"),
        ((1,), QUEUE, "acme", "queue blocking"),
        ((1, 2, 95), QUEUE, "acme", "unclassified"),
        ((1, 90, 95), {"queue": "other"}, "acme", "unclassified"),
        ((1, 90, 95), QUEUE, "other", "unclassified"),
    ],
)
def test_queue_blocking_needs_others_that_wait_in_the_same_queue(times, labels, tenant, kind):
    others = [event for n in range(5) for event in run_events(key_of(str(n), tenant), times, labels=labels)]
    assert gaps_of(explained([*others, *run_events(KEY, (0, 100, 160), labels=QUEUE)]))[0][2] == kind


def test_a_wait_after_an_eviction_is_rebalancing(tmp_path):
    first = run_entry("it", 0, "VIOLATED", reason="EVICTED", attempts=1, labels={"node": "n1"}, created=str(T0 - 10**6))
    second = run_entry("it", 1, attempts=2, labels={"node": "n2"}, created=first["created"], kind="amendment")
    action = {"kind": "command", "action": "retry", "time": str(T0 + HOUR // 2)}
    found = indexed(tmp_path, [second], [first, action, second])
    assert [node.text for node in found.nodes] == [
        *("Created", "Attempt 1 started on n1", "Attempt 1 ended FAILED (EVICTED)", "Action retry requested"),
        *("Attempt 2 started on n2", "Ended SUCCEEDED"),
    ]
    assert ("waiting for action retry", 1_800, None) in path_of(found)
    assert gaps_of(found)[-1] == ("waiting for the retry", "drift", "rebalancing")
    assert "EVICTED" in found.scheduling[-1].evidence
    assert "from n1 to n2" in found.scheduling[-1].evidence


def test_a_requeued_run_is_explained_from_the_entries_of_the_real_fold():
    first = run_events(KEY, (0, 0.1, 50), "RETRYING", attempt=1, labels={"node": "n1"})
    second = run_events(KEY, (51, 200, 260), attempt=2, labels={"node": "n2"})
    found = explained([*first, *second])
    assert gaps_of(found) == [("waiting to start", "none", ""), ("waiting for the retry", "unknown", "")]
    assert "from n1 to n2" in found.scheduling[-1].evidence


def indexed(folder, entries, history=()):
    index_runs(folder / "index", entries)
    with closing(IndexReader(folder / "index")) as jobs:
        return explain(jobs, jobs.job(entries[-1]["job"]), [msgspec.json.encode(entry) for entry in history])


@pytest.mark.parametrize("tenant", ["acme", "other"])
def test_an_upstream_run_of_the_same_tenant_is_on_the_path_and_its_time_is_no_drift(tmp_path, tenant):
    upstream = run_entry("up", 1, tenant=tenant, series="extract", end=str(T0 + 2 * HOUR + 1))
    evidence = {"items": {"after.extract": {"job": upstream["job"], "actual": "SATISFIED", "verdict": "MET"}}}
    found = indexed(tmp_path, [upstream, run_entry("it", 2.0001, created=str(T0 + 1), evidence=evidence)])
    if tenant == "acme":
        assert [text for text, *_ in path_of(found)] == [
            "upstream run extract",
            "waiting after upstream run extract",
            "running",
        ]
        assert gaps_of(found) == [("waiting to start", "none", "")]
    else:
        assert upstream["job"] not in msgspec.json.encode(found).decode()
        assert gaps_of(found) == [("waiting to start", "drift", "unclassified")]


def test_a_run_without_times_is_unknown(tmp_path):
    found = indexed(tmp_path, [run_entry("it", 0, start="", end="")])
    assert (found.nodes, gaps_of(found)) == ([], [("waiting to start", "unknown", "")])
    assert "creation, binding to a node, start, end" in found.unknown[0]


def test_many_children_are_cut_and_counted():
    children = [event for n in range(30) for event in run_events(key_of(str(n)), (1, 2, 3 + n), parent=KEY)]
    found = explained([*children, *run_events(KEY, (0, 0.1, 60))])
    assert "child 29" in [text for text, *_ in path_of(found)]
    assert "The graph shows 20 of 30 children." in found.unknown
